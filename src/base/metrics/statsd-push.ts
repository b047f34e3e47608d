/**
 * Pushes metrics to StatsD and DogStatsD servers in batched UDP packets. It never blocks the node: on a DNS failure, a
 * send error or too many metrics, packets are dropped and counted.
 */
import { createSocket, type Socket } from 'node:dgram';
import dns from 'node:dns';
import { setTimeout as sleep } from 'node:timers/promises';
import { messageOf } from '../errors.ts';
import type { Log, Metrics } from '../telemetry.ts';
import { type LineFormat, PushLines } from './push-lines.ts';

export interface StatsdTarget {
  readonly host: string;
  readonly port: number;
  readonly format: LineFormat;
}

export interface PushOptions {
  readonly targets: readonly StatsdTarget[];
  /** Returns the metrics in the Prometheus text format. */
  readonly read: () => Promise<string>;
  readonly metrics: Pick<Metrics, 'count'>;
  readonly log: Pick<Log, 'warn'>;
  readonly pauseMs?: number;
  readonly resolve?: Resolve;
}

export type Resolve = (host: string, done: (error: Error | null, address: string, family: number) => void) => void;

/** Fits the Ethernet MTU, with room for IPv6 and tunnel headers. */
export const PACKET_BYTES_MAX = 1_400;
/** Maximum packets per push and server. Further packets are dropped. */
const PACKETS_MAX = 2_000;
const PACKETS_PER_TURN = 50;
const TURN_MS = 10;
const PAUSE_MS = 10_000;
/** After this long the host is resolved again in the background, since its address may change. */
const RESOLVED_MS = 60_000;

/** Returns a function that pushes one last time and stops. */
export function pushMetrics(options: PushOptions): () => Promise<void> {
  const { read, metrics, pauseMs = PAUSE_MS } = options;
  const servers = options.targets.map((target) => new Server(target, options));
  for (const outcome of ['sent', 'dropped']) metrics.count('carillon_statsd_packets_total', { outcome }, 0);
  let pushing = Promise.resolve();
  let isBusy = false;
  const push = async (): Promise<void> => {
    isBusy = true;
    try {
      const text = await read();
      for (const server of servers) await server.send(text);
    } catch {
      // The next push includes these metrics.
    } finally {
      isBusy = false;
    }
  };
  const timer = setInterval(() => {
    if (!isBusy) pushing = push();
  }, pauseMs).unref();
  return async () => {
    clearInterval(timer);
    await pushing;
    await push();
    // Reset the job and queue gauges to 0. StatsD would otherwise keep this node's last values after it has stopped.
    for (const server of servers) await server.send('');
    for (const server of servers) server.close();
  };
}

/** Packs lines into packets. A line that is too long for any packet yields undefined. */
export function packetsOf(lines: readonly string[]): (string | undefined)[] {
  const packets: (string | undefined)[] = [];
  let packet = '';
  let bytes = 0;
  for (const line of lines) {
    const lineBytes = Buffer.byteLength(line);
    if (lineBytes > PACKET_BYTES_MAX) packets.push(undefined);
    else if (packet !== '' && bytes + 1 + lineBytes <= PACKET_BYTES_MAX) {
      packet += `\n${line}`;
      bytes += 1 + lineBytes;
    } else {
      if (packet !== '') packets.push(packet);
      [packet, bytes] = [line, lineBytes];
    }
  }
  if (packet !== '') packets.push(packet);
  return packets;
}

class Server {
  readonly #target: StatsdTarget;
  readonly #options: PushOptions;
  readonly #lines: PushLines;
  #socket: Socket | undefined;
  #family = 0;
  #address = '';
  #resolvedMs = Number.NEGATIVE_INFINITY;
  #isResolving = false;
  #hasWarned = false;
  #isClosed = false;

  constructor(target: StatsdTarget, options: PushOptions) {
    this.#target = target;
    this.#options = options;
    this.#lines = new PushLines(target.format);
    this.#resolve();
  }

  async send(text: string): Promise<void> {
    this.#resolve();
    let sent = 0;
    const packets = packetsOf(this.#lines.next(text));
    for (const packet of packets.slice(0, PACKETS_MAX)) {
      if (packet === undefined || this.#socket === undefined) continue;
      if (sent % PACKETS_PER_TURN === PACKETS_PER_TURN - 1) await sleep(TURN_MS);
      if (await this.#sendPacket(this.#socket, packet)) sent += 1;
    }
    const { metrics } = this.#options;
    metrics.count('carillon_statsd_packets_total', { outcome: 'sent' }, sent);
    metrics.count('carillon_statsd_packets_total', { outcome: 'dropped' }, packets.length - sent);
  }

  close(): void {
    this.#isClosed = true;
    this.#socket?.close();
    this.#socket = undefined;
  }

  #sendPacket(socket: Socket, packet: string): Promise<boolean> {
    return new Promise((resolve) => {
      socket.send(packet, this.#target.port, this.#address, (error) => resolve(error === null));
    });
  }

  #resolve(): void {
    if (this.#isResolving || performance.now() - this.#resolvedMs < RESOLVED_MS) return;
    this.#isResolving = true;
    const { resolve = dns.lookup, log } = this.#options;
    const { host } = this.#target;
    resolve(host, (error, address, family) => {
      this.#isResolving = false;
      if (this.#isClosed) return;
      if (error === null) {
        this.#resolvedMs = performance.now();
        this.#hasWarned = false;
        return this.#use(address, family);
      }
      if (!this.#hasWarned) log.warn(`cannot send metrics to StatsD: ${host} cannot be resolved: ${messageOf(error)}`);
      this.#hasWarned = true;
    });
  }

  #use(address: string, family: number): void {
    this.#address = address;
    if (this.#socket !== undefined && this.#family === family) return;
    this.#socket?.close();
    this.#family = family;
    this.#socket = createSocket(family === 6 ? 'udp6' : 'udp4').unref();
    // Each send reports its own error, but an error event without a listener would crash the process.
    this.#socket.on('error', () => {});
  }
}
