/**
 * A NATS connection that reconnects indefinitely and keeps its subscriptions. Messages published while disconnected are
 * dropped here, because the client library would silently buffer them and then discard them or send them late.
 */
import {
  type NatsConnection as Client,
  type Msg,
  PermissionViolationError,
  type Status,
  type Subscription,
} from 'nats';
import { type Clock, type Timer, withinTime } from '../../base/clock.ts';
import { messageOf } from '../../base/errors.ts';
import { rateLimited } from '../../base/log/rate-limited.ts';
import type { Log, Metrics } from '../../base/telemetry.ts';
import { describeDialError, dialNats, steerNats } from './nats-dial.ts';
import type { NatsEndpoint, NatsSteering } from './nats-endpoint.ts';
import { BusyServers, REDIAL_MS } from './reconnect-backoff.ts';
import { SendWindow } from './send-window.ts';

export interface NatsConnectionOptions {
  readonly door: NatsEndpoint;
  readonly nodeName: string;
  /** One word. NATS shows the connection as `nodeName/purpose`. */
  readonly purpose: string;
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: Metrics;
  /** Called with the reason why NATS is unreachable, and with null once it is connected. */
  readonly onProblem?: (problem: string | null) => void;
}

/** Returns immediately and connects in the background. */
export function openNatsConnection(options: NatsConnectionOptions): NatsConnection {
  return new NatsConnection(options);
}

/** Minimum `max_payload`. A log entry can be 576 KiB, and one that fits in no frame would block the log forever. */
export const PAYLOAD_BYTES_MIN = 640 * 1024;

const NOT_YET = 'it has not been reached yet';
/** Long enough to dial a few servers that are down before one that answers. */
const SWITCH_MS = 5_000;
const CLOSE_MS = 500;
const LINES_PER_MINUTE = 6;
/** Limit on bytes that the server has not read yet: enough for many snapshot chunks, but little memory. */
const WINDOW = { bytesMax: 16 * 1024 * 1024, markEveryBytes: 256 * 1024 };

export class NatsConnection {
  readonly #options: NatsConnectionOptions;
  readonly #log: Log;
  readonly #window = new SendWindow(WINDOW);
  readonly #subscriptions = new Set<PersistentSubscription>();
  #door: NatsEndpoint;
  #client: Client | undefined;
  #status: 'connected' | 'away' = 'away';
  readonly #closing = new AbortController();
  readonly #busy = new BusyServers();
  /** Why the current client was closed. */
  #closeReason = '';
  #problem: string | null = null;
  #retry: Timer | undefined;
  /** Set while `tryOther` or `steer` reconnects. That deliberate disconnection counts as an outage only if this timer fires. */
  #switchTimer: Timer | undefined;

  constructor(options: NatsConnectionOptions) {
    this.#options = options;
    this.#door = options.door;
    const { clock, log, purpose } = options;
    this.#log = rateLimited(log.with({ connection: purpose }), clock, LINES_PER_MINUTE);
    this.#gauge();
    this.#setProblem(NOT_YET);
    // Initialise to 0 so that `increase()` sees the first dropped frame.
    for (const reason of ['away', 'congested']) options.metrics.count('carillon_unsent_frames_total', { reason }, 0);
    options.metrics.count('carillon_oversized_frames_total', {}, 0);
    this.#dial();
  }

  get status(): 'connected' | 'away' {
    return this.#status;
  }

  /** `host:port` of the connected NATS server; undefined while disconnected. */
  get server(): string | undefined {
    return this.#status === 'connected' ? this.#client?.getServer() : undefined;
  }

  /** The name of the connected NATS server; undefined while disconnected. */
  get serverName(): string | undefined {
    return this.#status === 'connected' ? this.#client?.info?.server_name : undefined;
  }

  /** How many addresses the connected NATS server advertises for its cluster. */
  get advertisedCount(): number {
    return this.#client?.info?.connect_urls?.length ?? 0;
  }

