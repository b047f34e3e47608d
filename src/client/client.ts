/** A client of the API with one way to call, over HTTP or over NATS, and what its replies say. */
import type { OperationName } from '../api/operation-table.ts';
import { CodedError, type ErrorCode, type Fault, messageOf } from '../base/errors.ts';
import { readStaleness, type Staleness, stalenessWarning } from '../jobs/staleness.ts';
import { withoutSecrets, withWhere } from './shown-address.ts';

/** Where a client asks, and the names by which messages advise its user to ask elsewhere. */
export interface Target {
  readonly url: string;
  readonly names: OptionNames;
}

/** Flags on the command line, options in a program. */
export interface OptionNames {
  readonly url: string;
  readonly cluster: string;
  readonly natsCreds: string;
  /** A whole sentence: how the token is given. */
  readonly token: string;
}

export interface ClientOptions extends Target {
  /** For nats:// only. Default: the only one that answers there. */
  readonly cluster?: string | undefined;
  readonly token?: string | undefined;
  readonly natsCreds?: Uint8Array | undefined;
  /** For people who wait, a line at a time. */
  readonly note?: ((text: string) => void) | undefined;
  /** Called for each response from a server that has no leader or lags. */
  readonly onStale?: (staleness: Staleness) => void;
  /** Default: none. Servers know the command line by that, and leave out of its answers the fields that say nothing. */
  readonly userAgent?: string;
  /** How the client names itself, for people who ask who did what. */
  readonly caller?: string | undefined;
}

export const CALL_TIMEOUT_MS = 30_000;
/** How long servers wait for the end of a run unless they are told. */
export const RUN_TIMEOUT = '60m';

/** `ready`: by HTTP the text of `/readyz?verbose`, which needs no token; by NATS the same as `health`. */
export type ClientOperation = OperationName | 'ready';

export interface ClientCall {
  readonly operation: ClientOperation;
  readonly name?: string;
  readonly id?: string;
  readonly query?: Readonly<Record<string, string>>;
  /** Of `put`. */
  readonly body?: string;
  /** Of `put`: the version that the job must still have, as `"7"`; '' for any. */
  readonly ifMatch?: string | undefined;
  /** A repeat under the same one does nothing twice. Default: one of its own. */
  readonly requestId?: string;
  /** How long the answer may take, ms. Default 30 s. */
  readonly timeoutMs?: number;
}

export interface ClientReply {
  readonly status: number;
  readonly header: (name: string) => string | undefined;
  /** As it came: numbers beyond 2^53 are exact only here. */
  readonly text: string;
}

/** Throws for an answer that says no. `subject`: for warnings, the thing that they are about. */
export type Ask = (call: ClientCall, subject?: string) => Promise<ClientReply>;

/** One of those that an operation tells little by little. */
export interface ClientEvent {
  /** Where to go on after it; '' as after the one before. */
  readonly id: string;
  /** JSON, as it came. */
  readonly text: string;
}

/** Servers show that they are there more often. */
export const EVENTS_SILENCE_MS = 15_000;
/** Between two parts of a file. */
export const FILE_SILENCE_MS = 60_000;

export interface Client extends Target {
  /** Throws where no answer came; an answer that says no is a reply. */
  call(call: ClientCall): Promise<ClientReply>;
  /** Throws for an answer that says no, too. It ends early where the server stops. */
  events(call: ClientCall): AsyncGenerator<ClientEvent>;
  /** Throws for an answer that says no, and, from the bytes, where the file ends before its end. */
  download(call: ClientCall): Promise<ClientFile>;
  close(): Promise<void>;
}

/** An operation's answer that is a file. */
export interface ClientFile extends Pick<ClientReply, 'header'> {
  readonly bytes: AsyncIterable<Uint8Array>;
}

export interface Problem {
  readonly code?: ErrorCode | undefined;
  readonly detail?: string;
  readonly errors?: readonly Fault[] | undefined;
}

/** Throws for an answer that says no, with all that it says. `where` belongs behind the commands that it advises. */
export function accepted(reply: ClientReply, target: Target, where = ''): ClientReply {
  if (reply.status < 300) return reply;
  const { code = CODES.get(reply.status), detail = foreign(reply, target), errors } = readProblem(reply.text);
  throw failureOf({ code, detail: reply.status === 401 ? `${detail}\n${target.names.token}` : detail, errors }, where);
}

/** The warnings of a successful request, without that of a stale read, which goes to `onStale`. Headers are ASCII, so they are escaped. */
export function warningOf({ header }: ClientReply): string | undefined {
  const staleness = readStaleness(header);
  const stale = staleness && stalenessWarning(staleness);
  const others = header('Carillon-Warning')
    ?.split('; ')
    .filter((part) => part !== stale);
  const warning = others?.join('; ') || undefined;
  try {
    return warning && decodeURIComponent(warning);
  } catch {
    // A percent sign of its own: shown as it came.
    return warning;
  }
}

export function reportStaleness({ onStale }: ClientOptions, header: ClientReply['header']): void {
  const staleness = readStaleness(header);
  if (staleness !== null) onStale?.(staleness);
}

