/**
 * Replay protection: rejects a frame whose sequence number was already seen, whether the network duplicated it or an
 * attacker resent it. Each sending thread has one sequence across all channels and receivers. Channels can overtake
 * each other, so each has its own window.
 *
 * A frame that never arrived here could be captured and sent much later with an unseen number. So a frame is also
 * rejected if a later one from the same thread, on any channel, arrived a minute ago. This needs no synchronised
 * clocks.
 */
import { lruSet } from '../../base/lru-map.ts';
import type { Envelope, Thread } from './envelope.ts';
import type { Channel } from './transport.ts';

export class ReplayGuard {
  /** By node ID, least recently heard first. */
  readonly #senders = new Map<string, Sender>();

  /** Returns true if the frame is new. Call only for authenticated envelopes addressed to this process. */
  take({ from, fromBoot, thread, channel, count }: Envelope, nowMs: number): boolean {
    let sender = this.#senders.get(from);
    if (sender === undefined || sender.boot < fromBoot) {
      sender = { boot: fromBoot, threads: new Map(), movedMs: nowMs };
      this.#moveLast(from, sender, nowMs);
    }
    if (fromBoot < sender.boot) return false;
    if (nowMs - sender.movedMs >= LATE_MS) this.#moveLast(from, sender, nowMs);
    let counts = sender.threads.get(thread);
    if (counts === undefined) {
      counts = new ThreadCounts(nowMs);
      sender.threads.set(thread, counts);
    }
    return counts.take(channel, count, nowMs);
  }

  /** Marks the sender as recently heard, because the frames of an evicted sender could be replayed. */
  #moveLast(from: string, sender: Sender, nowMs: number): void {
    sender.movedMs = nowMs;
    lruSet(this.#senders, from, sender, SENDERS_MAX);
  }
}

/** A frame counts as late 30 to 60 s after a later one arrived, far beyond any normal delay. */
export const LATE_MS = 30_000;
/** The same limit as in `PeerBoots`. Each sender takes about 1 KB per channel. */
export const SENDERS_MAX = 10_000;

interface Sender {
  readonly boot: number;
  readonly threads: Map<Thread, ThreadCounts>;
  movedMs: number;
}

/** The sequence numbers received from one thread of one process of a sender. */
class ThreadCounts {
  readonly #windows = new Map<Channel, ReplayWindow>();
  #highest = 0;
  /** The highest number seen at `#markMs`. It later becomes `#late`, up to which all numbers are rejected. */
  #mark = 0;
  #markMs: number;
  #late = 0;

  constructor(nowMs: number) {
    this.#markMs = nowMs;
  }

  take(channel: Channel, count: number, nowMs: number): boolean {
    if (nowMs - this.#markMs >= LATE_MS) this.#setMark(nowMs);
    if (count <= this.#late) return false;
    let window = this.#windows.get(channel);
    if (window === undefined) {
      window = new ReplayWindow();
      this.#windows.set(channel, window);
    }
    if (!window.take(count)) return false;
    this.#highest = Math.max(this.#highest, count);
    return true;
  }

  #setMark(nowMs: number): void {
    // `#highest` was set less than LATE_MS after the mark, since any later frame would have moved the mark.
    this.#late = nowMs - this.#markMs >= 2 * LATE_MS ? this.#highest : this.#mark;
    this.#mark = this.#highest;
    this.#markMs = nowMs;
  }
}

/**
 * A sliding window that accepts each sequence number once, in any order, unless it is too far behind the highest. It is
 * a ring of bits that advances by whole blocks (RFC 6479), so the cost of a step is bounded whatever the gap.
 */
export class ReplayWindow {
  readonly #blocks = new Uint32Array(BLOCKS);
  /** The block that holds the highest number. */
  #newest = 0;

  /** Returns true if `count` is new. It must be an integer from 0 to 2^48 - 1. */
  take(count: number): boolean {
    const block = Math.floor(count / BLOCK_BITS);
    if (block <= this.#newest - BLOCKS) return false;
    this.#moveTo(block);
    const slot = block % BLOCKS;
    const bit = 1 << (count % BLOCK_BITS);
    const taken = this.#blocks[slot] ?? 0;
    if ((taken & bit) !== 0) return false;
    this.#blocks[slot] = taken | bit;
    return true;
  }

  /** Clears the blocks that enter the window. */
  #moveTo(block: number): void {
    if (block <= this.#newest) return;
    const first = Math.max(this.#newest + 1, block - BLOCKS + 1);
    for (let entering = first; entering <= block; entering += 1) this.#blocks[entering % BLOCKS] = 0;
    this.#newest = block;
  }
}

const BLOCK_BITS = 32;
const BLOCKS = 128;

/** A number at most this far behind the highest is always within the window, which takes 512 bytes. */
export const REPLAY_WINDOW = (BLOCKS - 1) * BLOCK_BITS;

/**
 * The highest boot number (count of process starts) seen from each peer, kept in memory. It is used to address frames
 * to the peer's current process, and to ignore frames from earlier ones. Receivers on one thread may share an instance.
 */
export class PeerBoots {
  readonly #boots = new Map<string, number>();

  /** Returns 0 for an unknown peer, which addresses any boot. */
  of(nodeId: string): number {
    return this.#boots.get(nodeId) ?? 0;
  }

  /** Records a boot. Returns false if a later one is already known. */
  record(nodeId: string, boot: number): boolean {
    const known = this.of(nodeId);
    if (boot <= known) return boot === known;
    lruSet(this.#boots, nodeId, boot, PEERS_MAX);
    return true;
  }
}

/** Agents come and go under new IDs. An evicted peer is unprotected only until it is heard again. */
const PEERS_MAX = 10_000;
