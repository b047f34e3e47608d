/**
 * Group commit for separate producers. Passed on as they arrive, their requests would each wake the consensus thread,
 * and few would share a log entry. So while many are in progress, they are sent in groups of half that number: one
 * group forms while the other is committed. With few, nothing waits.
 */
import type { Clock, Timer } from '../../base/clock.ts';

const CONCURRENCY_MIN = 8;
/** As many as one log entry holds. */
const GROUP_MAX = 64;
/** An incomplete group is sent after this time. */
const WAIT_MS = 5;
/** Concurrency is the peak of this window and the previous one, since a producer pauses between its requests. */
const WINDOW_MS = 50;

export class EnqueueGroups {
  readonly #clock: Clock;
  readonly #group: (() => void)[] = [];
  #timer: Timer | undefined;
  /** Requests that are waiting in the group or for their response. */
  #active = 0;
  #window = 0;
  #peak = 0;
  #previousPeak = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Calls `send` with the rest of its group, in order of arrival. It must lead to exactly one call of `respond`. */
  submit<Response>(send: (respond: (response: Response) => void) => void): Promise<Response> {
    return new Promise((resolve) => {
      const respond = (response: Response): void => {
        this.#active -= 1;
        resolve(response);
      };
      this.#active += 1;
      this.#group.push(() => send(respond));
      const concurrency = this.#measureConcurrency();
      if (concurrency < CONCURRENCY_MIN || this.#group.length >= Math.min(GROUP_MAX, concurrency / 2)) this.#send();
      else this.#timer ??= this.#clock.after(WAIT_MS, () => this.#send());
    });
  }

  #measureConcurrency(): number {
    const window = Math.floor(this.#clock.monotonic() / WINDOW_MS);
    if (window !== this.#window) {
      this.#previousPeak = window === this.#window + 1 ? this.#peak : 0;
      this.#peak = 0;
      this.#window = window;
    }
    this.#peak = Math.max(this.#peak, this.#active);
    return Math.max(this.#peak, this.#previousPeak);
  }

  #send(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    for (const send of this.#group.splice(0)) send();
  }
}
