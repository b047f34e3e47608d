/** Sends snapshots to followers that are too far behind, and receives them from the leader. */
import type { RaftDriver } from '../actor/driver.ts';
import { decodeTransfer, encodeTransfer } from '../actor/wire.ts';
import type { LogReset } from '../model/types.ts';
import { SnapshotReceiver } from './snapshot-receiver.ts';
import { SnapshotSender } from './snapshot-sender.ts';

const REQUEST_TICKS = 10;

export class Snapshots {
  readonly #driver: RaftDriver;
  readonly #receiver: SnapshotReceiver;
  /** At most one per follower. */
  readonly #senders = new Map<string, SnapshotSender>();
  /** The snapshot index of each follower that has installed one but is still behind the retained entries. */
  readonly #catchingUp = new Map<string, number>();
  /** Transfer IDs are unique within a term, even across restarts, because a restart ends the leader's term. */
  #transfers = 0;
  #ticksUntilRequest = 0;

  constructor(driver: RaftDriver, onInstalled: (reset: LogReset) => void) {
    this.#driver = driver;
    this.#receiver = new SnapshotReceiver(driver, onInstalled);
  }

  takeFrame(from: string, body: Uint8Array): void {
    const { raft } = this.#driver;
    const transfer = decodeTransfer(body);
    if (transfer?.type === 'snapshot-answer') this.#senders.get(from)?.answer(transfer);
    else if (transfer?.type === 'snapshot-request') {
      if (raft.snapshotRequested(from, transfer.term) && !this.#senders.has(from)) this.sendTo(from);
    }
    // Accept chunks only from the current leader. A leader we do not know yet will resend.
    else if (transfer?.term === raft.state.term && raft.state.leader === from) this.#receiver.take(from, transfer);
  }

  /** Restarts any transfer in progress. */
  sendTo(peer: string): void {
    const { raft, options } = this.#driver;
    const { term } = raft.state;
    options.log.info('raft: a follower is too far behind, sending it a snapshot', { peer: options.nameOf(peer), term });
    this.#senders.get(peer)?.close();
    this.#transfers += 1;
    const sender = new SnapshotSender(this.#driver, peer, this.#transfers, (index, isDone) => {
      this.#senders.delete(peer);
      if (isDone) this.#catchingUp.set(peer, index);
      raft.snapshotSent(peer, index, isDone);
      this.#driver.scheduleFlush();
    });
    this.#senders.set(peer, sender);
  }

