/**
 * Carries `enqueue` requests to one server over a WebSocket. It is only a shortcut: it opens in the background once
 * requests repeat, and whatever it cannot carry goes over HTTP.
 */
import { setImmediate } from 'node:timers';
import { STREAM_REQUESTS_MAX } from '../api/http-constants.ts';
import type { StreamResponse } from '../api/runs/stream-schemas.ts';
import type { Clock, Timer } from '../base/clock.ts';
import { type ClientCall, type ClientReply, type Target, unanswered } from './client.ts';
import { onAbort } from './deadlines.ts';
import type { ClientSocket, SocketEnd, SocketListener } from './socket.ts';

export type StreamSocket = Pick<ClientSocket, 'send' | 'ping' | 'keepProcessAlive' | 'destroy'>;

export interface RequestStreamOptions {
  readonly target: Target;
  readonly connect: (listener: SocketListener) => StreamSocket;
  /** Its timers must not keep the process alive. */
  readonly clock: Clock;
  /** A silent server is left sooner if there is another one. */
  readonly canFailOver: boolean;
}

interface Pending {
  readonly sentMs: number;
  readonly timeoutMs: number;
  readonly resolve: (reply: ClientReply | null) => void;
  readonly reject: (error: unknown) => void;
}

/** The socket opens after this many HTTP requests, each within `REPEAT_MS` of the previous one. */
const REPEATS = 3;
const REPEAT_MS = 5_000;
const HANDSHAKE_MS = 5_000;
const IDLE_MS = 10_000;
/** Delays before the next handshake. A proxy that has refused one will refuse it again. */
const REOPEN_MS: Readonly<Record<SocketEnd['how'], number>> = { clean: 0, unavailable: 5_000, refused: 300_000 };
/** A server that owes a response is pinged after this much silence, and then has `PONG_MS` to react. */
const PING_MS = 500;
const PONG_MS = 1_000;
/** The only server may just be busy, and a new connection helps only if this one is half-open. */
const ONLY_SERVER_PONG_MS = 4_500;
const CHECK_MS = 250;
/** A longer body would delay the requests and pings behind it. */
const BODY_LENGTH_MAX = 300_000;

export class RequestStream {
  readonly #options: RequestStreamOptions;
  readonly #pending = new Map<number | null, Pending>();
  #socket: StreamSocket | null = null;
  #isOpen = false;
  #isRetired = false;
  #timer: Timer | undefined;
  #nextId = 1;
  #repeats = 0;
  #repeatedMs = 0;
  #reopenMs = Number.NEGATIVE_INFINITY;
  /** When something last arrived, or the wait for it began. */
  #silentSinceMs = 0;
  #pingedMs: number | null = null;

  constructor(options: RequestStreamOptions) {
    this.#options = options;
  }

  /** Reports an `enqueue` request that has succeeded over HTTP. */
  countRequest(): void {
    if (this.#socket !== null) return;
    const nowMs = this.#options.clock.monotonic();
    this.#repeats = nowMs - this.#repeatedMs <= REPEAT_MS ? this.#repeats + 1 : 1;
    this.#repeatedMs = nowMs;
    if (this.#repeats >= REPEATS && nowMs >= this.#reopenMs) this.#open();
  }

  /** Null, at once or later, means that the request was not executed and must be sent over HTTP. */
  call(call: ClientCall, timeoutMs: number): Promise<ClientReply | null> | null {
    const { operation, name, requestId: key, body = '', query, signal } = call;
    const socket = this.#socket;
    if (socket === null || !this.#isOpen || this.#isRetired || this.#pending.size >= STREAM_REQUESTS_MAX) return null;
    if (!name || query !== undefined || body.length > BODY_LENGTH_MAX) return null;
    const sentMs = this.#options.clock.monotonic();
    if (this.#pending.size === 0) {
      // The process was suspended, and the connection may be dead.
      if (sentMs - this.#silentSinceMs > IDLE_MS) return null;
      this.#silentSinceMs = sentMs;
      socket.keepProcessAlive(true);
    }
    const id = this.#nextId++;
    socket.send(`${JSON.stringify({ id, operation, name, key })}\n${body}`);
    const reply = new Promise<ClientReply | null>((resolve, reject) =>
      this.#pending.set(id, { sentMs, timeoutMs, resolve, reject }),
    );
    if (signal === undefined) return reply;
    const abandon = (): void => this.#take(id)?.reject(unanswered(this.#options.target, signal.reason, timeoutMs));
    return reply.finally(onAbort(signal, abandon));
  }

  /** The current socket takes no more requests, and closes once its pending requests have ended. */
  retire(): void {
    this.#isRetired = true;
  }

  close(): void {
    this.#end({ how: 'unavailable' });
  }

  #open(): void {
    this.#isRetired = false;
    this.#heard();
    this.#socket = this.#options.connect({
      onOpen: () => {
        this.#isOpen = true;
        this.#socket?.keepProcessAlive(false);
        this.#heard();
      },
      onMessage: (text) => this.#receive(text),
      onPong: () => this.#heard(),
      onClose: (end) => this.#end(end),
    });
    this.#checkLater(this.#socket);
  }

  #heard(): void {
    this.#silentSinceMs = this.#options.clock.monotonic();
    this.#pingedMs = null;
  }

