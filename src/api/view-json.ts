/** Serialises runs, executions, schedule outcomes and nodes as Dkron does (with Go's zero values), plus our fields. */

import { depthOfJson, JSON_DEPTH_MAX } from '../base/text/json-depth.ts';
import type { OutputHolder } from '../executors/executor.ts';
import { formatCaller } from '../jobs/caller.ts';
import type { AttemptState } from '../jobs/execution.ts';
import { takesJson } from '../jobs/executor-kinds/executor-kinds.ts';
import type { Job } from '../jobs/job.ts';
import { tagsOfNode } from '../jobs/placement/placement.ts';
import { isFinished, nameOfCause, type RunOverrides } from '../jobs/run.ts';
import { KEPT_OPTIONS } from '../jobs/runs/enqueue-options.ts';
import { optionsOfRun, withExecutor } from '../jobs/runs/payload-options.ts';
import type { WorkProgress } from '../jobs/runs/progress.ts';
import { unescapeKey } from '../jobs/runs/repeat-key.ts';
import { retryParts } from '../jobs/runs/retry.ts';
import { attributesOf } from '../jobs/runs/run-attributes.ts';
import { formatDuration } from '../jobs/schedule/time/duration.ts';
import { writeInstant } from '../jobs/schedule/time/instant.ts';
import { isResultOmitted } from '../jobs/stored-wording.ts';
import { inputText, WRITTEN_INPUT } from '../jobs/values/raw-input.ts';
import type { ParentRunEnd } from '../scheduler/state/model/status-row.ts';
import type { AttemptView, FireView, ListedRun, NodeView, RunView } from '../scheduler/state/model/views.ts';
import { type JsonOut, RawJson, shorten } from './json.ts';
import { writeOptions } from './raw-options.ts';
import { writeErrorLines } from './runs/output-text.ts';

/** An attempt's output for a response: all of it, or only its last bytes if `isTruncated`. */
export interface OutputText {
  readonly text: string;
  readonly isTruncated: boolean;
  /** A leftover process that holds the output pipe open, which keeps the attempt from finishing. */
  readonly waitsFor?: OutputHolder | undefined;
  readonly progress?: WorkProgress | undefined;
}

/** Dkron has `output_truncated` only in lists; we also set it elsewhere when it is true. */
export function writeAttempt(view: AttemptView, output: OutputText, form: 'single' | 'listed' = 'single'): JsonOut {
  const progress = output.progress ?? view.progress;
  return {
    id: view.id,
    job_name: view.job,
    started_at: writeInstant(view.startedMs ?? view.assignedMs),
    finished_at: writeInstantOrZero(isOpen(view.state) ? null : view.finishedMs),
    success: view.state === 'succeeded',
    output: output.text === '' ? undefined : output.text,
    node_name: view.nodeName,
    // Exceeds 2^53, so it needs a bigint.
    group: BigInt(view.group),
    attempt: view.attempt,
    output_truncated: form === 'listed' || output.isTruncated ? output.isTruncated : undefined,
    scheduled_at: writeInstantOrNull(view.scheduledAtMs),
    outcome: isOpen(view.state) ? null : view.state,
    reason: view.reason,
    reason_code: view.reasonCode,
    exit_code: view.exitCode,
    signal: view.signal,
    run: view.run,
    result: readResult(view.result),
    result_omitted: isResultOmitted(view) || undefined,
    node: view.node,
    output_bytes: view.outputBytes,
    waits_for: output.waitsFor && { name: output.waitsFor.name, pid: output.waitsFor.pid },
    progress: progress && { percent: progress.percent, text: progress.text },
  };
}

