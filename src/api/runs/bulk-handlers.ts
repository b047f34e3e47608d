/** Handlers that enqueue a batch of runs, report a batch's progress, and replay finished runs. */

import { pauseOn } from '../../base/clock.ts';
import { CodedError } from '../../base/errors.ts';
import { sha256Hex } from '../../base/hash.ts';
import { membersOf, partsOf } from '../../base/json/json-parts.ts';
import { pause } from '../../base/system-clock.ts';
import { decodeText } from '../../base/text/decode.ts';
import { withNearestName } from '../../base/text/nearest-name.ts';
import { fullJob, type Json } from '../../jobs/job.ts';
import { isFinished } from '../../jobs/run.ts';
import { repeatKey } from '../../jobs/runs/repeat-key.ts';
import { missingParents } from '../../jobs/triggers.ts';
import { isJsonMap } from '../../jobs/values/field-types.ts';
import { COMMAND_ITEMS_MAX } from '../../scheduler/state/model/command.ts';
import type { ManyRuns, RunOutcome } from '../../scheduler/state/model/intent.ts';
import type { JobView, ListedRun } from '../../scheduler/state/model/views.ts';
import { checkJson, type JsonOut, parseBody, parseJson, shorten } from '../json.ts';
import { BATCH_RUN_PARAMS } from '../operation-definition.ts';
import { COMMON_QUERY, OPERATIONS } from '../operation-table.ts';
import { invalid, problem, unknownJob } from '../problem.ts';
import { readFields } from '../query.ts';
import {
  type ApiContext,
  type ApiRequest,
  type ApiResponse,
  jobWallClock,
  wallClockIn,
  whileWaiting,
} from '../request.ts';
import { expectResult, requestIdOf, submit } from '../submit.ts';
import { writeInstantOrNull } from '../view-json.ts';
import { RUN_OPERATIONS } from './definitions.ts';
import { parseOverrides, rawEnqueueOptions, readEnqueueOptions } from './overrides.ts';
import { readRunsQuery, writeRunCursor } from './read-handlers.ts';
import { batchResponse, countRefusedRuns } from './refused-runs.ts';
import { forbidSecretReferences } from './start-handlers.ts';

export const BULK_RUN_HANDLERS = { 'run-many': runMany, batch: getBatch, 'run-again': replayRuns };

const RUNS_MAX = 10_000;
/** Maximum size of a part: the runs of a request that go into one Raft log entry. It leaves some headroom. */
const PART_BYTES_MAX = 300_000;
/** Runs parsed before yielding to other requests. */
const RUNS_PER_YIELD = 200;
const POLL_MS = 250;

type Run = ManyRuns['runs'][number];

export interface Part {
  readonly runs: Run[];
  /** The position of each run in the request. */
  readonly places: number[];
  bytes: number;
}

async function runMany(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { backend } = context;
  const { name } = request;
  const given = readRuns(request);
  const written = textsOfRuns(request);
  const found = await backend.jobToRun(name, true);
  if (found === undefined) throw unknownJob(name);
  const view = { ...found, job: fullJob(found.job) };
  const answers: JsonOut[] = given.map(() => null);
  const parts: Part[] = [{ runs: [], places: [], bytes: 0 }];
  for (const [index, one] of given.entries()) {
    if (index % RUNS_PER_YIELD === RUNS_PER_YIELD - 1) await pause();
    try {
      addToParts(parts, index, readRun(context, request, view, { given: checkJson(one), text: written[index] ?? '' }));
    } catch (error) {
      answers[index] = refusal(error);
    }
  }
  const requestId = requestIdOf(context, request);
  let batch: string | undefined;
  for (const [number, { runs, places }] of parts.entries()) {
    const isLast = number === parts.length - 1;
    const intent = { type: 'run-jobs', name, runs, isLast, ...(batch === undefined ? {} : { batch }) } as const;
    const own = { ...request, requestId: number === 0 ? requestId : sha256Hex(`${requestId} part ${number}`) };
    // Hash the runs as written: a time of day would resolve differently on a retry.
    const body = JSON.stringify(places.map((index) => given[index]));
    const result = await submit(context, own, intent, { body })
      .then((submitted) => expectResult(submitted, 'runs'))
      .catch((error: unknown) => {
        const left = parts.slice(number).reduce((sum, part) => sum + part.runs.length, 0);
        if (error instanceof CodedError) countRefusedRuns(context.metrics, error.code, left);
        throw error;
      });
    batch = result.batch;
    for (const [order, outcome] of result.runs.entries()) answers[places[order] as number] = writeOutcome(outcome);
  }
  return batchResponse(context.metrics, batch ?? '', answers);
}

