import type { IncomingMessage } from 'node:http';
import { EVENTS_TYPE, LEADER_HEADER } from '../api/http-constants.ts';
import { CodedError } from '../base/errors.ts';
import { SystemClock } from '../base/system-clock.ts';
import { Addresses } from './addresses.ts';
import {
  CALL_TIMEOUT_MS,
  type Client,
  type ClientCall,
  type ClientEvent,
  type ClientOptions,
  type ClientReply,
  DOWNLOAD_IDLE_MS,
  EVENTS_IDLE_MS,
  RUN_TIMEOUT,
  reportStaleness,
  throwIfError,
  unanswered,
} from './client.ts';
import { heldMsOf, isTimeout, onAbort } from './deadlines.ts';
import { type HttpRequest, HttpTarget, headerOf, readReply } from './http-target.ts';
import { RequestStream } from './request-stream.ts';
import { ROUTES } from './routes.ts';
import { ClientSocket } from './socket.ts';

const IS_LEADER: HttpRequest = { method: 'GET', path: '/v1/isleader', headers: {} };
/** The first request waits at most this long for the leader to be found. */
const PROBE_MS = 1_000;
/** With several addresses, an enqueue request leaves a silent server sooner, because later calls wait behind it. */
const ENQUEUE_FAILOVER_MS = 5_000;
/** After a longer pause the process may have been frozen, and have missed the end of its connections. */
const REUSE_MS = 10_000;

type Head = Pick<ClientReply, 'status' | 'header'>;

/**
 * The HTTP transport, for one address or a comma-separated list. It avoids `fetch`, whose five-minute response timeout
 * is too short for a run.
 */
export function openHttpClient(options: ClientOptions): Client {
  // A password may contain a comma.
  const targets = options.url
    .split(/\s*,\s*(?=[a-z]+:\/\/|$)/i)
    .flatMap((url) => (url === '' ? [] : new HttpTarget(url, options)));
  const addresses = new Addresses(targets, async (one) => (await one.call(IS_LEADER, PROBE_MS)).status === 200);
  const hasSeveral = targets.length > 1;
  let firstSearch: Promise<void> | undefined;
  const ready = (): Promise<void> => (firstSearch ??= addresses.findLeader());
  const streams = new Map(targets.map((target) => [target, streamTo(target, hasSeveral)]));
  let closes = 0;
  let hasAnswered = false;

  /** By the wall clock, which also advances while the machine is suspended. */
  const usedMs = new Map<HttpTarget, number>();

  /** Connections go half-open together, and trying them one by one would fail a call for each. */
  const retireConnections = (target: HttpTarget): void => {
    streams.get(target)?.retire();
    target.closeIdle();
  };

  const markUsed = (target: HttpTarget): void => {
    const nowMs = Date.now();
    if (nowMs - (usedMs.get(target) ?? nowMs) > REUSE_MS) retireConnections(target);
    usedMs.set(target, nowMs);
  };

  const observe = (target: HttpTarget, { status, header }: Head): void => {
    usedMs.set(target, Date.now());
    hasAnswered ||= status < 300;
    const isUnrouted = status === 404 && header('Content-Type')?.includes('json') !== true;
    if (isUnrouted || (status >= 502 && status !== 507)) addresses.failOver(target);
    else if (hasSeveral && header(LEADER_HEADER) === 'false') void addresses.findLeader();
  };

  /** A caller's short timeout must not keep the client at a silent server, but a long poll is silent by design. */
  const onNoResponse = (target: HttpTarget, call: ClientCall): void => {
    const { signal } = call;
    if (!signal?.aborted) retireConnections(target);
    if (signal?.aborted && !isTimeout(signal.reason)) return;
    if (signal?.aborted && heldMsOf(call) > 0) void addresses.findLeader();
    else addresses.failOver(target);
  };

  /** Tries each address at most once, for as long as the request has certainly had no effect. */
  const atAnyAddress = async <Reply extends Head>(
    call: ClientCall,
    send: (target: HttpTarget) => Promise<Reply>,
  ): Promise<Reply> => {
    const { signal } = call;
    const closesBefore = closes;
    if (hasSeveral) await ready();
    signal?.throwIfAborted();
    const first = targets.indexOf(addresses.current);
    const failures: CodedError[] = [];
    let unavailable: Reply | undefined;
    for (let tried = 0; tried < targets.length && closes === closesBefore; tried += 1) {
      const target = targets[(first + tried) % targets.length] as HttpTarget;
      markUsed(target);
      // The caller's next call may start before the aborted request has failed.
      const unsubscribe = onAbort(signal, () => {
        if (isTimeout(signal?.reason) || heldMsOf(call) === 0) retireConnections(target);
      });
      try {
        const reply = await send(target);
        observe(target, reply);
        reportStaleness(options, reply.header);
        if (reply.status !== 503) return reply;
        unavailable = reply;
      } catch (error) {
        onNoResponse(target, call);
        if (!hasSeveral || signal?.aborted || !(error instanceof CodedError) || error.code !== 'no-leader') throw error;
        failures.push(error);
      } finally {
        unsubscribe();
      }
    }
    if (unavailable !== undefined) return unavailable;
    const text = failures.map(({ message }) => message).join('\n') || 'the connection was closed';
    throw new CodedError('no-leader', text, { cause: failures[0]?.cause });
  };

  const enqueue = (given: ClientCall): Promise<ClientReply> => {
    const call = given.requestId === undefined ? { ...given, requestId: crypto.randomUUID() } : given;
    const timeoutMs = call.timeoutMs ?? (hasSeveral ? ENQUEUE_FAILOVER_MS : CALL_TIMEOUT_MS);
    checkPathParameter(call.name);
    return atAnyAddress(call, async (target) => {
      const stream = streams.get(target) as RequestStream;
      const streaming = stream.call(call, timeoutMs);
      const streamed = streaming && (await streaming);
      if (streamed !== null) return streamed;
      const reply = await target.call(requestOf(call, 'application/json'), timeoutMs);
      if (reply.status === 202) stream.countRequest();
      return reply;
    });
  };

  /** Returns a response with status 200 unread, and throws for an error response. */
  const open = async (call: ClientCall, accept: string, idleMs: number) => {
    const request = requestOf(call, accept);
    const reply = await atAnyAddress(call, async (target) => {
      const response = await target.open(request, idleMs);
      const failure = (cause: unknown): CodedError => {
        if (!call.signal?.aborted) addresses.failOver(target);
        return unanswered(target, cause, idleMs);
      };
      if (response.statusCode === 200) return { status: 200, header: headerOf(response), text: '', response, failure };
      const refusal = await readReply(response).catch((cause: unknown) => Promise.reject(failure(cause)));
      return { ...refusal, response, failure };
    });
    throwIfError(reply, { ...options, hasAnswered });
    return reply;
  };

  return {
    url: options.url,
    names: options.names,
    get hasAnswered() {
      return hasAnswered;
    },
    async call(call) {
      if (call.operation === 'enqueue') return await enqueue(call);
      const request = requestOf(call, 'application/json');
      return atAnyAddress(call, (target) => target.call(request, call.timeoutMs ?? CALL_TIMEOUT_MS));
    },
    async *events(call) {
      const { response, failure } = await open(call, EVENTS_TYPE, EVENTS_IDLE_MS);
      try {
        yield* readEvents(response);
      } catch (cause) {
        throw failure(cause);
      } finally {
        response.destroy();
      }
    },
    async download(call) {
      const { header, response, failure } = await open(call, '*/*', DOWNLOAD_IDLE_MS);
      return { header, bytes: readFile(response, failure) };
    },
    endpoints: {
      get ready() {
        return ready();
      },
      onFailOver: (listener) => {
        addresses.onFailOver = ({ endpoint }) => listener(endpoint);
      },
      current: () => addresses.current.endpoint,
      failed: (endpoint) => {
        if (addresses.current.endpoint === endpoint) addresses.failOver(addresses.current);
      },
      notLeader: () => void addresses.findLeader(),
    },
    async close() {
      closes += 1;
      for (const stream of streams.values()) stream.close();
      for (const target of targets) target.close();
    },
  };
}

