/** The client's NATS transport: sends each API request to `carillon.<cluster>.api.…` and discovers the cluster. */

import { randomUUID } from 'node:crypto';
import { setTimeout as pause } from 'node:timers/promises';
import {
  AuthorizationError,
  headers as createHeaders,
  createInbox,
  type Msg,
  type NatsConnection,
  PermissionViolationError,
} from 'nats';
import { hashOfToken } from '../api/access/token-format.ts';
import { CLIENT_USER, derivedUserOf, loginIdOf } from '../api/access/token-logins.ts';
import { CALLER_HEADER, UNTIL_HEADER } from '../api/http-constants.ts';
import { type JsonOut, RawJson, writeJson } from '../api/json.ts';
import type { OperationDefinition } from '../api/operation-definition.ts';
import { OPERATIONS } from '../api/operation-table.ts';
import { parseNatsAddress } from '../api/transports/nats-address.ts';
import { EVENT_HEADER, NO_RESPONDERS } from '../api/transports/nats-events.ts';
import { CodedError } from '../base/errors.ts';
import { membersOf } from '../base/json/json-parts.ts';
import { dialNats } from '../cluster/nats/nats-dial.ts';
import { DIAL_MS, type NatsEndpoint } from '../cluster/nats/nats-endpoint.ts';
import { parseDuration } from '../jobs/schedule/time/duration.ts';
import {
  CALL_TIMEOUT_MS,
  type Client,
  type ClientCall,
  type ClientEvent,
  type ClientOptions,
  type ClientReply,
  EVENTS_IDLE_MS,
  isNoResponders,
  redactUrl,
  reportStaleness,
  throwIfError,
  unanswered,
  unreachable,
} from './client.ts';
import { onAbort } from './deadlines.ts';
import { LazyNatsConnection } from './nats-lazy-connection.ts';
import { runAndWait, type SendOnce } from './nats-run.ts';
import { pinnedCaOf } from './pinned-ca.ts';

