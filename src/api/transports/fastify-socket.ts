/** WebSocket routes. A handshake is routed like any other request, so it passes the same guards. */
import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify';
import type { WebSocket, WebSocketServer } from 'ws';
import { CodedError } from '../../base/errors.ts';
import { http } from '../../base/net/system-http.ts';
import { LARGE_BODY_BYTES_MAX, writeJson } from '../json.ts';
import { problem } from '../problem.ts';
import type { ApiResponse, LineChannel } from '../request.ts';
import { CONNECTIONS_MAX, queryOf, sendResponse } from './fastify-server.ts';
import { SocketChannel } from './fastify-socket-channel.ts';

/** Gets a refusal instead of a channel if the request is no handshake, and returns it to an authorized caller. */
type Handler = (request: FastifyRequest, channel: LineChannel | ApiResponse) => Promise<ApiResponse>;

/** Leaves connections for plain requests. */
const SOCKETS_MAX = CONNECTIONS_MAX / 2;
const SERVER_OPTIONS = {
  noServer: true,
  clientTracking: false,
  autoPong: false,
  handleProtocols: () => false as const,
  // The largest body and a header line. A larger message closes the socket with code 1009.
  maxPayload: LARGE_BODY_BYTES_MAX + 64 * 1024,
};

export class SocketRoutes {
  readonly #paths = new Set<string>();
  readonly #open = new Set<SocketChannel>();
  /** Requests whose connection Node has detached from its HTTP parser, with the header lines of their 101. */
  readonly #handshakes = new WeakMap<IncomingMessage, string[]>();
  #server: Promise<WebSocketServer> | undefined;
  #isClosing = false;

  /** A server with an `upgrade` listener would stop parsing at every request that offers an upgrade, such as Java's to h2c. */
  readonly shouldUpgrade = (request: IncomingMessage): boolean =>
    asksForSocket(request) && this.#paths.has(request.url?.split('?', 1)[0] ?? '');

  add(instance: FastifyInstance, url: string, handle: Handler): void {
    if (this.#paths.size === 0) this.#attach(instance);
    this.#paths.add(url);
    instance.get(url, async (request, reply) => {
      const answer = await this.#serve(request, reply, handle);
      if (answer !== undefined) return sendResponse(reply, answer, queryOf(request));
      return undefined;
    });
  }

  destroyAll(): void {
    for (const channel of this.#open) channel.destroy();
  }

  #attach(instance: FastifyInstance): void {
    instance.addHook('preClose', (done) => {
      this.#isClosing = true;
      for (const channel of this.#open) channel.shutDown();
      done();
    });
    instance.server.on('upgrade', (request: IncomingMessage, socket: Socket, head: Buffer) => {
      socket.on('error', destroy);
      if (head.length > 0) socket.unshift(head);
      const response = new http.ServerResponse(request);
      response.shouldKeepAlive = false;
      try {
        response.assignSocket(socket);
      } catch {
        // The client has pipelined the handshake behind an unanswered request.
        return void socket.destroy();
      }
      response.once('finish', () => socket.destroySoon());
      this.#handshakes.set(request, []);
      instance.routing(request, response);
    });
  }

  /** Returns the HTTP response if the connection was not upgraded. */
  async #serve(request: FastifyRequest, reply: FastifyReply, handle: Handler): Promise<ApiResponse | undefined> {
    const { raw } = request;
    const lines = this.#handshakes.get(raw);
    if (lines === undefined) return handle(request, refuseWithoutUpgrade(raw));
    this.#server ??= this.#loadServer();
    const server = await this.#server;
    const channel = new SocketChannel(raw.socket, this.#open, (headers) => {
      if (this.#isClosing) throw new CodedError('stopped', 'this server is shutting down: try another one');
      if (this.#open.size >= SOCKETS_MAX)
        throw new CodedError('overloaded', `this server has ${SOCKETS_MAX} open WebSockets: try another one`);
      for (const [name, value] of Object.entries(reply.headers(headers).getHeaders())) lines.push(`${name}: ${value}`);
      let upgraded: WebSocket | undefined;
      // Without `verifyClient`, this completes or fails synchronously.
      server.handleUpgrade(raw, raw.socket, Buffer.alloc(0), (socket) => {
        upgraded = socket;
      });
      if (upgraded === undefined) throw new CodedError('conflict', 'the client has closed its connection');
      reply.hijack().raw.detachSocket(raw.socket);
      return upgraded;
    });
    const answer = await handle(request, channel);
    if (!channel.hasStarted) return answer;
    if (answer.isProblem === true) {
      channel.write(writeJson({ problem: answer.body }));
      channel.end();
    }
    return undefined;
  }

  async #loadServer(): Promise<WebSocketServer> {
    const { WebSocketServer } = await import('ws');
    return new WebSocketServer(SERVER_OPTIONS)
      .on('headers', (lines, request) => lines.push(...(this.#handshakes.get(request) ?? [])))
      .on('wsClientError', ({ message }) => {
        throw new CodedError('invalid', `invalid WebSocket handshake: ${message}`);
      });
  }
}

function destroy(this: Socket): void {
  this.destroy();
}

function refuseWithoutUpgrade(request: IncomingMessage): ApiResponse {
  // A connection that was accepted before the node was ready belongs to a server without these routes.
  if (asksForSocket(request) && /\bupgrade\b/i.test(request.headers.connection ?? '')) {
    const answer = problem('no-leader', 'this connection cannot be upgraded: open a new one');
    return { ...answer, headers: { ...answer.headers, Connection: 'close' } };
  }
  const detail = 'this route requires a WebSocket: a proxy must pass on the Upgrade and Connection headers';
  const answer = problem('invalid', detail, { status: 426 });
  return { ...answer, headers: { ...answer.headers, Upgrade: 'websocket' } };
}

function asksForSocket({ method, headers }: IncomingMessage): boolean {
  return method === 'GET' && headers.upgrade?.toLowerCase() === 'websocket';
}
