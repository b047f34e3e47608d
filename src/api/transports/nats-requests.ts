/** Handles NATS API requests: parses each for `dispatch.ts` and sends its response. */
import { headers as createHeaders, Match, type MsgHdrs, type NatsConnection } from 'nats';
import { withinTime } from '../../base/clock.ts';
import { CodedError, messageOf } from '../../base/errors.ts';
import type { Log } from '../../base/telemetry.ts';
import type { CallerPermissions } from '../access/credentials.ts';
import { CALLER_HEADER, UNTIL_HEADER } from '../http-constants.ts';
import { bodyBytesMaxOf, checkBodySize, keepPayloadsOpaque, parseJson, shorten, writeJson } from '../json.ts';
import { problem, problemOf } from '../problem.ts';
import type { ApiContext, ApiRequest, ApiResponse, Operation } from '../request.ts';
import { limitHeader } from './header-limit.ts';
import { NatsEvents, type NatsRequest } from './nats-events.ts';
import { readNatsCaller } from './read-caller.ts';
import { type SerializedResponse, truncateResponse } from './truncate-response.ts';

/** Maximum concurrent requests. Requests that wait for a run have their own, lower limit. */
const IN_FLIGHT_MAX = 20_000;
/** Space reserved for headers in a response message. */
const HEADERS_BYTES = 4_096;

export type TransportContext = Pick<ApiContext, 'clock' | 'log' | 'metrics' | 'operations'>;
export type Dispatch = (operation: Operation, request: ApiRequest) => Promise<ApiResponse>;

export class NatsRequests {
  readonly #context: TransportContext;
  readonly #answer: Dispatch;
  /** Rate-limited, for problems that can affect many requests at once. */
  readonly #log: Log;
  readonly #connection: () => NatsConnection | undefined;
  readonly #events: NatsEvents;
  readonly #workerPolls = new Set<NatsRequest>();
  #inFlight = 0;
  #idle: (() => void) | undefined;

  constructor(context: TransportContext, perform: Dispatch, log: Log, connection: () => NatsConnection | undefined) {
    this.#context = context;
    this.#events = new NatsEvents(context.clock);
    this.#answer = perform;
    this.#log = log;
    this.#connection = connection;
  }