export async function openNatsClient(options: ClientOptions): Promise<Client> {
  const wire = await LazyNatsConnection.open(() =>
    dial(endpointOf(options), options).catch((cause: unknown) => {
      throw cause instanceof AuthorizationError
        ? authorizationError(options, cause)
        : unreachable(options, cause, DIAL_MS);
    }),
  );
  const found = wire.hold();
  const cluster =
    options.cluster ??
    (await findCluster(wire.connection, options).catch(async (cause: unknown) => {
      await wire.close();
      throw failure(options, cause, 0);
    }));
  found();
  const subjectOf = (call: ClientCall): string => {
    const { operation } = call;
    if (options.cluster === undefined && cluster !== DEFAULT_CLUSTER && !isRead(operation)) {
      if (!isRunnerRequest(call)) throw clusterRequiredError(options, cluster);
      noteCluster();
    }
    return `carillon.${cluster}.api.${OPERATIONS[operation === 'ready' ? 'health' : operation].nats}`;
  };
  const noteCluster = once(() =>
    options.note?.(`using cluster ${cluster}, the only one found; set ${options.names.cluster} to choose another`),
  );
  const authHeaders = () => {
    const headers = createHeaders();
    if (options.caller !== undefined) headers.set(CALLER_HEADER, options.caller);
    if (options.token !== undefined) headers.set('Authorization', `Bearer ${options.token}`);
    return headers;
  };
  const ask: SendOnce = async (call, timeoutMs, requestId) => {
    const timeout = await wire.untilConnected(timeoutMs, call.signal);
    const headers = authHeaders();
    if (!isRead(call.operation)) headers.set('Nats-Msg-Id', requestId);
    if (options.userAgent !== undefined && options.caller !== undefined) headers.set('User-Agent', options.userAgent);
    headers.set(UNTIL_HEADER, String(Date.now() + timeout + CLOCK_SKEW_MS));
    if (call.ifMatch) headers.set('If-Match', call.ifMatch);
    if (call.ifNoneMatch) headers.set('If-None-Match', call.ifNoneMatch);
    const reply = replyOf(await wire.connection.request(subjectOf(call), bodyOf(call), { timeout, headers }));
    reportStaleness(options, reply.header);
    return reply;
  };
  async function* eventsOf(connection: NatsConnection, call: ClientCall): AsyncGenerator<ClientEvent> {
    const inbox = createInbox();
    const messages = connection.subscribe(inbox);
    const idleTimer = setTimeout(() => messages.unsubscribe(), EVENTS_IDLE_MS);
    const removeListener = onAbort(call.signal, () => messages.unsubscribe());
    try {
      connection.publish(subjectOf(call), bodyOf(call), { reply: inbox, headers: authHeaders() });
      for await (const message of messages) {
        idleTimer.refresh();
        if (message.headers?.code === NO_RESPONDERS) throw failure(options, new Error('no responders'), 0);
        const reply = replyOf(message);
        reportStaleness(options, reply.header);
        throwIfError(reply, options);
        if (reply.text === '') return;
        yield { id: reply.header(EVENT_HEADER) ?? '', text: reply.text };
        // End the stream for a slow consumer, which then resumes it, rather than buffer without limit.
        if (messages.getPending() > PENDING_MAX) return;
      }
    } finally {
      clearTimeout(idleTimer);
      removeListener();
      messages.unsubscribe();
    }
  }
  return {
    url: options.url,
    names: options.names,
    async call(call) {
      const timeoutMs = call.timeoutMs ?? CALL_TIMEOUT_MS;
      const release = wire.hold();
      const startedMs = performance.now();
      const waitMs = call.operation === 'run' ? parseDuration(call.query?.['timeout'] ?? '') : undefined;
      try {
        return await (waitMs === undefined
          ? ask(call, timeoutMs, call.requestId ?? randomUUID())
          : runAndWait(ask, call, waitMs, options));
      } catch (cause) {
        // Report the elapsed time, not the timeout: waiting for a run ends early if no server is left.
        const elapsedSeconds = Math.round((performance.now() - startedMs) / 1_000);
        throw failure(options, cause, elapsedSeconds * 1_000);
      } finally {
        release();
      }
    },
    async *events(call) {
      const release = wire.hold();
      try {
        await wire.untilConnected(EVENTS_IDLE_MS, call.signal);
        yield* eventsOf(wire.connection, call);
      } catch (cause) {
        throw failure(options, cause, EVENTS_IDLE_MS);
      } finally {
        release();
      }
    },
    download: () => {
      const advice = `set ${options.names.url} to a server's http:// address`;
      return Promise.reject(
        new CodedError('invalid', `downloads require HTTP, but ${redactUrl(options.url)} is NATS: ${advice}`),
      );
    },
    close: () => wire.close(),
  };
}

/** Allowed clock skew between client and servers. Servers remember request ids for longer than this. */
const CLOCK_SKEW_MS = 5 * 60_000;

/** Maximum number of received but unread events. */
const PENDING_MAX = 1_000;

/** A JetStream publish acknowledgement, with or without an error. */
const STREAM_ACK = /^\{(?:"error":\{.*\},\s*)?"stream":\s*"([^"]+)",.*"seq":/;

function replyOf(message: Msg): ClientReply {
  const { headers } = message;
  const text = message.string();
  const [, stream] = (headers === undefined && STREAM_ACK.exec(text)) || [];
  if (stream !== undefined) {
    const cause = `JetStream stream ${stream} answered in place of Carillon, because it stores the API subjects (carillon.…)`;
    throw new CodedError(
      'invalid',
      `${cause}: remove them from the stream, or use HTTP. The request may have been executed`,
    );
  }
  const code = headers?.get('Nats-Service-Error-Code') ?? '';
  return {
    status: code === '' ? 200 : Number(code),
    header: (name) => headers?.get(name) || undefined,
    text,
  };
}

