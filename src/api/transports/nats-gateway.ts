/**
 * Serves the clients that log in to this server's built-in NATS with a token. Each token has its own NATS account, from
 * which nothing reaches the nodes or other clients. The subject's prefix, which NATS adds, proves the sender.
 *
 *   token's account ── from.<id>.<subject> ──► inbound connection ──► API request, or message for jobs
 *   token's account ◄── to.<id>.<inbox> ────── outbound connection ◄── responses, job events
 */
import type { Service } from '@nats-io/services';
import { Match, type Msg, type NatsConnection } from 'nats';
import type { Timer } from '../../base/clock.ts';
import { CodedError, messageOf } from '../../base/errors.ts';
import type { Log } from '../../base/telemetry.ts';
import { dialNats } from '../../cluster/nats/nats-dial.ts';
import type { NatsEndpoint } from '../../cluster/nats/nats-endpoint.ts';
import { hasExpired, invalidatedTokenError, unknownTokenError } from '../access/authenticate.ts';
import { isValid } from '../access/authorize.ts';
import { coversJob } from '../access/scope.ts';
import type { Token } from '../access/token-cache.ts';
import { bearerToken, hashOfToken } from '../access/token-format.ts';
import { eventSubjectsOf, FROM_LOGIN, loginIdOf, TO_LOGIN, type TokenLogin } from '../access/token-logins.ts';
import { dispatchRequest } from '../dispatch.ts';
import { shorten, writeJson } from '../json.ts';
import { problemOf } from '../problem.ts';
import type { ApiContext, ApiRequest, ApiResponse, Operation } from '../request.ts';
import type { NatsRequest } from './nats-events.ts';
import { NatsRequests, responseHeaders } from './nats-requests.ts';
import { type MessageSink, TokenMessages } from './nats-token-messages.ts';

/** This server's own `nats-server`. */
export interface LoginServer {
  readonly inbound: NatsEndpoint;
  readonly outbound: NatsEndpoint;
  /** Replaces the logins. NATS disconnects the clients of those that are gone. */
  admit(logins: readonly TokenLogin[]): Promise<void>;
}

interface GatewayOptions {
  readonly context: ApiContext;
  readonly cluster: string;
  readonly nodeName: string;
  readonly server: LoginServer;
  readonly messages: MessageSink;
  readonly log: Log;
}

/** Bounds how long an expired token stays connected. Other changes are noticed at once. */
const POLL_MS = 1_000;
/** A longer reply subject could exceed the protocol's line limit, for which NATS would disconnect the server. */
const INBOX = /^_INBOX\.[!-~]{1,500}$/;
/** Excludes `STATS`, which quotes the errors of other clients. */
const DISCOVERY = /^\$SRV\.(PING|INFO)(\.carillon)?$/;

export class TokenGateway {
  /** Resolves after the first attempt to admit the stored tokens. */
  readonly started: Promise<void>;
  readonly #requests: NatsRequests;
  readonly #options: GatewayOptions;
  readonly #operations: ReadonlyMap<string, Operation>;
  readonly #messages: TokenMessages;
  readonly #closing = new AbortController();
  readonly #stopListening: () => void;
  /** By login ID. */
  #tokens: ReadonlyMap<string, Token> = new Map();
  #hashes: ReadonlySet<string> = new Set();
  /** The responses to service discovery, by verb. */
  #descriptions: Readonly<Record<string, object>> = {};
  #index = -1;
  #isAdmitted = false;
  #isUpdating = false;
  #inbound: NatsConnection | undefined;
  #outbound: NatsConnection | undefined;
  #timer: Timer | undefined;

