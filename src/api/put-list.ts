/**
 * Handlers that save a list of jobs, with a separate outcome for each. Jobs are batched into Raft log entries. They are
 * saved one by one if they changed concurrently, if the batch is too large, or if an older server does not support
 * batches.
 */
import { CodedError, type ErrorCode } from '../base/errors.ts';
import { sha256Hex } from '../base/hash.ts';
import { decodeText } from '../base/text.ts';
import type { Json } from '../jobs/job.ts';
import { startsBy } from '../jobs/starts-by.ts';
import type { Expecting, JobChange, JobResult, WantedJob } from '../scheduler/state/intent.ts';
import type { JobView } from '../scheduler/state/views.ts';
import type { Answer, ApiContext, Call } from './call.ts';
import { writeJob } from './job-json.ts';
import { checkJson, type JsonOut, LIST_JOBS_MAX, parseBody, shorten, TOGETHER_MAX } from './json-text.ts';
import { invalid, problem } from './problem.ts';
import { putAlone } from './put-jobs.ts';
import { done, requestIdOf, submit } from './submit.ts';
import { refusalOfPut, type Wish, warningsOf, wishOf } from './wanted-job.ts';
import { withWrittenTexts } from './written-options.ts';

/** The size limit of a log entry. */
const LIST_BYTES_MAX = 512 * 1024;
/** The feature levels that added job batches, and version checks within them. */
const LIST_LEVEL = 3;
const VERSIONS_LEVEL = 8;
/** Concurrency for individual puts, each of which waits for a quorum to write to disk. */
const AT_A_TIME = 32;

/** An invalid job does not block the others. */
export function putList(context: ApiContext, call: Call): Promise<Answer> {
  return storeList(context, call, LIST_LEVEL, () => ({}));
}

/** Like `putList`, but rejects a job whose `modified_index` differs from the stored version. */
export function applyList(context: ApiContext, call: Call): Promise<Answer> {
  return storeList(context, call, VERSIONS_LEVEL, versionIn);
}

async function storeList(
  context: ApiContext,
  call: Call,
  level: number,
  expecting: (document: Json) => Expecting,
): Promise<Answer> {
  const documents = readList(call);
  const answers: JsonOut[] = documents.map(() => null);
  const wishes = new Map<number, Wish>();
  for (const [place, document] of documents.entries()) {
    try {
      wishes.set(place, { ...(await wishOf(context, call, checkJson(document))), ...expecting(document) });
    } catch (error) {
      answers[place] = writeRefusal(document, error);
    }
  }
  const requestId = requestIdOf(context, call);
  const isKnownToAll = context.backend.facts().level >= level;
  // Submit batches in order, since parents precede their children.
  for (let from = 0; from < documents.length; from += TOGETHER_MAX) {
    const part = new Map([...wishes].filter(([place]) => place >= from && place < from + TOGETHER_MAX));
    const list = { ...call, requestId: from === 0 ? requestId : sha256Hex(`${requestId} from ${from}`) };
    const left = isKnownToAll ? await putTogether(context, list, part, answers) : part;
    await putEach(context, { ...call, requestId }, left, answers);
  }
  return { status: 200, headers: {}, body: answers };
}

function versionIn(document: Json): Expecting {
  const { name, modified_index: version = null } = document as Readonly<Record<string, Json>>;
  if (version === null || (typeof version === 'number' && Number.isSafeInteger(version)))
    return { expectedIndex: version };
  const allowed = 'the modified_index returned by plan, or null for a new job';
  const fault = { field: 'modified_index', value: version, allowed, message: 'is not a job version' };
  throw invalid(`job ${shorten(String(name), 60)}`, [fault]);
}

/** Returns the list's documents, not yet validated. */
export function readList({ body, ifMatch, ifNoneMatch }: Call): readonly Json[] {
  if (ifMatch !== undefined || ifNoneMatch !== undefined)
    throw new CodedError('invalid', 'If-Match and If-None-Match apply to a single job: put the jobs individually');
  if (body.byteLength > LIST_BYTES_MAX) throw tooMuch(`${body.byteLength} bytes`, LIST_BYTES_MAX);
  const list = parseBody(body);
  if (!Array.isArray(list)) {
    const fault = { field: '', value: list, allowed: 'a JSON list of jobs', message: 'is not a list' };
    throw invalid('the body', [fault]);
  }
  if (list.length > LIST_JOBS_MAX) throw tooMuch(`${list.length} jobs`, LIST_JOBS_MAX);
  return withWrittenTexts({ value: list, text: decodeText(body, 'the body') }) as readonly Json[];
}