export function writeRun(view: RunView) {
  return {
    id: view.id,
    job: view.job,
    ...attributesOf(view.options),
    cause: nameOfCause(view.cause),
    state: view.state,
    phase: view.phase,
    reason: view.reason,
    scheduled_at: writeInstantOrNull(view.scheduledAtMs),
    created_at: writeInstant(view.createdMs),
    finished_at: writeInstantOrNull(view.finishedMs),
    group: BigInt(view.group),
    targets: view.targets,
    waiting_since: writeInstantOrNull(view.waitingSinceMs ?? null),
    ...(view.leftOut === undefined || view.leftOut.count === 0
      ? {}
      : { left_out: { ...view.leftOut, reason: 'overlap' } }),
    ...(view.parents === undefined ? {} : { parents: view.parents.map(writeArrival) }),
    ...(view.workflow === undefined
      ? {}
      : { workflow: view.workflow.id, logical_time: writeInstant(view.workflow.logicalMs) }),
    ...(view.beginsMs === undefined ? {} : { begins_at: writeInstant(view.beginsMs) }),
    ...(view.expiresMs === undefined ? {} : { expires_at: writeInstant(view.expiresMs) }),
    ...(view.key === undefined ? {} : { key: unescapeKey(view.key) }),
    ...(view.schedule === undefined ? {} : { schedule: view.schedule }),
    ...(view.concurrencyKey === undefined ? {} : { concurrency_key: view.concurrencyKey }),
    ...(view.priority === undefined ? {} : { priority: view.priority }),
    ...(view.by === undefined ? {} : { by: formatCaller(view.by) }),
    ...(view.retriedAs === undefined ? {} : { retried_as: view.retriedAs }),
    ...(view.repair === undefined ? {} : { repair: { ...view.repair } }),
    ...(view.isDiscarded === true ? { discarded: true } : {}),
    ...(view.stoppedBy === undefined ? {} : { stopped_by: formatCaller(view.stoppedBy) }),
    ...(view.updatedBy === undefined ? {} : { updated_by: formatCaller(view.updatedBy) }),
  } satisfies JsonOut;
}

/** The run's own options, as in an enqueue request. Lists have only its attributes. */
export function writeRunOptions({ options = {} }: Pick<RunView, 'options'>): Readonly<Record<string, JsonOut>> {
  const fields = KEPT_OPTIONS.map(([name, { json, kind }]) => {
    const value = options[name];
    if (kind.type === 'retry') return [json, options.retry && retryParts.write(options.retry)];
    return [json, kind.type === 'duration' && typeof value === 'number' ? formatDuration(value) : value];
  });
  return Object.fromEntries(fields);
}

/** Serialises a finished run of a parent job. */
export function writeArrival({ job, run, state, atMs }: ParentRunEnd) {
  return { job, run, state, at: writeInstant(atMs) } satisfies JsonOut;
}

export function writePayload({ change: overrides }: RunView): Readonly<Record<string, JsonOut>> {
  const [payload, stored] = [overrides && shownPayload(overrides), overrides?.storedPayload];
  return {
    ...(payload === undefined ? {} : { payload: new RawJson(payload) }),
    ...(stored && { stored_payload: { bytes: stored.bytes, events: stored.count } }),
  };
}

/** The run's payload, and its overrides under their job field names. They can be large, so lists omit them. */
export function writeOverrides(run: RunView, job: Job | undefined): Readonly<Record<string, JsonOut>> {
  const { change: overrides } = run;
  if (overrides === undefined) return {};
  const { tags } = overrides;
  const options = optionsOfRun(withExecutor(job, overrides.executor ?? overrides.acceptedFor ?? ''), overrides);
  const config = Object.keys(options).length === 0 ? {} : { executor_config: writeOptions(options) };
  return {
    ...writePayload(run),
    ...(overrides.event === undefined ? {} : { event: overrides.event }),
    given: { ...config, ...(tags ? { tags } : {}) },
  };
}

/** A function's payload is shown with the run's inputs as fields. */
export function shownPayload(overrides: RunOverrides): string | undefined {
  const { payload, inputValues, acceptedFor = '' } = overrides;
  if (payload === undefined || inputValues === undefined || !takesJson(acceptedFor)) return payload;
  const options = optionsOfRun(withExecutor(undefined, acceptedFor), overrides);
  return inputText(options['input'] ?? null, options[WRITTEN_INPUT]);
}

const PREVIEW_LENGTH = 200;

export function writeListedRun(
  { run, nodes, startedMs, tookMs, nextTryMs, telling }: ListedRun,
  extraFields: Readonly<Record<string, JsonOut | undefined>>,
  redact: (payload: string) => string,
): JsonOut {
  const payload = run.change && shownPayload(run.change);
  return {
    ...writeRun(run),
    ...extraFields,
    nodes,
    started_at: writeInstantOrNull(startedMs),
    took_ms: tookMs,
    ...(nextTryMs === undefined ? {} : { next_try_at: writeInstant(nextTryMs) }),
    ...(isFinished(run.state) && writeErrorLines(telling)),
    ...(payload === undefined ? {} : { payload_preview: shorten(redact(payload), PREVIEW_LENGTH) }),
  };
}

