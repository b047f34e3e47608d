/**
 * The lease that allows a node to start work: a leader must have confirmed its session within the lease period. Pure
 * logic; callers pass in monotonic times in ms.
 *
 * The lease runs from when the node sent the message that the leader answered. The leader's session timeout runs from
 * when it received that message, so the lease always expires before the session can be closed. Unsolicited messages
 * prove nothing, because the node's own messages may not be getting through; a beacon only identifies the leader.
 */
import type { ToNode } from './protocol.ts';

/** A lease is fresh, and needs no renewal, for this fraction of its duration. By default that is 1.5 s. */
const FRESH_FRACTION = 0.3;

export class SessionLease {
  readonly #boot: number;
  readonly #leaseMs: number;
  #leader: string | null = null;
  #term = -1;
  #welcomedBy: string | null = null;
  #session: number | null = null;
  /** Send time of the latest message that a leader has answered with the current session. */
  #answeredMs = Number.NEGATIVE_INFINITY;
  #keptUntilMs = Number.NEGATIVE_INFINITY;
  /** Cluster time minus local monotonic time; null until a leader has sent its time. */
  #clusterOffsetMs: number | null = null;
  /** When the machine last woke from suspend. Answers to messages sent before then do not renew the lease. */
  #awakeSinceMs = Number.NEGATIVE_INFINITY;

  constructor(options: { readonly boot: number; readonly leaseMs: number }) {
    this.#boot = options.boot;
    this.#leaseMs = options.leaseMs;
  }

  get leader(): string | null {
    return this.#leader;
  }

  get session(): number | null {
    return this.#session;
  }

  /** True if the node must send `hello`: the current leader has not answered it yet, or the lease has expired. */
  isHelloDue(nowMs: number): boolean {
    return this.#welcomedBy !== this.#leader || !this.mayStart(nowMs);
  }

  /** Call with the value from `SuspendDetector` before querying the lease. */
  noteWakeUp(awakeSinceMs: number): void {
    this.#awakeSinceMs = awakeSinceMs;
    if (this.#answeredMs <= awakeSinceMs) this.#forgetAnswers();
  }

  /** True if the lease is fresh enough to wait a second or two for the next response, even if one gets lost. */
  isFresh(nowMs: number): boolean {
    return this.#welcomedBy === this.#leader && nowMs - this.#answeredMs <= FRESH_FRACTION * this.#leaseMs;
  }

  mayStart(nowMs: number): boolean {
    return nowMs - this.#answeredMs <= this.#leaseMs;
  }

  /** No leader expires this node's session before this time. */
  get keptUntilMs(): number {
    return this.#keptUntilMs;
  }

  /** Estimates the leader's clock; null if unknown. It is never behind, and at most the one-way latency ahead. */
  clusterMs(nowMs: number): number | null {
    return this.#clusterOffsetMs === null ? null : nowMs + this.#clusterOffsetMs;
  }

  /** Handles a beacon, ignoring those from older terms. */
  onBeacon(leader: string, term: number): 'old' | 'same-leader' | 'new-leader' {
    if (term < this.#term) return 'old';
    const isNew = leader !== this.#leader || term !== this.#term;
    this.#leader = leader;
    this.#term = term;
    if (isNew) this.#welcomedBy = null;
    return isNew ? 'new-leader' : 'same-leader';
  }

  /** Handles the leader's confirmation of a session. Session IDs only grow, so a lower one is stale. */
  welcome({
    leader,
    boot,
    session,
    echoMs,
    nowMs,
    keptMs,
  }: Omit<Extract<ToNode, { type: 'welcome' }>, 'type'>): 'old' | 'same-session' | 'new-session' {
    if (boot !== this.#boot || (this.#session !== null && session < this.#session)) return 'old';
    const isNew = session !== this.#session;
    // Responses for another session do not extend this session's lease.
    if (isNew) this.#forgetAnswers();
    if (leader === this.#leader && echoMs > this.#awakeSinceMs) {
      this.#welcomedBy = leader;
      if (echoMs >= this.#answeredMs) this.#clusterOffsetMs = nowMs - echoMs;
      this.#answeredMs = Math.max(this.#answeredMs, echoMs);
      this.#keptUntilMs = Math.max(this.#keptUntilMs, echoMs + keptMs);
    }
    this.#session = session;
    return isNew ? 'new-session' : 'same-session';
  }

  #forgetAnswers(): void {
    this.#answeredMs = Number.NEGATIVE_INFINITY;
    this.#keptUntilMs = Number.NEGATIVE_INFINITY;
  }
}