async function dial(endpoint: NatsEndpoint, { caPin }: ClientOptions): Promise<NatsConnection> {
  const pinned = caPin === undefined ? {} : { tls: { ca: [await pinnedCaOf(endpoint.servers, caPin, 'nats')] } };
  const dialAs = (login: Partial<NatsEndpoint>) => dialNats({ ...endpoint, ...pinned, ...login }, 'carillon client');
  const { token } = endpoint;
  if (token === undefined) return await dialAs({});
  // The built-in NATS checks the user and password, and a NATS with token authentication checks only the token.
  const hash = hashOfToken(token);
  const login = { user: hash === null ? CLIENT_USER : derivedUserOf(loginIdOf(hash)), password: token };
  return await dialAs(login)
    .catch((error: unknown) => {
      if (!(error instanceof AuthorizationError)) throw error;
      // An external NATS may refuse the unknown user.
      return dialAs({});
    })
    .catch(async (error: unknown) => {
      if (!(error instanceof AuthorizationError) || hash === null) throw error;
      await pause(NEW_TOKEN_MS);
      return dialAs(login);
    });
}

/** The time in which a new token reaches each built-in NATS server. */
const NEW_TOKEN_MS = 1_000;

/** The API token is also sent to NATS, unless NATS has credentials of its own, because the two may share a token. */
function endpointOf({ url, natsCreds, token }: ClientOptions): NatsEndpoint {
  const address = parseNatsAddress(url);
  const { servers, tls } = address;
  if (natsCreds !== undefined) return { servers, creds: natsCreds, ...(tls === undefined ? {} : { tls }) };
  return token === undefined || address.user !== undefined || address.token !== undefined
    ? address
    : { ...address, token };
}

function authorizationError({ url, names, token = '' }: ClientOptions, cause: AuthorizationError): CodedError {
  const ofToken =
    hashOfToken(token) === null
      ? ''
      : 'the token may be revoked or expired; replace an older token that has no NATS user in "carillon token list". If NATS needs other credentials, ';
  return new CodedError(
    'unauthorized',
    `NATS at ${redactUrl(url)} refuses these credentials (${cause.message}): ${ofToken}put them in the address, ` +
      `nats://user:password@host:4222, or give ${names.natsCreds}. Servers that run their own NATS accept the user client, with ` +
      'the API token as password',
    { cause },
  );
}

function bodyOf(call: ClientCall): string {
  const row: OperationDefinition = OPERATIONS[call.operation === 'ready' ? 'health' : call.operation];
  if (row.body !== undefined && call.body !== undefined) {
    if (call.query?.['runoncreate'] !== undefined) {
      throw new CodedError(
        'invalid',
        'saving and running a job in one request requires an http:// address; over NATS, save the job and then run it',
      );
    }
    return call.body;
  }
  const metadata: Record<string, string> = {};
  const query: Record<string, JsonOut> = {};
  for (const [key, value] of Object.entries(call.query ?? {})) {
    const match = /^metadata\[(.+)\]$/.exec(key);
    if (match === null) query[key] = value;
    else metadata[match[1] as string] = value;
  }
  const filter = Object.keys(metadata).length === 0 ? {} : { metadata };
  return writeJson({
    ...(call.body === undefined ? {} : rawMembers(call.body)),
    ...query,
    ...filter,
    ...(call.name === undefined ? {} : { name: call.name }),
    ...(call.id === undefined ? {} : { id: call.id }),
  });
}

/** Splits a JSON object into its members, preserving each value's exact text. */
function rawMembers(text: string): Readonly<Record<string, JsonOut>> {
  return Object.fromEntries([...membersOf(text)].map(([name, value]) => [name, new RawJson(value)]));
}

