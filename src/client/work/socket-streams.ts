/** The streams of one client's workers, each on its own WebSocket. */
import type { Client, HttpEndpoint } from '../client.ts';
import { ClientSocket } from '../socket.ts';
import { ConnectLimit } from './connect-limit.ts';
import type { LineStream, StreamListener, StreamPort } from './port.ts';

export type Endpoints = NonNullable<Client['endpoints']>;

export class SocketStreams implements StreamPort {
  readonly starts = new ConnectLimit(32);
  readonly reconnections = new ConnectLimit(2);
  readonly random = Math.random;
  readonly #endpoints: Endpoints;
  readonly #warn: (text: string) => void;
  readonly #open = new Set<SocketStream>();
  #hasWarned = false;

  constructor(endpoints: Endpoints, warn: (text: string) => void) {
    this.#endpoints = endpoints;
    this.#warn = warn;
    endpoints.onFailOver((failed) => {
      for (const stream of this.#open) if (stream.endpoint === failed) stream.listener.onSuspect();
    });
  }

  open(listener: StreamListener): LineStream {
    return new SocketStream(this.#endpoints, listener, this.#open);
  }

  soon(run: () => void): void {
    setImmediate(run);
  }

  onFallback(reason: string): void {
    if (this.#hasWarned) return;
    this.#hasWarned = true;
    this.#warn(
      `workers poll, which is slower, because their WebSocket ${reason}. Let the proxy pass on WebSockets ` +
        '(nginx: proxy_http_version 1.1; ' +
        'proxy_set_header Upgrade $http_upgrade; proxy_set_header Connection $http_connection;)',
    );
  }
}

class SocketStream implements LineStream {
  readonly listener: StreamListener;
  endpoint: HttpEndpoint;
  readonly #endpoints: Endpoints;
  readonly #open: Set<SocketStream>;
  #socket: ClientSocket | undefined;

  constructor(endpoints: Endpoints, listener: StreamListener, open: Set<SocketStream>) {
    this.listener = listener;
    this.endpoint = endpoints.current();
    this.#endpoints = endpoints;
    this.#open = open.add(this);
    void endpoints.ready.then(() => this.#connect());
  }

  get isOutdated(): boolean {
    return this.#endpoints.current() !== this.endpoint;
  }

  findLeader(): void {
    this.#endpoints.notLeader(this.endpoint);
  }

  write(line: string): void {
    this.#socket?.send(line);
  }

  end(): void {
    this.#socket?.send('');
  }

  destroy(): void {
    this.#open.delete(this);
    this.#socket?.destroy();
  }

  failOver(): void {
    this.#endpoints.failed(this.endpoint);
  }

  #connect(): void {
    if (!this.#open.has(this)) return;
    const { onOpen, onLine, onEnd } = this.listener;
    this.endpoint = this.#endpoints.current();
    this.#socket = new ClientSocket(this.endpoint, '/v1/work/stream', {
      onOpen,
      onMessage: onLine,
      onClose: (end) => {
        this.#open.delete(this);
        onEnd(end.how, end.how === 'clean' ? {} : end);
      },
    });
  }
}
