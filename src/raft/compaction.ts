/** Decides when to compact the log, and how far. */
import type { Shell } from './shell.ts';
import type { Snapshots } from './snapshots.ts';

export class Compaction {
  readonly #shell: Shell;
  readonly #snapshots: Pick<Snapshots, 'lowestIndexNeeded'>;
  readonly #keepEntries: number;
  #isRunning = false;
  #storedIndex = 0;

  constructor(shell: Shell, snapshots: Pick<Snapshots, 'lowestIndexNeeded'>) {
    this.#shell = shell;
    this.#snapshots = snapshots;
    this.#keepEntries = shell.options.keepEntries ?? KEEP_ENTRIES;
  }

  /** Call when the state is durable up to `index`. Compacts if none is running and enough would be dropped. */
  consider(index: number): void {
    this.#storedIndex = index;
    if (this.#isRunning) return;
    const { logStore } = this.#shell.options;
    const { base } = logStore;
    const target = this.#targetFor(index);
    if (target - base.index < Math.max(1, this.#keepEntries / 8)) return;
    this.#isRunning = true;
    const done = this.#shell.whenDone(() => {
      this.#isRunning = false;
      // A compaction drops a limited number of records, so there may be more to do.
      if (logStore.base.index > base.index) this.consider(this.#storedIndex);
    });
    logStore.compact(target, done);
  }

  #targetFor(storedIndex: number): number {
    const { logStore, logBytesMax = LOG_BYTES_MAX } = this.#shell.options;
    const { log, progress } = this.#shell.raft.state;
    let target = Math.min(storedIndex, log.applied) - this.#keepEntries;
    // Keep the entries written during a snapshot transfer, or the follower would need one snapshot after another.
    if (logStore.bytes <= logBytesMax * TIMES_FOR_SNAPSHOTS)
      target = Math.min(target, this.#snapshots.lowestIndexNeeded(target));
    if (logStore.bytes > logBytesMax) return target;
    for (const follower of progress.values()) {
      const isWithinReach = follower.isRecentlyActive || follower.state === 'replicate';
      if (isWithinReach && follower.state !== 'snapshot') target = Math.min(target, follower.match);
    }
    return target;
  }
}

const KEEP_ENTRIES = 8_192;
const LOG_BYTES_MAX = 128 * 1024 * 1024;
/** The log may grow to this multiple of its limit (2 GiB by default) while a follower catches up by snapshot. */
const TIMES_FOR_SNAPSHOTS = 16;