  /**
   * Returns the lowest index after which followers need entries because they are receiving a snapshot or catching up
   * from one, or Infinity. The log keeps everything after `kept` anyway.
   */
  lowestIndexNeeded(kept: number): number {
    const { progress, log } = this.#driver.raft.state;
    let lowest = Math.min(...[...this.#senders.values()].map(({ index }) => index));
    for (const [peer, index] of this.#catchingUp) {
      const follower = progress.get(peer);
      const match = Math.max(index, follower?.match ?? kept);
      if (match >= kept || match < log.base.index) this.#catchingUp.delete(peer);
      // An unresponsive follower does not hold back compaction.
      else if (follower?.isRecentlyActive || follower?.wasRecentlyActive) lowest = Math.min(lowest, match);
    }
    return lowest;
  }

  tick(): void {
    for (const sender of [...this.#senders.values()]) sender.tick();
    this.#driver.raft.snapshotStalled(this.#receiver.tick());
    this.#requestSnapshot();
  }

  /** Call when leadership is lost. */
  stopSending(): void {
    for (const sender of this.#senders.values()) sender.close();
    this.#senders.clear();
    this.#catchingUp.clear();
  }

  close(): void {
    this.stopSending();
    this.#receiver.close();
  }

  /** A server that lost only its state must ask for a snapshot: the leader sees a complete log and would send none. */
  #requestSnapshot(): void {
    const { needsState, leader, term } = this.#driver.raft.state;
    if (!needsState || leader === null) return;
    this.#ticksUntilRequest -= 1;
    if (this.#ticksUntilRequest > 0) return;
    this.#ticksUntilRequest = REQUEST_TICKS;
    this.#driver.options.send(leader, 'bulk', encodeTransfer({ type: 'snapshot-request', term }));
  }
}

/** Decides when to compact the log, and how far. */
export class Compaction {
  readonly #driver: RaftDriver;
  readonly #snapshots: Pick<Snapshots, 'lowestIndexNeeded'>;
  readonly #keepEntries: number;
  #isRunning = false;
  #storedIndex: number;
  #ticks = 0;
  /** The stored index at the last check of the log's size. */
  #checkedIndex = 0;
  /** Entries up to here are dropped even if they are among the newest, because they are too large to keep. */
  #excessIndex = 0;
  /** Continuous backup may still need the entries after this index. */
  #retainedAfter = Number.POSITIVE_INFINITY;

  constructor(driver: RaftDriver, snapshots: Pick<Snapshots, 'lowestIndexNeeded'>) {
    this.#driver = driver;
    this.#snapshots = snapshots;
    this.#keepEntries = driver.options.keepEntries ?? KEEP_ENTRIES;
    this.#storedIndex = driver.options.appliedIndex;
  }

  /** Shrinks a log of few but large entries, also if no more arrive. Recent entries stay, in case the leader changes. */
  tick(ticks: number): void {
    const { logStore } = this.#driver.options;
    logStore.shrink(this.#driver.whenDone(() => {}));
    this.#ticks += ticks;
    if (this.#ticks < SIZE_CHECK_TICKS) return;
    this.#ticks = 0;
    this.#excessIndex = Math.min(this.#checkedIndex, logStore.indexBeforeLast(KEEP_BYTES));
    this.#checkedIndex = this.#storedIndex;
    if (this.#excessIndex > logStore.base.index) this.consider(this.#storedIndex);
  }

  retain(after: number): void {
    this.#retainedAfter = after;
  }

  /** Call when the state is durable up to `index`. Compacts if none is running and enough would be dropped. */
  consider(index: number): void {
    this.#storedIndex = index;
    if (this.#isRunning) return;
    const { logStore } = this.#driver.options;
    const { base } = logStore;
    const byCount = Math.min(this.#targetFor(index), this.#retainedLimit());
    const target = byCount - base.index >= Math.max(1, this.#keepEntries / 8) ? byCount : this.#targetBySize();
    if (target <= base.index) return;
    this.#isRunning = true;
    const done = this.#driver.whenDone(() => {
      this.#isRunning = false;
      // A compaction drops a limited number of records, so there may be more to do.
      if (logStore.base.index > base.index) this.consider(this.#storedIndex);
    });
    logStore.compact(target, done);
  }

  /** Spares the entries that a follower lacks, since a snapshot would need the space of a second state on its disk. */
  #targetBySize(): number {
    const { logStore, isDiskLow } = this.#driver.options;
    if (this.#excessIndex <= logStore.base.index) return 0;
    const { log, progress } = this.#driver.raft.state;
    let target = Math.min(this.#excessIndex, log.applied, this.#retainedLimit());
    for (const { match, isRecentlyActive, wasRecentlyActive } of progress.values())
      if (isRecentlyActive || wasRecentlyActive || isDiskLow?.() !== true) target = Math.min(target, match);
    return target;
  }

  /** An unreachable backup store must not fill the disk: beyond the limits, its archive gets a gap instead. */
  #retainedLimit(): number {
    const { logStore, isDiskLow, logBytesMax = LOG_BYTES_MAX } = this.#driver.options;
    return logStore.bytes > logBytesMax / 2 || isDiskLow?.() === true ? Number.POSITIVE_INFINITY : this.#retainedAfter;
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
const KEEP_BYTES = 8 * 1024 * 1024;
/** 15 seconds. */
const SIZE_CHECK_TICKS = 150;
const LOG_BYTES_MAX = 128 * 1024 * 1024;
/** The log may grow to this multiple of its limit (2 GiB by default) while a follower catches up by snapshot. */
const SNAPSHOT_GROWTH_FACTOR = 16;
