/** Dead server cleanup: the leader removes servers that have been unreachable for too long, if that is safe. */
import { rateLimited } from '../base/log/rate-limited.ts';
import type { Log, Metrics } from '../base/telemetry.ts';
import type { MembershipRequests, MembershipRequestsOptions } from './membership-requests.ts';
import { chooseDeadServer, UnreachableServers } from './membership-rules.ts';

export interface AutopilotOptions
  extends Pick<MembershipRequestsOptions, 'node' | 'nameOf' | 'clock' | 'askRaft' | 'after'> {
  readonly log: Log;
  readonly metrics: Metrics;
  readonly membership: Pick<MembershipRequests, 'execute'>;
  /** How long a server may be unreachable before it is removed; 0 disables removal. */
  readonly removeGoneAfterMs: number;
}

const SWEEP_MS = 1_000;
const LINES_PER_MINUTE = 1;

export class Autopilot {
  readonly #options: AutopilotOptions;
  readonly #log: Pick<Log, 'warn'>;
  readonly #unreachable = new UnreachableServers();
  #isLeading = false;
  #isSweeping = false;

  constructor(options: AutopilotOptions) {
    this.#options = options;
    this.#log = rateLimited(options.log, options.clock, LINES_PER_MINUTE);
    // Initialise to 0 so that `increase()` sees the first removal.
    options.metrics.count('carillon_servers_removed_total', {}, 0);
  }

  follow(isLeading: boolean): void {
    this.#isLeading = isLeading;
    this.#unreachable.forget();
    if (isLeading && !this.#isSweeping) this.#sweepLater();
  }

  #sweepLater(): void {
    this.#isSweeping = this.#isLeading && this.#options.removeGoneAfterMs > 0;
    if (this.#isSweeping) this.#options.after(SWEEP_MS, () => this.#sweep());
  }

  #sweep(): void {
    if (this.#isLeading) this.#options.askRaft({ type: 'status' }, (answer) => this.#removeDeadServer(answer));
    this.#sweepLater();
  }

  #removeDeadServer(status: Parameters<Parameters<AutopilotOptions['askRaft']>[1]>[0]): void {
    if (status?.type !== 'status' || status.role !== 'leader') return;
    const { node, nameOf, clock, log, metrics, membership, removeGoneAfterMs: afterMs } = this.#options;
    const nowMs = clock.monotonic();
    this.#unreachable.update(status, nowMs);
    const gone = chooseDeadServer(status, node, this.#unreachable, { afterMs, nowMs });
    if (gone.type === 'none') return;
    const seconds = Math.round(gone.silentMs / 1_000);
    const server = nameOf(gone.node);
    if (gone.type === 'keep') {
      return this.#log.warn(`server ${server} is unreachable but was not removed: ${gone.why}`, { seconds });
    }
    membership.execute({ type: 'configure', change: { type: 'remove', node: gone.node } }, (answer) => {
      if (answer.type === 'failed') {
        return this.#log.warn(`server ${server} is unreachable and could not be removed: ${answer.message}`, {
          seconds,
        });
      }
      log.warn('removed an unreachable server from the cluster', { server, seconds });
      metrics.count('carillon_servers_removed_total', {});
    });
  }
}
