/**
 * One connection of a node to NATS, kept up for ever. What is published while it is away is dropped here: the client
 * would keep it without a word, and discard it at its next dial or send it late. Subscriptions outlive the connection.
 */
import {
  type NatsConnection as Client,
  type Msg,
  PermissionViolationError,
  type Status,
  type Subscription,
} from 'nats';
import { messageOf } from '../base/errors.ts';
import { rateLimited } from '../base/rate-limited.ts';
import type { Log, Metrics } from '../base/telemetry.ts';
import type { Clock, Timer } from '../base/time.ts';
import { dialNats } from './nats-dial.ts';
import type { NatsDoor } from './nats-door.ts';
import { whyUnreached } from './nats-reasons.ts';
import { BusyServers, REDIAL_MS } from './redial.ts';
import { SendWindow } from './send-window.ts';

export interface NatsConnectionOptions {
  readonly door: NatsDoor;
  readonly nodeName: string;
  /** What it is for, in one word; NATS shows `nodeName/purpose`. */
  readonly purpose: string;
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: Metrics;
  /** Hears why NATS is away; null: it is there again. */
  readonly onProblem?: (problem: string | null) => void;
}

/** Returns at once; the first connection may come at any time. */
export function openNatsConnection(options: NatsConnectionOptions): NatsConnection {
  return new NatsConnection(options);
}

/**
 * What NATS must carry in one piece. An entry of the log has up to 512 KiB: one that fits into no frame would never be
 * agreed on, and nothing behind it either.
 */
export const PAYLOAD_BYTES_MIN = 640 * 1024;

const NOT_YET = 'it has not been reached yet';
/** Long enough to dial a few servers that are down before one that answers. */
const MOVE_MS = 5_000;
const CLOSE_MS = 500;
const LINES_PER_MINUTE = 6;
/** Unread by the server: many snapshot chunks, and far less than a process has to spare. */
const WINDOW = { bytesMax: 16 * 1024 * 1024, markEveryBytes: 256 * 1024 };

export class NatsConnection {
  readonly #options: NatsConnectionOptions;
  readonly #log: Log;
  readonly #window = new SendWindow(WINDOW);
  readonly #interests = new Set<Interest>();
  #client: Client | undefined;
  #status: 'connected' | 'away' = 'away';
  readonly #closing = new AbortController();
  readonly #busy = new BusyServers();
  /** Why a client is given up. */
  #fault = '';
  #problem: string | null = null;
  #retry: Timer | undefined;
  /** Set while `tryOther` reconnects. That disconnection is our own, and an outage only if this timer fires. */
  #move: Timer | undefined;

  constructor(options: NatsConnectionOptions) {
    this.#options = options;
    const { clock, log, purpose } = options;
    this.#log = rateLimited(log.with({ connection: purpose }), clock, LINES_PER_MINUTE);
    this.#gauge();
    this.#setProblem(NOT_YET);
    // At 0, so that the first lost frame is a rise.
    for (const reason of ['away', 'congested']) options.metrics.count('carillon_unsent_frames_total', { reason }, 0);
    options.metrics.count('carillon_oversized_frames_total', {}, 0);
    this.#dial();
  }

  get status(): 'connected' | 'away' {
    return this.#status;
  }

  /** `host:port` of the NATS server at the other end; undefined while it is away. */
  get server(): string | undefined {
    return this.#status === 'connected' ? this.#client?.getServer() : undefined;
  }

  /** Goes on at another server of NATS, if there is one. */
  tryOther(): void {
    const { server } = this;
    if (server === undefined || this.#move !== undefined) return;
    this.#log.info('reconnecting to NATS: the other nodes may be reachable through another NATS server', { server });
    this.#move = this.#options.clock.after(MOVE_MS, () => {
      this.#move = undefined;
      this.#log.warn('NATS is away', { server });
      if (this.#problem === null) this.#setProblem(`the connection to ${server} could not be opened again`);
    });
    void this.#client?.reconnect();
  }