  /**
   * Requests are handled concurrently, so a long run blocks no other. Returns the response that was sent. `rights` are
   * those of a caller whom NATS has authenticated.
   */
  async answer(operation: Operation, message: NatsRequest, rights?: CallerPermissions): Promise<ApiResponse> {
    if (this.#inFlight >= IN_FLIGHT_MAX)
      return this.#refuse(message, problem('overloaded', `${IN_FLIGHT_MAX} requests are already in flight`));
    this.#inFlight += 1;
    if (operation.name === 'work') this.#workerPolls.add(message);
    try {
      const answer = await this.#perform(operation, message, rights);
      const connection = this.#connection();
      if (connection === undefined) return answer;
      if (answer.events !== undefined) {
        await this.#events.send(connection, message, { ...answer, events: answer.events });
        return answer;
      }
      const fitting = truncateResponse(operation, answer, this.#responseBytesMax);
      this.#write(message, fitting);
      return fitting.answer;
    } catch (error) {
      return this.#refuse(message, this.#errorResponse('a response could not be written', message, error));
    } finally {
      this.#inFlight -= 1;
      this.#workerPolls.delete(message);
      if (this.#inFlight === 0) this.#idle?.();
    }
  }

  /** Answers on the subjects that new users guess, where NATS would only report "no responders". */
  adviseOnGuesses(connection: NatsConnection, cluster: string, queue: string): void {
    const api = `carillon.${cluster}.api`;
    const toRun = `to run a job: nats req ${api}.job.run '{"name": "NAME"}'`;
    const toSave = `to create or replace a job, send it to ${api}.job.put`;
    const advise = (subject: string, advice: string): void => {
      const answer = problem('not-found', `this subject is not part of the API; ${advice}`);
      connection.subscribe(subject, {
        queue,
        callback: (error, message) => void (error === null && this.#refuse(message, answer)),
      });
    };
    for (const word of ['job', 'jobs']) if (word !== cluster) advise(`carillon.${word}.>`, `${toRun}; ${toSave}`);
    for (const verb of ['create', 'add', 'update']) advise(`${api}.job.${verb}`, toSave);
  }

  /** Ends event streams, then waits up to `graceMs` for in-flight requests. */
  untilIdle(graceMs: number): Promise<void> {
    for (const message of this.#events.close()) {
      this.#refuse(message, problem('stopped', 'this server is shutting down: send the request again to resume'));
    }
    if (this.#inFlight === 0) return Promise.resolve();
    const idle = Promise.withResolvers<void>();
    this.#idle = idle.resolve;
    return withinTime(this.#context.clock, graceMs, idle.promise);
  }

  /** Over NATS a worker cannot see this server disconnect, and its leases could expire while it waits for a response. */
  endWorkerPolls(): void {
    for (const message of this.#workerPolls)
      this.#refuse(message, problem('no-leader', 'this server is shutting down; retry the request'));
  }

  get #responseBytesMax(): number {
    return (this.#connection()?.info?.max_payload ?? 1024 * 1024) - HEADERS_BYTES;
  }

  async #perform(operation: Operation, message: NatsRequest, rights?: CallerPermissions): Promise<ApiResponse> {
    try {
      const read = readNatsRequest(operation, message);
      const request = rights === undefined ? read : { ...read, rights };
      const limit = operation.name === 'work' && { responseBytesMax: this.#responseBytesMax };
      return await this.#answer(operation, limit === false ? request : { ...request, ...limit });
    } catch (error) {
      return this.#errorResponse('a request could not be read', message, error);
    }
  }

  /** Always try to respond, or the client waits for its full timeout. */
  #refuse(message: NatsRequest, answer: ApiResponse): ApiResponse {
    try {
      this.#write(message, { answer, text: writeJson(answer.body) });
    } catch (lost) {
      this.#log.warn('an error response could not be sent', { subject: message.subject, error: messageOf(lost) });
    }
    return answer;
  }

  #errorResponse(what: string, { subject }: NatsRequest, error: unknown): ApiResponse {
    return problemOf(error, this.#context.log, what, { subject });
  }

  #write(message: NatsRequest, { answer, text }: SerializedResponse): void {
    if (this.#connection()?.isClosed() !== false) return;
    message.respond(text, { headers: responseHeaders(answer) });
  }
}

/** Includes the error headers of a NATS service. */
export function responseHeaders(answer: ApiResponse): MsgHdrs {
  const headers = createHeaders();
  for (const [name, value] of Object.entries(answer.headers)) headers.set(name, limitHeader(value));
  if (answer.isProblem === true) {
    headers.set('Nats-Service-Error-Code', String(answer.status));
    headers.set('Nats-Service-Error', errorLineOf(answer));
  }
  return headers;
}

function errorLineOf({ body }: ApiResponse): string {
  return shorten((body as { readonly detail: string }).detail.replace(/[\r\n]+/g, ' '), 500);
}

/** For operations with a `body`, the message is that body. Otherwise it is an object with the name, ID and query. */
function readNatsRequest(operation: Operation, { headers, data: body }: NatsRequest): ApiRequest {
  const header = (name: string): string | undefined => headers?.get(name, Match.IgnoreCase) || undefined;
  const bare = {
    // Match case-sensitively: NATS writes exactly this spelling, and a client could send others.
    by: readNatsCaller(header(CALLER_HEADER), headers?.get('Nats-Request-Info') || undefined),
    requestId: header('Nats-Msg-Id') ?? header('Idempotency-Key'),
    ifMatch: header('If-Match'),
    ifNoneMatch: header('If-None-Match'),
    until: header(UNTIL_HEADER),
    traceparent: header('traceparent'),
    tracestate: header('tracestate'),
    authorization: header('Authorization'),
    refusesErrexit: header('User-Agent') === 'carillon-cli/2',
    query: {},
    body,
    name: '',
    id: '',
  };
  checkBodySize(body, bodyBytesMaxOf(operation));
  if (operation.body !== undefined || body.byteLength === 0) return bare;
  keepPayloadsOpaque(operation, body);
  const value = parseJson(body);
  if (value === null || typeof value !== 'object' || Array.isArray(value))
    throw new CodedError('invalid', 'the body is not a JSON object: send {"name": …} with any other fields');
  const { name = '', id = '', ...query } = value as { readonly name?: unknown; readonly id?: unknown };
  if (typeof name === 'string' && typeof id === 'string') return { ...bare, query, name, id };
  const [field, wrong] = typeof name === 'string' ? ['id', id] : ['name', name];
  const fault = { field, value: wrong, allowed: 'a string', message: 'is not a string' };
  throw new CodedError('invalid', `${field} is not a string`, { faults: [fault] });
}
