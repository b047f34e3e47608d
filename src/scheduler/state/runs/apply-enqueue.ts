/** Enqueues requested runs: manual runs, event runs and backfills. */
import { noSuch } from '../../../base/errors.ts';
import { partsOfRun } from '../../../jobs/ids.ts';
import { type Job, queuesAllRuns } from '../../../jobs/job.ts';
import { hasUnits } from '../../../jobs/placement/concurrency-limit.ts';
import { CAUSE, isFinished, type RunOverrides } from '../../../jobs/run.ts';
import { type EnqueueOptions, startsLater, withEnqueueDefaults } from '../../../jobs/runs/enqueue-options.ts';
import { storedKey } from '../../../jobs/runs/repeat-key.ts';
import { triggersOf } from '../../../jobs/triggers.ts';
import { requiredInputs } from '../../../jobs/values/inputs.ts';
import {
  type Applied,
  type ApplyContext,
  jobRow,
  patchRun,
  refused,
  runRow,
  StaleCommand,
  secretsFlag,
} from '../core/apply-context.ts';
import { callOf, expireResponses, storedResponse, storeResponse } from '../core/idempotency.ts';
import { admitPayload, completePayload } from '../events/stored-payloads.ts';
import { isRangeUnchanged, splitForBackfill } from '../history/fires.ts';
import { backlogRefusal } from '../limits/backlog-caps.ts';
import { capRefusal, countAdmitted } from '../limits/waiting-cap.ts';
import type { Command, UtcOffset } from '../model/command.ts';
import type { EventRun, RunOutcome } from '../model/intent.ts';
import type { BatchRow } from '../model/queue-rows.ts';
import { jobView, runView } from '../model/reader.ts';
import { keys } from '../model/row-keys.ts';
import type { JobRow, NameRow, RunRow } from '../model/rows.ts';
import type { ParentRunEnd } from '../model/status-row.ts';
import { addToBatch, joinBatch, newBatch } from '../queue/batches.ts';
import { isKeyBusy } from '../queue/key-turns.ts';
import { isAnyRunning } from '../queue/long-waits.ts';
import { activePauses } from '../queue/pauses.ts';
import { activePurge } from '../queue/purged-runs.ts';
import { acquireKey, runWithKey } from '../queue/run-keys.ts';
import { queueKeyOfJob } from '../queue/serial-queues.ts';
import type { Lineage } from '../workflows/membership.ts';
import { cancelActiveRun, isForbidden, prepareExclusiveRun } from './apply-ends.ts';
import { settleWithPurge } from './apply-queue-purge.ts';
import { createRun } from './apply-runs.ts';
import { deduplicate } from './deduplicate.ts';

type RunJob = Extract<Command, { type: 'run-job' }>;
type RunJobs = Extract<Command, { type: 'run-jobs' }>;

/** Each event stores a response, so expired responses are removed after every this many events. */
const EVENTS_PER_SWEEP = 50;

interface RunRequest
  extends Pick<RunJob, 'targets' | 'change' | 'terms' | 'scheduledAtMs' | 'place' | 'isEvent' | 'offsetMs'> {
  /** The request's idempotency key, if the request contains only this run. */
  readonly scope?: string;
  readonly batch?: string | undefined;
  /** For a retry: what it keeps of the earlier run. */
  readonly lineage?: Lineage;
  readonly parents?: readonly ParentRunEnd[];
  readonly afterBatch?: RunRow['afterBatch'];
}

export function runJob(applying: ApplyContext, command: RunJob): Applied {
  const found = jobToRun(applying, command);
  if ('result' in found) return found;
  const outcome = submitRun(applying, found, { ...command, scope: command.request.scope });
  if (outcome.type === 'refused') return { result: outcome, answer: outcome };
  const { run, isRepeated } = outcome;
  return {
    result: { type: 'run', job: jobView(applying.state, found), run, ...(isRepeated === true ? { isRepeated } : {}) },
    // With an empty `callId`, a server that resends this request gets `isRepeated` too.
    answer: { type: 'run', run: run.id, ...(isRepeated === true ? { callId: '' } : {}) },
  };
}

