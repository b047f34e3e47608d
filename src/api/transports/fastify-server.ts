/** The base of every HTTP server: limits, authentication, error handling, and the socket handover at start-up. */

import { once } from 'node:events';
import type { IncomingMessage, Server } from 'node:http';
import type { Server as HttpsServer } from 'node:https';
import { Socket } from 'node:net';
import { networkInterfaces } from 'node:os';
import fastify, { type FastifyInstance, type FastifyReply, type FastifyRequest } from 'fastify';
import { CodedError } from '../../base/errors.ts';
import { http } from '../../base/net/system-http.ts';
import type { AuthPolicy } from '../access/authenticate.ts';
import type { CallerPermissions } from '../access/credentials.ts';
import { bearerToken, hashOfToken, SESSION_PREFIX } from '../access/token-format.ts';
import { unknownTokenRefusal } from '../backup/await-restore.ts';
import { EVENTS_TYPE } from '../http-constants.ts';
import { BODY_BYTES_MAX, JOB_LIMIT_HINT, writeJson, writePrettyJson } from '../json.ts';
import { PROBLEM_TYPE, problem, problemOf, unknownRouteMessage } from '../problem.ts';
import { type ApiContext, type ApiResponse, isPresent, type Query } from '../request.ts';
import { enableHttps, HANDSHAKE_MS, refusePlainHttp, type ServerCertificate } from './fastify-https.ts';
import { HEADER_BYTES_MAX, limitHeader } from './header-limit.ts';
import { createGuard, crossOriginReason, isLoopbackHost, originHeaders } from './http-guard.ts';
import { OPEN_PATHS, type ProbeContext } from './http-status-routes.ts';
import { EVENTS_STALL_MS } from './http-streams.ts';
import { unmapped } from './read-caller.ts';

declare module 'fastify' {
  interface FastifyRequest {
    /** Null if the request was not authenticated here. */
    rights: CallerPermissions | null;
  }
}

export interface HttpServerOptions {
  /** Shown in `X-Whom`. */
  readonly nodeName: string;
  /** If set, all routes except the liveness and readiness probes require a token. */
  readonly apiToken?: string | (() => string) | null;
  readonly tokens?: AuthPolicy['tokens'];
  readonly people?: AuthPolicy['people'];
  /** Routes that need no token, in addition to the probes. */
  readonly openRoutes?: ReadonlySet<string>;
  readonly certificate?: ServerCertificate | null;
  /** Time limit for receiving a request's headers and body. Default 30 s. */
  readonly requestTimeoutMs?: number;
  /** How long a client may stop reading its response before it is disconnected. Default 60 s. */
  readonly stallMs?: number;
  /** Reject `Host` headers other than loopback. Default: true if listening on a loopback address. */
  readonly isLoopback?: boolean;
  /** The WebSocket routes, whose connections Node does not close. */
  readonly sockets?: { readonly shouldUpgrade: (request: IncomingMessage) => boolean; destroyAll(): void };
}

/** Further connections are closed immediately. */
export const CONNECTIONS_MAX = 40_000;

export type HttpServer = Server;

export interface HttpTransport {
  /** For tests, which inject requests without a socket. */
  readonly instance: FastifyInstance;
  /** Returns the actual URL. Throws `address-in-use`, or `settings` for an address that is not local. */
  listen(address: { readonly host: string; readonly port: number }): Promise<string>;
  /** Takes over the socket of `previous` without refusing or resetting a connection. Do not close `previous` later. */
  takeOver(previous: HttpServer, host: string): Promise<void>;
  /** Stops accepting requests, waits up to `graceMs` for those in flight, then closes their connections. */
  close(graceMs: number): Promise<void>;
}

