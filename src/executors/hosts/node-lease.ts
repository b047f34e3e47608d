/**
 * Decides when a run host (the child process that runs a node's jobs) must terminate attempts because the node has gone
 * silent and they will be retried elsewhere. Pure logic; times come from a clock that node and host share.
 *
 * Each response from the leader states how long it will keep the node's session, and the node forwards that to the
 * host. Host and leader therefore count from the same event: the node's last answered message. The host steps in only
 * if the node is dead or stalled; a live node without a leader keeps reporting and stays in charge.
 */
import { ORPHAN_GRACE_MS } from './host-protocol.ts';

/** A node is considered stalled after 2.5 heartbeats of silence, or after a fraction of a short lease. */
const STALL_MS = 2_500;
const STALL_FRACTION = 0.65;
/** The stall threshold once the lease has already expired, when there is no need to hurry. */
const EXPIRED_STALL_MS = 10_000;
/** Time allowed for processes to die. */
const RESERVE_MS = 250;

export class NodeLease {
  /** Infinite as long as no leader would retry the work. */
  #untilMs = Number.POSITIVE_INFINITY;
  #heardMs = Number.NEGATIVE_INFINITY;
  #longestMs = 0;
  /** Whether a leader has confirmed the node's session since the node last started. */
  #isConfirmed = false;

  /** Records that the node is alive and that its session lasts at least until `untilMs`. */
  heard(untilMs: number, nowMs: number): void {
    this.#heardMs = nowMs;
    this.#isConfirmed ||= untilMs > nowMs;
    // A restarted node has no leader yet, so the previous boot's deadline still applies.
    if (!this.#isConfirmed) return;
    this.#untilMs = untilMs;
    this.#longestMs = Math.max(this.#longestMs, untilMs - nowMs);
  }

  /** Records that the node has died or detached from this host. */
  left(nowMs: number): void {
    this.#isConfirmed = false;
    if (this.#untilMs === Number.POSITIVE_INFINITY) this.#untilMs = nowMs;
  }

  /**
   * Returns the time between TERM and KILL if attempts must be terminated now, or undefined if they may continue.
   * `awakeSinceMs` is when the machine last woke from suspend; leaders do not wait for a suspended machine.
   */
  graceMs(nowMs: number, awakeSinceMs = Number.NEGATIVE_INFINITY): number | undefined {
    const hasSlept = awakeSinceMs > this.#heardMs;
    if (this.#isConfirmed && !hasSlept && nowMs - this.#heardMs <= this.#stallMs) return undefined;
    const leftMs = hasSlept ? 0 : this.#untilMs - RESERVE_MS - nowMs;
    return leftMs > ORPHAN_GRACE_MS ? undefined : Math.max(0, leftMs);
  }

  get #stallMs(): number {
    return this.#untilMs <= this.#heardMs ? EXPIRED_STALL_MS : Math.min(STALL_MS, STALL_FRACTION * this.#longestMs);
  }
}