/** Each run succeeds or fails independently. */
export function runJobs(applying: ApplyContext, command: RunJobs): Applied {
  if (command.events !== undefined) return runEvents(applying, command, command.events);
  const found = jobToRun(applying, command);
  if ('result' in found) return found;
  const submit = (run: RunJobs['runs'][number], place: number, batch?: string): RunOutcome =>
    submitRun(applying, found, {
      ...run,
      ...offsetOf(command),
      batch,
      targets: command.targets?.[place] ?? [],
    });
  if (command.isUnbatched === true) {
    const { unplaceable, nowMs } = command;
    const outcomes = command.runs.map(
      (run, place): RunOutcome =>
        unplaceable === undefined || startsLater(withEnqueueDefaults(found.job, run.terms), nowMs)
          ? submit(run, place)
          : { type: 'refused', code: 'not-found', message: unplaceable },
    );
    return appliedRuns('', outcomes);
  }
  // The follow-up would start even if all runs were refused.
  const capped = command.followUp !== undefined && command.batch === undefined ? capRefusal(applying) : undefined;
  if (capped !== undefined) return { result: capped, answer: capped };
  const { followUp, batch = newBatch(applying, found, followUp), isLast } = command;
  if (typeof batch !== 'string') return { result: batch, answer: batch };
  // A retried part would have got its stored response, so this part is from a longer list with the same request id.
  if (applying.state.get<BatchRow>(keys.batch(batch))?.isWhole === true)
    return refused('request-id-reused', 'this request id was used for a shorter list: use a new id for a new request');
  const added: string[] = [];
  const runs = command.runs.map((run, place) => {
    const outcome = submit(run, place, batch);
    if (outcome.type !== 'run') return outcome;
    const isAwaited = !isFinished(outcome.run.state);
    const { id } = outcome.run;
    if (outcome.isRepeated !== true || (isAwaited && joinBatch(applying, batch, runRow(applying.state, id), place)))
      added.push(id);
    return outcome;
  });
  const refusedRuns = runs.filter(({ type }) => type === 'refused').length;
  addToBatch(applying, batch, { added, refusedRuns, isLast, change: followUp?.change });
  return appliedRuns(batch, runs);
}

/** Stops after the first event that is refused as overloaded, so that no later event overtakes it. */
function runEvents(applying: ApplyContext, command: RunJobs, events: readonly EventRun[]): Applied {
  const found = jobToRun(applying, { ...command, isEvent: true });
  if ('result' in found) return found;
  const runs: RunOutcome[] = [];
  for (const [place, event] of events.entries()) {
    if (place % EVENTS_PER_SWEEP === EVENTS_PER_SWEEP - 1) expireResponses(applying);
    const outcome = runEvent(applying, found, { ...event, ...offsetOf(command) }, `${command.request.callId} ${place}`);
    runs.push(outcome);
    if (outcome.type === 'refused' && outcome.code === 'overloaded') break;
  }
  return appliedRuns('', runs);
}

/** Uses the same request row as a `run-job` entry for this event, so duplicates are found across both. */
function runEvent(applying: ApplyContext, row: JobRow, event: EventRun & UtcOffset, callId: string): RunOutcome {
  const { by, bodyHash: _bodyHash, ...requested } = event;
  const { request } = callOf({ ...event, intent: { type: 'run-job', name: row.job.name } }, callId);
  const repeated = storedResponse(applying.state, request);
  if (repeated?.type === 'run') return { type: 'run', run: repeated.run, isRepeated: true };
  if (repeated?.type === 'refused') return repeated;
  const signed = { ...applying, signature: by === undefined ? {} : { by } };
  const outcome = submitRun(signed, row, { ...requested, targets: [], isEvent: true, scope: request.scope });
  if (outcome.type === 'run') storeResponse(applying, request, { type: 'run', run: outcome.run.id });
  return outcome;
}

function offsetOf({ offsetMs }: UtcOffset): UtcOffset {
  return offsetMs === undefined ? {} : { offsetMs };
}

function appliedRuns(batch: string, runs: readonly RunOutcome[]): Applied {
  const kept = runs.map((outcome) => (outcome.type === 'run' ? { ...outcome, run: outcome.run.id } : outcome));
  return { result: { type: 'runs', batch, runs }, answer: { type: 'runs', batch, runs: kept } };
}

