/** Full-duplex routes: the handler writes response lines while it is still reading the request body. */
import { Socket } from 'node:net';
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify';
import { LINES_TYPE } from '../http-constants.ts';
import type { ApiResponse, ChannelListener, LineChannel } from '../request.ts';
import { queryOf, sendResponse } from './fastify-server.ts';

/** Unsent bytes above which the handler is asked to wait. */
const BUFFER_BYTES = 1024 * 1024;
/** How long a client may take to read the end of the response. */
const LINGER_MS = 60_000;

export function addDuplexRoute(
  instance: FastifyInstance,
  url: string,
  handle: (request: FastifyRequest, channel: LineChannel) => Promise<ApiResponse>,
): void {
  const open = new Set<HttpChannel>();
  let isClosing = false;
  instance.addHook('preClose', (done) => {
    isClosing = true;
    for (const channel of open) channel.shutDown();
    done();
  });
  // In a scope of its own, because all other routes buffer their body.
  void instance.register((scope, _options, registered) => {
    scope.removeAllContentTypeParsers();
    scope.addContentTypeParser('*', (_request, _body, done) => done(null));
    scope.post(url, async (request, reply) => {
      const channel = new HttpChannel(request, reply);
      if (isClosing) channel.shutDown();
      open.add(channel);
      reply.raw.once('close', () => open.delete(channel));
      const answer = await handle(request, channel);
      if (reply.raw.destroyed) open.delete(channel);
      if (channel.hasStarted) return reply;
      channel.discardRequest();
      return sendResponse(reply, answer, queryOf(request));
    });
    registered();
  });
}

class HttpChannel implements LineChannel {
  readonly isSocket = false;
  hasStarted = false;
  readonly #request: FastifyRequest['raw'];
  readonly #reply: FastifyReply;
  #listener: ChannelListener | null = null;
  #isShuttingDown = false;

  constructor(request: FastifyRequest, reply: FastifyReply) {
    this.#request = request.raw;
    this.#reply = reply;
  }

  listen(listener: ChannelListener): void {
    const { raw } = this.#reply;
    if (raw.destroyed) return listener.onClose();
    if (this.#isShuttingDown) return listener.onShutdown();
    this.#listener = listener;
    this.#request.on('data', listener.onData).on('end', listener.onEnd);
    raw.on('drain', listener.onDrain).once('close', listener.onClose);
  }

  pause(): void {
    this.#request.pause();
  }

  resume(): void {
    this.#request.resume();
  }

  start(headers: Readonly<Record<string, string>>): void {
    const reply = this.#reply;
    this.hasStarted = true;
    reply.headers({ ...headers, 'Content-Type': LINES_TYPE, 'Cache-Control': 'no-cache', 'X-Accel-Buffering': 'no' });
    reply.hijack();
    for (const [name, value] of Object.entries(reply.getHeaders()))
      if (value !== undefined) reply.raw.setHeader(name, value);
    reply.raw.writeHead(200);
  }

  write(line: string): boolean {
    const { raw } = this.#reply;
    return raw.write(line) || raw.writableLength < BUFFER_BYTES;
  }

  end(): void {
    const { socket } = this.#request;
    this.discardRequest();
    // Injected test requests have no real socket.
    if (!(socket instanceof Socket)) return void this.#reply.raw.end();
    socket.setTimeout(LINGER_MS);
    // A server that is shutting down closes only the connections that were idle when it began.
    this.#reply.raw.end(() => this.#isShuttingDown && socket.end());
  }

  /** Closing while the client is still sending would reset the connection, and the client could lose the response. */
  discardRequest(): void {
    if (this.#listener !== null) this.#request.off('data', this.#listener.onData).off('end', this.#listener.onEnd);
    this.#request.resume();
  }

  shutDown(): void {
    this.#isShuttingDown = true;
    this.#listener?.onShutdown();
  }
}
