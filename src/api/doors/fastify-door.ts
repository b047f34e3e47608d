/** What all HTTP doors share: limits, tokens, refusals, errors, and the way from one door to the next at a start. */
import { once } from 'node:events';
import type { Server as HttpsServer } from 'node:https';
import { Socket } from 'node:net';
import fastify, { type FastifyInstance, type FastifyReply, type FastifyRequest } from 'fastify';
import { CodedError } from '../../base/errors.ts';
import type { Lock, Rights } from '../access/identify.ts';
import { bearerToken, hashOfToken } from '../access/token-text.ts';
import { type Answer, isPresent } from '../call.ts';
import { EVENTS_TYPE } from '../http-names.ts';
import { BODY_BYTES_MAX, OF_A_JOB, writeJson, writePrettyJson } from '../json-text.ts';
import { notHere, PROBLEM_TYPE, problem, problemOf } from '../problem.ts';
import type { Query } from '../query.ts';
import { answerBroken } from './fastify-client-error.ts';
import { type DoorCertificate, HANDSHAKE_MS, refusePlainHttp, speakHttps } from './fastify-https.ts';
import { listen } from './fastify-listen.ts';
import { HEADER_BYTES_MAX, limitHeader } from './header-limit.ts';
import { createGuard, foreignPage, isLoopbackHost, pageHeaders } from './http-guard.ts';
import { OPEN_PATHS, type ProbeContext } from './http-pages.ts';
import { EVENTS_STALL_MS } from './http-streams.ts';

declare module 'fastify' {
  interface FastifyRequest {
    /** Null: nobody was asked for a token. */
    rights: Rights | null;
  }
}

export interface DoorOptions {
  /** Shown in `X-Whom`. */
  readonly nodeName: string;
  /** With it all but the liveness and readiness probes is for those who bring it. Default: none is asked for. */
  readonly apiToken?: string | (() => string) | null;
  /** Of clients. Default: none. */
  readonly tokens?: Lock['tokens'];
  /** Routes that need none. Default: the probes alone. */
  readonly openRoutes?: ReadonlySet<string>;
  /** With it the door speaks HTTPS. */
  readonly certificate?: DoorCertificate | null;
  /** How long headers and body of a request may take to arrive, ms. Default 30 s. */
  readonly requestTimeoutMs?: number;
  /** How long a client may take nothing of its answer before it is cut off, ms. Default 60 s. */
  readonly stallMs?: number;
  /** Whether only this machine reaches the door, so that other names in `Host` are refused. Default: as it listens. */
  readonly isLoopback?: boolean;
}

export interface HttpDoor {
  /** For tests: requests without a socket. */
  readonly instance: FastifyInstance;
  /** Throws `address-in-use`, or `settings` for an address that this machine does not have. Gives the real URL. */
  listen(address: { readonly host: string; readonly port: number }): Promise<string>;
  /**
   * Listens where `previous` does, on the same socket: connections that come meanwhile wait for this door, and none is refused
   * or reset. The other door is not to be closed any more.
   */
  takeOver(previous: HttpDoor, host: string): Promise<void>;
  /** Takes no new requests; waits up to `graceMs` for the open ones, then cuts them. */
  close(graceMs: number): Promise<void>;
}