export function jobToRun(
  { state }: ApplyContext,
  command: Pick<RunJob, 'name' | 'uid' | 'isEvent' | 'checkedIndex'>,
): JobRow | Applied {
  const name = state.get<NameRow>(keys.name(command.name));
  if (name === undefined) return refused('not-found', noSuch('job', command.name));
  if (name.uid !== command.uid) throw new StaleCommand();
  const row = jobRow(state, name.uid) as JobRow;
  if (command.checkedIndex !== undefined && command.checkedIndex !== row.modifiedIndex)
    return refused('conflict', `job '${command.name}' has changed since the request was validated`);
  if (!row.job.disabled || !(command.isEvent === true || triggersOf(row.job).isScheduled)) return row;
  return refused('not-found', `job '${command.name}' is disabled: enable it first`);
}

export function submitRun(applying: ApplyContext, row: JobRow, requested: RunRequest): RunOutcome {
  const { state, loggedMs } = applying;
  const { isEvent = false, change, targets, scheduledAtMs } = requested;
  const terms = isEvent
    ? (requested.terms ?? optionsForEvent(row.job, change))
    : scheduledAtMs === undefined
      ? optionsForJob(row.job, requested.terms)
      : (requested.terms ?? {});
  const [missing] = change === undefined && !isEvent ? requiredInputs(row.job.inputs) : [];
  if (missing !== undefined) {
    const message = `job '${row.job.name}' needs a value for its input ${missing}`;
    return { type: 'refused', code: 'invalid', message };
  }
  const noRoom = admitPayload(applying, row, change);
  if (noRoom !== undefined) return noRoom;
  const beginsMs = terms.atMs ?? loggedMs + (terms.delayMs ?? 0);
  const known = terms.key === undefined ? undefined : unpurgedRunWithKey(applying, row.uid, terms.key);
  const shared = known && deduplicate(applying, row, known, { ...requested, onSameKey: terms.onSameKey, beginsMs });
  if (shared !== undefined && 'type' in shared) return shared;
  // An event that joins an existing run is not a duplicate.
  if (shared !== undefined) return { type: 'run', run: shared, ...(isEvent ? {} : { isRepeated: true }) };

  const { concurrencyKey: line = queueKeyOfJob(row.job) } = terms;
  const isDelayed = beginsMs > loggedMs || (line !== undefined && isKeyBusy(applying, row, line));
  const mustWait = targets.length === 0 || isJobBlocked(applying, row, targets.length);
  const full = backlogRefusal(state, row, { isDelayed, mustWait, reservesKey: terms.keyForMs !== undefined, change });
  if (full !== undefined) return full;
  const capped = isDelayed || mustWait ? capRefusal(applying) : undefined;
  if (capped !== undefined) return capped;
  const checksOverlap = isEvent && !isDelayed;
  if (checksOverlap && isForbidden(state, row))
    return { type: 'refused', code: 'conflict', message: overlapMessage(row.job) };
  const isQueued = checksOverlap && row.job.concurrency === 'replace' && prepareExclusiveRun(applying, row);
  // Cancel last, so that a refused request cancels nothing.
  if (terms.onSameKey === 'replace' && known !== undefined && 'type' in known) cancelActiveRun(applying, known);
  return { type: 'run', run: runView(createRequestedRun(applying, row, requested, { terms, beginsMs, isQueued })) };
}

/** A purged run must not absorb a new request, so it is cancelled now, which frees its key. */
export function unpurgedRunWithKey(applying: ApplyContext, uid: string, key: string): ReturnType<typeof runWithKey> {
  const known = runWithKey(applying, uid, key);
  if (known === undefined || !('type' in known) || activePurge(applying.state, known.id) === undefined) return known;
  return settleWithPurge(applying, known) ? undefined : runRow(applying.state, known.id);
}

/** Whether a new run must wait although the leader has chosen nodes for it. It then counts against the backlog cap. */
function isJobBlocked({ state, loggedMs }: ApplyContext, { uid, job }: JobRow, attempts: number): boolean {
  if (job.onPause === 'hold' && activePauses(state, uid, loggedMs).length > 0) return true;
  return !hasUnits(state.limits, job.limits, loggedMs, attempts) || (queuesAllRuns(job) && isAnyRunning(state, uid));
}

