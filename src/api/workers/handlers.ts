/** The `work` operation: a worker's long poll, which reports progress and results and receives new tasks. */
import { CodedError, noSuch, type ValidationError } from '../../base/errors.ts';
import { membersOf, partsOf } from '../../base/json/json-parts.ts';
import { decodeText } from '../../base/text/decode.ts';
import {
  type WorkerAnswer,
  type WorkerCall,
  type WorkerEnd,
  type WorkerRun,
  type WorkerTask,
  withoutOutput,
} from '../../executors/workers/worker-call.ts';
import { SNOOZED } from '../../jobs/execution.ts';
import type { Json } from '../../jobs/job.ts';
import { progressOf } from '../../jobs/runs/progress.ts';
import { RETRY_HINT_SYNTAX, readRetryHint } from '../../jobs/runs/retry.ts';
import { parseDuration } from '../../jobs/schedule/time/duration.ts';
import { writeInstant } from '../../jobs/schedule/time/instant.ts';
import { isJsonMap } from '../../jobs/values/field-types.ts';
import { type JsonOut, parseJson, RawJson, shorten, shortenValue } from '../json.ts';
import { invalid, VALIDATION_ERRORS_MAX } from '../problem.ts';
import type { ApiContext, ApiRequest, ApiResponse, WorkerPort } from '../request.ts';
import { readResult } from '../view-json.ts';
import type { HandBack } from './definitions.ts';

const JOBS_MAX = 100;
const SLOTS_MAX = 1_000;
const RUNS_MAX = 2 * SLOTS_MAX;
const WAIT_MS_MAX = 10_000;
const TAGS_MAX = 100;
/** Maximum size of all tag names and values together. Tags are stored in the replicated state. */
const TAGS_BYTES_MAX = 8 * 1024;
/** Maximum length of the IDs that the server issues and the worker sends back: `place` and `execution`. */
const ID_LENGTH_MAX = 200;

const HAND_BACKS: Readonly<Record<HandBack, WorkerEnd>> = {
  unstarted: { result: null, error: 'its worker did not start it', isUnstarted: true },
  shutdown: { result: null, error: 'its worker was closed', excuse: 'shutdown' },
  'lease-expired': { result: null, error: 'its lease expired', excuse: 'shared-loss' },
};

export async function handleWorkerPoll(context: ApiContext, { body, closed }: ApiRequest): Promise<ApiResponse> {
  const { workers, backend } = context;
  if (workers === null) throw new CodedError('internal', 'this server has no worker registry');
  const call = { ...readWorkerCall(parseJson(body), decodeText(body, 'the body')), id: context.makeRequestId() };
  for (const name of call.jobs) {
    // A rejection stops the worker, so catch up before rejecting: the job may have just been saved elsewhere.
    if ((await backend.jobToRun(name, false))?.job.executor === 'worker') continue;
    const job = (await backend.jobToRun(name, true))?.job;
    if (job === undefined) throw new CodedError('not-found', noSuch('job', shorten(name, 78)));
    if (job.executor === 'worker') continue;
    const advice = 'set its executor to worker, so that workers can process it';
    throw new CodedError('conflict', `job ${name} has the executor ${job.executor}: ${advice}`);
  }
  try {
    const answer = await Promise.race([closed ?? new Promise<void>(() => {}), awaitWork(context, workers, call)]);
    if (answer === undefined) throw new CodedError('conflict', 'the worker has closed its connection');
    return { status: 200, headers: {}, body: writeWorkerResponse(answer) };
  } catch (error) {
    workers.abandon(call);
    // Deregister a rejected worker now, instead of when it times out.
    if (error instanceof CodedError && (error.code === 'unauthorized' || error.code === 'forbidden'))
      await workers.call({ ...withoutOutput(call), waitMs: 0, isLeaving: true }).catch(() => {});
    throw error;
  }
}

/** The token may be revoked, or a job may leave its scope, during the wait. */
async function awaitWork(
  { backend, unlessRevoked }: ApiContext,
  workers: WorkerPort,
  call: WorkerCall,
): Promise<WorkerAnswer> {
  const waiting = workers.call(call);
  if (unlessRevoked === undefined) return waiting;
  const answer = await unlessRevoked(waiting);
  // Throws if the job is no longer in the token's scope.
  for (const job of new Set(answer.start.map((task) => task.job))) await backend.jobToRun(job, false);
  return answer;
}

type Document = Readonly<Record<string, Json>>;

