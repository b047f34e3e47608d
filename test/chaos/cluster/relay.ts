/** A TCP proxy that can add latency, limit bandwidth, lose responses and leave connections half-open. It needs no kernel support. */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';

/** Beyond this, the sender gets backpressure. */
const BUFFERED_BYTES_MAX = 256 * 1_024;

export class Relay {
  /** In each direction. */
  latencyMs = 0;
  /** For each connection and direction. */
  bytesPerSecond = Number.POSITIVE_INFINITY;
  dropsResponses = false;
  /** Further latency for particular data. */
  delayMsOf: (data: Buffer) => number = () => 0;
  readonly #server = createServer({ noDelay: true });
  readonly #sockets = new Set<Socket>();
  readonly #silenced = new WeakSet<Socket>();

  static async start(host: string, target: { readonly host: string; readonly port: number }): Promise<Relay> {
    const relay = new Relay();
    relay.#server.on('connection', (client) => {
      const upstream = connect({ ...target, noDelay: true });
      relay.#forward(client, upstream, () => false);
      relay.#forward(upstream, client, () => relay.dropsResponses);
    });
    await once(relay.#server.listen(0, host), 'listening');
    return relay;
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  /** Like a NAT that loses its table: open connections never pass data or a close again. Returns their number. */
  silence(): number {
    const sockets = [...this.#sockets].filter((socket) => !this.#silenced.has(socket));
    for (const socket of sockets) this.#silenced.add(socket);
    return Math.ceil(sockets.length / 2);
  }

  close(): void {
    this.#server.close();
    this.reset();
  }

  /** Breaks all connections. New ones get their responses. */
  reset(): void {
    this.dropsResponses = false;
    for (const socket of this.#sockets) socket.destroy();
  }

  #forward(from: Socket, to: Socket, drops: () => boolean): void {
    let sent = Promise.resolve();
    let bufferedBytes = 0;
    const enqueue = (bytes: number, deliver: () => void, delayMs = 0): void => {
      const dueMs = performance.now() + this.latencyMs + delayMs;
      bufferedBytes += bytes;
      if (bufferedBytes > BUFFERED_BYTES_MAX) from.pause();
      sent = sent.then(async () => {
        const waitMs = Math.max(dueMs - performance.now(), (1_000 * bytes) / this.bytesPerSecond);
        if (waitMs >= 1) await pause(waitMs);
        if (!this.#silenced.has(from)) deliver();
        bufferedBytes -= bytes;
        if (bufferedBytes <= BUFFERED_BYTES_MAX) from.resume();
      });
    };
    this.#sockets.add(from);
    from.on('data', (data: Buffer) => {
      if (!drops()) enqueue(data.length, () => to.write(data), this.delayMsOf(data));
    });
    // An error is followed by `close`.
    from.on('error', () => {});
    from.on('close', () => {
      this.#sockets.delete(from);
      enqueue(0, () => to.destroySoon());
    });
  }
}