  get #isClosed(): boolean {
    return this.#closing.signal.aborted;
  }

  /** With `reply`, NATS answers there with status 503 if nobody listens. Dropped and counted if it cannot leave now. */
  publish(subject: string, payload: Uint8Array, reply?: string): void {
    const client = this.#client;
    // Gone during a dial, which may begin a moment before the status says that the connection broke.
    const info = client?.info;
    if (client === undefined || info === undefined || this.#status === 'away') return this.#drop('away');
    if (payload.byteLength > info.max_payload)
      return this.#dropOversized(subject, payload.byteLength, info.max_payload);
    if (!this.#window.take(payload.byteLength)) {
      this.#log.warn('NATS does not read: frames are dropped', { subject });
      return this.#drop('congested');
    }
    client.publish(subject, payload, reply === undefined ? undefined : { reply });
    if (this.#window.mark()) this.#confirmMark(client);
  }

  /** Until the returned function is called. */
  subscribe(subject: string, listener: (message: Msg) => void): () => void {
    const interest = new Interest({ subject, listener, clock: this.#options.clock, log: this.#log });
    this.#interests.add(interest);
    if (this.#client !== undefined) interest.attach(this.#client);
    return () => {
      this.#interests.delete(interest);
      interest.end();
    };
  }

  /** Resolves once the server has read all that was published, and all that it had for us before has arrived. */
  flush(): Promise<void> {
    if (this.#client === undefined || this.#status === 'away') return Promise.reject(new Error('NATS is away'));
    return this.#client.flush();
  }

  /** What was published has left then, if the server reads. */
  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#closing.abort();
    this.#retry?.cancel();
    this.#move?.cancel();
    const client = this.#client;
    if (client !== undefined && this.#status === 'connected') await this.#lastFlush(client);
    for (const interest of this.#interests) interest.end();
    this.#interests.clear();
    this.#setStatus('away');
    await client?.close();
  }

  #dial(): void {
    const { door, nodeName, purpose } = this.#options;
    // Not in this turn: bad credentials throw at once.
    Promise.resolve()
      .then(() => dialNats(door, `${nodeName}/${purpose}`, this.#closing.signal, this.#busy, this.#onDialFailed))
      .then(
        (client) => this.#take(client),
        (error: unknown) => this.#failed(error),
      );
  }

  readonly #onDialFailed = (server: string, error: unknown): void => {
    this.#setProblem(`${server}: ${whyUnreached(error)}`);
  };

  #take(client: Client): void {
    if (this.#isClosed) {
      // Nobody waits for it any more.
      void client.close();
      return;
    }
    this.#client = client;
    for (const interest of this.#interests) interest.attach(client);
    void this.#watch(client);
    this.#connected(client, 'NATS is there');
  }

  #failed(error: unknown): void {
    if (this.#isClosed) return;
    const { clock, door } = this.#options;
    this.#log.warn('NATS cannot be reached', { servers: door.servers.join(','), error: messageOf(error) });
    // A server that was dialled has its own reason by now.
    if (this.#problem === null || this.#problem === NOT_YET) this.#setProblem(whyUnreached(error));
    this.#retry = clock.after(REDIAL_MS, () => this.#dial());
  }

  async #watch(client: Client): Promise<void> {
    this.#fault = 'the client ended';
    for await (const status of client.status()) this.#onClientStatus(client, status);
    if (this.#isClosed) return;
    // By itself the client gives up for good only when it cannot even say who it is. A new one takes over.
    this.#client = undefined;
    this.#setStatus('away');
    this.#failed(this.#fault);
  }

  #onClientStatus(client: Client, status: Status): void {
    switch (status.type) {
      case 'disconnect':
        if (this.#move === undefined) {
          if (this.#status === 'connected') this.#log.warn('NATS is away', { server: status.server });
          this.#setProblem(`the connection to ${status.server} broke`);
        }
        this.#setStatus('away');
        return;
      case 'reconnect':
        return this.#connected(client, this.#move === undefined ? 'NATS is back' : 'reconnected to NATS');
      case 'error': {
        const { error } = status;
        const message = error instanceof PermissionViolationError ? 'NATS permits it not' : 'NATS reports an error';
        return this.#log.warn(message, { error: error.message });
      }
      case 'staleConnection':
        return this.#log.warn('NATS does not answer pings, or takes the credentials no longer');
      case 'ldm':
        return this.#log.info('this NATS server is about to stop', { server: status.server });
      default:
      // The client's own housekeeping.
    }
  }

  #connected(client: Client, message: string): void {
    const bytesMax = client.info?.max_payload ?? PAYLOAD_BYTES_MIN;
    if (bytesMax < PAYLOAD_BYTES_MIN) {
      this.#fault = `its max_payload is ${bytesMax} bytes, and nodes need ${PAYLOAD_BYTES_MIN}: set it to 1MB, the default`;
      void client.close();
      return;
    }
    this.#move?.cancel();
    this.#move = undefined;
    this.#window.reset();
    this.#log.info(message, { server: client.getServer() });
    this.#setStatus('connected');
    this.#setProblem(null);
  }

  #setProblem(problem: string | null): void {
    if (this.#isClosed || this.#problem === problem) return;
    this.#problem = problem;
    this.#options.onProblem?.(problem);
  }

  #setStatus(status: 'connected' | 'away'): void {
    if (this.#status === status) return;
    this.#status = status;
    this.#gauge();
  }

  #gauge(): void {
    const { metrics, purpose } = this.#options;
    metrics.gauge('carillon_nats_connected', this.#status === 'connected' ? 1 : 0, { connection: purpose });
  }

  #confirmMark(client: Client): void {
    client.flush().then(
      () => this.#window.confirm(),
      () => {
        // The connection broke; the next one begins with an empty window.
      },
    );
  }

  async #lastFlush(client: Client): Promise<void> {
    let timer: Timer | undefined;
    const timeout = new Promise<void>((resolve) => {
      timer = this.#options.clock.after(CLOSE_MS, resolve);
    });
    // A broken connection has nothing left to wait for.
    await Promise.race([client.flush().catch(() => {}), timeout]);
    timer?.cancel();
  }

  #drop(reason: 'away' | 'congested'): void {
    this.#options.metrics.count('carillon_unsent_frames_total', { reason });
  }

  #dropOversized(subject: string, bytes: number, bytesMax: number): void {
    this.#options.metrics.count('carillon_oversized_frames_total');
    this.#log.warn('a frame is larger than NATS carries: raise max_payload of the nats-server and start it again', {
      subject,
      bytes,
      bytesMax,
    });
  }
}