function tooMuch(size: string, most: number): CodedError {
  return new CodedError(
    'too-large',
    `the list has ${size}, but the limit is ${most} per request: split it into several requests`,
  );
}

/** Saves the jobs in one log entry. Returns those that must be saved individually. */
async function putTogether(
  context: ApiContext,
  call: Call,
  wishes: ReadonlyMap<number, Wish>,
  answers: JsonOut[],
): Promise<ReadonlyMap<number, Wish>> {
  if (wishes.size === 0) return wishes;
  const jobs = [...wishes.values()].map(wantedOf);
  let results: readonly JobResult[];
  try {
    // Hash the parsed jobs, since a retry gets its results in their order.
    const body = JSON.stringify(jobs);
    results = done(await submit(context, call, { type: 'put-jobs', jobs }, { body }), 'jobs').jobs;
  } catch (error) {
    // The batch is too large, but individual jobs may fit.
    if (hasCode(error, ['too-large', 'storage-low'])) return wishes;
    throw error;
  }
  const left = new Map<number, Wish>();
  for (const [order, [place, wish]] of [...wishes].entries()) {
    const put = results[order] as JobResult;
    if (put.type === 'job') answers[place] = writePut(context, wish, put);
    else if (put.type === 'refused') answers[place] = writeRefusal(wish.job, await refusalOfPut(context, wish, put));
    else left.set(place, wish);
  }
  return left;
}

function wantedOf({ job, runOnCreate, expectedIndex }: Wish): WantedJob {
  return { job, runOnCreate, ...(expectedIndex === undefined ? {} : { expectedIndex }) };
}

/** Throws on an error that is not specific to one job: the rest would fail too, and a retry is idempotent. */
async function putEach(
  context: ApiContext,
  call: Call,
  wishes: ReadonlyMap<number, Wish>,
  answers: JsonOut[],
): Promise<void> {
  let isOver = false;
  const put = async (place: number, wish: Wish): Promise<void> => {
    if (isOver) return;
    try {
      const own = { ...call, requestId: sha256Hex(`${call.requestId} ${place}`) };
      const { job, isNew } = await putAlone(context, own, wish, bodyOf(wish));
      answers[place] = writePut(context, wish, { job, change: isNew ? 'created' : 'changed' });
    } catch (error) {
      isOver = !hasCode(error, OF_ONE_JOB);
      if (isOver) throw error;
      answers[place] = writeRefusal(wish.job, error);
    }
  };
  /** The latest put for each job name. */
  const newest = new Map<string | undefined, Promise<void>>();
  const next = wishes.entries();
  const lane = async (): Promise<void> => {
    for (const [place, wish] of next) {
      // Wait for the job's parents, and for an earlier put of the same name.
      const before = Promise.all([...startsBy(wish.job).parents, wish.job.name].map((name) => newest.get(name)));
      const putting = before.then(() => put(place, wish));
      newest.set(wish.job.name, putting);
      await putting;
    }
  };
  await Promise.all(Array.from({ length: AT_A_TIME }, lane));
}

/** The input of the body hash. Without an expected version it must stay as older builds computed it. */
function bodyOf({ job, runOnCreate, expectedIndex }: Wish): string {
  return JSON.stringify(expectedIndex === undefined ? [job, runOnCreate] : [job, runOnCreate, expectedIndex]);
}

const OF_ONE_JOB: readonly ErrorCode[] = [
  'invalid',
  'forbidden',
  'not-found',
  'conflict',
  'changed',
  'too-large',
  'storage-low',
];

function hasCode(error: unknown, codes: readonly ErrorCode[]): boolean {
  return error instanceof CodedError && codes.includes(error.code);
}

function writePut(
  { clock }: ApiContext,
  wish: Wish,
  { job, change }: { readonly job: JobView; readonly change: JobChange },
): JsonOut {
  const warnings = warningsOf(wish, job);
  const stored = writeJob(job, clock.now());
  return { name: job.job.name, outcome: change, ...(warnings.length === 0 ? {} : { warnings }), job: stored };
}

/** A rejected item, with the problem that a single put would return. */
export function writeRefusal(document: unknown, error: unknown): JsonOut {
  if (!(error instanceof CodedError)) throw error;
  const { code, message, faults } = error;
  const { name = null } = (document ?? {}) as { readonly name?: unknown };
  return {
    name: typeof name === 'string' ? shorten(name, 255) : null,
    outcome: 'refused',
    problem: problem(code, message, { faults }).body,
  };
}
