/** One attempt to deliver to one receiver, and what its failure means for the receiver's lane (`delivery-lane.ts`). */

import type { Clock } from '../base/clock.ts';
import { messageOf } from '../base/errors.ts';
import type { DeliveryFailure } from './notification.ts';
import { oneLine } from './plain-text.ts';

export const ATTEMPT_MS = 20_000;
export const ERROR_CHARACTERS = 300;

/** A permanent failure: the receiver will never accept this notification. */
export class PermanentFailure extends Error {}

/** Resolves with null on success. Never rejects, and settles at the timeout even if `send` ignores the signal. */
export function attemptDelivery(
  clock: Clock,
  send: (signal: AbortSignal) => Promise<void>,
): Promise<DeliveryFailure | null> {
  const controller = new AbortController();
  return new Promise((resolve) => {
    const timer = clock.after(ATTEMPT_MS, () => {
      resolve({ error: `no answer within ${ATTEMPT_MS / 1_000} s`, mayHaveIt: true });
      controller.abort();
    });
    void Promise.resolve()
      .then(() => send(controller.signal))
      .then(() => null, failureOf)
      .then((failure) => {
        timer.cancel();
        resolve(failure);
      });
  });
}

interface ErrorDetails {
  readonly code?: string;
  readonly syscall?: string;
  readonly status?: number;
  readonly pauseMs?: number | null;
}

const TOO_MANY_REQUESTS = 429;

function failureOf(error: unknown): DeliveryFailure {
  const { code = '', syscall = '', status, pauseMs = null }: ErrorDetails = Object(error);
  // The connection closed before the response, so the request may have arrived.
  const mayHaveIt = ['ECONNRESET', 'ECONNECTION'].includes(code) || ['read', 'write'].includes(syscall);
  return {
    error: oneLine(messageOf(error)).slice(0, ERROR_CHARACTERS),
    ...(mayHaveIt && { mayHaveIt }),
    ...(error instanceof PermanentFailure && { isFinal: true }),
    ...(status !== undefined && { status }),
    ...((pauseMs !== null || status === TOO_MANY_REQUESTS) && { pauseMs: pauseMs ?? 0 }),
  };
}