interface InterestOptions {
  readonly subject: string;
  readonly listener: (message: Msg) => void;
  readonly clock: Clock;
  readonly log: Log;
}

/**
 * A subscription that is wanted for as long as it is not ended, whatever becomes of connections. The client forgets
 * one that the server denies; here it is asked for again, since an operator may mend the permissions meanwhile.
 */
class Interest {
  readonly #options: InterestOptions;
  #client: Client | undefined;
  #subscription: Subscription | undefined;
  #retry: Timer | undefined;
  #isEnded = false;

  constructor(options: InterestOptions) {
    this.#options = options;
  }

  attach(client: Client): void {
    this.#retry?.cancel();
    this.#client = client;
    if (this.#isEnded || client.isClosed()) return;
    this.#subscription = client.subscribe(this.#options.subject, {
      callback: (error, message) => {
        if (error === null) this.#hand(message);
        else this.#denied(client, error);
      },
    });
  }

  end(): void {
    this.#isEnded = true;
    this.#retry?.cancel();
    if (this.#client?.isClosed() === false) this.#subscription?.unsubscribe();
  }

  #hand(message: Msg): void {
    if (this.#isEnded) return;
    try {
      this.#options.listener(message);
    } catch (error) {
      // Our own bug must end the process. Thrown here, it would only end the client's reading, and leave a deaf node.
      queueMicrotask(() => {
        throw error;
      });
    }
  }

  #denied(client: Client, error: Error): void {
    const { clock, log, subject } = this.#options;
    if (this.#isEnded || client !== this.#client) return;
    log.warn('NATS refuses a subscription: give the node its permissions', { subject, error: error.message });
    this.#retry = clock.after(DENIED_RETRY_MS, () => this.attach(client));
  }
}

const DENIED_RETRY_MS = 5_000;