/** Creates the `runoncreate` run of a put, with the job's default enqueue options. */
export function runOnCreate(applying: ApplyContext, row: JobRow, targets: RunRequest['targets']): void {
  const terms = optionsForJob(row.job);
  if (terms.key !== undefined && unpurgedRunWithKey(applying, row.uid, terms.key) !== undefined) return;
  createRequestedRun(applying, row, { targets }, { terms, beginsMs: applying.loggedMs + (terms.delayMs ?? 0) });
}

/** Applies the job's defaults. Its key is escaped like a caller's, so that it never equals a key of `run again`. */
function optionsForJob(job: Job, given?: EnqueueOptions): EnqueueOptions {
  const key = storedKey(job.key);
  return withEnqueueDefaults(key === job.key ? job : { ...job, key }, given);
}

export function overlapMessage({ name }: Job): string {
  return `the event starts no run of job '${name}': another one is open, and its concurrency is forbid`;
}

/** Events within the `gather` window share one delayed run. An event for a specific node (a reboot) is not gathered. */
function optionsForEvent({ gatherMs }: Job, change: RunOverrides | undefined): EnqueueOptions {
  if (gatherMs === null || change?.node !== undefined) return {};
  return { delayMs: gatherMs, key: '', onSameKey: 'update' };
}

interface RunPlan {
  readonly terms: EnqueueOptions;
  readonly beginsMs: number;
  /** The run waits for the runs that it replaces to end. */
  readonly isQueued?: boolean;
}

function createRequestedRun(
  applying: ApplyContext,
  row: JobRow,
  requested: RunRequest,
  { terms, beginsMs, isQueued }: RunPlan,
): RunRow {
  const { state } = applying;
  const { scheduledAtMs, place, isEvent, targets, scope, batch } = requested;
  const change = requested.change && completePayload(applying, row.uid, requested.change);
  const cause = isEvent === true ? CAUSE.event : scheduledAtMs === undefined ? CAUSE.hand : CAUSE.backfill;
  if (place !== undefined && scheduledAtMs !== undefined) {
    if (!isRangeUnchanged(state, row.uid, place)) throw new StaleCommand();
    splitForBackfill(applying, row.uid, scheduledAtMs, place);
  }
  const { key, keyForMs, concurrencyKey: line, priority } = terms;
  const origin = {
    cause,
    scheduledAtMs: null,
    beginsMs,
    ...(line === undefined ? {} : { line }),
    ...(priority === undefined ? {} : { priority }),
    fields: {
      ...(change === undefined ? {} : { change, ...secretsFlag(change) }),
      ...(requested.afterBatch === undefined ? {} : { afterBatch: requested.afterBatch }),
      ...(requested.parents === undefined ? {} : { parents: requested.parents }),
    },
    lineage: requested.lineage ?? rootOf(requested, Math.max(beginsMs, applying.loggedMs)),
  };
  const run = createRun(applying, row, origin, targets, isQueued);
  if (applying.cap !== undefined && runRow(state, run).state !== 'running') countAdmitted(applying, 1);
  if (key !== undefined) acquireKey(applying, run, { key, ...(keyForMs === undefined ? {} : { keyForMs }) });
  const own = {
    ...(scheduledAtMs === undefined ? {} : { scheduledAtMs }),
    ...(place === undefined ? {} : { isFilling: true as const }),
    ...(scope !== undefined && runRow(state, run).state === 'delayed' ? { request: scope } : {}),
    ...(batch === undefined ? {} : { batch }),
    ...(key === undefined ? {} : { key }),
  };
  return Object.keys(own).length === 0 ? runRow(state, run) : patchRun(state, ...partsOfRun(run), own);
}

function rootOf(requested: RunRequest, beginsMs: number): Lineage {
  const { scheduledAtMs } = requested;
  if (scheduledAtMs === undefined) return { type: 'root', logicalMs: beginsMs, ...offsetOf(requested) };
  return { type: 'root', logicalMs: scheduledAtMs, isBackfill: true, ...offsetOf(requested) };
}