/** One scheduled time with a run, or a range of times with the same outcome. */
export function writeFire(view: FireView): Readonly<Record<string, JsonOut>> {
  const { outcome, reason, index } = view;
  const madeUp = view.isMadeUp === true ? { made_up: true } : {};
  if (view.run === null) {
    return {
      first: writeInstant(view.firstMs),
      last: writeInstant(view.lastMs),
      count: view.count,
      outcome,
      reason,
      ...madeUp,
      index,
    };
  }
  return {
    scheduled_at: writeInstant(view.firstMs),
    outcome,
    reason,
    ...madeUp,
    run: view.run,
    lateness_ms: view.latenessMs,
    merged: view.merged,
    index,
  };
}

export function isOpen(state: AttemptState): boolean {
  return state === 'assigned' || state === 'started';
}

/** Embeds a JSON result as a value, or as a string if it is nested too deeply. */
export function readResult(text: string | null): JsonOut {
  if (text === null) return null;
  if (depthOfJson(text) > JSON_DEPTH_MAX) return text;
  try {
    const value = JSON.parse(text) as JsonOut;
    // Keep the original text if parsing changed it, for example by rounding numbers.
    return JSON.stringify(value) === text ? value : new RawJson(text);
  } catch {
    // Return invalid JSON as a string rather than lose it.
    return text;
  }
}

export function writeMember(view: NodeView): Readonly<Record<string, JsonOut>> {
  const { node: id, credential = 'cluster-key' } = view;
  return { ...writeLeader(view), id, statusText: STATUS_TEXTS[statusOf(view)], credential };
}

/** A member without `id` and `statusText`, as Dkron's `/v1/leader`. */
export function writeLeader(view: NodeView): Readonly<Record<string, JsonOut>> {
  const { host, port } = splitAddress(view.address);
  return {
    Name: view.name,
    Addr: host,
    Port: port,
    Tags: tagsOfNode(view),
    Status: statusOf(view),
    ProtocolMin: 1,
    ProtocolMax: 1,
    ProtocolCur: 1,
    DelegateMin: 1,
    DelegateMax: 1,
    DelegateCur: 1,
    node: view.node,
    boot: view.boot,
    is_server: view.isServer,
    is_leader: view.isLeader,
    is_alive: view.isAlive,
    is_drained: view.isDrained,
    ...(view.isStalled && { stalled: true }),
    ...(view.isDiskFull && { disk_full: true }),
    session: view.session,
    slots: view.slots,
    slots_used: view.slotsUsed,
    version: view.version,
    address: view.address,
    executors: view.executors,
    ...(view.drainedBy === undefined ? {} : { drained_by: formatCaller(view.drainedBy) }),
  };
}

/** The member status codes of Serf, the membership library whose format Dkron's API exposes. */
function statusOf({ isAlive, hasLeft }: NodeView): keyof typeof STATUS_TEXTS {
  if (isAlive) return 1;
  return hasLeft ? 3 : 4;
}

const STATUS_TEXTS = { 1: 'alive', 3: 'left', 4: 'failed' } as const;

function splitAddress(address: string): { readonly host: string; readonly port: number } {
  const match = /^(?:[a-z]+:\/\/)?\[?(.*?)\]?:([0-9]{1,5})\/?$/.exec(address);
  return match === null ? { host: address, port: 0 } : { host: match[1] as string, port: Number(match[2]) };
}

/** Go's zero time. It means "never", as in the `finished_at` of an active attempt. */
const ZERO_TIME = '0001-01-01T00:00:00Z';
/** The end of year 9999, the last that RFC 3339 allows. */
const LAST_MS = 253_402_300_799_999;

export function writeInstantOrNull(instantMs: number | null): string | null {
  return instantMs === null || instantMs > LAST_MS ? null : writeInstant(instantMs);
}

export function writeInstantOrZero(instantMs: number | null): string {
  return writeInstantOrNull(instantMs) ?? ZERO_TIME;
}
