/** One nats-server or a cluster of three. Each can be killed and restarted on the same port. */

import { randomBytes } from 'node:crypto';
import { connect, type NatsConnection } from 'nats';
import { freePort } from '../../helpers/free-port.ts';
import { type NatsServer, type NatsServerOptions, startNatsServer } from '../../helpers/nats-server.ts';

/** Additional settings for the server with this number. */
type OptionsOf = (number: number) => Pick<NatsServerOptions, 'binary' | 'config'>;

export class NatsGroup {
  readonly #host: string;
  readonly #token = randomBytes(16).toString('hex');
  readonly #ports: readonly number[];
  readonly #routes: readonly number[];
  readonly #servers: (NatsServer | null)[];
  readonly #optionsOf: OptionsOf;

  private constructor(host: string, ports: readonly number[], routes: readonly number[], optionsOf: OptionsOf) {
    this.#host = host;
    this.#ports = ports;
    this.#routes = routes;
    this.#servers = ports.map(() => null);
    this.#optionsOf = optionsOf;
  }

  static async start(host: string, count: number, optionsOf: OptionsOf = () => ({})): Promise<NatsGroup> {
    const ports: number[] = [];
    const routes: number[] = [];
    for (let number = 0; number < count; number += 1) {
      ports.push(await freePort(host));
      routes.push(await freePort(host));
    }
    const group = new NatsGroup(host, ports, routes, optionsOf);
    await Promise.all(ports.map((_port, number) => group.start(number)));
    return group;
  }

  /** The client URLs of all servers, separated by commas. */
  get url(): string {
    return this.urlVia(this.#ports);
  }

  /** The same through proxies on these ports. */
  urlVia(ports: readonly number[]): string {
    return ports.map((port) => `nats://${this.#token}@${this.#host}:${port}`).join(',');
  }

  get ports(): readonly number[] {
    return this.#ports;
  }

  get count(): number {
    return this.#ports.length;
  }

  isUp(number: number): boolean {
    return this.#servers[number] !== null;
  }

  async start(number: number): Promise<void> {
    const options = this.#optionsOf(number);
    const config = `${this.count === 1 ? '' : this.#clusterConfig(number)}\n${options.config ?? ''}`;
    const port = this.#ports[number] ?? 0;
    this.#servers[number] = await startNatsServer({ ...options, host: this.#host, port, token: this.#token, config });
  }

  async kill(number: number): Promise<void> {
    const server = this.#servers[number] ?? null;
    this.#servers[number] = null;
    await server?.stop('SIGKILL');
  }

  async close(): Promise<void> {
    await Promise.all(this.#ports.map((_port, number) => this.kill(number)));
  }

  #clusterConfig(number: number): string {
    const routes = this.#routes.map((port) => `nats-route://${this.#host}:${port}`).join(', ');
    const listen = `${this.#host}:${this.#routes[number]}`;
    return `server_name: n${number + 1}\ncluster { name: chaos, no_advertise: true, listen: "${listen}", routes: [${routes}] }`;
  }
}

/** Connects to comma-separated URLs with a token, and reconnects for as long as the process lives. */
export function connectTo(urls: string): Promise<NatsConnection> {
  const parsed = urls.split(',').map((url) => new URL(url));
  const token = parsed[0]?.username ?? '';
  return connect({ servers: parsed.map(({ host }) => host), token, maxReconnectAttempts: -1, reconnectTimeWait: 250 });
}
