/** A WebSocket to one server, with the agent, TLS settings and headers of the client's other requests. */
import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import type { WebSocket } from 'ws';
import { LEADER_HEADER } from '../api/http-constants.ts';
import type { HttpEndpoint } from './client.ts';

export interface SocketListener {
  readonly onOpen: (isLeader: boolean) => void;
  readonly onMessage: (text: string) => void;
  readonly onPong?: () => void;
  /** Called once, also if the socket never opened, but not after `destroy`. */
  readonly onClose: (end: SocketEnd) => void;
}

export type SocketEnd =
  | { readonly how: 'clean' }
  /** The connection failed or broke, or the handshake got a temporary error. */
  | { readonly how: 'unavailable'; readonly status?: number; readonly retryAfterMs?: number; readonly cause?: unknown }
  /** The handshake got any other response: use plain requests instead. */
  | { readonly how: 'refused'; readonly status: number };

const NORMAL_CLOSURE = 1000;
export const TEMPORARY_STATUSES: ReadonlySet<number> = new Set([408, 429, 502, 503, 504]);

let library: Promise<typeof WebSocket> | undefined;

/** It has no timeouts: the caller destroys a socket that stays silent. */
export class ClientSocket {
  #listener: SocketListener | null;
  #socket: WebSocket | null = null;
  #connection: Socket | null = null;

  /** `path` starts with `/v1`. */
  constructor(endpoint: HttpEndpoint, path: string, listener: SocketListener) {
    this.#listener = listener;
    library ??= import('ws').then((loaded) => loaded.WebSocket);
    library
      .then((Library) => this.#connect(Library, endpoint, path))
      .catch((cause: unknown) => this.#end({ how: 'unavailable', cause }));
  }

  /** Only after `onOpen`. The messages of one turn share a system call. An empty message ends this side cleanly. */
  send(text: string): void {
    const connection = this.#connection;
    if (connection?.writableCorked === 0) {
      connection.cork();
      process.nextTick(uncork, connection);
    }
    this.#socket?.send(text);
  }

  ping(): void {
    this.#socket?.ping();
  }

  /** Sets whether the open socket keeps the process alive, as it does at first. */
  keepProcessAlive(isKept: boolean): void {
    if (isKept) this.#connection?.ref();
    else this.#connection?.unref();
  }

  destroy(): void {
    this.#listener = null;
    this.#connection?.uncork();
    this.#socket?.terminate();
  }

  #connect(Library: typeof WebSocket, { url, agent, headers }: HttpEndpoint, path: string): void {
    if (this.#listener === null) return;
    // As with a response, the server bounds the size of a message.
    const socket = new Library(url + path, { agent, headers, perMessageDeflate: false, maxPayload: 0 });
    this.#socket = socket;
    socket.once('upgrade', (response) => {
      this.#connection = response.socket;
      socket.once('open', () => this.#listener?.onOpen(response.headers[LEADER_HEADER.toLowerCase()] !== 'false'));
    });
    socket.on('unexpected-response', (_request, response) => this.#end(refusalOf(response)));
    socket.on('message', (message) => this.#listener?.onMessage(message.toString()));
    socket.on('pong', () => this.#listener?.onPong?.());
    socket.on('error', (cause) => this.#end({ how: 'unavailable', cause }));
    socket.on('close', (code) => this.#end({ how: code === NORMAL_CLOSURE ? 'clean' : 'unavailable' }));
  }

  #end(end: SocketEnd): void {
    const listener = this.#listener;
    this.destroy();
    listener?.onClose(end);
  }
}

function refusalOf({ statusCode: status = 0, headers }: IncomingMessage): SocketEnd {
  if (!TEMPORARY_STATUSES.has(status)) return { how: 'refused', status };
  return { how: 'unavailable', status, retryAfterMs: 1_000 * (Number(headers['retry-after']) || 0) };
}

function uncork(connection: Socket): void {
  connection.uncork();
}