function streamTo(target: HttpTarget, canFailOver: boolean): RequestStream {
  return new RequestStream({
    target,
    canFailOver,
    clock: new SystemClock({ unref: true }),
    connect: (listener) => new ClientSocket(target.endpoint, '/v1/stream', listener),
  });
}

function requestOf(call: ClientCall, accept: string): HttpRequest {
  const { method, path } = routeOf(call);
  const { body, signal } = call;
  const headers: Record<string, string> = { Accept: accept };
  if (method !== 'GET') headers['Idempotency-Key'] = call.requestId ?? crypto.randomUUID();
  if (call.ifMatch) headers['If-Match'] = call.ifMatch;
  if (call.ifNoneMatch) headers['If-None-Match'] = call.ifNoneMatch;
  if (body !== undefined) {
    headers['Content-Type'] = 'application/json';
    headers['Content-Length'] = String(Buffer.byteLength(body));
  }
  return { method, path: path + queryText(call), headers, body, signal };
}

/** Returns the operation's first route for which the request has all path parameters. */
function routeOf({ operation, name, id }: ClientCall): { readonly method: string; readonly path: string } {
  if (operation === 'ready') return { method: 'GET', path: '/readyz?verbose' };
  for (const route of ROUTES[operation]) {
    const space = route.indexOf(' ');
    let isComplete = true;
    const path = route.slice(space + 1).replace(/:\w+/g, (parameter) => {
      const value = parameter === ':id' ? id : name;
      checkPathParameter(value);
      isComplete &&= value !== undefined;
      return encodeURIComponent(value ?? '');
    });
    if (isComplete) return { method: route.slice(0, space), path };
  }
  throw new CodedError('invalid', `'${operation}' requires a name: specify a job, run or node`);
}

function checkPathParameter(value: string | undefined): void {
  if (value === '' || value === '.' || value === '..')
    throw new CodedError('invalid', `'${value}' is not a valid name: specify a job, run or node`);
}

function queryText({ operation, query }: ClientCall): string {
  if (query === undefined) return '';
  const fields = new URLSearchParams(query);
  // Without an explicit timeout the server sends keep-alives, which stop proxies from closing the connection.
  if (operation === 'run' && query['timeout'] === RUN_TIMEOUT) fields.delete('timeout');
  const text = fields.toString();
  return text === '' ? '' : `?${text}`;
}

async function* readFile(
  response: IncomingMessage,
  failure: (cause: unknown) => CodedError,
): AsyncGenerator<Uint8Array> {
  try {
    for await (const chunk of response) yield chunk as Buffer;
  } catch (cause) {
    throw failure(cause);
  } finally {
    response.destroy();
  }
}

async function* readEvents(response: IncomingMessage): AsyncGenerator<ClientEvent> {
  let rest = '';
  for await (const text of response.setEncoding('utf8')) {
    const blocks = (rest + text).split('\n\n');
    rest = blocks.pop() ?? '';
    for (const block of blocks) {
      const lines = block.split('\n');
      const fieldOf = (name: string) => lines.find((line) => line.startsWith(`${name}: `))?.slice(name.length + 2);
      const data = fieldOf('data');
      if (data !== undefined) yield { id: fieldOf('id') ?? '', text: data };
    }
  }
}
