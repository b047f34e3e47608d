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

/** Nodes started at different times, so the monotonic clock serves as jitter. */
export function redialDelayMs(monotonicMs: number): number {
  return REDIAL_MS + (Math.floor(monotonicMs) % JITTER_MS);
}
