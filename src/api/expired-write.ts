/** Responds to a repeated write whose run, workflow run or backfill retention has removed since it was accepted. */
import { CodedError } from '../base/errors.ts';
import type { Intent } from '../scheduler/state/model/intent.ts';
import type { ApiContext, ApiRequest, ApiResponse } from './request.ts';
import { ALREADY_ACCEPTED, submit } from './submit.ts';

/**
 * The usual response promises a state, which is unknown, so this one has its own status. NATS replies have no status,
 * and `--retry-failed` of a released CLI would take the missing state for a failure, so those callers get an error.
 */
export function expiredResponse(
  { acceptsExpired }: ApiRequest,
  subject: { readonly id: string } | { readonly run: { readonly id: string } },
  detail: string,
): ApiResponse {
  if (acceptsExpired !== true) throw new CodedError('not-found', detail, { reason: 'expired' });
  return { status: 208, headers: {}, body: { repeated: true, detail, ...subject } };
}

export function expiredWrite(request: ApiRequest, id: string): ApiResponse {
  return expiredResponse(request, { id }, `${id} is no longer retained. ${ALREADY_ACCEPTED}`);
}

/** Whether an earlier copy of the request was applied. Changes nothing. */
export async function wasAccepted(
  context: ApiContext,
  request: ApiRequest,
  intent: Intent,
  body = '',
): Promise<boolean> {
  if (request.requestId === undefined) return false;
  const lookup = { ...intent, isLookup: true } as const;
  return (await submit(context, request, lookup, { body })).type !== 'refused';
}