export function createBaseServer(
  options: HttpServerOptions,
  context: ProbeContext & Pick<ApiContext, 'restoreGate'>,
  addRoutes: (instance: FastifyInstance) => void,
): HttpTransport {
  const {
    requestTimeoutMs = 30_000,
    stallMs = 60_000,
    apiToken = null,
    tokens = null,
    certificate = null,
    openRoutes,
  } = options;
  const limits = {
    shouldUpgradeCallback: options.sockets?.shouldUpgrade,
    // If the header timeout were longer than the request timeout, Node would use it for the whole request.
    headersTimeout: Math.min(requestTimeoutMs, 10_000),
    requestTimeout: requestTimeoutMs,
    // Node checks these timeouts only periodically, by default every 30 s.
    connectionsCheckingInterval: Math.min(requestTimeoutMs, 5_000),
  };
  const instance: FastifyInstance = fastify({
    logger: false,
    // Keeps Fastify from loading two schema compilers that no route uses.
    schemaController: { compilersFactory: { buildValidator: refuseSchema, buildSerializer: refuseSchema } },
    bodyLimit: BODY_BYTES_MAX,
    requestTimeout: requestTimeoutMs,
    ...(certificate === null
      ? { http: limits }
      : { https: { ...limits, ...certificate.pair, handshakeTimeout: HANDSHAKE_MS } }),
    keepAliveTimeout: 72_000,
    forceCloseConnections: 'idle',
    return503OnClosing: false,
    // Percent-encoding can triple a 255-byte name.
    routerOptions: { maxParamLength: 1_024, ignoreTrailingSlash: false },
    clientErrorHandler: handleClientError,
    frameworkErrors: (error, _request, reply) => {
      void sendResponse(reply, problem('invalid', `invalid URL: ${error.message}`), undefined);
    },
  });
  instance.server.maxConnections = CONNECTIONS_MAX;
  const closeAll =
    certificate === null
      ? () => instance.server.closeAllConnections()
      : enableHttps(instance.server as HttpsServer, certificate);

  // Until the server listens, only this process can reach it.
  let { isLoopback = true } = options;
  takeAnyBody(instance);
  const lock: AuthPolicy = {
    apiToken: typeof apiToken === 'string' ? () => apiToken : apiToken,
    tokens,
    people: options.people,
    openTo: apiToken === null ? 'admin' : null,
  };
  const guard = createGuard({ ...context, lock });
  instance.decorateRequest('rights', null);
  instance.addHook('onSend', (_request, reply, _payload, done) => {
    for (const [name, value] of Object.entries(reply.getHeaders()))
      if (typeof value === 'string' && value.length > HEADER_BYTES_MAX) reply.header(name, limitHeader(value));
    done();
  });
  if (certificate !== null && certificate.plainFrom !== 'anywhere') {
    instance.addHook('onRequest', async (request, reply) => {
      const refusal = refusePlainHttp(request, certificate);
      if (refusal === undefined) return;
      drainBody(request, reply);
      return sendResponse(reply, refusal, undefined);
    });
  }
  instance.addHook('onRequest', async (request, reply) => {
    reply.header('X-Whom', options.nodeName);
    // Dkron ignores the content type, so clients send arbitrary ones.
    delete request.raw.headers['content-type'];
    // Use the matched route, not the raw URL, which has many spellings.
    const path = request.routeOptions.url ?? '';
    if (openRoutes?.has(path) || (OPEN_PATHS.has(path) && lock.openTo === null)) return;
    const refusal = await authenticateRequest(
      request,
      guard,
      { isLoopback, hasTokens: tokens !== null },
      context.restoreGate,
    );
    if (refusal === undefined) return;
    drainBody(request, reply);
    return sendResponse(reply, refusal, undefined);
  });
  instance.addHook('onSend', (request, reply, _payload, done) => {
    const isOfEvents = reply.getHeader('Content-Type') === EVENTS_TYPE;
    closeIfStalled(request.raw.socket, reply, isOfEvents ? EVENTS_STALL_MS : stallMs);
    done();
  });
  instance.setErrorHandler((error, request, reply) => {
    drainBody(request, reply);
    return sendResponse(
      reply,
      errorResponse(isBodyTooLarge(error) ? bodyTooLarge(request) : error, context),
      queryOf(request),
    );
  });
  instance.setNotFoundHandler((request, reply) => notFound(request, reply));
  addRoutes(instance);
  return {
    instance,
    listen(address) {
      isLoopback = options.isLoopback ?? isLoopbackHost(address.host);
      return listen(instance, address);
    },
    async takeOver(server, host) {
      isLoopback = options.isLoopback ?? isLoopbackHost(host);
      await instance.ready();
      const isListening = once(instance.server, 'listening');
      instance.server.listen(server);
      await isListening;
      // Connections that the previous server accepted stay with it, so forward their requests.
      server.removeAllListeners('request');
      server.on('request', (request, response) => instance.server.emit('request', request, response));
      instance.server.once('close', () => server.closeAllConnections());
    },
    async close(graceMs) {
      const timer = context.clock.after(graceMs, () => {
        closeAll();
        options.sockets?.destroyAll();
      });
      await instance.close().finally(() => timer.cancel());
    },
  };
}

