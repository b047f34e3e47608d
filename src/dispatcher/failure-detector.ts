/**
 * The leader's failure detector: tracks when each node was last heard from, on the monotonic clock. Unregistered nodes
 * are kept only briefly. Time during which the leader itself was stalled (CPU starvation, a paused container) is not
 * counted as silence.
 */

export interface FailureDetectorLimits {
  /** A node heard from within this time receives work. */
  readonly liveMs: number;
  /** How long a new leader expects to hear from a node at any moment. */
  readonly awaitedMs: number;
  /** A node that is silent for longer has its session closed. Equals the lease plus the margin. */
  readonly downMs: number;
}

/** The leader wakes every 500 ms, so a gap longer than this is a stall. */
const STALL_MS = 1_000;

export class FailureDetector {
  readonly #limits: FailureDetectorLimits;
  readonly #heardMs = new Map<string, number>();
  /** Nodes that have been silent since a message to them reached no subscriber. */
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

  isAwaited(node: string, nowMs: number): boolean {
    return !this.#heardMs.has(node) && nowMs - this.#sinceMs < this.#limits.awaitedMs;
  }

  isDown(node: string, nowMs: number): boolean {
    return nowMs - (this.#heardMs.get(node) ?? this.#sinceMs) > this.#limits.downMs;
  }

  /** Drops unregistered nodes, except recently heard ones whose session may be about to open. */
  keep(registered: ReadonlySet<string>, nowMs: number): void {
    for (const [node, heardMs] of this.#heardMs) {
      if (registered.has(node) || nowMs - heardMs <= this.#limits.downMs) continue;
      this.#heardMs.delete(node);
      this.#unreachable.delete(node);
    }
  }
}
