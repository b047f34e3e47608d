/** Counts and logs the messages on job subjects that started no run. */
import type { Timer } from '../../base/clock.ts';
import type { ApiContext } from '../request.ts';

const REASONS = [
  'buffer-full',
  'too-large',
  'invalid',
  'refused',
  'unavailable',
  'shutdown',
  'overlap',
  'disabled',
] as const;
export type DropReason = (typeof REASONS)[number];

type DropsContext = Pick<ApiContext, 'clock' | 'log' | 'metrics'>;

const METRIC = 'carillon_nats_messages_dropped_total';
/** Drops come in bursts, so the log gets one line per job and reason in this period. */
export const REPORT_MS = 10_000;

interface Tally {
  readonly job: string;
  readonly reason: DropReason;
  /** From the first dropped message, as is `error`. */
  readonly subject: string;
  readonly error: string;
  count: number;
}

export class Drops {
  readonly #context: DropsContext;
  readonly #tallies = new Map<string, Tally>();
  #timer: Timer | undefined;

  constructor(context: DropsContext) {
    this.#context = context;
    // Initialise to 0 so that `increase()` sees the first drop.
    for (const reason of REASONS) context.metrics.count(METRIC, { reason }, 0);
  }

  add(drop: Omit<Tally, 'count'>): void {
    const { job, reason } = drop;
    this.#context.metrics.count(METRIC, { reason });
    const key = `${reason} ${job}`;
    const tally = this.#tallies.get(key) ?? { ...drop, count: 0 };
    tally.count += 1;
    this.#tallies.set(key, tally);
    this.#timer ??= this.#context.clock.after(REPORT_MS, () => this.report());
  }

  report(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    for (const tally of this.#tallies.values()) this.#context.log.warn('NATS messages were dropped', { ...tally });
    this.#tallies.clear();
  }
}
