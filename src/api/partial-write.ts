/**
 * Errors that occur after a request has stored something. Most codes tell the caller that nothing was done, so that a
 * caller who believed them would send the stored work a second time.
 */
import { CodedError, type ErrorCode } from '../base/errors.ts';
import { RefusalError } from './problem.ts';

/** A part that fails with one of these was not stored, and an immediate retry would fail too. */
const REFUSALS: ReadonlySet<ErrorCode> = new Set<ErrorCode>([
  'invalid',
  'unauthorized',
  'forbidden',
  'not-found',
  'conflict',
  'changed',
  'too-large',
  'storage-low',
]);

/** If so, a list operation succeeds, and reports the error as the outcome of each item that it has not stored. */
export function isRefusal(error: unknown): error is CodedError {
  return error instanceof CodedError && REFUSALS.has(error.code);
}

/** For an item that was submitted on its own. A full backlog or `max_waiting` is its outcome too, as within a batch. */
export function isItemRefusal(error: unknown): error is CodedError {
  return (error instanceof RefusalError && error.code === 'overloaded') || isRefusal(error);
}

/**
 * Adds what was `stored` to an error. A temporary error becomes `outcome-unknown`, which makes clients repeat the
 * request with the same ID, and so complete it.
 */
export function afterWrite(error: unknown, stored: string): unknown {
  // With a reused ID, the earlier parts were answered from memory, so this request has stored nothing.
  if (!(error instanceof CodedError) || error.code === 'internal' || error.code === 'request-id-reused') return error;
  const { code, message, faults, reason, subject } = error;
  const text = `${stored}. The rest of the request failed: ${message}`;
  return new CodedError(REFUSALS.has(code) ? code : 'outcome-unknown', text, { cause: error, faults, reason, subject });
}

/** For the read that builds the response to a write. */
export function readAfterWrite<Value>(reading: Promise<Value>): Promise<Value> {
  return reading.catch((error: unknown) => Promise.reject(afterWrite(error, 'the change was stored')));
}