function readRuns({ body }: ApiRequest): readonly Json[] {
  const sent = body.byteLength === 0 ? {} : parseBody(body);
  const runs = isJsonMap(sent) ? sent['runs'] : sent;
  if (Array.isArray(runs) && runs.length > 0 && runs.length <= RUNS_MAX) return runs;
  const allowed = `a list of 1 to ${RUNS_MAX} runs, such as [{"payload": "a"}]`;
  throw invalid('the body', [{ field: 'runs', value: null, allowed, message: 'is not allowed' }]);
}

/** The original JSON text of each run, since parsing may round numbers in a payload. */
function textsOfRuns({ body }: ApiRequest): readonly string[] {
  const text = decodeText(body, 'the body');
  return partsOf(text.trimStart().startsWith('[') ? text : (membersOf(text).get('runs') ?? ''));
}

function readRun(
  context: ApiContext,
  request: ApiRequest,
  { job, zone }: Pick<JobView, 'job' | 'zone'>,
  { given, text }: { readonly given: Json; readonly text: string },
): Run {
  const fields = Object.keys(BATCH_RUN_PARAMS);
  const unknown = isJsonMap(given) ? Object.keys(given).find((field) => !fields.includes(field)) : '';
  if (!isJsonMap(given) || unknown !== undefined) {
    const allowed = `an object with ${fields.join(', ')}`;
    throw invalid('the run', [{ field: unknown ?? '', value: null, allowed, message: 'is not allowed' }]);
  }
  const written = rawEnqueueOptions(given);
  const { payload, inputs = null } = given;
  const wanted = { ...(payload === undefined ? {} : { payload }), ...(inputs === null ? {} : { inputs }) };
  const change = parseOverrides(job, wanted, membersOf(text).get('payload'));
  forbidSecretReferences(request, change);
  return {
    ...(Object.keys(change).length === 0 ? {} : { change }),
    ...(Object.keys(written).length === 0
      ? {}
      : { terms: readEnqueueOptions(written, wallClockIn(context, zone), job) }),
  };
}

export function addToParts(parts: Part[], index: number, run: Run): void {
  const bytes = JSON.stringify(run).length;
  let part = parts.at(-1);
  if (part === undefined || (part.runs.length > 0 && !hasRoom(part, bytes))) {
    part = { runs: [], places: [], bytes: 0 };
    parts.push(part);
  }
  part.runs.push(run);
  part.places.push(index);
  part.bytes += bytes;
}

function hasRoom(part: Part, bytes: number): boolean {
  return part.runs.length < COMMAND_ITEMS_MAX && part.bytes + bytes <= PART_BYTES_MAX;
}

export function writeOutcome(outcome: RunOutcome) {
  if (outcome.type === 'refused') return refusal(new CodedError(outcome.code, outcome.message));
  const { run, isRepeated } = outcome;
  return { id: run.id, state: run.state, ...(isRepeated === true ? { repeated: true } : {}) };
}

export function refusal(error: unknown) {
  if (!(error instanceof CodedError)) throw error;
  return { problem: problem(error.code, error.message, { faults: error.faults }).body };
}

async function getBatch(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { backend, clock } = context;
  const { wait: waitMs = 0 } = readFields(RUN_OPERATIONS.batch.query, request.query);
  const untilMs = clock.monotonic() + waitMs;
  const poll = async () => {
    for (;;) {
      const found = await backend.batch(request.id);
      if (found === undefined)
        throw new CodedError('not-found', 'there is no such batch, or it finished more than a week ago');
      if (found.endedMs !== null || clock.monotonic() >= untilMs) return found;
      await pauseOn(clock, POLL_MS);
    }
  };
  const { job, runs, succeeded, failed, cancelled, missed, createdMs, endedMs } = await (waitMs === 0
    ? poll()
    : whileWaiting(context, poll));
  const body = {
    ...{ id: request.id, job, runs, succeeded, failed, cancelled, missed },
    created_at: writeInstantOrNull(createdMs),
    ended_at: writeInstantOrNull(endedMs),
  };
  return { status: 200, headers: {}, body };
}

const FAILED = 'failed,partially-failed,missed';
/** A failed run is replayed at most once in this period. The replay can itself be replayed. */
const REPLAY_KEY_MS = 7 * 86_400_000;

