/**
 * Limits concurrent deliveries with one queue (a lane) per receiver. A stalled receiver delays only its own
 * notifications and queues few of them, so that other receivers are not starved. The leader retries the rest later.
 *
 *   run ─► waits up to 35 s for one of 4 slots ─► sends for up to 20 s ─► success or failure
 */

import type { Clock } from '../base/clock.ts';
import { messageOf } from '../base/errors.ts';
import type { DeliveryFailure } from './notification.ts';
import { oneLine } from './plain-text.ts';

const SLOTS = 4;
const WAITING_MAX = 1_000;
const WAIT_MS = 30_000;
const SEND_MS = 20_000;
/** A receiver that has not responded for this long counts as stalled. */
const STALLED_MS = 5_000;
const WAITING_MAX_IF_STALLED = 50;
export const ERROR_CHARACTERS = 300;

/** A permanent failure: the receiver will never accept this notification. */
export class PermanentFailure extends Error {}

interface Lane {
  busy: number;
  /** Queued deliveries: maps the callback that admits or rejects each one to the time it was queued. */
  readonly waiting: Map<(hasSlot: boolean) => void, number>;
  answeredMs: number;
  /** True while a timer is set to expire queued deliveries. */
  isWatched: boolean;
}

export class DeliveryLanes {
  readonly #clock: Clock;
  /** Idle receivers have no entry. */
  readonly #lanes = new Map<string, Lane>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Resolves with null on success. Never rejects. */
  async run(receiver: string, send: (signal: AbortSignal) => Promise<void>): Promise<DeliveryFailure | null> {
    const lane = this.#lanes.get(receiver) ?? this.#open(receiver);
    if (lane.busy < SLOTS) lane.busy += 1;
    else if (!(await this.#wait(lane))) {
      // For a stalled receiver this counts as an attempt, so that retries back off.
      const isUntried = !this.#isStalled(lane);
      return { error: 'other messages are still on their way to it', ...(isUntried ? { isUntried } : {}) };
    }
    try {
      return await this.#sendWithTimeout(lane, send);
    } finally {
      const [next] = lane.waiting.keys();
      if (next !== undefined) next(true);
      else {
        lane.busy -= 1;
        if (lane.busy === 0) this.#lanes.delete(receiver);
      }
    }
  }

  #open(receiver: string): Lane {
    const lane: Lane = { busy: 0, waiting: new Map(), answeredMs: this.#clock.monotonic(), isWatched: false };
    this.#lanes.set(receiver, lane);
    return lane;
  }

  #wait(lane: Lane): Promise<boolean> {
    const { waiting } = lane;
    if (waiting.size >= (this.#isStalled(lane) ? WAITING_MAX_IF_STALLED : WAITING_MAX)) return Promise.resolve(false);
    if (!lane.isWatched) this.#watch(lane);
    return new Promise((resolve) => {
      const leave = (hasSlot: boolean) => {
        waiting.delete(leave);
        resolve(hasSlot);
      };
      waiting.set(leave, this.#clock.monotonic());
    });
  }

  #watch(lane: Lane): void {
    lane.isWatched = true;
    this.#clock.after(STALLED_MS, () => {
      const nowMs = this.#clock.monotonic();
      const waitingMax = this.#isStalled(lane) ? WAITING_MAX_IF_STALLED : WAITING_MAX;
      for (const [position, [leave, sinceMs]] of [...lane.waiting].entries())
        if (position >= waitingMax || nowMs - sinceMs >= WAIT_MS) leave(false);
      lane.isWatched = false;
      if (lane.waiting.size > 0) this.#watch(lane);
    });
  }

  #isStalled({ answeredMs }: Lane): boolean {
    return this.#clock.monotonic() - answeredMs >= STALLED_MS;
  }

  /** Settles at the timeout even if `send` ignores the signal. */
  #sendWithTimeout(lane: Lane, send: (signal: AbortSignal) => Promise<void>): Promise<DeliveryFailure | null> {
    const controller = new AbortController();
    return new Promise((resolve) => {
      const timer = this.#clock.after(SEND_MS, () => {
        resolve({ error: `no answer within ${SEND_MS / 1_000} s`, mayHaveIt: true });
        controller.abort();
        if (this.#isStalled(lane)) for (const leave of [...lane.waiting.keys()]) leave(false);
      });
      const ended = (failure: DeliveryFailure | null) => {
        timer.cancel();
        if (!controller.signal.aborted) lane.answeredMs = this.#clock.monotonic();
        resolve(failure);
      };
      Promise.resolve()
        .then(() => send(controller.signal))
        .then(
          () => ended(null),
          (error: unknown) => ended(failureOf(error)),
        );
    });
  }
}

function failureOf(error: unknown): DeliveryFailure {
  const { code = '', syscall = '' } = (error ?? {}) as { readonly code?: string; readonly syscall?: string };
  // The connection closed before the response, so the request may have arrived.
  const mayHaveIt = ['ECONNRESET', 'ECONNECTION'].includes(code) || ['read', 'write'].includes(syscall);
  return {
    error: oneLine(messageOf(error)).slice(0, ERROR_CHARACTERS),
    ...(mayHaveIt ? { mayHaveIt } : {}),
    ...(error instanceof PermanentFailure ? { isFinal: true } : {}),
  };
}
