/** A follower's check that its own `backup-dir` receives the log. It makes no requests while the cluster is idle. */
import type { Clock } from '../../base/clock.ts';
import { messageOf } from '../../base/errors.ts';
import type { ShipperOptions } from './shipper.ts';
import { listTimelines } from './timeline.ts';

interface EndCheckOptions extends Pick<ShipperOptions, 'store' | 'uuid' | 'scheduled' | 'appliedIndex'> {
  /** Nothing is archived before the first job. */
  readonly hadJobs: () => boolean;
  readonly clock: Clock;
}

const SHIPPED_WITHIN_MS = 60_000;
/** Shorter than the delay of `unshared-archive`, so that the end of a store's outage does not start that problem. */
const RETRY_MS = 10_000;

export class EndCheck {
  readonly #options: EndCheckOptions;
  #problem: string | null | undefined;
  #confirmedIndex = 0;
  /** An applied entry, and when to look for it. A follower that lags behind only expects less. */
  #expected: { readonly index: number; dueMs: number } | undefined;
  #isChecking = false;

  constructor(options: EndCheckOptions) {
    this.#options = options;
  }

  /** What is wrong with the archive; null if nothing is, and undefined before the first check. */
  get problem(): string | null | undefined {
    const overdueMs = this.#options.clock.monotonic() - (this.#expected?.dueMs ?? Infinity);
    return this.#isChecking && overdueMs > SHIPPED_WITHIN_MS ? 'does not respond' : this.#problem;
  }

  /** Never rejects. */
  async tick(): Promise<void> {
    const { clock, appliedIndex, hadJobs } = this.#options;
    if (this.#isChecking || appliedIndex() <= this.#confirmedIndex) return;
    this.#expected ??= { index: appliedIndex(), dueMs: clock.monotonic() + SHIPPED_WITHIN_MS };
    const expected = this.#expected;
    if (clock.monotonic() < expected.dueMs) return;
    this.#isChecking = true;
    try {
      const isMissing = hadJobs() && !(await this.#reaches(expected.index));
      this.#problem = isMissing ? 'lacks writes from more than a minute ago' : null;
    } catch (error) {
      this.#problem = `cannot be read (${messageOf(error)})`;
    }
    this.#isChecking = false;
    expected.dueMs = clock.monotonic() + RETRY_MS;
    if (this.#problem !== null) return;
    this.#confirmedIndex = expected.index;
    this.#expected = undefined;
  }

  async #reaches(index: number): Promise<boolean> {
    const { store, uuid, scheduled } = this.#options;
    for (const timeline of (await listTimelines(store)).filter(({ name }) => name.uuid === uuid).reverse()) {
      if ((await timeline.lastSegments()).some(({ last }) => last >= index)) return true;
      if ((await timeline.bases([])).some((base) => base.index >= index)) return true;
    }
    // Retention may have left an idle cluster nothing but its scheduled backups.
    return (await scheduled()).own.some(({ head }) => head?.uuid === uuid && head.index >= index);
  }
}
