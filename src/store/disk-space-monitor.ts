import type { Log, Metrics } from '../base/telemetry.ts';
import type { Disk } from './disk.ts';
import { type DiskSpace, formatFreeSpace, type Shortage, shortageOf } from './disk-space.ts';
import { WriteBudget } from './write-budget.ts';

export interface DiskSpaceMonitorOptions {
  readonly disk: Pick<Disk, 'room' | 'label'>;
  /** Less free space than this is a shortage; 0 disables the check. */
  readonly minFreeBytes: number;
  readonly metrics: Pick<Metrics, 'gauge'>;
  readonly log: Pick<Log, 'info' | 'warn'>;
}

/** Monitors free disk space. Each poll returns the previous measurement, so a stalled disk blocks no caller. */
export class DiskSpaceMonitor {
  readonly #options: DiskSpaceMonitorOptions;
  #shortage: Shortage | null = null;
  readonly #budget = new WriteBudget();
  /** Infinity if writes need no limit, and undefined before the first measurement. */
  #freeBytes: number | undefined;
  #headroomBytes: number | undefined;
  #isMeasuring = false;
  /** The number of polls to skip, set when there is so much free space that it cannot run out in the meantime. */
  #pollsToSkip = 0;

  constructor(options: DiskSpaceMonitorOptions) {
    this.#options = options;
    this.poll();
  }

  get shortage(): Shortage | null {
    return this.#shortage;
  }

  /** The space that the leader may fill with large results; Infinity if there is no limit. */
  get spareBytes(): number {
    return Math.max(0, (this.#freeBytes ?? 0) - this.#marginBytes('log'));
  }

  /** The free space above the minimum; undefined before the first measurement. */
  get headroomBytes(): number | undefined {
    return this.#headroomBytes;
  }

  /** False while recent writes may count twice: in the budget, and in the measurement. */
  get isSettled(): boolean {
    return this.#budget.isSettled;
  }

  /** Budgets a write to the outbox or the output store. Returns false if it has to wait. */
  takeSpace(bytes: number, purpose: Purpose, compactionBytes = 0): boolean {
    if (!this.#budget.fits(bytes, LOCAL_COPIES, this.#marginBytes(purpose) + compactionBytes)) return false;
    this.#budget.take(bytes, LOCAL_COPIES);
    return true;
  }

  poll(): Shortage | null {
    if (this.#pollsToSkip > 0) this.#pollsToSkip -= 1;
    else if (!this.#isMeasuring) {
      this.#isMeasuring = true;
      void this.#measure();
    }
    return this.#shortage;
  }

  async #measure(): Promise<void> {
    const { disk, metrics, minFreeBytes } = this.#options;
    try {
      const space = await disk.room();
      metrics.gauge('carillon_disk_free_bytes', space.freeBytes);
      if (space.sizeBytes !== undefined) metrics.gauge('carillon_disk_size_bytes', space.sizeBytes);
      if (space.freeFiles !== undefined) metrics.gauge('carillon_disk_free_files', space.freeFiles);
      this.#update(space);
      this.#headroomBytes = Math.max(0, space.freeBytes - minFreeBytes);
      const isAmple = shortageOf(space, minFreeBytes + AMPLE_BYTES, null) === null;
      if (isAmple) this.#pollsToSkip = SKIPPED_POLLS;
      this.#freeBytes = isAmple || minFreeBytes === 0 ? Number.POSITIVE_INFINITY : space.freeBytes;
    } catch {
      // Keep the last measurement. A failing disk stops the node on its next write.
      this.#freeBytes ??= Number.POSITIVE_INFINITY;
    } finally {
      this.#budget.measured(this.#freeBytes ?? 0);
      this.#isMeasuring = false;
    }
  }

  #marginBytes(purpose: Purpose): number {
    return MARGINS[purpose] * Math.min(this.#options.minFreeBytes, MARGIN_BASE_BYTES_MAX);
  }

  #update(space: DiskSpace): void {
    const { disk, minFreeBytes, log } = this.#options;
    const last = this.#shortage;
    this.#shortage = shortageOf(space, minFreeBytes, last);
    if (last?.isScarce === this.#shortage?.isScarce) return;
    const place = `on the disk of ${disk.label}`;
    if (this.#shortage === null) {
      log.info(`there is enough space again ${place}: ${formatFreeSpace({ freeBytes: space.freeBytes })} are free`);
      return;
    }
    const free = `only ${formatFreeSpace(this.#shortage)} are free ${place}`;
    if (this.#shortage.isScarce) log.warn(`${free}: no work starts on this node until you free up space`);
    else
      log.warn(
        `${free}: free up space. Below half of --min-free-mib no work starts on this node, and a full disk stops it`,
      );
  }
}

/**
 * The shares of `minFreeBytes` that large writes leave free. All are below the half at which work stops starting. The
 * outbox holds the only copy of a result, so it leaves just enough for the node to keep running, or to shut down.
 */
const MARGINS = { log: 0.45, output: 0.3, outbox: 0.16, shutdown: 0.02 } as const;
type Purpose = keyof typeof MARGINS;
/** LevelDB copies a row from its write-ahead log to a table, at the latest during the next start. */
const LOCAL_COPIES = 2;
const MARGIN_BASE_BYTES_MAX = 100 * 2 ** 20;
/** More than a disk can write in five seconds. */
const AMPLE_BYTES = 16 * 2 ** 30;
const SKIPPED_POLLS = 4;