function failure(options: ClientOptions, cause: unknown, elapsedMs: number): CodedError {
  if (cause instanceof CodedError) return cause;
  if (isNoResponders(cause)) {
    const { url, cluster, names } = options;
    const where = cluster === undefined ? '' : `, cluster ${cluster}`;
    const advice = cluster === undefined ? '' : ` Check the name in ${names.cluster}`;
    const text = `no server answers at ${redactUrl(url)}${where}: is one running?${advice}`;
    return new CodedError('no-leader', text, { cause });
  }
  if (cause instanceof Error && cause.message.includes('max_payload size exceeded'))
    return new CodedError('too-large', `the request exceeds the max_payload of ${redactUrl(options.url)}`, { cause });
  // A permission violation arrives wrapped in a `RequestError`.
  const reason = cause instanceof Error ? cause.cause : undefined;
  if (reason instanceof PermissionViolationError && reason.operation === 'publish') {
    return permissionError(options.url, reason);
  }
  return unanswered(options, cause, elapsedMs);
}

/** The error for a request that NATS refused to deliver. */
function permissionError(url: string, cause: PermissionViolationError): CodedError {
  const text = `NATS at ${redactUrl(url)} does not allow this user to publish to ${cause.subject}: grant that permission`;
  return new CodedError('unauthorized', text, { cause });
}

function isRead(operation: ClientCall['operation']): boolean {
  if (operation === 'ready' || operation === 'check' || operation === 'plan' || operation === 'backfill-check')
    return true;
  return OPERATIONS[operation].http[0].startsWith('GET ');
}

/** Whether the request only starts or stops runs of existing jobs, without changing what they do. */
function isRunnerRequest({ operation, body = '{}' }: ClientCall): boolean {
  const { role, fields = {} }: OperationDefinition = OPERATIONS[operation === 'ready' ? 'health' : operation];
  // `queue-put` may create a job.
  return (
    role === 'runner' &&
    operation !== 'queue-put' &&
    [...membersOf(body).keys()].every((name) => fields[name]?.role === undefined)
  );
}

function once(act: () => void): () => void {
  let isDone = false;
  return () => {
    if (!isDone) act();
    isDone = true;
  };
}

/**
 * Changes need an explicit cluster name; otherwise, while `dev` is down, the only other cluster would be changed by
 * accident. Running existing jobs is allowed, because most clusters have another name and a NATS system to themselves.
 */
function clusterRequiredError({ url, names }: ClientOptions, cluster: string): CodedError {
  const text = `nothing was done: changes require an explicit cluster name; found ${cluster} at ${redactUrl(url)}`;
  return new CodedError('invalid', `${text}: set ${names.cluster} to ${cluster}`);
}

/** Timeout for the first response. The NATS library then waits 300 ms after each one. */
const DISCOVERY_MS = 2_000;
/** The default cluster, that of `carillon dev`. It is also used if NATS does not permit service discovery. */
const DEFAULT_CLUSTER = 'dev';

/**
 * Returns the only cluster that responds, or `dev` if it is one of several. Rejects with the NATS error if there are no
 * responders, and with `invalid` if there are several clusters and none is `dev`.
 */
async function findCluster(connection: NatsConnection, { url, names, note }: ClientOptions): Promise<string> {
  const found = new Set<string>();
  // Every Carillon server registers as a NATS micro service under this name and lists its subjects.
  const answers = await connection.requestMany('$SRV.INFO.carillon', '', { strategy: 'stall', maxWait: DISCOVERY_MS });
  try {
    for await (const answer of answers) {
      const [, cluster] = /"carillon\.([^"]+)\.api\./.exec(answer.string()) ?? [];
      if (cluster !== undefined) found.add(cluster);
    }
  } catch (cause) {
    if (cause instanceof Error && cause.name === 'NoRespondersError') throw cause;
  }
  const [first = DEFAULT_CLUSTER, ...others] = [...found].sort();
  if (others.length === 0) return first;
  const all = [first, ...others].join(', ');
  if (found.has(DEFAULT_CLUSTER)) {
    note?.(`using cluster ${DEFAULT_CLUSTER} (found ${all}); set ${names.cluster} to choose another`);
    return DEFAULT_CLUSTER;
  }
  const text = `several clusters answer at ${redactUrl(url)}: set ${names.cluster} to one of ${all}`;
  throw new CodedError('invalid', text);
}
