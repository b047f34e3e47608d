/** Checks that an agent could use a second server, by logging in to a `nats-server` other than its current one. */
import type { Clock } from '../../base/clock.ts';
import type { LinkProblem, LinkReport } from '../discovery/link-report.ts';

export interface AgentLinksOptions {
  readonly name: string;
  /** The current `nats-server`: its name and address. Undefined while disconnected. */
  readonly current: () => { readonly name: string; readonly address: string } | undefined;
  /** Returns the name of the `nats-server` at the address, or rejects with an error that explains the failure. */
  readonly identify: (address: string) => Promise<string>;
  readonly clock: Clock;
}

/** A thousand agents cause 17 logins a second. */
const PASSED_MS = 60_000;
const FAILED_MS = 5_000;
/** A single failure may be a restart or a stall. */
const FAILURES_IN_A_ROW = 2;
const FINE: LinkReport = { problems: [], isPending: false };

export class AgentLinks {
  readonly #options: AgentLinksOptions;
  #report: LinkReport = { problems: [], isPending: true };
  #failures = 0;
  #isChecking = false;
  #dueMs = 0;
  /** The addresses and the current server at the last check. A change makes the next check due. */
  #checked = '';

  constructor(options: AgentLinksOptions) {
    this.#options = options;
  }

  /** Call about once a second. `serverCount` is the number of servers in the cluster. */
  check(addresses: readonly string[], serverCount: number): LinkReport {
    if (serverCount === 1) return FINE;
    const { clock } = this.#options;
    const current = this.#options.current();
    const state = `${current?.name} ${addresses.join()}`;
    const isDue = state !== this.#checked || clock.monotonic() >= this.#dueMs;
    if (current === undefined || this.#isChecking || !isDue) return this.#report;
    this.#isChecking = true;
    this.#checked = state;
    void this.#findSecond(addresses, current).then((problem) => {
      this.#isChecking = false;
      this.#dueMs = clock.monotonic() + (problem === undefined ? PASSED_MS : FAILED_MS);
      this.#failures = problem === undefined ? 0 : this.#failures + 1;
      if (problem === undefined) this.#report = FINE;
      else if (this.#failures >= FAILURES_IN_A_ROW) this.#report = { problems: [problem], isPending: false };
    });
    return this.#report;
  }

  async #findSecond(
    addresses: readonly string[],
    current: { readonly name: string; readonly address: string },
  ): Promise<LinkProblem | undefined> {
    const failed: string[] = [];
    const reasons: string[] = [];
    for (const address of addresses.filter((other) => other !== current.address)) {
      try {
        if ((await this.#options.identify(address)) !== current.name) return undefined;
      } catch (error) {
        failed.push(address);
        reasons.push(`${address}: ${(error as Error).message}`);
      }
    }
    const why = reasons.length === 0 ? 'it knows no other address' : reasons.join('; ');
    const detail = `${this.#options.name} can reach only one server, at ${current.address}: ${why}`;
    return { to: null, cause: 'one-server', address: failed[0] ?? null, detail };
  }
}