/** `addRoutes` says what it shows. */
export function createDoor(
  options: DoorOptions,
  context: ProbeContext,
  addRoutes: (instance: FastifyInstance) => void,
): HttpDoor {
  const {
    requestTimeoutMs = 30_000,
    stallMs = 60_000,
    apiToken = null,
    tokens = null,
    certificate = null,
    openRoutes,
  } = options;
  const limits = {
    // Where headers had more time than the whole request, Node would give the whole request theirs.
    headersTimeout: Math.min(requestTimeoutMs, 10_000),
    requestTimeout: requestTimeoutMs,
    // Node looks for requests that are too slow only so often, by default every 30 s.
    connectionsCheckingInterval: Math.min(requestTimeoutMs, 5_000),
  };
  const instance: FastifyInstance = fastify({
    logger: false,
    // Else Fastify loads two compilers of schemas, which no route has.
    schemaController: { compilersFactory: { buildValidator: refuseSchema, buildSerializer: refuseSchema } },
    bodyLimit: BODY_BYTES_MAX,
    requestTimeout: requestTimeoutMs,
    ...(certificate === null
      ? { http: limits }
      : { https: { ...limits, ...certificate.pair, handshakeTimeout: HANDSHAKE_MS } }),
    keepAliveTimeout: 72_000,
    forceCloseConnections: 'idle',
    return503OnClosing: false,
    // A name of 255 bytes is up to three times as long when it is escaped.
    routerOptions: { maxParamLength: 1_024, ignoreTrailingSlash: false },
    clientErrorHandler: answerBroken,
    frameworkErrors: (error, _request, reply) => {
      void sendAnswer(reply, problem('invalid', `the address cannot be read: ${error.message}`), undefined);
    },
  });
  // Further ones are closed at once.
  instance.server.maxConnections = 20_000;
  const cutAll =
    certificate === null
      ? () => instance.server.closeAllConnections()
      : speakHttps(instance.server as HttpsServer, certificate);

  // Until it listens nobody but this process reaches it.
  let { isLoopback = true } = options;
  takeAnyBody(instance);
  const lock: Lock = {
    apiToken: typeof apiToken === 'string' ? () => apiToken : apiToken,
    tokens,
    openTo: apiToken === null ? 'admin' : null,
  };
  const guard = createGuard({ ...context, lock });
  instance.decorateRequest('rights', null);
  instance.addHook('onSend', (_request, reply, _payload, done) => {
    for (const [name, value] of Object.entries(reply.getHeaders()))
      if (typeof value === 'string' && value.length > HEADER_BYTES_MAX) reply.header(name, limitHeader(value));
    done();
  });
  if (certificate !== null) {
    instance.addHook('onRequest', async (request, reply) => {
      const refusal = refusePlainHttp(request);
      if (refusal === undefined) return;
      letBodyPass(request, reply);
      return sendAnswer(reply, refusal, undefined);
    });
  }
  instance.addHook('onRequest', async (request, reply) => {
    reply.header('X-Whom', options.nodeName);
    // Dkron ignores the type of a request, and clients send all sorts.
    delete request.raw.headers['content-type'];
    // The route that was found, not the text of the address, which can be written in many ways.
    const path = request.routeOptions.url ?? '';
    if (openRoutes?.has(path) || (OPEN_PATHS.has(path) && lock.openTo === null)) return;
    const refusal = await refusalOf(request, guard, { isLoopback, hasTokens: tokens !== null });
    if (refusal === undefined) return;
    letBodyPass(request, reply);
    return sendAnswer(reply, refusal, undefined);
  });
  instance.addHook('onSend', (request, reply, _payload, done) => {
    const isOfEvents = reply.getHeader('Content-Type') === EVENTS_TYPE;
    cutIfStalled(request.raw.socket, reply, isOfEvents ? EVENTS_STALL_MS : stallMs);
    done();
  });
  instance.setErrorHandler((error, request, reply) => {
    letBodyPass(request, reply);
    return sendAnswer(reply, answerForError(error, context), queryOf(request));
  });
  instance.setNotFoundHandler((request, reply) => notFound(request, reply));
  addRoutes(instance);
  return {
    instance,
    listen(address) {
      isLoopback = options.isLoopback ?? isLoopbackHost(address.host);
      return listen(instance, address);
    },
    async takeOver({ instance: { server } }, host) {
      isLoopback = options.isLoopback ?? isLoopbackHost(host);
      await instance.ready();
      const isListening = once(instance.server, 'listening');
      instance.server.listen(server);
      await isListening;
      // Clients that the other door has accepted stay with its server, and may send their request now or later.
      server.removeAllListeners('request');
      server.on('request', (request, response) => instance.server.emit('request', request, response));
      instance.server.once('close', () => server.closeAllConnections());
    },
    async close(graceMs) {
      const timer = context.clock.after(graceMs, cutAll);
      await instance.close().finally(() => timer.cancel());
    },
  };
}

