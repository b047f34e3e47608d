/**
 * Paces new leases. Each costs a log entry, so thousands of workers that reconnect after a failover would otherwise
 * delay scheduled jobs. Workers with attempts go first and faster, because their leases are running out.
 */
import type { Clock } from '../../base/clock.ts';

/** The timer is set anew for each period, so a busy server admits fewer. */
const PERIOD_MS = 50;
/** At most 2,000 busy workers or 500 idle ones per second. */
const BUDGET = 100;
const IDLE_COST = 4;

export class WorkerAdmission {
  readonly #clock: Clock;
  /** Bounded by the registry's limit on workers. */
  readonly #busy: (() => void)[] = [];
  readonly #idle: (() => void)[] = [];
  #left = BUDGET;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Resolves when it is the worker's turn. */
  enter(hasAttempts: boolean): Promise<void> {
    return new Promise((admit) => {
      (hasAttempts ? this.#busy : this.#idle).push(admit);
      this.#admit();
    });
  }

  /** Lets all waiting workers pass, so that their requests end. */
  close(): void {
    for (const admit of [...this.#busy.splice(0), ...this.#idle.splice(0)]) admit();
  }

  #admit(): void {
    while (this.#left > 0 && this.#busy.length + this.#idle.length > 0) {
      if (this.#left === BUDGET) this.#clock.after(PERIOD_MS, () => this.#startPeriod());
      this.#left -= this.#busy.length > 0 ? 1 : IDLE_COST;
      (this.#busy.shift() ?? this.#idle.shift())?.();
    }
  }

  #startPeriod(): void {
    this.#left = BUDGET;
    this.#admit();
  }
}
