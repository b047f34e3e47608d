/**
 * Decides when a node without a leader should switch between the servers of an external NATS. If two NATS servers lose their route, nodes on one
 * of them cannot hear the leader, although a third server reaches both. The wait doubles with each switch, because
 * usually there really is no leader.
 */
const INITIAL_WAIT_MS = 8_000;
const WAIT_MS_MAX = 5 * 60_000;

export class LeaderlessFailover {
  #sinceMs: number | null = null;
  #waitMs = INITIAL_WAIT_MS;

  /** Returns true if the node should try another NATS server now. `nowMs` is monotonic. */
  shouldMove(hasLeader: boolean, nowMs: number): boolean {
    if (hasLeader) {
      this.#sinceMs = null;
      this.#waitMs = INITIAL_WAIT_MS;
      return false;
    }
    this.#sinceMs ??= nowMs;
    if (nowMs - this.#sinceMs < this.#waitMs) return false;
    this.#sinceMs = nowMs;
    this.#waitMs = Math.min(2 * this.#waitMs, WAIT_MS_MAX);
    return true;
  }
}