function refuseSchema(): never {
  throw new Error('routes have no schemas');
}

/** Notes what the caller may do, or says why it is refused. */
async function refusalOf(
  request: FastifyRequest,
  guard: ReturnType<typeof createGuard>,
  { isLoopback, hasTokens }: { readonly isLoopback: boolean; readonly hasTokens: boolean },
): Promise<Answer | undefined> {
  const { authorization } = request.headers;
  // A node without a state cannot look for the token. It has no answers either, but why, and a client may wait for that to change.
  if (!hasTokens && hashOfToken(bearerToken(authorization)) !== null && request.routeOptions.url !== '/metrics')
    return undefined;
  const found = await guard({ authorization, peer: request.socket.remoteAddress });
  if (typeof found === 'string') {
    const answer = problem('unauthorized', found);
    return { ...answer, headers: { ...answer.headers, 'WWW-Authenticate': 'Bearer' } };
  }
  request.rights = found;
  if (found.hasToken === true) return undefined;
  // Without a token a browser on this machine would lend its reach to any page. No page knows a token.
  const reason = foreignPage(pageHeaders(request.headers), isLoopback);
  return reason === undefined ? undefined : problem('invalid', reason, { status: 403 });
}

export function sendAnswer(reply: FastifyReply, answer: Answer, query: Query | undefined): FastifyReply {
  reply.code(answer.status).headers(answer.headers);
  reply.header('Content-Type', answer.isProblem === true ? PROBLEM_TYPE : JSON_TYPE);
  return reply.send(textOf(answer, query));
}

export function textOf({ body, isPlain = false }: Answer, query: Query | undefined): string {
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
    const error = new CodedError('invalid', `Content-Encoding ${encoding.slice(0, 40)} is not read: send plain JSON`);
    return done(error);
  });
}

/**
 * Closing under a client that still sends would reset the connection, and the client would lose the answer that says
 * why. So what is left of the body is read and dropped, for no longer than a request may take to arrive.
 */
function letBodyPass(request: FastifyRequest, reply: FastifyReply): void {
  reply.removeHeader('connection');
  request.raw.resume();
}

/** Node waits for ever for a client that does not read, with the whole answer in memory. */
function cutIfStalled(socket: Socket, reply: FastifyReply, stallMs: number): void {
  // Calls without a socket, in tests, have none that times out.
  if (!(socket instanceof Socket)) return;
  socket.setTimeout(stallMs);
  reply.raw.once('finish', () => {
    // Node has set the time for the next request, unless that is here already; it may wait for its run.
    if (socket.timeout === stallMs) socket.setTimeout(0);
  });
}

/** A slash too many leads to the address without it, as in Dkron; everything else is 404, wrong methods too. */
export function notFound(request: FastifyRequest, reply: FastifyReply): FastifyReply {
  const [path = '', search] = request.url.split(/\?(.*)/s, 2);
  const shorter = path.replace(/\/+$/, '');
  // Only known beginnings: `//host/` would lead elsewhere.
  if (shorter !== path && /^\/(v1|health|metrics|livez|readyz)(\/[^/]+)*$/.test(shorter)) {
    const status = request.method === 'GET' || request.method === 'HEAD' ? 301 : 307;
    return reply.redirect(search === undefined ? shorter : `${shorter}?${search}`, status);
  }
  const answer = problem('not-found', notHere(request.method, shorter));
  return sendAnswer(reply, answer, queryOf(request));
}

function answerForError(error: unknown, context: ProbeContext): Answer {
  const { statusCode, code, message } = error as { statusCode?: number; code?: string; message?: string };
  if (code === 'FST_ERR_CTP_BODY_TOO_LARGE')
    return problem('too-large', `the body has more than the ${BODY_BYTES_MAX} bytes that are taken, ${OF_A_JOB}`);
  if (statusCode !== undefined && statusCode >= 400 && statusCode < 500) {
    return problem('invalid', message ?? 'the request cannot be read', { status: statusCode });
  }
  return problemOf(error, context.log, 'the HTTP door failed');
}

export const JSON_TYPE = 'application/json; charset=utf-8';