/** Throws `invalid`. `written` is the original JSON text, since parsing may round numbers in a result. */
export function readWorkerCall(value: Json, written = JSON.stringify(value)): WorkerCall {
  const faults: ValidationError[] = [];
  const wrong = (field: string, found: Json | undefined, allowed: string): void => {
    faults.push({ field, value: shortenValue(found), allowed, message: `must be ${allowed}` });
  };
  const document = documentOf(value);
  const { worker, jobs, name = 'worker', slots = 1, place = null, runs = [], wait = '10s' } = document;
  if (typeof worker !== 'string' || !/^[0-9a-f]{32}$/.test(worker))
    wrong('worker', worker, '32 random lowercase hex digits');
  const names = textsIn(jobs);
  if (names === undefined || names.length === 0 || names.length > JOBS_MAX)
    wrong('jobs', jobs, `a list of 1 to ${JOBS_MAX} names of jobs`);
  if (typeof name !== 'string' || !/^[\w.-]{1,60}$/.test(name)) wrong('name', name, '1 to 60 letters, digits, . _ -');
  if (typeof slots !== 'number' || !Number.isInteger(slots) || slots < 1 || slots > SLOTS_MAX)
    wrong('slots', slots, `a whole number from 1 to ${SLOTS_MAX}`);
  const tags = document['tags'] ?? {};
  const tagTexts = isJsonMap(tags) ? textsIn(Object.values(tags)) : undefined;
  const tagBytes = Buffer.byteLength([...Object.keys(documentOf(tags)), ...(tagTexts ?? [])].join(''));
  if (tagTexts === undefined || tagTexts.length > TAGS_MAX || tagBytes > TAGS_BYTES_MAX)
    wrong('tags', tags, `an object with at most ${TAGS_MAX} string values and ${TAGS_BYTES_MAX} bytes in total`);
  const waitMs = typeof wait === 'string' ? (parseDuration(wait) ?? -1) : -1;
  if (waitMs < 0 || waitMs > WAIT_MS_MAX) wrong('wait', wait, 'a duration from 0s to 10s');
  const list = Array.isArray(runs) ? (runs as readonly Json[]) : undefined;
  if (list === undefined || list.length > RUNS_MAX) wrong('runs', runs, `a list of at most ${RUNS_MAX} attempts`);
  // A worker with attempts must echo `place`, an ID from the last response, so that unstarted attempts can be found.
  if (!isId(place) && (place !== null || (list ?? []).length > 0)) wrong('place', place, '`place` of the last answer');
  const texts = partsOf(membersOf(written).get('runs') ?? '');
  const read = (list ?? [])
    .slice(0, RUNS_MAX)
    .map((run, index) => readRun(documentOf(run), texts[index] ?? '', `runs[${index}]`, wrong));
  if (faults.length > 0) throw invalid('the worker request', faults.slice(0, VALIDATION_ERRORS_MAX));
  return {
    worker: worker as string,
    name: name as string,
    jobs: names ?? [],
    slots: slots as number,
    tags: tags as Readonly<Record<string, string>>,
    place: place as string | null,
    runs: read,
    waitMs,
    isLeaving: document['leaving'] === true,
  };
}

function readRun(
  { execution, output = '', progress, ended, ...end }: Document,
  written: string,
  field: string,
  wrong: (field: string, found: Json | undefined, allowed: string) => void,
): WorkerRun {
  if (!isId(execution)) wrong(`${field}.execution`, execution, 'the attempt');
  if (typeof output !== 'string') wrong(`${field}.output`, output, 'a string');
  const { percent, text } = documentOf(progress);
  return {
    execution: String(execution),
    output: String(output),
    progress: progress === undefined || progress === null ? null : progressOf(percent, text),
    end: ended === true ? readEnd(end, written, field, wrong) : null,
  };
}

function readEnd(
  { result, error = null, retry, snooze = null, hand_back: handBack = null }: Document,
  written: string,
  field: string,
  wrong: (field: string, found: Json | undefined, allowed: string) => void,
): WorkerEnd {
  if (error !== null && typeof error !== 'string') wrong(`${field}.error`, error, 'a string');
  if (snooze !== null) {
    const delayMs = readRetryHint(snooze);
    if (typeof delayMs !== 'number') wrong(`${field}.snooze`, snooze, 'a duration such as 5m');
    return { result: null, error: SNOOZED, retryInMs: delayMs ?? 0, excuse: 'snooze' };
  }
  if (handBack !== null) {
    if (typeof handBack === 'string' && Object.hasOwn(HAND_BACKS, handBack)) return HAND_BACKS[handBack as HandBack];
    wrong(`${field}.hand_back`, handBack, Object.keys(HAND_BACKS).join(', '));
  }
  const retryInMs = readRetryHint(retry);
  if (retry !== undefined && retry !== null && retryInMs === undefined)
    wrong(`${field}.retry`, retry, RETRY_HINT_SYNTAX);
  return {
    result: result === undefined || result === null ? null : (membersOf(written).get('result') ?? null),
    error: error === null ? null : String(error) || 'failed',
    ...(retryInMs === undefined ? {} : { retryInMs }),
  };
}

function isId(value: Json | undefined): boolean {
  return typeof value === 'string' && value.length <= ID_LENGTH_MAX;
}

function documentOf(value: Json | undefined): Document {
  return isJsonMap(value) ? value : {};
}

function textsIn(value: Json | undefined): readonly string[] | undefined {
  if (!Array.isArray(value)) return undefined;
  const texts = value.filter((one) => typeof one === 'string');
  return texts.length === value.length ? texts : undefined;
}

function writeWorkerResponse({ place, start, stop, done, validMs }: WorkerAnswer): JsonOut {
  return { place, start: start.map(writeTask), stop, done, valid_ms: validMs };
}

function writeTask(task: WorkerTask): JsonOut {
  const { execution, run, job, attempt, fence, scheduledAtMs, input, parents, timeoutMs, isTriedAgain } = task;
  return {
    ...{ execution, run, job, attempt, fence },
    scheduled_at: scheduledAtMs === null ? null : writeInstant(scheduledAtMs),
    input: input === '' ? null : new RawJson(input),
    parents: parents.map((parent) => ({ ...parent, result: readResult(parent.result) })),
    timeout_ms: timeoutMs,
    again: isTriedAgain,
    lease_ms: task.leaseMs,
  };
}
