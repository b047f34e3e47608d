/** The client interface that both transports implement, and helpers that turn responses into values and errors. */
import type { Agent } from 'node:http';
import type { OperationName } from '../api/operation-table.ts';
import type { WholeRun } from '../api/runs/schemas.ts';
import { CodedError, type ErrorCode, type ErrorFacts, messageOf, type ValidationError } from '../base/errors.ts';
import { tryParseJson } from '../base/json/try-parse.ts';
import { isFinished } from '../jobs/run.ts';
import { readStaleness, type Staleness } from '../jobs/staleness.ts';
import { joinWarnings, readWarnings, type WarningFields } from '../jobs/warning.ts';

/** The server address, and the option names that error messages suggest changing. */
export interface Target {
  readonly url: string;
  readonly names: OptionNames;
  /** Whether a request to this address has succeeded, which shows that the address is right. */
  readonly hasAnswered?: boolean;
}

/** Flag names for the CLI, option names for the library. */
export interface OptionNames {
  readonly url: string;
  readonly cluster: string;
  readonly natsCreds: string;
  /** Absent if the CA cannot be pinned. */
  readonly caPin?: string;
  /** A full sentence that explains how to supply the token. */
  readonly token: string;
}

export interface ClientOptions extends Target {
  /** For nats:// only. Default: the only cluster that responds. */
  readonly cluster?: string | undefined;
  readonly token?: string | undefined;
  readonly natsCreds?: Uint8Array | undefined;
  /** Trust only the cluster CA with this pin, or with one of several that are separated by commas. */
  readonly caPin?: string | undefined;
  readonly note?: ((text: string) => void) | undefined;
  /** Called for each response from a server that has no leader or lags. */
  readonly onStale?: (staleness: Staleness) => void;
  /** Default: none. Servers treat a client without one as the CLI, and omit empty fields from their responses. */
  readonly userAgent?: string;
  /** The client's name, recorded as the author of its changes. */
  readonly caller?: string | undefined;
}

export const CALL_TIMEOUT_MS = 30_000;
/** How long servers wait for a run to finish by default. */
export const RUN_TIMEOUT = '60m';

/** `ready` fetches `/readyz?verbose` over HTTP, which needs no token. Over NATS it is the same as `health`. */
export type ClientOperation = OperationName | 'ready';

export interface ClientCall {
  readonly operation: ClientOperation;
  readonly name?: string;
  readonly id?: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly body?: string;
  /** For `put`: the version that the job must still have, such as `"7"`. An empty string matches any version. */
  readonly ifMatch?: string | undefined;
  /** Saves the job only if it does not exist. */
  readonly ifNoneMatch?: '*';
  /** Idempotency key: a retry with the same id has no further effect. Default: a random id. */
  readonly requestId?: string;
  /** Default: 30 s. */
  readonly timeoutMs?: number;
  /** Once it is aborted, nothing more is sent. The transport may take a while to reject. */
  readonly signal?: AbortSignal | undefined;
}

export interface ClientReply {
  readonly status: number;
  readonly header: (name: string) => string | undefined;
  /** The raw body. Numbers above 2^53 lose precision when it is parsed. */
  readonly text: string;
}

/** Sends a request and throws on an error response. `subject` names what warnings are about, such as a job. */
export type SendRequest = (call: ClientCall, subject?: string) => Promise<ClientReply>;

export interface ClientEvent {
  /** The position to resume from after this event; empty if unchanged. */
  readonly id: string;
  /** Raw JSON. */
  readonly text: string;
}

/** Idle timeout of an event stream. Servers send keep-alives more often than this. */
export const EVENTS_IDLE_MS = 15_000;
export const DOWNLOAD_IDLE_MS = 60_000;

export interface Client extends Target {
  /** Throws if no response arrives. An error response is returned like any other. */
  call(call: ClientCall): Promise<ClientReply>;
  /** Also throws on an error response. The stream ends early if the server stops. */
  events(call: ClientCall): AsyncGenerator<ClientEvent>;
  /** Throws on an error response. Iterating over the bytes throws if the file is truncated. */
  download(call: ClientCall): Promise<ClientFile>;
  /** For a worker, which opens its own stream. HTTP only. */
  readonly endpoints?: {
    /** Resolves when the first search for the leader has ended. */
    readonly ready: Promise<void>;
    current(): HttpEndpoint;
    /** Sets the listener for when the client leaves an address that has failed. */
    onFailOver(listener: (failed: HttpEndpoint) => void): void;
    /** Moves to the next address, if this one is still current. */
    failed(endpoint: HttpEndpoint): void;
    /** Starts a search for the leader. */
    notLeader(endpoint: HttpEndpoint): void;
  };
  close(): Promise<void>;
}

export interface HttpEndpoint {
  /** The origin and path prefix, without `/v1` or a trailing slash. */
  readonly url: string;
  /** The headers of every request, such as `Authorization`. */
  readonly headers: Readonly<Record<string, string>>;
  readonly agent: Agent;
  readonly ca?: readonly string[];
}

