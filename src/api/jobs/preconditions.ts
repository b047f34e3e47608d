/** Optimistic concurrency for job writes: `If-Match` and `If-None-Match`. The ETag is the job's `modified_index`. */

import { CodedError, jobSubject, noSuch } from '../../base/errors.ts';
import type { VersionCondition } from '../../scheduler/state/model/intent.ts';
import { writeJob } from '../job-json.ts';
import { invalid, problem } from '../problem.ts';
import { type ApiContext, type ApiRequest, type ApiResponse, clusterNow } from '../request.ts';

/** Compressing proxies mark the ETag as weak or append the encoding. */
const TAG = /^(?:W\/)?"?([0-9]{1,15})(?:-[a-z]+)?"?$/;

/** Returns the job version that the write must match. `mayBeNew` is set if the request creates a missing job. */
export async function readExpected(
  { backend }: ApiContext,
  request: ApiRequest,
  name: string,
  { mayBeNew = false } = {},
): Promise<VersionCondition> {
  const expected = readHeaders(request);
  if (expected === undefined) return {};
  // Leave the existence check to the state machine, which can still answer a retried delete after the job is gone.
  if (expected === 'any' && !mayBeNew) return {};
  if (expected !== 'any') return { expectedIndex: expected };
  // The state machine has no condition for `If-Match: *`, so a concurrent delete can be missed.
  await backend.catchUp();
  if ((await backend.jobs.get(name)) === undefined) throw new CodedError('changed', noSuch('job', name));
  return {};
}

/** Null means the job must not exist, `any` that it must exist, and undefined that there is no precondition. */
function readHeaders({ ifMatch, ifNoneMatch }: ApiRequest): number | null | 'any' | undefined {
  if (ifMatch === undefined && ifNoneMatch === undefined) return undefined;
  if (ifMatch !== undefined && ifNoneMatch !== undefined)
    throw invalidHeader('If-None-Match', ifNoneMatch, 'either If-Match or If-None-Match', 'contradicts If-Match');
  if (ifNoneMatch !== undefined) {
    if (ifNoneMatch.trim() === '*') return null;
    throw invalidHeader('If-None-Match', ifNoneMatch, '*, for a job that is not there yet', 'is not allowed');
  }
  const text = String(ifMatch).trim();
  if (text === '*') return 'any';
  const index = TAG.exec(text)?.[1];
  if (index !== undefined) return Number(index);
  throw invalidHeader('If-Match', text, 'the modified_index of the job, such as "4711"', 'is not allowed');
}

/** Adds the current job to a `changed` error, so that the client can show both versions. */
export async function withStoredJob(
  context: ApiContext,
  name: string,
  change: () => Promise<ApiResponse>,
): Promise<ApiResponse> {
  try {
    return await change();
  } catch (error) {
    if (!(error instanceof CodedError && error.code === 'changed')) throw error;
    const found = await context.backend.jobs.get(name).catch(() => undefined);
    const job = found === undefined ? null : writeJob(found.job, clusterNow(context));
    return problem(error.code, error.message, { job, subject: jobSubject(name) });
  }
}

function invalidHeader(field: string, value: string, allowed: string, message: string): CodedError {
  return invalid('the request', [{ field, value, allowed, message }]);
}
