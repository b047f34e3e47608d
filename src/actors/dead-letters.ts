import type { Clock } from '../base/clock.ts';
import { rateLimited } from '../base/log/rate-limited.ts';
import type { Log, Metrics } from '../base/telemetry.ts';

const LOG_LINES_PER_MINUTE = 6;

/** An undeliverable message, whose sender is not notified. A failed ask gets an outcome instead. */
export interface DeadLetter {
  /** The intended recipient, as `<thread>/<name>`. */
  readonly address: string;
  readonly message: unknown;
  readonly reason: 'stopped' | 'mailbox-full' | 'link-full' | 'thread-died' | 'not-cloneable';
}

/** Counts dead letters and logs at most six a minute. It does not keep them. */
export class DeadLetters {
  readonly #log: Log;
  readonly #metrics: Metrics;
  readonly #listener: ((letter: DeadLetter) => void) | undefined;
  #isExpected = false;

  constructor(options: {
    readonly clock: Clock;
    readonly log: Log;
    readonly metrics: Metrics;
    readonly onDeadLetter?: (letter: DeadLetter) => void;
  }) {
    this.#log = rateLimited(options.log, options.clock, LOG_LINES_PER_MINUTE);
    this.#metrics = options.metrics;
    this.#listener = options.onDeadLetter;
  }

  /** Stops logging, because dead letters are expected during shutdown. */
  expect(): void {
    this.#isExpected = true;
  }

  add(letter: DeadLetter): void {
    const name = letter.address.slice(letter.address.indexOf('/') + 1);
    this.#metrics.count('carillon_dead_letters_total', { actor: name });
    this.#listener?.(letter);
    if (!this.#isExpected)
      this.#log.warn('an actor message could not be delivered', { actor: letter.address, reason: letter.reason });
  }
}
