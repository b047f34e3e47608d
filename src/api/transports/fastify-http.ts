/** The HTTP transport: passes Dkron-compatible routes to `dispatch.ts`. Fastify is used only in this folder. */
import type { FastifyInstance, FastifyReply, FastifyRequest, RouteOptions } from 'fastify';
import { withinTime } from '../../base/clock.ts';
import { CodedError } from '../../base/errors.ts';
import { EVENT_BYTES_MAX } from '../../jobs/runs/stored-payload.ts';
import { bearerToken } from '../access/token-format.ts';
import { dispatchRequest } from '../dispatch.ts';
import { CALLBACK_PATH, UNTIL_HEADER } from '../http-constants.ts';
import { ignoredWarnings } from '../ignored-input.ts';
import { jobPath } from '../job-json.ts';
import { bodyBytesMaxOf } from '../json.ts';
import { OPERATION_ENTRIES } from '../operation-table.ts';
import {
  type ApiContext,
  type ApiRequest,
  type ApiResponse,
  type HookHeaders,
  type LineChannel,
  type Operation,
  warningHeader,
} from '../request.ts';
import { EXEC_JOB } from '../runs/start-handlers.ts';
import { answerCallback } from '../sign-in/callback.ts';
import { recordUnreadDelivery } from '../webhooks/handlers.ts';
import { addDuplexRoute } from './fastify-duplex.ts';
import {
  bodyTooLarge,
  createBaseServer,
  type HttpServerOptions,
  type HttpTransport,
  isBodyTooLarge,
  JSON_TYPE,
  notFound,
  queryOf,
  sendResponse,
  textOf,
} from './fastify-server.ts';
import { SocketRoutes } from './fastify-socket.ts';
import { addWebUi, WEB_UI_ROUTES } from './fastify-web-ui.ts';
import { addStatusRoutes } from './http-status-routes.ts';
import { asksForEvents, HttpEvents, SILENCE_MS, sendWhenReady } from './http-streams.ts';
import { readHttpCaller } from './read-caller.ts';

interface HttpOptions extends HttpServerOptions {
  readonly context: ApiContext;
  readonly version: string;
  /** The built web UI. Defaults to the one in this package. */
  readonly pageFolder?: string;
}

export function createHttpTransport(options: HttpOptions): HttpTransport {
  const { context } = options;
  const sockets = new SocketRoutes();
  return createBaseServer(
    { ...options, sockets, tokens: context.access.tokens, people: context.access.sso?.people, openRoutes: OPEN_ROUTES },
    context,
    (instance) => {
      addOperations(instance, context, sockets);
      addStatusRoutes(instance, options);
      instance.get(CALLBACK_PATH, context.access.sso === undefined ? notFound : sendCallback);
      addWebUi(instance, notFound, options.pageFolder);
    },
  );
}

const OPEN_ROUTES: ReadonlySet<string> = new Set([
  // The web UI's files contain no data, and the UI itself prompts for a token.
  ...WEB_UI_ROUTES,
  CALLBACK_PATH,
  // Webhooks authenticate with their own secret, even when called from a web page. Signing in needs no token either.
  ...OPERATION_ENTRIES.flatMap(([, { http, isOpen }]) =>
    isOpen === true ? http.map((route) => route.split(' ')[1] ?? '') : [],
  ),
]);

function sendCallback(request: FastifyRequest, reply: FastifyReply): FastifyReply {
  const answer = answerCallback(request.url.split(/\?(.*)/s)[1] ?? '');
  reply.headers({ 'Cache-Control': 'no-store', 'Referrer-Policy': 'no-referrer', 'X-Content-Type-Options': 'nosniff' });
  if ('location' in answer) return reply.redirect(answer.location, 302);
  return reply.code(answer.status).type('text/plain; charset=utf-8').send(answer.text);
}