  #receive(message: string): void {
    this.#heard();
    const end = message.indexOf('\n');
    const response = readHeader(message.slice(0, end));
    if (response === undefined) return this.#end({ how: 'refused', status: 101 });
    const { id, status, headers } = response;
    this.#take(id)?.resolve({ status, header: (name) => headers[name], text: message.slice(end + 1) });
  }

  #take(id: number | null): Pending | undefined {
    const pending = this.#pending.get(id);
    this.#pending.delete(id);
    if (this.#pending.size === 0) this.#socket?.keepProcessAlive(false);
    return pending;
  }

  /** One timer serves all deadlines. Input is read before they are checked, since this process may have stalled. */
  #checkLater(socket: StreamSocket): void {
    const { clock } = this.#options;
    this.#timer = clock.after(CHECK_MS, () => {
      const nowMs = clock.monotonic();
      this.#checkLater(socket);
      setImmediate(() => this.#socket === socket && this.#check(nowMs));
    });
  }

  #check(nowMs: number): void {
    const { canFailOver, clock } = this.#options;
    const silentMs = nowMs - this.#silentSinceMs;
    if (!this.#isOpen && silentMs >= HANDSHAKE_MS) return this.#timeOut(HANDSHAKE_MS);
    if (this.#pending.size === 0)
      return this.#isRetired || silentMs >= IDLE_MS ? this.#end({ how: 'clean' }) : undefined;
    for (const { sentMs, timeoutMs } of this.#pending.values())
      if (nowMs - sentMs >= timeoutMs) return this.#timeOut(timeoutMs);
    if (silentMs < PING_MS) return;
    const pongMs = canFailOver ? PONG_MS : ONLY_SERVER_PONG_MS;
    if (this.#pingedMs === null) {
      this.#pingedMs = clock.monotonic();
      this.#socket?.ping();
    } else if (nowMs - this.#pingedMs >= pongMs) this.#timeOut(PING_MS + pongMs);
  }

  #timeOut(timeoutMs: number): void {
    this.#end({ how: 'unavailable', cause: new DOMException('', 'TimeoutError') }, timeoutMs);
  }

  #end(end: SocketEnd, timeoutMs = 0): void {
    const { target, clock } = this.#options;
    this.#socket?.destroy();
    this.#socket = null;
    this.#isOpen = false;
    this.#timer?.cancel();
    this.#repeats = 0;
    this.#reopenMs = clock.monotonic() + REOPEN_MS[end.how];
    const cause = 'cause' in end ? end.cause : new Error('the connection was closed before the answer');
    for (const { resolve, reject } of this.#pending.values()) {
      if (end.how === 'clean') resolve(null);
      else reject(unanswered(target, cause, timeoutMs));
    }
    this.#pending.clear();
  }
}

function readHeader(line: string): StreamResponse | undefined {
  try {
    const header = JSON.parse(line) as StreamResponse;
    return typeof header.status === 'number' && header.headers ? header : undefined;
  } catch {
    // The peer is not a Carillon server.
    return undefined;
  }
}
