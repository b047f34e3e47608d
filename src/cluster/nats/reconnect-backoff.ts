/** Decides how long to wait before dialling a NATS server again. */

/** Base of the backoff range, which quadruples with each failure: abandoned handshakes still cost NATS time. */
const BACKOFF_BASE_MS = 1_000;
/** About the time that NATS needs to check the passwords of a thousand nodes, at 0.1 s each. */
const BACKOFF_MS_MAX = 120_000;

/**
 * Backs off from NATS servers that accepted a connection but did not finish the handshake in time. This happens when
 * all nodes connect at once, for example after a restart with bcrypt passwords, and immediate retries would keep the
 * server overloaded. Unreachable servers are not tracked here.
 */
export class BusyServers {
  /** Refused logins that were repeated at once, since the last successful dial. */
  repeatedLogins = 0;
  readonly #failures = new Map<string, { readonly count: number; readonly untilMs: number }>();

  /** `nowMs` is monotonic and fractional. */
  failed(server: string, nowMs: number): void {
    const count = (this.#failures.get(server)?.count ?? 0) + 1;
    const rangeMs = Math.min(BACKOFF_BASE_MS * 4 ** count, BACKOFF_MS_MAX);
    // The fraction of the current millisecond serves as random jitter.
    this.#failures.set(server, { count, untilMs: nowMs + (nowMs % 1) * rangeMs });
  }

  clear(): void {
    this.#failures.clear();
    this.repeatedLogins = 0;
  }

  /** Returns 0 if the server may be dialled now. */
  waitMs(server: string, nowMs: number): number {
    return Math.max(0, (this.#failures.get(server)?.untilMs ?? 0) - nowMs);
  }
}

/** Delay between two dials of the same server. */
export const REDIAL_MS = 200;
const JITTER_MS = 100;
/** A larger drift between the wall and monotonic clocks means that the wall clock was set. */
const TOLERANCE_MS = 100;
/** More than the number of servers in any NATS cluster. */
const DIALS_MAX = 16;

/**
 * Computes the NATS client's reconnect delay. The client measures it from the wall time of its last dial, so setting
 * the clock back an hour would stop it dialling for an hour. The jump is therefore subtracted from the delay until
 * every server can have been dialled once under the new time.
 */
export class RedialDelay {
  /** Wall clock minus monotonic clock at the time of earlier dials. */
  #offsetMs = Number.NEGATIVE_INFINITY;
  #dials = 0;

  /** Returns the delay in ms. It is negative when compensating for a clock jump. */
  next(wallMs: number, monotonicMs: number): number {
    // Nodes started at different times, so the monotonic clock serves as jitter.
    const delayMs = REDIAL_MS + (Math.floor(monotonicMs) % JITTER_MS);
    const offsetMs = wallMs - monotonicMs;
    const lostMs = this.#offsetMs - offsetMs;
    if (lostMs <= TOLERANCE_MS) {
      this.#offsetMs = Math.max(this.#offsetMs, offsetMs);
      return delayMs;
    }
    this.#dials += 1;
    if (this.#dials <= DIALS_MAX) return delayMs - lostMs;
    this.#dials = 0;
    this.#offsetMs = offsetMs;
    return delayMs;
  }
}
