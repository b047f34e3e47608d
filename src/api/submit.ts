/** Submits writes. An intent describes a change; the leader appends it to the Raft log and every server applies it. */

import assert from 'node:assert/strict';
import type { Writable } from '../base/defined-fields.ts';
import { CodedError } from '../base/errors.ts';
import { levelOf } from '../base/features.ts';
import { sha256Hex } from '../base/hash.ts';
import { removedRunOf } from '../jobs/runs/removed-run.ts';
import type { WithOptions } from '../jobs/runs/stored-names.ts';
import { factsOfRefusal } from '../jobs/stored-wording.ts';
import type { AuditNote } from '../scheduler/state/model/audit-rows.ts';
import type { Intent, Refusal, Result, Submission } from '../scheduler/state/model/intent.ts';
import type { Failed, Submitted } from './backend.ts';
import { RefusalError } from './problem.ts';
import { type ApiContext, type ApiRequest, requireFeatureLevel } from './request.ts';

const REQUEST_ID_BYTES_MAX = 255;

export const ALREADY_ACCEPTED = 'This request was already accepted: do not send it again with a new request ID';

interface SubmitOptions {
  /** Request data beyond the operation and job. It is hashed, and a retry with the same request ID must match. */
  readonly body?: Uint8Array | string;
  /** The SHA-256 of `body`. Avoids keeping a large body in memory until the response. */
  readonly bodyHash?: string;
  /** See `Submission`. */
  readonly callerKey?: string | undefined;
  readonly waitMs?: number | undefined;
  /** The ID of a run that this request ID started earlier. If that run did not succeed, the job runs again. */
  readonly again?: string | undefined;
}

/** Submits an intent and returns its result once it has been applied. Throws if the submission failed. */
export async function submit(
  context: ApiContext,
  request: Pick<ApiRequest, 'requestId' | 'by'>,
  intent: Intent,
  { body = '', bodyHash = sha256Hex(body), waitMs, again, callerKey }: SubmitOptions = {},
): Promise<Submitted> {
  const requestId = requestIdOf(context, request);
  const submission: Writable<Submission> = { requestId, bodyHash, intent };
  if (usesExpiresIn(intent)) await requireFeatureLevel(context, 'expires_in', levelOf('run-expiry'));
  const { admitJobs } = context;
  if (admitJobs && intent.type === 'put-job') submission.intent = { ...intent, ...(await admitJobs([intent]))[0] };
  if (admitJobs && intent.type === 'put-jobs') submission.intent = { ...intent, jobs: await admitJobs(intent.jobs) };
  if (request.by !== undefined) submission.by = request.by;
  if (callerKey !== undefined) submission.callerKey = callerKey;
  if (again !== undefined) submission.again = again;
  const result = await context.backend.submit(submission, waitMs);
  if (result.type === 'failed') throw new CodedError(result.code, result.message);
  return result;
}

function usesExpiresIn(intent: Intent): boolean {
  switch (intent.type) {
    case 'run-job':
      return hasExpiresIn(intent);
    case 'run-jobs':
      return intent.runs.some(hasExpiresIn) || (intent.followUp !== undefined && hasExpiresIn(intent.followUp));
    case 'put-schedules':
      return intent.schedules.some(hasExpiresIn);
    case 'restore-runs':
      return intent.runs.some(({ options }) => options?.expiresInMs !== undefined);
    default:
      return false;
  }
}

function hasExpiresIn({ terms: options }: WithOptions): boolean {
  return options?.expiresInMs !== undefined;
}

/** Submits one log entry of a bulk write. `part` identifies it within the request, also when that is repeated. */
export async function submitPart(
  context: ApiContext,
  request: ApiRequest,
  intent: Intent,
  { part, body = '' }: { readonly part: readonly unknown[]; readonly body?: string },
): Promise<Submitted> {
  const requestId = sha256Hex(JSON.stringify([requestIdOf(context, request), ...part]));
  // Check the token before each entry. A check after it would withhold the outcome of what is already stored.
  await context.unlessRevoked?.(Promise.resolve());
  return submit(context, { ...request, requestId }, intent, { body });
}

/** Narrows a result to the expected type. Throws if the state machine refused the intent. */
export function expectResult<Type extends Result['type']>(result: Submitted, type: Type) {
  if (result.type === 'refused') throw errorOf(result);
  assert(result.type === type, `unexpected result type: ${result.type}`);
  return result as Extract<Submitted, { readonly type: Type }>;
}

export function errorOf(refusal: Omit<Refusal, 'type'>): RefusalError {
  const facts = factsOfRefusal(refusal);
  const advice = removedRunOf(facts) === undefined ? '' : `. ${ALREADY_ACCEPTED}`;
  return new RefusalError(refusal.code, `${refusal.message}${advice}`, facts);
}

export function isReusedId(error: unknown): boolean {
  return error instanceof CodedError && error.code === 'request-id-reused';
}

export function requestIdOf(context: ApiContext, request: Pick<ApiRequest, 'requestId'>): string {
  const requestId = request.requestId ?? context.makeRequestId();
  const sizeBytes = Buffer.byteLength(requestId, 'utf8');
  if (sizeBytes > 0 && sizeBytes <= REQUEST_ID_BYTES_MAX) return requestId;
  throw new CodedError('invalid', `the request id has ${sizeBytes} bytes: 1 to ${REQUEST_ID_BYTES_MAX} are allowed`);
}

/** Audits an operation that changes no state, and returns any failure. */
export async function writeAuditNote(
  { backend, makeRequestId }: Pick<ApiContext, 'backend' | 'makeRequestId'>,
  { by }: Pick<ApiRequest, 'by'>,
  noted: AuditNote,
): Promise<Failed | undefined> {
  const submission = { requestId: makeRequestId(), bodyHash: '', intent: { type: 'note', notes: [noted] } } as const;
  const result = await backend.submit(by === undefined ? submission : { ...submission, by });
  return result.type === 'failed' ? result : undefined;
}