/** All that a problem says. */
export function failureOf({ code = 'invalid', detail = '', errors = [] }: Problem, where: string): CodedError {
  // The detail has the first one.
  const others = errors.slice(1).map((fault) => `  ${faultText(fault)}`);
  return new CodedError(code, [withWhere(detail, where), ...others].join('\n'));
}

export function faultText({ field, value, message, allowed }: Fault): string {
  const shown = value === undefined || value === null || value === '' ? '' : ` ${JSON.stringify(value)}`;
  return `${field}${shown}: ${message}; allowed: ${allowed}`;
}

/** Every refusal of ours has a detail. */
function foreign({ status, header }: ClientReply, { url, names }: Target): string {
  const place = header('Location');
  if (status < 400 && place !== undefined)
    return `${withoutSecrets(url)} answered ${status} and did nothing: it leads to ${place}; set ${names.url} to that server`;
  return `${withoutSecrets(url)} answered ${status}, and not as Carillon does: is it another program? Set ${names.url}`;
}

/** Something between us and the server answers, and knows no codes. */
const CODES: ReadonlyMap<number, ErrorCode> = new Map([
  [401, 'unauthorized'],
  [429, 'overloaded'],
  [500, 'internal'],
  // A proxy whose server has gone, perhaps with the call.
  [502, 'outcome-unknown'],
  [503, 'no-leader'],
  [504, 'outcome-unknown'],
  [507, 'storage-low'],
]);

/** Errors about one request: another one may fare better at once. */
const OF_ONE_REQUEST: ReadonlySet<ErrorCode> = new Set([
  'invalid',
  'forbidden',
  'not-found',
  'conflict',
  'changed',
  'too-large',
  'request-id-reused',
]);

export function isOfOneRequest({ code }: CodedError): boolean {
  return OF_ONE_REQUEST.has(code);
}

function readProblem(text: string): Problem {
  try {
    const value: unknown = JSON.parse(text);
    return value !== null && typeof value === 'object' ? (value as Problem) : {};
  } catch {
    // Something between us and the server answered in its own words.
    return {};
  }
}

type Parse = (text: string) => unknown;

export function parseReply(reply: ClientReply, parse?: Parse): Readonly<Record<string, unknown>> {
  return parseAny(reply, parse) as Readonly<Record<string, unknown>>;
}

export function parseItems(reply: ClientReply, parse?: Parse): readonly Readonly<Record<string, unknown>>[] {
  const value = parseAny(reply, parse);
  if (!Array.isArray(value)) throw new CodedError('invalid', 'the server answered with something else than a list');
  return value as Readonly<Record<string, unknown>>[];
}

function parseAny(reply: ClientReply, parse: Parse = JSON.parse): unknown {
  try {
    const value = parse(reply.text);
    if (value !== null && typeof value === 'object') return value;
  } catch {
    // Said below: whoever answered is no Carillon.
  }
  throw new CodedError('invalid', `the answer is not JSON (status ${reply.status}): is it a Carillon server?`);
}

/** The call never got there. One clear line: what, which address, what to try. */
export function unreachable({ url, names }: Target, cause: unknown, timeoutMs: number): CodedError {
  const isDistrusted = DISTRUST.has((cause as NodeJS.ErrnoException).code ?? '');
  const advice = isDistrusted
    ? 'name the certificate of its authority in SSL_CERT_FILE'
    : `is a node running there? Set ${names.url}`;
  const text = `cannot reach ${withoutSecrets(url)}: ${reasonOf(cause, timeoutMs)}; ${advice}`;
  return new CodedError('no-leader', text, { cause });
}

/** The call has left, so what it asked for may have been done. */
export function unanswered({ url }: Target, cause: unknown, timeoutMs: number): CodedError {
  const text = `${withoutSecrets(url)} was asked and did not answer: ${reasonOf(cause, timeoutMs)}`;
  return new CodedError('outcome-unknown', text, { cause });
}

function reasonOf(cause: unknown, timeoutMs: number): string {
  const { code, name } = cause as NodeJS.ErrnoException;
  if (name === 'AbortError' || name === 'TimeoutError') return `no answer within ${timeoutMs / 1_000} s`;
  const words = REASONS.get(code ?? '');
  return words === undefined ? messageOf(cause) : `${words} (${code})`;
}

/** Nobody whom this machine trusts has signed the certificate of the server. */
const DISTRUST: ReadonlySet<string> = new Set([
  'DEPTH_ZERO_SELF_SIGNED_CERT',
  'SELF_SIGNED_CERT_IN_CHAIN',
  'UNABLE_TO_GET_ISSUER_CERT',
  'UNABLE_TO_GET_ISSUER_CERT_LOCALLY',
  'UNABLE_TO_VERIFY_LEAF_SIGNATURE',
]);

const REASONS: ReadonlyMap<string, string> = new Map([
  ...[...DISTRUST].map((code) => [code, 'its certificate is of an authority that is not trusted here'] as const),
  ['ECONNREFUSED', 'nothing listens there'],
  ['ENOTFOUND', 'the host name is not known'],
  ['EAI_AGAIN', 'the host name cannot be looked up now'],
  ['ECONNRESET', 'the connection was closed before the answer'],
  ['EHOSTUNREACH', 'there is no way to that host'],
  ['EPROTO', 'it does not answer in TLS; try http:// in place of https://'],
]);
