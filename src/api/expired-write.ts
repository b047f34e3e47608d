/** Responds to a repeated write whose workflow run or backfill retention has removed since it was accepted. */
import { CodedError } from '../base/errors.ts';
import type { Intent } from '../scheduler/state/model/intent.ts';
import type { ApiContext, ApiRequest } from './request.ts';
import { ALREADY_ACCEPTED, submit } from './submit.ts';

/** An error, because a caller could take a successful response without a state for successful work. */
export function expiredWrite(id: string): CodedError {
  return new CodedError('not-found', `${id} is no longer retained. ${ALREADY_ACCEPTED}`, { reason: 'expired' });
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
