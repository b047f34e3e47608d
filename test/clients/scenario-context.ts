/** The context in which a scenario runs for one library: its drivers, its proxies, and direct access to the servers. */
import type { WholeQueue } from '../../src/api/queues/schemas.ts';
import type { ListedRun, WholeRun } from '../../src/api/runs/schemas.ts';
import { callWithRetry, type RetryOptions } from '../helpers/call-with-retry.ts';
import { type DevNode, type Reply, until } from '../helpers/dev-node.ts';
import { Driver, WAIT_MS_MAX } from './driver.ts';
import type { DriverProgram } from './driver-programs.ts';
import type { Address } from './proxies.ts';

/** Scenarios by name. Each runs for all libraries at the same time. */
export type Scenarios<Servers = DevNode> = Readonly<
  Record<string, (context: ScenarioContext, servers: Servers) => Promise<void>>
>;

interface ContextOptions {
  readonly queue: string;
  readonly program: DriverProgram;
  /** The running servers. */
  readonly servers: () => readonly DevNode[];
  readonly together: (action: () => Promise<unknown>) => Promise<void>;
}

export const STREAMED_ENQUEUE = /"operation":"enqueue"/;
/** The requests that enqueue, over HTTP or a stream. */
export const ENQUEUE = new RegExp(`POST /v1/(queues|jobs)/[^/ ]+/runs?\\b|${STREAMED_ENQUEUE.source}`);

export class ScenarioContext {
  /** A queue name that is unique to this context. */
  readonly queue: string;
  /** A barrier: waits until all libraries have reached this point, and then runs the action once. */
  readonly together: ContextOptions['together'];
  readonly #options: ContextOptions;
  readonly #drivers: Driver[] = [];
  readonly #addresses: Address[] = [];

  constructor(options: ContextOptions) {
    this.queue = options.queue;
    this.together = options.together;
    this.#options = options;
  }

  /** Starts a driver, by default with the addresses of all servers. */
  driver(addresses: readonly { readonly url: string }[] = this.#options.servers(), token?: string): Driver {
    return this.#start(this.#options.program, addresses, token);
  }

  driverWithMiddleware(): Driver {
    const { command, environment } = this.#options.program;
    return this.#start(
      { command, environment: { ...environment, MIDDLEWARE: 'outer inner' } },
      this.#options.servers(),
    );
  }

  driverWithFake(): Driver {
    const { command, environment } = this.#options.program;
    return this.#start({ command, environment: { ...environment, FAKE: 'strict' } }, this.#options.servers());
  }

  #start(program: DriverProgram, addresses: readonly { readonly url: string }[], token?: string): Driver {
    const urls = addresses.map(({ url }) => url);
    const driver = new Driver(program, urls, token);
    this.#drivers.push(driver);
    return driver;
  }

  /** Starts a driver that creates the queue and works on it. */
  async worker(
    { slots = 1, ...options }: { slots?: number; retries?: number; lease_ms?: number } = {},
    addresses?: readonly { readonly url: string }[],
  ): Promise<Driver> {
    const driver = this.driver(addresses);
    await driver.call('queue', { queue: this.queue, ...options });
    await driver.call('work', { queue: this.queue, slots });
    return driver;
  }

  /** Kills a driver, which then need not exit cleanly. */
  crash(driver: Driver): void {
    this.#drivers.splice(this.#drivers.indexOf(driver), 1);
    driver.kill();
  }

  /** Closes the proxy when the scenario finishes. */
  async use<Opened extends Address>(opening: Promise<Opened>): Promise<Opened> {
    const address = await opening;
    this.#addresses.push(address);
    return address;
  }

  call(method: string, path: string, options: RetryOptions = {}): Promise<Reply> {
    return callWithRetry(this.#options.servers, method, path, options);
  }

  async run(id: string): Promise<WholeRun> {
    return (await this.call('GET', `/v1/runs/${id}?consistent=true`)).body as WholeRun;
  }

  untilRun(id: string, description: string, predicate: (run: WholeRun) => boolean): Promise<WholeRun> {
    return until(description, async () => [await this.run(id)].find(predicate), WAIT_MS_MAX);
  }

  async counts(): Promise<WholeQueue> {
    return (await this.call('GET', `/v1/queues/${this.queue}?consistent=true`)).body as WholeQueue;
  }

  /** The queue's runs, except delayed ones. Their states must not change meanwhile. */
  async runs(): Promise<ListedRun[]> {
    const runs: ListedRun[] = [];
    for (let cursor = ''; ;) {
      const { body } = await this.call('GET', `/v1/runs?job=${this.queue}&limit=1000&consistent=true${cursor}`);
      runs.push(...(body['items'] as ListedRun[]));
      if (body['next'] === null) return runs;
      cursor = `&cursor=${encodeURIComponent(String(body['next']))}`;
    }
  }

  /** Runs the scenario. Afterwards every driver must still be alive, and exit cleanly. */
  async execute(scenario: () => Promise<void>): Promise<void> {
    try {
      await scenario();
      await Promise.all(this.#drivers.map((driver) => driver.finish()));
    } catch (error) {
      const logs = this.#drivers.map(({ log }) => log).join('\n');
      throw new Error(`${error instanceof Error ? error.stack : error}\nDriver log:\n${logs}`);
    } finally {
      for (const driver of this.#drivers) driver.kill();
      for (const address of this.#addresses) address.close();
    }
  }
}

export function range(count: number): number[] {
  return Array.from({ length: count }, (_unused, index) => index);
}