export interface ClientFile extends Pick<ClientReply, 'header'> {
  readonly bytes: AsyncIterable<Uint8Array>;
}

export interface Problem extends ErrorFacts {
  readonly type?: string;
  readonly code?: ErrorCode | undefined;
  readonly detail?: string;
  readonly errors?: readonly ValidationError[] | undefined;
}

/** An error response that is not Carillon's, such as a proxy's. Its code is only a guess. */
export class ForeignResponseError extends CodedError {
  readonly status: number;
  /** A bare 404 from an address that has worked before: a proxy removes the route of a server that restarts. */
  readonly isLostRoute: boolean;

  constructor({ code, message, reason }: CodedError, status: number, isLostRoute: boolean) {
    super(code, message, { reason });
    this.status = status;
    this.isLostRoute = isLostRoute;
  }
}

/** Throws for an error response. `where` holds connection flags to append to the commands that it suggests. */
export function throwIfError(reply: ClientReply, target: Target, where = ''): ClientReply {
  const { status } = reply;
  if (status < 300) return reply;
  const { type, code, detail, errors, reason, subject } = readProblem(reply.text);
  // A proxy's JSON may have the same fields with other types.
  const text = typeof detail === 'string' ? detail : foreignResponseText(reply, target);
  const problem = {
    code: typeof code === 'string' ? code : codeOfStatus(status),
    detail: status === 401 ? `${text}\n${target.names.token}` : text,
    errors: Array.isArray(errors) ? errors : [],
    reason,
    subject,
  };
  const error = failureOf(problem, where);
  if (String(type).startsWith('urn:carillon:problem:')) throw error;
  throw new ForeignResponseError(error, status, status === 404 && detail === undefined && target.hasAnswered === true);
}

/** Returns a response's warnings, except for the stale-read warning, which goes to `onStale`. */
export function warningsOf({ header }: ClientReply): readonly WarningFields[] {
  return readWarnings(header).filter(({ reason }) => reason !== 'stale-read');
}

export function warningOf(reply: ClientReply): string | undefined {
  return joinWarnings(warningsOf(reply)) || undefined;
}

export function reportStaleness({ onStale }: ClientOptions, header: ClientReply['header']): void {
  const staleness = readStaleness(header);
  if (staleness !== null) onStale?.(staleness);
}

/** Converts a problem response into an error that lists all its validation errors. */
export function failureOf(
  { code = 'invalid', detail = '', errors = [], reason, subject }: Problem,
  where: string,
): CodedError {
  const [first, ...rest] = errors.map(validationErrorText);
  const withRest = (text: string): string => [withConnectionFlags(text, where), ...rest].join('\n  ');
  // `detail` already contains the first validation error.
  return new CodedError(code, withRest(detail), { reason, subject, bareMessage: first && withRest(first) });
}

export function validationErrorText({ field, value, message, allowed }: ValidationError): string {
  const shown = value === undefined || value === null || value === '' ? '' : ` ${JSON.stringify(value)}`;
  return `${field}${shown}: ${message}; allowed: ${allowed}`;
}

/** Describes an error response without a `detail`, which cannot have come from Carillon. */
function foreignResponseText({ status, header }: ClientReply, { url, names }: Target): string {
  const location = header('Location');
  if (status < 400 && location !== undefined)
    return `${redactUrl(url)} responded with ${status}, a redirect to ${location}, and did nothing; set ${names.url} to that server`;
  return `${redactUrl(url)} responded with ${status} and does not look like a Carillon server. Set ${names.url}`;
}

/** Error codes for responses from a proxy, which carry only a status. */
const STATUS_CODES: ReadonlyMap<number, ErrorCode> = new Map([
  [401, 'unauthorized'],
  [429, 'overloaded'],
  [500, 'internal'],
  [503, 'no-leader'],
  [507, 'storage-low'],
]);

function codeOfStatus(status: number): ErrorCode {
  // The proxy lost its upstream server, possibly after forwarding the request. Cloudflare uses 520 to 530 for that.
  return STATUS_CODES.get(status) ?? (status >= 502 ? 'outcome-unknown' : 'invalid');
}

/** Errors caused by the request itself; a different request may succeed immediately. */
const REQUEST_ERRORS: ReadonlySet<ErrorCode> = new Set([
  'invalid',
  'forbidden',
  'not-found',
  'conflict',
  'changed',
  'too-large',
  'request-id-reused',
]);

export function isRequestError({ code }: CodedError): boolean {
  return REQUEST_ERRORS.has(code);
}

/** Whether NATS reported that no server subscribes to the request's subject. `cause` may be a `CodedError`'s cause. */
export function isNoResponders(cause: unknown): boolean {
  return cause instanceof Error && /NoResponders|no responders/i.test(`${cause.name} ${cause.message}`);
}

/** A text that is not JSON is probably a proxy's error page. */
function readProblem(text: string): Problem {
  const value = tryParseJson(text);
  return value !== null && typeof value === 'object' ? (value as Problem) : {};
}