async function replayRuns(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { backend } = context;
  rejectUnknownFilters(request);
  await backend.catchUp();
  const filter = readRunsQuery({ state: FAILED, ...request.query }, await jobWallClock(context, request.query['job']));
  if (filter.states?.some((state) => !isFinished(state)) !== false)
    throw new CodedError('invalid', 'only finished runs can be replayed, but state includes an unfinished state');
  const page = await backend.allRuns(filter);
  if (page === undefined) throw unknownJob(filter.job ?? '');
  const answers = new Map<string, JsonOut>();
  for (const name of new Set(page.items.map(({ run }) => run.job))) {
    // Oldest first, to preserve the order of runs with the same concurrency key.
    const listed = page.items.filter(({ run }) => run.job === name).toReversed();
    const view = (await backend.job(name))?.job;
    for (const { run } of listed) {
      const missing = view && missingParentsError(run, view);
      if (missing !== undefined) answers.set(run.id, { of: run.id, job: name, ...refusal(missing) });
    }
    const runs = listed.filter(({ run }) => !answers.has(run.id));
    const parts: Part[] = [];
    for (const [index, found] of runs.entries()) addToParts(parts, index, replayOf(found));
    for (const part of parts) {
      const ids = part.places.map((index) => runs[index]?.run.id ?? '');
      await submitReplays(context, request, { name, runs: part.runs, ids }, answers);
    }
  }
  const next = page.next === null ? null : writeRunCursor(page.next);
  const body = { items: page.items.map(({ run }) => answers.get(run.id) ?? null), next };
  return { status: 202, headers: {}, body };
}

/** Rejects a filter that would be ignored, which would replay more runs than intended. */
function rejectUnknownFilters({ query, body, name, id }: ApiRequest): void {
  const known = Object.keys({ ...OPERATIONS['run-again'].query, ...COMMON_QUERY });
  const given = [...Object.keys(query), ...(name === '' ? [] : ['name']), ...(id === '' ? [] : ['id'])];
  const unknown = given.find((field) => !known.includes(field.replace(/\[.*$/s, '')));
  if (unknown !== undefined)
    throw new CodedError('invalid', `unknown field: ${withNearestName(shorten(unknown, 60), known)}`);
  // Over NATS, the body holds the query fields.
  const sent = body.byteLength === 0 ? {} : parseJson(body);
  if (!isJsonMap(sent) || Object.entries(sent).some(([field, value]) => value !== '' && !Object.hasOwn(query, field)))
    throw new CodedError('invalid', 'the request has a body: filters belong in the query string, such as ?job=backup');
}

/** A replay is a manual run, which waits for no parents, so it would bypass `after`. */
function missingParentsError(
  { needsSinceMs }: ListedRun['run'],
  { job, arrived = [] }: JobView,
): CodedError | undefined {
  const missing = needsSinceMs === undefined ? [] : missingParents(job, arrived, needsSinceMs);
  if (missing.length === 0) return undefined;
  const reason = `the run waited for ${missing.join(' and ')}, which ${missing.length === 1 ? 'has' : 'have'} not ended as the job needs (after)`;
  return new CodedError('conflict', `${reason}; to run the job anyway: carillon job run ${job.name}`);
}

/** A replay keeps the original run's overrides and scheduled time. */
function replayOf({ run: { id, change, concurrencyKey, priority, scheduledAtMs } }: ListedRun): Part['runs'][number] {
  return {
    ...(scheduledAtMs === null ? {} : { scheduledAtMs }),
    ...(change === undefined ? {} : { change }),
    terms: {
      delayMs: 0,
      key: repeatKey(id),
      keyForMs: REPLAY_KEY_MS,
      ...(concurrencyKey === undefined ? {} : { concurrencyKey }),
      ...(priority === undefined ? {} : { priority }),
    },
  };
}

/** `ids` are the IDs of the original runs. */
async function submitReplays(
  context: ApiContext,
  request: ApiRequest,
  { name, runs, ids }: { readonly name: string; readonly runs: Part['runs']; readonly ids: readonly string[] },
  answers: Map<string, JsonOut>,
): Promise<void> {
  const { requestId: _requestId, ...own } = request;
  const note = (index: number, outcome: object) =>
    answers.set(ids[index] ?? '', { of: ids[index] ?? '', job: name, ...outcome });
  try {
    // The runs' deduplication keys make this idempotent.
    const intent = { type: 'run-jobs', name, runs, isLast: true } as const;
    const result = expectResult(await submit(context, own, intent), 'runs');
    for (const [index, outcome] of result.runs.entries()) note(index, writeOutcome(outcome));
  } catch (error) {
    // A disabled or deleted job must not block the other jobs.
    if (!(error instanceof CodedError) || !['not-found', 'conflict'].includes(error.code)) throw error;
    for (const index of ids.keys()) note(index, refusal(error));
  }
}
