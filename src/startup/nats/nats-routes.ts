/**
 * The routes that a server's `nats-server` dials. A route port accepts one login, that of its server's primary key, so
 * during a key rotation each peer is asked which. Listing both is not safe: `nats-server` gives a dial a slot in its
 * route pool before the login is refused, and permanently drops a good dial that finds the pool full.
 */
import type { Clock } from '../../base/clock.ts';
import type { Account } from '../nats-logins.ts';

interface NatsRoutesOptions {
  /** The login of this server's primary key, then that of the other key. */
  readonly logins: readonly [Account, ...Account[]];
  /** Whether the route port accepts the login. Rejects if it gives no answer. */
  readonly accepts: (address: string, login: Account) => Promise<boolean>;
  readonly clock: Clock;
}

interface Route {
  /** Undefined until the first check has finished. */
  login: Account | undefined;
  repairs: number;
  /** The earliest monotonic time of the next check. */
  checkAtMs: number;
}

/** `nats-server` repeats a refused dial every second. */
const CHECK_GAP_MS = 500;

export class NatsRoutes {
  onChange: () => void = () => {};
  readonly #options: NatsRoutesOptions;
  /** Keyed by `host:port` of the route port. */
  readonly #routes = new Map<string, Route>();

  constructor(options: NatsRoutesOptions) {
    this.#options = options;
  }

  get urls(): readonly string[] {
    return [...this.#routes].flatMap(([address, { login, repairs }]) => {
      if (login === undefined) return [];
      const url = `nats://${login.user}:${login.password}@${address}`;
      // A reload dials only new URLs. The first URL stays, because removing it would close its working connections.
      return repairs === 0 ? [url] : [url, `${url}?repair=${repairs}`];
    });
  }

  /** Replaces the addresses, and resolves once the new ones have a login. */
  async update(addresses: readonly string[]): Promise<void> {
    for (const address of this.#routes.keys()) if (!addresses.includes(address)) this.#routes.delete(address);
    const added = addresses.filter((address) => !this.#routes.has(address));
    for (const address of added)
      this.#routes.set(address, { login: undefined, repairs: 0, checkAtMs: Number.NEGATIVE_INFINITY });
    await Promise.all(added.map((address) => this.#check(address)));
    this.onChange();
  }

  /** Call when a dial was refused: some peer may have restarted with its keys swapped. */
  async checkLogins(): Promise<void> {
    await Promise.all([...this.#routes.keys()].map((address) => this.#check(address)));
  }

  /** Makes `nats-server` dial the address again, which fills the free slots of its route pool. */
  async repair(address: string): Promise<void> {
    await this.#check(address);
    const route = this.#routes.get(address);
    if (route === undefined) return;
    route.repairs += 1;
    this.onChange();
  }

  async #check(address: string): Promise<void> {
    const { logins, clock } = this.#options;
    const route = this.#routes.get(address);
    if (route === undefined || clock.monotonic() < route.checkAtMs) return;
    route.checkAtMs = Number.POSITIVE_INFINITY;
    const current = route.login ?? logins[0];
    // An unreachable peer keeps its login, and is reported by the link check.
    const login = await this.#findLogin(address, current).catch(() => current);
    route.checkAtMs = clock.monotonic() + CHECK_GAP_MS;
    if (login === route.login) return;
    route.login = login;
    this.onChange();
  }

  async #findLogin(address: string, current: Account): Promise<Account> {
    const { logins, accepts } = this.#options;
    const other = logins.find((login) => login !== current);
    if (other === undefined || (await accepts(address, current))) return current;
    return (await accepts(address, other)) ? other : current;
  }
}
