/**
 * Handlers that save a list of jobs, with a separate outcome for each. Jobs are batched into Raft log entries. They are
 * saved one by one if they changed concurrently or if the batch is too large.
 */

import { CodedError, type ErrorCode, jobSubject } from '../../base/errors.ts';
import { sha256Hex } from '../../base/hash.ts';
import { decodeText } from '../../base/text/decode.ts';
import type { Json } from '../../jobs/job.ts';
import { triggersOf } from '../../jobs/triggers.ts';
import { warningLists } from '../../jobs/warning.ts';
import type { JobChange, JobResult, VersionCondition } from '../../scheduler/state/model/intent.ts';
import type { JobView } from '../../scheduler/state/model/views.ts';
import { writeJob } from '../job-json.ts';
import { checkJson, JOBS_PER_ENTRY_MAX, type JsonOut, LIST_JOBS_MAX, parseBody, shorten } from '../json.ts';
import { afterWrite, isItemRefusal, isRefusal } from '../partial-write.ts';
import { invalid, problem } from '../problem.ts';
import { withRawTexts } from '../raw-options.ts';
import { type ApiContext, type ApiRequest, type ApiResponse, clusterNow } from '../request.ts';
import { expectResult, requestIdOf, submit } from '../submit.ts';
import { isStaleDefaults, retryOnStaleDefaults } from './choose-defaults.ts';
import { JoinChecker } from './join-warnings.ts';
import { desiredJob, jobError, type PreparedJob, prepareJob, putError, warningsOf } from './prepare-job.ts';
import { putSingle } from './put-job.ts';

/** The size limit of a log entry. */
const LIST_BYTES_MAX = 512 * 1024;
/** Concurrency for individual puts, each of which waits for a quorum to write to disk. */
const CONCURRENCY = 32;

/** Prepares the job at an index of the list again. Returns undefined if it is now invalid, and records that outcome. */
type PrepareAgain = (index: number) => Promise<PreparedJob | undefined>;

/** An invalid job does not block the others. */
export function putList(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  return storeList(context, request, () => ({}));
}

/** Like `putList`, but rejects a job whose `modified_index` differs from the stored version. */
export function applyList(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  return storeList(context, request, versionIn);
}

async function storeList(
  context: ApiContext,
  request: ApiRequest,
  expecting: (document: Json) => VersionCondition,
): Promise<ApiResponse> {
  const documents = readList(request);
  const answers: JsonOut[] = documents.map(() => null);
  const preparedJobs = new Map<number, PreparedJob>();
  const joins = new JoinChecker(context);
  const prepare = async (index: number): Promise<PreparedJob | undefined> => {
    const document = documents[index] as Json;
    try {
      const prepared = await prepareJob(context, request, checkJson(document));
      preparedJobs.set(index, { ...(await joins.check(prepared)), ...expecting(document) });
    } catch (error) {
      preparedJobs.delete(index);
      answers[index] = writeRejectedJob(document, error);
    }
    return preparedJobs.get(index);
  };
  for (const index of documents.keys()) await prepare(index);
  const requestId = requestIdOf(context, request);
  try {
    // Submit batches in order, since parents precede their children.
    for (let from = 0; from < documents.length; from += JOBS_PER_ENTRY_MAX) {
      const part = () =>
        new Map([...preparedJobs].filter(([index]) => index >= from && index < from + JOBS_PER_ENTRY_MAX));
      const list = { ...request, requestId: from === 0 ? requestId : sha256Hex(`${requestId} from ${from}`) };
      const left = await retryOnStaleDefaults(context, async (isRetry) => {
        if (isRetry) for (const index of part().keys()) await prepare(index);
        return putBatch(context, list, part(), answers);
      }).catch((error: unknown) => {
        // Another client may be creating the same jobs one by one, which makes each try of the whole batch fail.
        if (isStaleDefaults(error)) return part();
        throw error;
      });
      await putEach(context, { ...request, requestId }, left, { answers, prepareAgain: prepare });
    }
  } catch (error) {
    const saved = answers.filter((answer) => answer !== null && Object.hasOwn(answer as object, 'job')).length;
    if (saved === 0) throw error;
    const advice = `repeat the request with the request ID ${requestId} to complete it`;
    if (!isRefusal(error)) throw afterWrite(error, `${saved} of ${documents.length} jobs were saved: ${advice}`);
    for (const [index, { job }] of preparedJobs) answers[index] ??= writeRejectedJob(job, error);
  }
  return { status: 200, headers: {}, body: answers };
}

function versionIn(document: Json): VersionCondition {
  const { name, modified_index: version = null } = document as Readonly<Record<string, Json>>;
  if (version === null || (typeof version === 'number' && Number.isSafeInteger(version)))
    return { expectedIndex: version };
  const allowed = 'the modified_index returned by plan, or null for a new job';
  const fault = { field: 'modified_index', value: version, allowed, message: 'is not a job version' };
  throw invalid(jobSubject(String(name)), [fault]);
}

export function readList({ body, ifMatch, ifNoneMatch }: ApiRequest): readonly Json[] {
  if (ifMatch !== undefined || ifNoneMatch !== undefined)
    throw new CodedError('invalid', 'If-Match and If-None-Match apply to a single job: put the jobs individually');
  if (body.byteLength > LIST_BYTES_MAX) throw listTooLarge(`${body.byteLength} bytes`, LIST_BYTES_MAX);
  const list = parseBody(body);
  if (!Array.isArray(list)) {
    const fault = { field: '', value: list, allowed: 'a JSON list of jobs', message: 'is not a list' };
    throw invalid('the body', [fault]);
  }
  if (list.length > LIST_JOBS_MAX) throw listTooLarge(`${list.length} jobs`, LIST_JOBS_MAX);
  return withRawTexts({ value: list, text: decodeText(body, 'the body') }) as readonly Json[];
}

