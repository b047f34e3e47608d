/** Decides when to compact the log, and how far. */
import type { RaftDriver } from '../actor/driver.ts';
import type { Snapshots } from './snapshots.ts';

export class Compaction {
  readonly #driver: RaftDriver;
  readonly #snapshots: Pick<Snapshots, 'lowestIndexNeeded'>;
  readonly #keepEntries: number;
  #isRunning = false;
  #storedIndex = 0;

  constructor(driver: RaftDriver, snapshots: Pick<Snapshots, 'lowestIndexNeeded'>) {
    this.#driver = driver;
    this.#snapshots = snapshots;
    this.#keepEntries = driver.options.keepEntries ?? KEEP_ENTRIES;
  }

  /** Call when the state is durable up to `index`. Compacts if none is running and enough would be dropped. */
  consider(index: number): void {
    this.#storedIndex = index;
    if (this.#isRunning) return;
    const { logStore } = this.#driver.options;
    const { base } = logStore;
    const target = this.#targetFor(index);
    if (target - base.index < Math.max(1, this.#keepEntries / 8)) return;
    this.#isRunning = true;
    const done = this.#driver.whenDone(() => {
      this.#isRunning = false;
      // A compaction drops a limited number of records, so there may be more to do.
      if (logStore.base.index > base.index) this.consider(this.#storedIndex);
    });
    logStore.compact(target, done);
  }

  #targetFor(storedIndex: number): number {
    const { logStore, logBytesMax = LOG_BYTES_MAX } = this.#driver.options;
    const { log, progress } = this.#driver.raft.state;
    let target = Math.min(storedIndex, log.applied) - this.#keepEntries;
    // Keep the entries written during a snapshot transfer, or the follower would need one snapshot after another.
    if (logStore.bytes <= logBytesMax * SNAPSHOT_GROWTH_FACTOR)
      target = Math.min(target, this.#snapshots.lowestIndexNeeded(target));
    if (logStore.bytes > logBytesMax) return target;
    for (const follower of progress.values()) {
      const isReachable = follower.isRecentlyActive || follower.state === 'replicate';
      if (isReachable && follower.state !== 'snapshot') target = Math.min(target, follower.match);
    }
    return target;
  }
}

const KEEP_ENTRIES = 8_192;
const LOG_BYTES_MAX = 128 * 1024 * 1024;
/** The log may grow to this multiple of its limit (2 GiB by default) while a follower catches up by snapshot. */
const SNAPSHOT_GROWTH_FACTOR = 16;
