/** Measures how many waiting runs a token with `max_waiting` may still add. `waiting-cap.ts` enforces the result. */
import type { Clock } from '../../base/clock.ts';
import { lruSet } from '../../base/lru-map.ts';
import { admittedRuns } from '../../scheduler/state/limits/waiting-cap.ts';
import type { WaitingCap } from '../../scheduler/state/model/intent.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import type { DiskReader } from '../state/disk-reader.ts';
import type { BacklogScope } from '../state/job-entry.ts';
import type { JobIndex } from '../state/job-index.ts';

export interface CapRequest extends BacklogScope {
  readonly max: number;
  /** How many runs the request may add. */
  readonly runs: number;
}

interface WaitingCapsOptions {
  readonly reader: Pick<DiskReader, 'get'>;
  readonly jobIndex: Pick<JobIndex, 'backlog'>;
  readonly clock: Pick<Clock, 'monotonic'>;
  /** Waits until all applied entries are on disk. */
  readonly stored: () => Promise<unknown>;
}

interface Measurement {
  readonly admitted: number;
  readonly backlog: number;
  readonly atMs: number;
  /** Runs that were requested through this server since. */
  requested: number;
}

/**
 * Measuring waits for a flush, so a measurement is reused for a while. It does not see runs that have started since, so
 * it is repeated once a share of the room has been used.
 */
const REUSE_MS = 1_000;
const REUSED_SHARE = 1 / 8;
const SCOPES_MAX = 1_000;
const READS_MAX = 3;
/** Bounds the number of counter rows. Scopes that share a counter only refuse a little early. */
const COUNTER_LENGTH = 5;

export class WaitingCaps {
  readonly #options: WaitingCapsOptions;
  readonly #measured = new Map<string, Measurement>();

  constructor(options: WaitingCapsOptions) {
    this.#options = options;
  }

  /** `id` must be a hex hash. */
  async capFor(request: CapRequest): Promise<WaitingCap> {
    const { id, max, runs } = request;
    const counter = id.slice(0, COUNTER_LENGTH);
    let measured = this.#measured.get(id);
    if (measured === undefined || !this.#isReusable(measured, request, counter)) {
      measured = await this.#measure(request, counter);
      lruSet(this.#measured, id, measured, SCOPES_MAX);
    }
    measured.requested += runs;
    return { counter, ceiling: measured.admitted + max - measured.backlog, max };
  }

  #isReusable(measured: Measurement, { max, runs }: CapRequest, counter: string): boolean {
    const { clock, reader } = this.#options;
    const used = Math.max(measured.requested, admittedRuns(reader, counter) - measured.admitted);
    return clock.monotonic() - measured.atMs < REUSE_MS && used + runs <= REUSED_SHARE * (max - measured.backlog);
  }

  /** Reads the counter first: a run that is admitted between the two reads then counts twice, rather than not at all. */
  async #measure(scope: BacklogScope, counter: string): Promise<Measurement> {
    const { reader, jobIndex, clock, stored } = this.#options;
    const atMs = clock.monotonic();
    await stored();
    for (let reads = 1; ; reads += 1) {
      const admitted = admittedRuns(reader, counter);
      const backlog = await jobIndex.backlog(reader.get(keys.meta)?.appliedIndex ?? 0, scope);
      if (reads === READS_MAX || admittedRuns(reader, counter) === admitted)
        return { admitted, backlog, atMs, requested: 0 };
    }
  }
}
