/**
 * A client's NATS connection. Like an HTTP client, it keeps the process alive only while a request is pending, so a
 * script exits when its work is done. The NATS library would keep the process alive by reconnecting forever, so a
 * connection that drops while idle is closed, and the next request reconnects.
 */
import { setTimeout as pause } from 'node:timers/promises';
import type { NatsConnection, NatsConnectionImpl } from 'nats';
import { CodedError } from '../base/errors.ts';
import type { NatsSocket } from '../cluster/nats/nats-socket.ts';

export class LazyNatsConnection {
  readonly #dial: () => Promise<NatsConnection>;
  #connection: NatsConnection;
  #dialing: Promise<void> | undefined;
  #users = 0;
  #isClosed = false;

  private constructor(dial: () => Promise<NatsConnection>, connection: NatsConnection) {
    this.#dial = dial;
    this.#connection = connection;
    void this.#watch(connection);
  }

  /** `dial` rejects with a `CodedError`, whose code is `no-leader` if NATS is unreachable. */
  static async open(dial: () => Promise<NatsConnection>): Promise<LazyNatsConnection> {
    return new LazyNatsConnection(dial, await dial());
  }

  get connection(): NatsConnection {
    return this.#connection;
  }

  /** Keeps the process alive until the returned function is called. */
  hold(): () => void {
    this.#users += 1;
    socketOf(this.#connection)?.ref();
    return () => {
      this.#users -= 1;
      this.#releaseIfIdle();
    };
  }

  /**
   * Waits for a connection and returns the remaining time. Nothing should be sent while disconnected: the library would
   * buffer it and send it later, possibly after the caller has given up.
   */
  async untilConnected(timeoutMs: number, signal?: AbortSignal): Promise<number> {
    const endMs = performance.now() + timeoutMs;
    while (!isConnected(this.#connection) && !this.#isClosed && !signal?.aborted) {
      if (performance.now() >= endMs) throw new DOMException('', 'TimeoutError');
      if (this.#connection.isClosed()) await this.#redial();
      else await pause(POLL_MS);
    }
    signal?.throwIfAborted();
    return Math.max(1, Math.ceil(endMs - performance.now()));
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#dialing?.catch(() => {});
    await this.#connection.close();
  }

  /** Concurrent callers share one reconnect attempt. */
  #redial(): Promise<void> {
    this.#dialing ??= this.#dialOnce().finally(() => {
      this.#dialing = undefined;
    });
    return this.#dialing;
  }

  async #dialOnce(): Promise<void> {
    try {
      this.#connection = await this.#dial();
      void this.#watch(this.#connection);
    } catch (error) {
      if (!(error instanceof CodedError) || error.code !== 'no-leader') throw error;
      await pause(POLL_MS);
    }
  }

  async #watch(connection: NatsConnection): Promise<void> {
    this.#releaseIfIdle();
    for await (const { type } of connection.status()) if (type === 'disconnect') this.#releaseIfIdle();
  }

  #releaseIfIdle(): void {
    if (this.#users > 0) return;
    if (isConnected(this.#connection)) socketOf(this.#connection)?.unref();
    else void this.#connection.close().catch(() => {});
  }
}

const POLL_MS = 50;

function isConnected(connection: NatsConnection): boolean {
  return (connection as NatsConnectionImpl).protocol.connected;
}

function socketOf(connection: NatsConnection): NatsSocket['socket'] {
  return ((connection as NatsConnectionImpl).protocol.transport as NatsSocket | undefined)?.socket;
}