function refuseSchema(): never {
  throw new Error('routes have no schemas');
}

/** Authenticates the request and sets `request.rights`, or returns the error response. */
async function authenticateRequest(
  request: FastifyRequest,
  guard: ReturnType<typeof createGuard>,
  { isLoopback, hasTokens }: { readonly isLoopback: boolean; readonly hasTokens: boolean },
  restoreGate: ApiContext['restoreGate'],
): Promise<ApiResponse | undefined> {
  const { authorization } = request.headers;
  // A node without replicated state cannot verify a client token. Let the request through: it only gets an error.
  const isClientToken = (token = ''): boolean => hashOfToken(token) !== null || token.startsWith(SESSION_PREFIX);
  if (!hasTokens && isClientToken(bearerToken(authorization)) && request.routeOptions.url !== '/metrics')
    return undefined;
  const header = (name: string): readonly string[] => request.raw.headersDistinct[name] ?? [];
  const found = await guard({ authorization, peer: { address: unmapped(request.socket.remoteAddress ?? ''), header } });
  if ('advice' in found) {
    const refusal = await unknownTokenRefusal(restoreGate, found.code);
    if (refusal !== undefined) return problem(refusal.code, refusal.message);
    const isScrape = request.routeOptions.url === '/metrics' && found.code === 'token-missing';
    const remedy = isScrape ? '; to create one for metrics: carillon token create prometheus --role metrics' : '';
    const answer = problem('unauthorized', found.advice + remedy, { reason: found.code });
    return { ...answer, headers: { ...answer.headers, 'WWW-Authenticate': 'Bearer' } };
  }
  request.rights = found;
  // A proxy authenticates a browser by a cookie, which also accompanies requests that foreign pages cause.
  const isProxied = found.token?.person?.method === 'proxy';
  if (found.hasToken === true && !isProxied) return undefined;
  // Without a token, any web page could send requests through a local browser.
  const reason = crossOriginReason(originHeaders(request.headers), isLoopback && !isProxied);
  return reason === undefined ? undefined : problem('invalid', reason, { status: 403 });
}

export function sendResponse(reply: FastifyReply, answer: ApiResponse, query: Query | undefined): FastifyReply {
  reply.code(answer.status).headers(answer.headers);
  reply.header('Content-Type', answer.isProblem === true ? PROBLEM_TYPE : JSON_TYPE);
  return reply.send(textOf(answer, query));
}

export function textOf({ body, isPlain = false }: ApiResponse, query: Query | undefined): string {
  if (query !== undefined && isPresent(query, 'pretty')) return writePrettyJson(body);
  return isPlain ? JSON.stringify(body) : writeJson(body);
}

export function queryOf(request: FastifyRequest): Query {
  return (request.query ?? {}) as Query;
}

function takeAnyBody(instance: FastifyInstance): void {
  instance.removeAllContentTypeParsers();
  instance.addContentTypeParser('*', { parseAs: 'buffer' }, (request, body, done) => {
    const encoding = request.headers['content-encoding'];
    if (encoding === undefined || encoding === 'identity') return done(null, body);
    const error = new CodedError(
      'invalid',
      `Content-Encoding ${encoding.slice(0, 40)} is not supported: send plain JSON`,
    );
    return done(error);
  });
}

/**
 * Drains the rest of the body, within the request timeout. Closing while the client is still sending would reset the
 * connection, and the client would lose the error response.
 */
function drainBody(request: FastifyRequest, reply: FastifyReply): void {
  reply.removeHeader('connection');
  request.raw.resume();
}

/** Disconnects a client that stops reading. Otherwise Node would hold its response in memory forever. */
function closeIfStalled(socket: Socket, reply: FastifyReply, stallMs: number): void {
  // Injected test requests have no real socket.
  if (!(socket instanceof Socket)) return;
  socket.setTimeout(stallMs);
  reply.raw.once('finish', () => {
    // Node resets the timeout itself unless the next request has already arrived, which may wait long for a run.
    if (socket.timeout === stallMs) socket.setTimeout(0);
  });
}

