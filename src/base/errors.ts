/**
 * Every error that a caller can act on has a code. The code is the stable contract; the message tells a person what
 * happened and what to do. Tables in `api/` and `cli/` map codes to HTTP statuses and exit codes.
 */
export type ErrorCode =
  // The request is rejected.
  | 'invalid'
  | 'unauthorized'
  | 'forbidden'
  | 'not-found'
  | 'conflict'
  | 'changed'
  | 'too-large'
  | 'request-id-reused'
  | 'overloaded'
  // The cluster is temporarily unavailable.
  | 'no-leader'
  | 'not-leader'
  | 'outcome-unknown'
  | 'storage-low'
  // An actor or thread is stopped, overloaded or slow.
  | 'deadline'
  | 'stopped'
  | 'thread-died'
  | 'mailbox-full'
  // A node cannot start or continue.
  | 'settings'
  | 'address-in-use'
  | 'foreign-directory'
  | 'newer-directory'
  | 'directory-unusable'
  | 'storage-failed'
  | 'internal';

/** Narrows a code down, for clients that handle one of its causes differently. */
export const ERROR_REASONS = [
  'upgrade-pending',
  'token-missing',
  'token-wrong',
  'token-unknown',
  'token-expired',
  'session-expired',
  'session-ended',
  'no-role',
  'proxy-refused',
  'provider-unavailable',
  'expired',
  'attempt-ended',
  'unknown-name',
  'time-not-missing',
  'cluster-not-new',
  'stale-job',
] as const;
export type ErrorReason = (typeof ERROR_REASONS)[number];

/** The subject of an error, such as the job `report`. */
export interface ErrorSubject {
  readonly kind: string;
  readonly name: string;
}

/** The machine-readable details of an error, which callers use instead of its message. */
export interface ErrorFacts {
  readonly reason?: ErrorReason | undefined;
  readonly subject?: ErrorSubject | undefined;
}

export interface Explanation extends ErrorFacts {
  readonly message: string;
}

/** An invalid field: its name, its value, and what is allowed. */
export interface ValidationError {
  readonly field: string;
  readonly value: unknown;
  readonly allowed: string;
  /** What is wrong, without repeating the field or value. */
  readonly message: string;
}

/** Carillon's error class. It is serialised between threads and nodes as `{ code, message, faults }`. */
export class CodedError extends Error {
  readonly code: ErrorCode;
  readonly faults: readonly ValidationError[];
  readonly reason: ErrorReason | undefined;
  readonly subject: ErrorSubject | undefined;
  /** The message without a leading `job report: `, for a caller that shows the subject itself. */
  readonly bareMessage: string;

  constructor(
    code: ErrorCode,
    explanation: string | Explanation,
    options: ErrorFacts & {
      readonly cause?: unknown;
      readonly faults?: readonly ValidationError[];
      readonly bareMessage?: string | undefined;
    } = {},
  ) {
    const { message, reason, subject } =
      typeof explanation === 'string' ? { ...options, message: explanation } : explanation;
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
    this.name = 'CodedError';
    this.code = code;
    this.faults = options.faults ?? [];
    this.reason = reason;
    this.subject = subject;
    this.bareMessage = options.bareMessage ?? message;
  }
}

export function noSuch(kind: string, name: string): Explanation {
  return { message: `there is no ${kind} '${name}'`, reason: 'unknown-name', subject: { kind, name } };
}

export function jobSubject(name: string): ErrorSubject {
  return { kind: 'job', name };
}

/** An error whose message starts with its subject, or with a title such as `the body`. */
export function errorAbout(code: ErrorCode, about: string | ErrorSubject, bareMessage: string): CodedError {
  if (typeof about === 'string') return new CodedError(code, `${about}: ${bareMessage}`, { bareMessage });
  return new CodedError(code, `${about.kind} ${about.name}: ${bareMessage}`, { subject: about, bareMessage });
}

/** Prefixes the message with the job's name, unless the error is about that job already. */
export function aboutJob(name: string, error: CodedError): CodedError {
  const isNamed = error.subject?.kind === 'job' && error.subject.name === name;
  return isNamed ? error : errorAbout(error.code, jobSubject(name), error.message);
}

/** For the default branch of an exhaustive `switch`: an unhandled variant fails to compile. */
export function unreachable(value: never): never {
  throw new Error(`unreachable: ${JSON.stringify(value)}`);
}

/**
 * Returns an error's message with its causes, without which a failed `fetch` says nothing. A `CodedError` message is
 * complete, so its causes are omitted.
 */
export function messageOf(error: unknown): string {
  return describe(error, CAUSES_MAX);
}

/** The maximum depth to which causes are followed, since they can form a cycle. */
const CAUSES_MAX = 4;

function describe(error: unknown, causesMax: number): string {
  if (error instanceof AggregateError && error.errors.length > 0)
    return [...new Set(error.errors.map((one) => describe(one, causesMax)))].join('; ');
  if (!(error instanceof Error)) return String(error);
  const { message, cause, name } = error;
  const text = message || String((error as { readonly code?: unknown }).code ?? name);
  if (!(cause instanceof Error) || error instanceof CodedError || causesMax === 0) return text;
  const why = describe(cause, causesMax - 1);
  return text.includes(why) ? text : `${text}: ${why}`;
}

/** Returns the stack trace plus the causes, which a stack trace omits. */
export function stackOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const { stack = String(error), cause } = error;
  const causes = error instanceof AggregateError ? error : cause;
  return causes instanceof Error ? `${stack}\ncause: ${messageOf(causes)}` : stack;
}

/** Prefixes the error's message with the address, in place, unless it already contains it. */
export function atAddress<Thrown>(address: string, error: Thrown): Thrown {
  if (error instanceof Error && !(error instanceof AggregateError) && !error.message.includes(address))
    error.message = `${address}: ${messageOf(error)}`;
  return error;
}

/** Wraps an error handler of background work, which a closed store refuses while the node stops. */
export function ignoringStopped(handle: (error: unknown) => void): (error: unknown) => void {
  return (error) => {
    if (!(error instanceof CodedError && error.code === 'stopped')) handle(error);
  };
}

/** The usual reasons why a file cannot be read, by the system's error code. */
export const READ_ERRORS: ReadonlyMap<string | undefined, string> = new Map([
  ['ENOENT', 'there is no such file'],
  ['EACCES', 'permission denied'],
  ['EISDIR', 'it is a directory'],
]);
