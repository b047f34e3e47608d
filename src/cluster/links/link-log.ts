/** Logs the problems of a node's links. Status output, health checks and metrics show them without delay. */
import type { Log } from '../../base/telemetry.ts';
import type { LinkCause, LinkProblem } from '../discovery/link-report.ts';

/** Any restart of a server can cause these, so they are warned about only if they outlast one. */
const RESTART_CAUSES: readonly LinkCause[] = ['port', 'dns', 'route'];
const RESTART_MS = 120_000;

export class LinkLog {
  readonly #log: Pick<Log, 'info' | 'warn'>;
  /** Since when each server is unreachable, by the monotonic clock. */
  #sinceMs = new Map<string | null, number>();
  #warned: readonly string[] = [];

  constructor(log: Pick<Log, 'info' | 'warn'>) {
    this.#log = log;
  }

  update(problems: readonly LinkProblem[], nowMs: number): void {
    const before = this.#sinceMs;
    this.#sinceMs = new Map(problems.map(({ to }) => [to, before.get(to) ?? nowMs]));
    const lasting: string[] = [];
    for (const { to, cause, detail } of problems) {
      if (!RESTART_CAUSES.includes(cause) || nowMs - (before.get(to) ?? nowMs) >= RESTART_MS) lasting.push(detail);
      else if (!before.has(to)) this.#log.info(`there is no direct link to ${to}, which may be restarting`);
    }
    for (const detail of lasting) if (!this.#warned.includes(detail)) this.#log.warn(detail);
    this.#warned = lasting;
    if (problems.length === 0 && before.size > 0) this.#log.info('the links of this node work again');
  }
}