/** Redirects paths with a trailing slash, as Dkron does. Everything else is 404, including wrong methods. */
export function notFound(request: FastifyRequest, reply: FastifyReply): FastifyReply {
  const [path = '', search] = request.url.split(/\?(.*)/s, 2);
  const shorter = path.replace(/\/+$/, '');
  // Only known prefixes: `//host/` would be an open redirect.
  if (shorter !== path && /^\/(v1|health|metrics|livez|readyz)(\/[^/]+)*$/.test(shorter)) {
    const status = request.method === 'GET' || request.method === 'HEAD' ? 301 : 307;
    return reply.redirect(search === undefined ? shorter : `${shorter}?${search}`, status);
  }
  const answer = problem('not-found', unknownRouteMessage(request.method, shorter));
  return sendResponse(reply, answer, queryOf(request));
}

export function isBodyTooLarge(error: unknown): boolean {
  return (error as { code?: string }).code === 'FST_ERR_CTP_BODY_TOO_LARGE';
}

export function bodyTooLarge({ routeOptions: { bodyLimit = BODY_BYTES_MAX } }: FastifyRequest): CodedError {
  const hint = bodyLimit === BODY_BYTES_MAX ? ` ${JOB_LIMIT_HINT}` : '';
  return new CodedError('too-large', `the request body exceeds ${bodyLimit} bytes${hint}`);
}

function errorResponse(error: unknown, context: ProbeContext): ApiResponse {
  const { statusCode, message } = error as { statusCode?: number; message?: string };
  if (statusCode !== undefined && statusCode >= 400 && statusCode < 500) {
    return problem('invalid', message ?? 'malformed request', { status: statusCode });
  }
  return problemOf(error, context.log, 'an HTTP request failed');
}

export const JSON_TYPE = 'application/json; charset=utf-8';

/** Handles errors that occur before a request is parsed: writes a raw response and closes the connection. */
function handleClientError(error: Error & { code?: string }, socket: Socket): void {
  if (error.code === 'ECONNRESET' || !socket.writable) {
    socket.destroy();
    return;
  }
  const [status, detail] = BROKEN.get(error.code ?? '') ?? [400, 'the request is not HTTP/1.1'];
  const text = writeJson(problem('invalid', detail, { status }).body);
  const head = `HTTP/1.1 ${status} ${status === 408 ? 'Request Timeout' : 'Bad Request'}`;
  const lines = [
    head,
    'Connection: close',
    `Content-Type: ${PROBLEM_TYPE}`,
    `Content-Length: ${Buffer.byteLength(text)}`,
  ];
  socket.end(`${lines.join('\r\n')}\r\n\r\n${text}`);
  // Otherwise a client that never closes its end would hold the connection forever.
  socket.setTimeout(LINGER_MS, () => socket.destroy());
}

const LINGER_MS = 2_000;

const BROKEN: ReadonlyMap<string, readonly [number, string]> = new Map([
  ['HPE_HEADER_OVERFLOW', [431, `the request headers exceed ${http.maxHeaderSize} bytes`]],
  ['ERR_HTTP_REQUEST_TIMEOUT', [408, 'the request took too long to arrive']],
]);

/** Starts listening and returns the actual URL. Translates socket errors into advice for the operator. */
export async function listen(
  instance: FastifyInstance,
  address: { readonly host: string; readonly port: number },
): Promise<string> {
  const { host, port } = address;
  try {
    // For `localhost`, Fastify would open a second server on `::1` that ignores our limits and shutdown.
    return await instance.listen({
      host: host === 'localhost' ? '127.0.0.1' : host === '::' ? allAddresses() : host,
      port,
    });
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException;
    const place = `${host.includes(':') ? `[${host}]` : host}:${port}`;
    switch (code) {
      case 'EADDRINUSE':
        throw new CodedError('address-in-use', `${place} is in use by another program: choose another --http-addr`, {
          cause,
        });
      case 'EACCES':
        throw new CodedError('settings', `permission denied to listen on ${place}: choose a port above 1023`, {
          cause,
        });
      case 'EADDRNOTAVAIL':
      case 'ENOTFOUND':
      case 'EAI_AGAIN':
        throw new CodedError('settings', `${place} is not an address of this machine: check --http-addr`, { cause });
      default:
        throw cause;
    }
  }
}

/** The dual-stack wildcard, or the IPv4 one on a machine without IPv6. */
function allAddresses(): string {
  const hasIpv6 = Object.values(networkInterfaces()).some((some) => some?.some(({ family }) => family === 'IPv6'));
  return hasIpv6 ? '::' : '0.0.0.0';
}
