/** Decides whether a handler's error ends its run. */

import { isAttemptFailure } from '../../executors/attempt-failure.ts';
import type { WorkContext } from './handler.ts';

/** Marks the signal of a handed-back attempt. Registered, because a handler may import its own copy of the library. */
export const HANDED_BACK = Symbol.for('carillon.handedBack');

/**
 * Whether `error` fails the run for good, because it rules out a retry or this is the last attempt. False for a snooze,
 * and if the worker hands the attempt back.
 */
export function isFinalFailure(error: unknown, context: Pick<WorkContext, 'isLastAttempt' | 'signal'>): boolean {
  const failure = isAttemptFailure(error) ? error : undefined;
  if (failure?.how === 'snoozed' || HANDED_BACK in context.signal) return false;
  return failure?.retryInMs === null || context.isLastAttempt === true;
}
