/** One WebSocket as a `LineChannel`. It has no timer: the handler ends a channel whose client is silent. */
import type { Socket } from 'node:net';
import type { WebSocket } from 'ws';
import type { ChannelListener, LineChannel } from '../request.ts';

type Upgrade = (headers: Readonly<Record<string, string>>) => WebSocket;

/** Unsent bytes above which the handler is asked to wait. */
const BUFFER_BYTES = 1024 * 1024;
const KEEP_ALIVE_PROBE_MS = 60_000;
const NORMAL_CLOSURE = 1000;

export class SocketChannel implements LineChannel {
  readonly isSocket = true;
  readonly #connection: Socket;
  readonly #open: Set<SocketChannel>;
  /** Dropped after use, because it retains the HTTP request. */
  #upgrade: Upgrade | null;
  #socket: WebSocket | null = null;
  #listener: ChannelListener | null = null;
  #isReading = true;
  #isCongested = false;
  #isShuttingDown = false;

  /** The channel is a member of `open` from `start` until its connection closes. */
  constructor(connection: Socket, open: Set<SocketChannel>, upgrade: Upgrade) {
    this.#connection = connection;
    this.#open = open;
    this.#upgrade = upgrade;
  }

  get hasStarted(): boolean {
    return this.#socket !== null;
  }

  start(headers: Readonly<Record<string, string>>): void {
    if (this.#upgrade === null) return;
    const socket = this.#upgrade(headers);
    this.#upgrade = null;
    this.#socket = socket;
    this.#open.add(this);
    this.#connection.setKeepAlive(true, KEEP_ALIVE_PROBE_MS);
    if (this.#listener === null) socket.pause();
    socket.on('error', ignore).on('ping', answerPing);
    socket.on('message', (message: Buffer) => this.#receive(message));
    socket.on('close', () => {
      this.#open.delete(this);
      this.#listener?.onClose();
    });
  }

  listen(listener: ChannelListener): void {
    if (this.#connection.destroyed) return listener.onClose();
    this.#listener = listener;
    this.resume();
    if (this.#isShuttingDown) listener.onShutdown();
  }

  pause(): void {
    if (this.#isReading) this.#socket?.pause();
  }

  resume(): void {
    this.#socket?.resume();
  }

  write(line: string): boolean {
    const connection = this.#connection;
    // The messages of one turn share a system call.
    if (connection.writableCorked === 0) {
      connection.cork();
      process.nextTick(uncork, connection);
    }
    this.#socket?.send(line);
    if (connection.writableLength < BUFFER_BYTES) return true;
    if (!this.#isCongested) connection.once('drain', () => this.#drained());
    this.#isCongested = true;
    return false;
  }

  /** `ws` destroys the connection if the client has not confirmed within 30 s. */
  end(): void {
    this.#isReading = false;
    this.resume();
    this.#socket?.close(NORMAL_CLOSURE);
  }

  shutDown(): void {
    this.#isShuttingDown = true;
    this.#listener?.onShutdown();
  }

  destroy(): void {
    this.#socket?.terminate();
  }

  #receive(message: Buffer): void {
    if (!this.#isReading) return;
    if (message.length > 0) return this.#listener?.onData(message);
    this.#isReading = false;
    this.#listener?.onEnd();
  }

  #drained(): void {
    this.#isCongested = false;
    this.#listener?.onDrain();
  }
}

/** A `close` event follows every error. */
function ignore(): void {}

/** Pongs for a client that does not read must not pile up. */
function answerPing(this: WebSocket, data: Buffer): void {
  if (this.bufferedAmount < 16 * 1024) this.pong(data);
}

function uncork(connection: Socket): void {
  connection.uncork();
}