type Parse = (text: string) => unknown;

export function parseReply(reply: ClientReply, parse?: Parse): Readonly<Record<string, unknown>> {
  return parseAny(reply, parse) as Readonly<Record<string, unknown>>;
}

export function parseItems(reply: ClientReply, parse?: Parse): readonly Readonly<Record<string, unknown>>[] {
  const value = parseAny(reply, parse);
  if (!Array.isArray(value)) throw new CodedError('invalid', 'the server did not respond with a list');
  return value as Readonly<Record<string, unknown>>[];
}

function parseAny(reply: ClientReply, parse: Parse = JSON.parse): unknown {
  try {
    const value = parse(reply.text);
    if (value !== null && typeof value === 'object') return value;
  } catch {
    // Reported below.
  }
  throw new CodedError('invalid', `the response is not JSON (status ${reply.status}): is it a Carillon server?`);
}

/** The error for a request that never reached the server: what failed, at which address, and what to try. */
export function unreachable({ url, names }: Target, cause: unknown, timeoutMs: number): CodedError {
  // The server answered, but not with the pinned CA.
  if (cause instanceof CodedError && cause.code === 'settings') return new CodedError('no-leader', cause.message);
  const isUntrusted = UNTRUSTED_CERTIFICATE.has((cause as NodeJS.ErrnoException).code ?? '');
  const pin =
    names.caPin === undefined ? '' : `, or ${names.caPin} to the output of carillon cluster ca --pin KEY_FILE`;
  const advice = isUntrusted
    ? `set SSL_CERT_FILE to the CA certificate${pin}`
    : `is a node running there? Set ${names.url}`;
  const text = `cannot reach ${redactUrl(url)}: ${reasonOf(cause, timeoutMs)}; ${advice}`;
  return new CodedError('no-leader', text, { cause });
}

/** The error for a request that was sent but not answered, and so may have taken effect. */
export function unanswered({ url }: Target, cause: unknown, timeoutMs: number): CodedError {
  const text = `${redactUrl(url)} was asked and did not answer: ${reasonOf(cause, timeoutMs)}`;
  return new CodedError('outcome-unknown', text, { cause });
}

function reasonOf(cause: unknown, timeoutMs: number): string {
  const { code, name } = cause as NodeJS.ErrnoException;
  if (name === 'AbortError' || name === 'TimeoutError') return `no answer within ${timeoutMs / 1_000} s`;
  const description = REASONS.get(code ?? '');
  return description === undefined ? messageOf(cause) : `${description} (${code})`;
}

/** Error codes for a server certificate that no trusted CA has signed. */
const UNTRUSTED_CERTIFICATE: ReadonlySet<string> = new Set([
  'DEPTH_ZERO_SELF_SIGNED_CERT',
  'SELF_SIGNED_CERT_IN_CHAIN',
  'UNABLE_TO_GET_ISSUER_CERT',
  'UNABLE_TO_GET_ISSUER_CERT_LOCALLY',
  'UNABLE_TO_VERIFY_LEAF_SIGNATURE',
]);

const REASONS: ReadonlyMap<string, string> = new Map([
  ...[...UNTRUSTED_CERTIFICATE].map((code) => [code, 'its certificate is signed by an untrusted CA'] as const),
  ['ECONNREFUSED', 'nothing listens there'],
  ['ENOTFOUND', 'unknown host name'],
  ['EAI_AGAIN', 'temporary DNS failure'],
  ['ECONNRESET', 'the connection was closed before the answer'],
  ['EHOSTUNREACH', 'no route to host'],
  ['EPROTO', 'it does not answer in TLS; try http:// in place of https://'],
]);

export function redactUrl(url: string): string {
  return url.replace(/\/\/[^@/]*@/g, '//');
}

/** Adds the user's connection flags to commands that a server suggests, except the offline ones. */
export function withConnectionFlags(text: string, where: string): string {
  return text.replace(SUGGESTED_COMMAND, (command) => command + where);
}

const SUGGESTED_COMMAND =
  /\bcarillon (?:restore\b|(?:job|queue|run|workflow|backfill|notification|cluster(?! (?:token|ca|recover)\b)) [a-z-]+)/g;

/** Duration of one long poll, limited so that the next can reach another server. */
export const LONG_POLL_MS = 20_000;

/** Long-polls a run until it finishes or the timeout passes, and returns its last state. `text` is the raw response. */
export async function pollUntilFinished(
  { ask }: { readonly ask: SendRequest },
  id: string,
  timeoutMs: number,
): Promise<{ readonly run: WholeRun; readonly text: string }> {
  const untilMs = performance.now() + timeoutMs;
  for (;;) {
    const waitMs = Math.max(1, Math.min(LONG_POLL_MS, Math.ceil(untilMs - performance.now())));
    const reply = await ask({ operation: 'run-get', id, query: { wait: `${waitMs}ms` } });
    const run = parseReply(reply) as unknown as WholeRun;
    if (isFinished(run.state) || performance.now() >= untilMs) return { run, text: reply.text };
  }
}