  steer(steering: NatsSteering): void {
    const { first: _first, ...door } = this.#door;
    this.#door = { ...door, ...steering };
    if (this.#client !== undefined && !this.#isClosed && steerNats(this.#client, this.#door)) this.#reconnect();
  }

  /** Applies the endpoint's current CAs to later dials. With `reconnect`, also logs in again now. */
  reloadCredentials({ reconnect }: { readonly reconnect: boolean }): void {
    this.steer({ servers: this.#door.servers });
    if (reconnect) this.#reconnect();
  }

  /** Reconnects to another NATS server, if there is one. */
  tryOther(): void {
    const { server } = this;
    if (server === undefined || this.#switchTimer !== undefined) return;
    this.#log.info('reconnecting to NATS: the other nodes may be reachable through another NATS server', { server });
    this.#reconnect();
  }

  #reconnect(): void {
    const { server } = this;
    if (server === undefined || this.#switchTimer !== undefined) return;
    this.#switchTimer = this.#options.clock.after(SWITCH_MS, () => {
      this.#switchTimer = undefined;
      this.#log.warn('disconnected from NATS', { server });
      if (this.#problem === null) this.#setProblem(`the connection to ${server} could not be opened again`);
    });
    void this.#client?.reconnect();
  }

  get #isClosed(): boolean {
    return this.#closing.signal.aborted;
  }

  /** Drops and counts a message that cannot be sent now. With no subscriber, NATS sends a 503 to `reply`. */
  publish(subject: string, payload: Uint8Array, reply?: string): void {
    const client = this.#client;
    // `info` is undefined during a reconnect, which can start just before the disconnect event arrives.
    const info = client?.info;
    if (client === undefined || info === undefined || this.#status === 'away') return this.#drop('away');
    if (payload.byteLength > info.max_payload)
      return this.#dropOversized(subject, payload.byteLength, info.max_payload);
    if (!this.#window.take(payload.byteLength)) {
      this.#log.warn('NATS is not reading from the connection: dropping frames', { subject });
      return this.#drop('congested');
    }
    client.publish(subject, payload, reply === undefined ? undefined : { reply });
    if (this.#window.mark()) this.#confirmMark(client);
  }

  /** Returns a function that unsubscribes. Of the subscribers with the same `queue`, only one gets each message. */
  subscribe(subject: string, listener: (message: Msg) => void, queue?: string): () => void {
    const { clock } = this.#options;
    const subscription = new PersistentSubscription({ subject, queue, listener, clock, log: this.#log });
    this.#subscriptions.add(subscription);
    if (this.#client !== undefined) subscription.attach(this.#client);
    return () => {
      this.#subscriptions.delete(subscription);
      subscription.end();
    };
  }

  /** Resolves once the server has read everything published so far, and its earlier messages have arrived. */
  flush(): Promise<void> {
    if (this.#client === undefined || this.#status === 'away')
      return Promise.reject(new Error('not connected to NATS'));
    return this.#client.flush();
  }

  /** Flushes first, waiting at most `CLOSE_MS`. */
  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#closing.abort();
    this.#retry?.cancel();
    this.#switchTimer?.cancel();
    const client = this.#client;
    if (client !== undefined && this.#status === 'connected') await this.#lastFlush(client);
    for (const subscription of this.#subscriptions) subscription.end();
    this.#subscriptions.clear();
    this.#setStatus('away');
    await client?.close();
  }

  #dial(): void {
    const { nodeName, purpose } = this.#options;
    // Dial inside the promise chain, because malformed credentials throw synchronously.
    Promise.resolve()
      .then(() => dialNats(this.#door, `${nodeName}/${purpose}`, this.#closing.signal, this.#busy, this.#onDialFailed))
      .then(
        (client) => this.#adopt(client),
        (error: unknown) => this.#failed(error),
      );
  }

  readonly #onDialFailed = (server: string, error: unknown): void => {
    this.#setProblem(`${server}: ${describeDialError(error, this.#door)}`);
  };

  #adopt(client: Client): void {
    if (this.#isClosed) {
      void client.close();
      return;
    }
    this.#client = client;
    // The servers may have changed during the dial.
    const { first: _first, ...door } = this.#door;
    steerNats(client, door);
    for (const subscription of this.#subscriptions) subscription.attach(client);
    void this.#watch(client);
    this.#connected(client, 'connected to NATS');
  }

  #failed(error: unknown): void {
    if (this.#isClosed) return;
    const { clock } = this.#options;
    this.#log.warn('NATS cannot be reached', { servers: this.#door.servers.join(','), error: messageOf(error) });
    // Keep the more specific reason from a failed dial, if there is one.
    if (this.#problem === null || this.#problem === NOT_YET) this.#setProblem(describeDialError(error, this.#door));
    this.#retry = clock.after(REDIAL_MS, () => this.#dial());
  }

  async #watch(client: Client): Promise<void> {
    this.#closeReason = 'the client ended';
    for await (const status of client.status()) this.#onClientStatus(client, status);
    if (this.#isClosed) return;
    // The client gives up permanently only if it cannot produce its credentials. Replace it with a new one.
    this.#client = undefined;
    this.#setStatus('away');
    this.#failed(this.#closeReason);
  }

  #onClientStatus(client: Client, status: Status): void {
    switch (status.type) {
      case 'disconnect':
        if (this.#switchTimer === undefined) {
          if (this.#status === 'connected') this.#log.warn('disconnected from NATS', { server: status.server });
          this.#setProblem(`the connection to ${status.server} broke`);
        }
        this.#setStatus('away');
        return;
      case 'reconnect':
        return this.#connected(client, 'reconnected to NATS');
      case 'error': {
        const { error } = status;
        const message = error instanceof PermissionViolationError ? 'NATS denied permission' : 'NATS reports an error';
        return this.#log.warn(message, { error: error.message });
      }
      case 'staleConnection':
        return this.#log.warn('NATS does not answer pings, or no longer accepts the credentials');
      case 'ldm':
        return this.#log.info('this NATS server is about to stop', { server: status.server });
      default:
      // Other events are internal to the client.
    }
  }

  #connected(client: Client, message: string): void {
    const bytesMax = client.info?.max_payload ?? PAYLOAD_BYTES_MIN;
    if (bytesMax < PAYLOAD_BYTES_MIN) {
      this.#closeReason = `its max_payload is ${bytesMax} bytes, and nodes need ${PAYLOAD_BYTES_MIN}: set it to 1MB, the default`;
      void client.close();
      return;
    }
    this.#switchTimer?.cancel();
    this.#switchTimer = undefined;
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
        // The connection broke; reconnecting resets the window.
      },
    );
  }

  async #lastFlush(client: Client): Promise<void> {
    // If the connection is broken, there is nothing to flush.
    await withinTime(this.#options.clock, CLOSE_MS, client.flush()).catch(() => {});
  }

  #drop(reason: 'away' | 'congested'): void {
    this.#options.metrics.count('carillon_unsent_frames_total', { reason });
  }

  #dropOversized(subject: string, bytes: number, bytesMax: number): void {
    this.#options.metrics.count('carillon_oversized_frames_total');
    this.#log.warn('a frame exceeds the NATS payload limit: raise max_payload and restart nats-server', {
      subject,
      bytes,
      bytesMax,
    });
  }
}

interface PersistentSubscriptionOptions {
  readonly subject: string;
  readonly queue: string | undefined;
  readonly listener: (message: Msg) => void;
  readonly clock: Clock;
  readonly log: Log;
}

/**
 * A subscription that survives reconnects and client replacement. The client library drops a subscription that the
 * server denies; this class retries it, since an operator may fix the permissions.
 */
class PersistentSubscription {
  readonly #options: PersistentSubscriptionOptions;
  #client: Client | undefined;
  #subscription: Subscription | undefined;
  #retry: Timer | undefined;
  #isEnded = false;

  constructor(options: PersistentSubscriptionOptions) {
    this.#options = options;
  }

  attach(client: Client): void {
    this.#retry?.cancel();
    this.#client = client;
    if (this.#isEnded || client.isClosed()) return;
    const { subject, queue } = this.#options;
    this.#subscription = client.subscribe(subject, {
      ...(queue === undefined ? {} : { queue }),
      callback: (error, message) => {
        if (error === null) this.#deliver(message);
        else this.#denied(client, error);
      },
    });
  }

  end(): void {
    this.#isEnded = true;
    this.#retry?.cancel();
    if (this.#client?.isClosed() === false) this.#subscription?.unsubscribe();
  }

  #deliver(message: Msg): void {
    if (this.#isEnded) return;
    try {
      this.#options.listener(message);
    } catch (error) {
      // A listener bug must crash the process. Throwing here would only stop the client's read loop and leave the node
      // deaf.
      queueMicrotask(() => {
        throw error;
      });
    }
  }

  #denied(client: Client, error: Error): void {
    const { clock, log, subject } = this.#options;
    if (this.#isEnded || client !== this.#client) return;
    log.warn('NATS denied a subscription: check the permissions of this node', { subject, error: error.message });
    this.#retry = clock.after(DENIED_RETRY_MS, () => this.attach(client));
  }
}

const DENIED_RETRY_MS = 5_000;
