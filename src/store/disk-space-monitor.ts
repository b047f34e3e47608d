import type { Log, Metrics } from '../base/telemetry.ts';
import type { Disk } from './disk.ts';
import { type DiskSpace, formatFreeSpace, type Shortage, shortageOf } from './disk-space.ts';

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

  poll(): Shortage | null {
    if (this.#pollsToSkip > 0) this.#pollsToSkip -= 1;
    else if (!this.#isMeasuring) {
      this.#isMeasuring = true;
      void this.#measure();
    }
    return this.#shortage;
  }

  async #measure(): Promise<void> {
    const { disk, metrics } = this.#options;
    try {
      const space = await disk.room();
      metrics.gauge('carillon_disk_free_bytes', space.freeBytes);
      if (space.sizeBytes !== undefined) metrics.gauge('carillon_disk_size_bytes', space.sizeBytes);
      if (space.freeFiles !== undefined) metrics.gauge('carillon_disk_free_files', space.freeFiles);
      this.#update(space);
      if (shortageOf(space, this.#options.minFreeBytes + AMPLE_BYTES, null) === null) this.#pollsToSkip = SKIPPED_POLLS;
    } catch {
      // Keep the last measurement. A failing disk stops the node on its next write.
    } finally {
      this.#isMeasuring = false;
    }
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

/** More than a disk can write in five seconds. */
const AMPLE_BYTES = 16 * 2 ** 30;
const SKIPPED_POLLS = 4;
