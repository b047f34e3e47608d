import { strict as assert } from 'node:assert';
import { Ring } from '../../actors/ring.ts';

export type ProgressState = 'probe' | 'replicate' | 'snapshot';

/**
 * The leader's view of one follower.
 *
 *   probe ──── accepted ───► replicate     probe: one message per heartbeat until the logs are known to match
 *     ▲  ◄──── rejected ────    │          replicate: optimistic, with a window of in-flight messages
 *     │                         │          snapshot: no appends until the snapshot has been sent
 *     └── sent, or failed ── snapshot ◄── next entry compacted
 */
export class Progress {
  state: ProgressState = 'probe';
  match: number;
  next: number;
  sentCommit = 0;
  /** Whether it has responded since the last quorum check. */
  isRecentlyActive = false;
  /** The same for the previous period, so that the reported status does not flicker. */
  wasRecentlyActive = false;
  /** Set by a periodic heartbeat, so that only its response restarts stalled replication, and not each read's. */
  isHeartbeatDue = false;
  /** The number of the latest round of read confirmations that the follower has acknowledged. */
  readPosition = 0;
  /** The follower has lost log entries, and counts towards no quorum until it reports that it has recovered them. */
  isWounded = false;
  /** The follower has lost its state and requested a snapshot. It cannot take over as leader until it has one. */
  needsState = false;
  /** The follower has no waiting clients, so it can learn of commits with the next append or heartbeat. */
  isIdle = false;
  /** How many more ticks a removed server gets entries, so that it learns of its removal. Null for a member. */
  ticksToLeave: number | null = null;
  /** No appends are sent until the follower responds to a heartbeat or an append. */
  isPaused = false;
  isReading = false;
  readonly inflights: Inflights;

  constructor(match: number, next: number, inflightCountMax: number, inflightBytesMax: number) {
    assert(next > match);
    this.match = match;
    this.next = next;
    this.inflights = new Inflights(inflightCountMax, inflightBytesMax);
  }

  /** `snapshotIndex` is the index of the snapshot just sent, which the follower is assumed to have. */
  becomeProbe(snapshotIndex = 0): void {
    this.#reset('probe');
    this.next = Math.max(this.match, snapshotIndex) + 1;
    this.sentCommit = Math.min(this.sentCommit, this.next - 1);
  }

  becomeReplicate(): void {
    this.#reset('replicate');
    this.next = this.match + 1;
  }

  becomeSnapshot(): void {
    this.#reset('snapshot');
    this.next = this.match + 1;
    this.sentCommit = Math.min(this.sentCommit, this.match);
  }

  /** Probes again from `next` after the follower lost part of its log. Only here does `match` decrease. */
  restart(next = this.next): void {
    this.#reset('probe');
    this.match = 0;
    this.next = next;
    this.sentCommit = 0;
  }

  /** Records that the follower matches up to `index`. Returns false if that was already known. */
  advance(index: number): boolean {
    if (index <= this.match) return false;
    this.match = index;
    this.next = Math.max(this.next, index + 1);
    this.isPaused = false;
    return true;
  }

  /** Handles a rejected append after index `rejected`; the logs may match at `hint`. Returns false if stale. */
  retreat(rejected: number, hint: number): boolean {
    if (this.state === 'replicate') {
      if (rejected <= this.match) return false;
      this.next = this.match + 1;
      this.sentCommit = Math.min(this.sentCommit, this.next - 1);
      return true;
    }
    if (this.next - 1 !== rejected) return false;
    this.next = Math.max(Math.min(rejected, hint + 1), this.match + 1);
    this.sentCommit = Math.min(this.sentCommit, this.next - 1);
    this.isPaused = false;
    return true;
  }

  sent(count: number, bytes: number, appendedBytes = 0): void {
    if (this.state === 'replicate') {
      if (count > 0) {
        this.next += count;
        this.inflights.add(this.next - 1, bytes, appendedBytes);
      }
      this.isPaused = this.inflights.isFull;
    } else if (count > 0) {
      assert(this.state === 'probe', 'progress: entries sent during a snapshot');
      this.isPaused = true;
    }
  }

  get isBlocked(): boolean {
    return this.state === 'snapshot' || this.isPaused || this.isReading;
  }

  /** True if an empty append would raise this follower's commit index. */
  canRaiseCommit(commit: number): boolean {
    return commit > this.sentCommit && this.sentCommit < this.next - 1;
  }

  #reset(state: ProgressState): void {
    this.state = state;
    this.isPaused = false;
    this.inflights.clear();
  }
}

/** The window of unacknowledged appends to one follower, oldest first, limited by count and by bytes. */
export class Inflights {
  readonly #messages = new Ring<{
    readonly lastIndex: number;
    readonly bytes: number;
    readonly appendedBytes: number;
  }>();
  readonly #countMax: number;
  readonly #bytesMax: number;
  #bytes = 0;

  constructor(countMax: number, bytesMax: number) {
    assert(countMax > 0 && bytesMax > 0);
    this.#countMax = countMax;
    this.#bytesMax = bytesMax;
  }

  get count(): number {
    return this.#messages.size;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** The last message may exceed the byte limit, so that a large entry can still be sent. */
  get isFull(): boolean {
    return this.count === this.#countMax || this.#bytes >= this.#bytesMax;
  }

  /** The bytes in flight, less what the leader has appended since it sent the oldest of them. */
  backlogBytes(appendedBytes: number): number {
    const oldest = this.#messages.head;
    return oldest === undefined ? 0 : this.#bytes - (appendedBytes - oldest.appendedBytes);
  }

  /** `appendedBytes` is the leader's running total, for `backlogBytes`. */
  add(lastIndex: number, bytes: number, appendedBytes = 0): void {
    assert(!this.isFull, 'inflights: add to a full window');
    this.#messages.push({ lastIndex, bytes, appendedBytes });
    this.#bytes += bytes;
  }

  freeUpTo(index: number): void {
    while ((this.#messages.head?.lastIndex ?? Number.POSITIVE_INFINITY) <= index) {
      this.#bytes -= this.#messages.shift()?.bytes ?? 0;
    }
  }

  clear(): void {
    this.#messages.clear();
    this.#bytes = 0;
  }
}