function listTooLarge(size: string, most: number): CodedError {
  return new CodedError(
    'too-large',
    `the list has ${size}, but the limit is ${most} per request: split it into several requests`,
  );
}

/** Saves the jobs in one log entry. Returns those that must be saved individually. */
async function putBatch(
  context: ApiContext,
  request: ApiRequest,
  preparedJobs: ReadonlyMap<number, PreparedJob>,
  answers: JsonOut[],
): Promise<ReadonlyMap<number, PreparedJob>> {
  if (preparedJobs.size === 0) return preparedJobs;
  const jobs = [...preparedJobs.values()].map(desiredJob);
  let results: readonly JobResult[];
  try {
    // Hash the parsed jobs rather than the body, since a retry gets the remembered results in the order of these jobs.
    const hashed = jobs.map(({ assumesDefaults: _set, assumesKept: _kept, anchorMs: _anchor, ...desired }) => desired);
    const body = JSON.stringify(hashed);
    results = expectResult(await submit(context, request, { type: 'put-jobs', jobs }, { body }), 'jobs').jobs;
  } catch (error) {
    // The batch is too large, but individual jobs may fit.
    if (hasCode(error, ['too-large', 'storage-low'])) return preparedJobs;
    throw error;
  }
  const left = new Map<number, PreparedJob>();
  for (const [order, [index, prepared]] of [...preparedJobs].entries()) {
    const put = results[order] as JobResult;
    if (put.type === 'job') answers[index] = writePut(context, prepared, put);
    else if (put.type === 'refused')
      answers[index] = writeRejectedJob(
        prepared.job,
        await putError(context, prepared, put).catch(() => jobError(prepared, put)),
      );
    else left.set(index, prepared);
  }
  return left;
}

/** Throws on an error that is not specific to one job: the rest would fail too, and a retry is idempotent. */
async function putEach(
  context: ApiContext,
  request: ApiRequest,
  preparedJobs: ReadonlyMap<number, PreparedJob>,
  { answers, prepareAgain }: { readonly answers: JsonOut[]; readonly prepareAgain: PrepareAgain },
): Promise<void> {
  const failures: unknown[] = [];
  const put = async (index: number, prepared: PreparedJob): Promise<void> => {
    if (failures.length > 0) return;
    try {
      const own = { ...request, requestId: sha256Hex(`${request.requestId} ${index}`) };
      await retryOnStaleDefaults(context, async (isRetry) => {
        const current = isRetry ? await prepareAgain(index) : prepared;
        if (current === undefined) return;
        const { job, isNew } = await putSingle(context, own, current, bodyOf(current));
        answers[index] = writePut(context, current, { job, change: isNew ? 'created' : 'changed' });
      });
    } catch (error) {
      if (isItemRefusal(error)) answers[index] = writeRejectedJob(prepared.job, error);
      else failures.push(error);
    }
  };
  /** The latest put for each job name. */
  const newest = new Map<string | undefined, Promise<void>>();
  const next = preparedJobs.entries();
  const lane = async (): Promise<void> => {
    for (const [index, prepared] of next) {
      // Wait for the job's parents, and for an earlier put of the same name.
      const before = Promise.all(
        [...triggersOf(prepared.job).parents, prepared.job.name].map((name) => newest.get(name)),
      );
      const putting = before.then(() => put(index, prepared));
      newest.set(prepared.job.name, putting);
      await putting;
    }
  };
  await Promise.all(Array.from({ length: CONCURRENCY }, lane));
  // Only now is it known what the concurrent puts have saved.
  if (failures.length > 0) throw failures.find((error) => hasCode(error, ['outcome-unknown'])) ?? failures[0];
}

/** The text that is hashed to recognise retries. Without an expected version, it must match the hashes of stored responses. */
function bodyOf({ job, runOnCreate, expectedIndex }: PreparedJob): string {
  return JSON.stringify(expectedIndex === undefined ? [job, runOnCreate] : [job, runOnCreate, expectedIndex]);
}

function hasCode(error: unknown, codes: readonly ErrorCode[]): boolean {
  return error instanceof CodedError && codes.includes(error.code);
}

function writePut(
  context: ApiContext,
  prepared: PreparedJob,
  { job, change }: { readonly job: JobView; readonly change: JobChange },
): JsonOut {
  const warnings = warningsOf(context, prepared, job);
  const stored = writeJob(job, clusterNow(context));
  return { name: job.job.name, outcome: change, ...(warnings.length === 0 ? {} : warningLists(warnings)), job: stored };
}

/** A rejected item, with the problem that a single put would return. */
export function writeRejectedJob(document: unknown, error: unknown): JsonOut {
  if (!(error instanceof CodedError)) throw error;
  const { code, message, faults, subject } = error;
  const { name = null } = (document ?? {}) as { readonly name?: unknown };
  return {
    name: typeof name === 'string' ? shorten(name, 255) : null,
    outcome: 'refused',
    problem: problem(code, message, { faults, subject }).body,
  };
}