function addOperations(instance: FastifyInstance, context: ApiContext, sockets: SocketRoutes): void {
  const streams = new HttpEvents(context);
  instance.addHook('preClose', (done) => {
    streams.close();
    done();
  });
  const routes = context.operations.flatMap((operation) => operation.http.map((route) => ({ operation, route })));
  for (const { operation, route } of routes) {
    const [method = '', url = ''] = route.split(' ');
    if (operation.isDuplex === true || operation.isSocket === true) {
      const dispatch = dispatchRequest.bind(null, context, 'http');
      const handle = (request: FastifyRequest, channel: LineChannel | ApiResponse) =>
        'status' in channel
          ? dispatchRequest(
              context,
              'http',
              { ...operation, run: async () => channel },
              readHttpRequest(operation, request),
            )
          : dispatch(operation, {
              ...readHttpRequest(operation, request),
              authorization: request.headers.authorization,
              channel,
              dispatch,
            });
      if (operation.isSocket === true) sockets.add(instance, url, handle);
      else addDuplexRoute(instance, url, handle);
      continue;
    }
    instance.route({
      method,
      url,
      ...(operation.name === 'hook' ? webhookRoute(context, operation) : { bodyLimit: bodyBytesMaxOf(operation) }),
      handler: async (request, reply) => {
        // The router accepts an empty parameter, which is really the list route with a trailing slash.
        if (Object.values(request.params as object).includes('')) return notFound(request, reply);
        const call = {
          ...readHttpRequest(operation, request),
          ...(operation.name === 'work' ? watchClose(reply) : {}),
        };
        const { query } = call;
        const answering = dispatchRequest(context, 'http', operation, call);
        // With an explicit timeout, the status must say whether the run finished, so it cannot be sent early.
        const canSendHeadersEarly = operation.changes === 'runs' && (query['timeout'] ?? '') === '';
        const answer = await (canSendHeadersEarly ? withinTime(context.clock, SILENCE_MS, answering) : answering);
        // Browsers reconnect to a finished event stream until they get a 204.
        if (answer?.status === 204) return reply.code(204).headers(answer.headers).send();
        if (answer?.events !== undefined) {
          const isText = answer.hasText === true && !asksForEvents(request, query);
          const { events, isEndless = false } = answer;
          return streams.send(request, reply.headers(answer.headers), { events, isEndless }, isText);
        }
        if (answer?.file !== undefined) return streams.sendFile(request, reply.headers(answer.headers), answer.file);
        if (answer !== undefined) return sendResponse(reply, answer, query);
        const job = operation.name === 'exec' ? EXEC_JOB.name : call.name;
        reply.headers({ ...(job === '' ? {} : { Location: jobPath(job) }), 'Content-Type': JSON_TYPE });
        reply.headers(warningHeader(ignoredWarnings('http', operation, call)));
        return sendWhenReady(
          context.clock,
          reply,
          answering.then((late) => textOf(late, query)),
        );
      },
    });
  }
}

/** Raises the body limit, and records the deliveries that are refused before their handler runs. */
function webhookRoute(context: ApiContext, operation: Operation): Pick<RouteOptions, 'bodyLimit' | 'onError'> {
  return {
    bodyLimit: EVENT_BYTES_MAX,
    onError: (request, _reply, error, done) => {
      const refusal = isBodyTooLarge(error) ? bodyTooLarge(request) : error;
      if (refusal instanceof CodedError)
        void recordUnreadDelivery(context, readHttpRequest(operation, request), refusal);
      done();
    },
  };
}

function watchClose({ raw }: FastifyReply): Pick<ApiRequest, 'closed'> {
  return { closed: raw.destroyed ? Promise.resolve() : new Promise((resolve) => raw.once('close', resolve)) };
}

export function readHttpRequest(operation: Pick<Operation, 'name' | 'isOpen'>, request: FastifyRequest): ApiRequest {
  // A route has at most one name parameter, and optionally an ID.
  const { id = '', ...named } = request.params as Readonly<Record<string, string>>;
  const { headers, rights } = request;
  // A reconnecting browser repeats the original URL and sends its position in this header.
  const from = operation.name === 'logs' ? headers['last-event-id'] : undefined;
  const key = headers['idempotency-key'];
  return {
    query: from === undefined ? queryOf(request) : { ...queryOf(request), from },
    body: request.body instanceof Uint8Array ? request.body : NO_BYTES,
    name: Object.values(named)[0] ?? '',
    id,
    requestId: Array.isArray(key) ? key[0] : key,
    by: readHttpCaller(headers, request.ip),
    ...(rights ? { rights } : {}),
    ifMatch: headers['if-match'],
    ifNoneMatch: headers['if-none-match'],
    until: headers[UNTIL_HEADER.toLowerCase()]?.toString(),
    traceparent: headers['traceparent']?.toString(),
    tracestate: headers['tracestate']?.toString(),
    refusesErrexit: headers['user-agent'] === 'carillon-cli/2',
    ...(operation.isOpen === true ? { hook: readHookHeaders(headers) } : {}),
  };
}

/** The headers used by GitHub, Gitea and its relatives, GitLab, Bitbucket, and Standard Webhooks and Svix. */
function readHookHeaders(headers: FastifyRequest['headers']): HookHeaders {
  const header = (name: string): string | undefined => headers[name]?.toString();
  const first = (...names: readonly string[]): string | undefined => names.map(header).find(Boolean);
  const forge = (name: string): string | undefined => first(...FORGES.map((sender) => `x-${sender}-${name}`));
  const [id, timestamp, signatures] = ['id', 'timestamp', 'signature'].map((name) =>
    first(`webhook-${name}`, `svix-${name}`),
  );
  const hex = forge('signature');
  return {
    secret: header('x-gitlab-token') ?? bearerToken(headers.authorization),
    signature: header('x-hub-signature-256') ?? (hex === undefined ? header('x-hub-signature') : `sha256=${hex}`),
    delivery: header('idempotency-key') ?? header('x-github-delivery') ?? header('webhook-id') ?? forge('delivery'),
    standard: id && timestamp && signatures ? { id, timestamp, signatures } : undefined,
    event: forge('event') ?? first('x-gitlab-event', 'x-event-key'),
    isForge: forge('event') !== undefined,
  };
}

const FORGES = ['github', 'gitea', 'forgejo', 'gogs'];

const NO_BYTES = new Uint8Array(0);
