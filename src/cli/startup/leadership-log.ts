/** Logs leader changes, and warns with the reason while there is no leader for a long time. */
import type { HealthView } from '../../api/backend/backend.ts';
import { whyNoLeader } from '../../api/backend/state-checks.ts';
import type { Log } from '../../base/telemetry.ts';

/** Longer than any successful election. */
const FIRST_WARNING_MS = 5_000;
const REPEAT_WARNING_MS = 60_000;

export class LeadershipLog {
  readonly #log: Log;
  #lastLogged = '';
  /** When the leader was lost, and when to warn next. */
  #gap: { readonly sinceMs: number; warnAtMs: number } | null = null;

  constructor(log: Log) {
    this.#log = log;
  }

  /** `nowMs` is monotonic. */
  observe({ leader, term, checks }: Pick<HealthView, 'leader' | 'term' | 'checks'>, nowMs: number): void {
    if (leader === null) return this.#onNoLeader(checks, nowMs);
    this.#gap = null;
    const leads = `${leader.node} ${term}`;
    // In a new cluster, names become known slightly later than IDs.
    if (leads === this.#lastLogged || leader.name === leader.node) return;
    this.#lastLogged = leads;
    this.#log.info(`${leader.name} leads`, { term });
  }

  #onNoLeader(checks: HealthView['checks'], nowMs: number): void {
    this.#gap ??= { sinceMs: nowMs, warnAtMs: nowMs + FIRST_WARNING_MS };
    if (nowMs < this.#gap.warnAtMs) return;
    this.#gap.warnAtMs = nowMs + REPEAT_WARNING_MS;
    const seconds = Math.round((nowMs - this.#gap.sinceMs) / 1_000);
    const reason = whyNoLeader(checks)?.replace(/^no leader is known: /, '') ?? 'none is heard';
    this.#log.warn(`this server knows no leader: ${reason}`, { seconds });
  }
}