  constructor(options: GatewayOptions) {
    const { context, cluster, log } = options;
    this.#options = options;
    const served = context.operations.filter(({ nats }) => nats !== null);
    this.#operations = new Map(served.map((operation) => [`carillon.${cluster}.api.${operation.nats}`, operation]));
    this.#messages = new TokenMessages(context, options.messages, ({ value }) => this.#hashes.has(value.hash));
    const dispatch = this.#dispatch.bind(this);
    this.#requests = new NatsRequests(context, dispatch, log, () => this.#outbound);
    this.#stopListening = context.backend.listen((changes) => {
      if (changes.cluster) void this.#update();
    });
    this.started = this.#update();
  }

  /** Stops taking messages, after those that NATS has already sent. Responses are still delivered. */
  async leave(): Promise<void> {
    this.#closing.abort();
    this.#timer?.cancel();
    this.#stopListening();
    await this.#inbound?.drain().catch(() => {});
  }

  /** Waits up to `graceMs` for in-flight requests. */
  async finish(graceMs: number): Promise<void> {
    await this.#requests.untilIdle(graceMs);
    this.#requests.endWorkerPolls();
    await this.#outbound?.flush().catch(() => {});
  }

  async close(): Promise<void> {
    await Promise.all([this.#inbound?.close(), this.#outbound?.close()]);
  }

  advertise(service: Service): void {
    this.#descriptions = { PING: service.ping(), INFO: service.info() };
  }

  /** Copies each event from the nodes' account to the tokens that may see it. Scoped tokens see only their jobs. */
  forwardEvents(nodes: NatsConnection): void {
    nodes.subscribe(eventSubjectsOf(this.#options.cluster), {
      callback: (error, event) => {
        if (error === null) void this.#forward(event);
      },
    });
  }

  async #forward(event: Msg): Promise<void> {
    if (this.#tokens.size === 0) return;
    const { context, log } = this.#options;
    try {
      const { name, metadata } = event.json<{ job: { name: string; metadata: Record<string, string> | null } }>().job;
      const needsTags = [...this.#tokens.values()].some(({ value }) => value.limits?.nodes !== undefined);
      const tags = (needsTags ? await context.backend.jobs.toRun(name, false) : undefined)?.job.tags ?? null;
      const isAboutJob = event.subject.split('.').at(-2) === 'job';
      for (const [id, token] of this.#tokens)
        if (
          !hasExpired(token, context.clock.now()) &&
          (token.value.limits === undefined || (isAboutJob && coversJob(token.value.limits, { name, metadata, tags })))
        )
          this.#outbound?.publish(`${TO_LOGIN}.${id}.${event.subject}`, event.data);
    } catch (error) {
      log.warn('a job event could not be sent to NATS clients with a token', { error: messageOf(error) });
    }
  }

  async #update(): Promise<void> {
    const { context, log } = this.#options;
    const { signal } = this.#closing;
    if (this.#isUpdating || signal.aborted) return;
    this.#isUpdating = true;
    this.#timer?.cancel();
    try {
      while (!signal.aborted && this.#isOutdated()) await this.#admit();
    } catch (error) {
      // Without a token there is nothing to report: a new server has no state to read yet.
      if (!signal.aborted && this.#tokens.size > 0)
        log.warn('the NATS logins of tokens could not be updated', { error: messageOf(error) });
    }
    this.#isUpdating = false;
    if (!signal.aborted) this.#timer = context.clock.after(POLL_MS, () => void this.#update(), POLL_MS / 2);
  }

  /** Never goes back: while this server rebuilds its state, clients stay connected and revoked tokens stay out. */
  #isOutdated(): boolean {
    const { backend, clock } = this.#options.context;
    const [index, nowMs] = [backend.tokens.recordsIndex(), clock.now()];
    if (index !== this.#index) return index > this.#index;
    return !this.#isAdmitted || [...this.#tokens.values()].some((token) => hasExpired(token, nowMs));
  }

  async #admit(): Promise<void> {
    const { backend, clock } = this.#options.context;
    this.#isAdmitted = false;
    this.#index = backend.tokens.recordsIndex();
    const tokens = new Map<string, Token>();
    const logins: TokenLogin[] = [];
    for (const token of this.#index === 0 ? [] : await backend.tokens.list()) {
      const { hash, natsHash } = token.value;
      if (natsHash === undefined || hasExpired(token, clock.now())) continue;
      const id = loginIdOf(hash);
      tokens.set(id, token);
      logins.push({ id, name: token.name, natsHash });
    }
    this.#tokens = tokens;
    this.#hashes = new Set([...tokens.values()].map(({ value }) => value.hash));
    // Connect first, so that the first client finds a responder.
    if (logins.length > 0 && this.#inbound === undefined) await this.#connect();
    await this.#options.server.admit(logins);
    this.#isAdmitted = true;
  }

  /** Once connected, the library reconnects forever. */
  async #connect(): Promise<void> {
    const { server, nodeName } = this.#options;
    this.#outbound ??= await dialNats(server.outbound, `${nodeName}/to-tokens`, this.#closing.signal);
    this.#inbound = await dialNats(server.inbound, `${nodeName}/from-tokens`, this.#closing.signal);
    this.#inbound.subscribe(`${FROM_LOGIN}.>`, {
      // A reload briefly doubles the subscription in each account. In a queue group, that doubles no message.
      queue: 'gateway',
      callback: (error, message) => {
        if (error === null) this.#receive(message);
      },
    });
    await this.#inbound.flush();
  }

  #receive(message: Msg): void {
    const { log } = this.#options;
    const [, id = ''] = message.subject.split('.', 2);
    const subject = message.subject.slice(`${FROM_LOGIN}.${id}.`.length);
    const reply = INBOX.test(message.reply ?? '') ? `${TO_LOGIN}.${id}.${message.reply}` : '';
    const respond: Msg['respond'] = (body, options) => {
      if (reply !== '') this.#outbound?.publish(reply, body, options);
      return reply !== '';
    };
    const answer = (response: ApiResponse): void => {
      try {
        respond(writeJson(response.body), { headers: responseHeaders(response) });
      } catch (error) {
        log.warn('a response could not be sent', { subject: shorten(subject, 100), error: messageOf(error) });
      }
    };
    try {
      const headers = readHeaders(message);
      const token = this.#authenticate(id, headers);
      this.#route(token, { subject, reply, headers, data: message.data, respond }, answer);
    } catch (error) {
      answer(problemOf(error, log, 'a NATS message failed'));
    }
  }

  #authenticate(id: string, headers: Msg['headers']): Token {
    const token = this.#tokens.get(id);
    const nowMs = this.#options.context.clock.now();
    if (token === undefined) throw unknownTokenError();
    this.#options.context.access.tokens.markUsed(token);
    if (hasExpired(token, nowMs)) throw invalidatedTokenError(token, nowMs);
    const given = headers?.get('Authorization', Match.IgnoreCase) ?? '';
    if (given === '' || hashOfToken(bearerToken(given)) === token.value.hash) return token;
    const detail = `this connection logged in with token ${token.name}, but the Authorization header has another: remove the header`;
    throw new CodedError('unauthorized', detail, { reason: 'token-wrong' });
  }

  #route(token: Token, request: NatsRequest, answer: (response: ApiResponse) => void): void {
    const { subject } = request;
    const operation = this.#operations.get(subject);
    if (operation !== undefined)
      return void this.#requests.answer(operation, request, { role: token.value.role, hasToken: true, token });
    if (!/^(carillon\.|\$)/.test(subject)) return void this.#messages.start(token, request, answer);
    const [, verb = ''] = DISCOVERY.exec(subject) ?? [];
    const description = this.#descriptions[verb];
    if (description !== undefined) return void request.respond(JSON.stringify(description));
    const example = `carillon.${this.#options.cluster}.api.job.run`;
    throw new CodedError(
      'not-found',
      `${shorten(subject, 100)} is not an API subject of this cluster, such as ${example}`,
    );
  }

  /** Checks the token as HTTP does, which learns of a revocation a moment earlier. */
  async #dispatch(operation: Operation, request: ApiRequest): Promise<ApiResponse> {
    const { context } = this.#options;
    const token = request.rights?.token;
    if (token === undefined || !(await isValid(context, token))) throw unknownTokenError();
    return dispatchRequest(context, 'nats', operation, request);
  }
}

/** Refuses malformed headers: ignoring them would lose an idempotency key or a precondition. */
function readHeaders(message: Msg): Msg['headers'] {
  try {
    // NATS does not set this header here, so only the client can have.
    message.headers?.delete('Nats-Request-Info');
    return message.headers;
  } catch (cause) {
    throw new CodedError('invalid', `the headers are malformed: ${shorten(messageOf(cause), 200)}`, { cause });
  }
}
