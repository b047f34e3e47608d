/**
 * The leader's failure detector: tracks when each node was last heard from, on the monotonic clock. Unregistered nodes
 * are kept only briefly. Time during which the leader itself was stalled (CPU starvation, a paused container) is not
 * counted as silence.
 */

import type { Clock } from '../base/clock.ts';
import { SuspendDetector } from '../base/suspend-detector.ts';

export interface FailureDetectorLimits {
  /** A node heard from within this time receives work. */
  readonly liveMs: number;
  /** For this long after an election, a node that has not been heard from yet is assumed to be alive. */
  readonly awaitedMs: number;
  /** A node that is silent for longer has its session closed. Equals the node's lease plus a safety margin. */
  readonly downMs: number;
}

/** The leader wakes every 500 ms, so a gap longer than this is a stall. */
const STALL_MS = 1_000;

export class FailureDetector {
  readonly #limits: FailureDetectorLimits;
  readonly #heardMs = new Map<string, number>();
  /** Nodes that have not been heard from since the transport found no subscriber for a message to them. */
  readonly #unreachable = new Set<string>();
  #sinceMs = 0;
  #awakeMs = 0;

  constructor(limits: FailureDetectorLimits) {
    this.#limits = limits;
  }

  /** Restarts all timeouts, so that every node has time to contact a new leader. */
  restart(nowMs: number): void {
    this.#heardMs.clear();
    this.#unreachable.clear();
    this.#sinceMs = nowMs;
    this.#awakeMs = nowMs;
  }

  /** Call first on every wakeup. Returns true if the leader was stalled. */
  awake(nowMs: number): boolean {
    const stalledMs = nowMs - this.#awakeMs - STALL_MS;
    this.#awakeMs = nowMs;
    if (stalledMs <= 0) return false;
    this.#sinceMs += stalledMs;
    for (const [node, heardMs] of this.#heardMs) this.#heardMs.set(node, heardMs + stalledMs);
    return true;
  }

  heard(node: string, nowMs: number): void {
    this.#heardMs.set(node, nowMs);
    this.#unreachable.delete(node);
  }

  /** Marks a node as not live. Only the timeout can declare it down. */
  unreachable(node: string): void {
    if (this.#heardMs.has(node)) this.#unreachable.add(node);
  }

  isLive(node: string, nowMs: number): boolean {
    const heardMs = this.#heardMs.get(node);
    return heardMs !== undefined && !this.#unreachable.has(node) && nowMs - heardMs <= this.#limits.liveMs;
  }

  /** Returns the nodes that have stopped being live between these times. */
  silenced(fromMs: number, toMs: number): readonly string[] {
    const { liveMs } = this.#limits;
    const nodes: string[] = [];
    this.#heardMs.forEach((heardMs, node) => {
      if (toMs - heardMs > liveMs && fromMs - heardMs <= liveMs) nodes.push(node);
    });
    return nodes;
  }

  isAwaited(node: string, nowMs: number): boolean {
    return this.isNew(nowMs) && !this.#heardMs.has(node);
  }

  /** Whether live nodes may not have reached this leader yet. */
  isNew(nowMs: number): boolean {
    return nowMs - this.#sinceMs < this.#limits.awaitedMs;
  }

  isDown(node: string, nowMs: number): boolean {
    return nowMs - (this.#heardMs.get(node) ?? this.#sinceMs) > this.#limits.downMs;
  }

  /** Drops unregistered nodes, except recently heard ones whose session may be about to open. */
  keep(isRegistered: (node: string) => boolean, nowMs: number): void {
    for (const [node, heardMs] of this.#heardMs) {
      if (nowMs - heardMs <= this.#limits.downMs || isRegistered(node)) continue;
      this.#heardMs.delete(node);
      this.#unreachable.delete(node);
    }
  }
}

// Decides whether this leader may grant leases. That is safe only if no newer leader could declare a node down before a
// lease granted now expires. A newer leader waits for the lease plus the margin from the start of its term, which must
// be later than the last time a quorum confirmed this leader.

export class LeaderLease {
  readonly #clock: Clock;
  readonly #marginMs: number;
  /** A confirmation from before a system suspend is void, because the other servers kept running. */
  readonly #suspend = new SuspendDetector();
  /** Monotonic time of the last confirmation. */
  #confirmedMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, marginMs: number) {
    this.#clock = clock;
    this.#marginMs = marginMs;
  }

  begin(): void {
    this.#confirmedMs = Number.NEGATIVE_INFINITY;
    this.#suspend.awakeSinceMs(this.#clock);
  }

  /** Records that a quorum confirmed this server's leadership as of the monotonic time `confirmedMs`. */
  confirm(confirmedMs: number): void {
    this.#confirmedMs = confirmedMs;
  }

  get mayGrant(): boolean {
    const isAwakeSince = this.#confirmedMs > this.#suspend.awakeSinceMs(this.#clock);
    return isAwakeSince && this.#sinceMs <= this.#marginMs;
  }

  /** Returns how long a node heard from now is safe from being declared down, even by a newer leader. */
  keptMs(downMs: number): number {
    return downMs - this.#sinceMs;
  }

  get #sinceMs(): number {
    return this.#clock.monotonic() - this.#confirmedMs;
  }
}
