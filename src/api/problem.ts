/** Error responses: maps error codes to HTTP statuses and RFC 9457 problem+json bodies. */
import { CodedError, type ErrorCode, type Fault } from '../base/errors.ts';
import type { Log, LogFields } from '../base/telemetry.ts';
import type { Answer } from './call.ts';
import { type JsonOut, shorten, shortenValue } from './json-text.ts';

export const PROBLEM_TYPE = 'application/problem+json; charset=utf-8';

interface Row {
  readonly status: number;
  readonly title: string;
  /** Reference text for clients. Absent for errors that occur only at node start-up. */
  readonly meaning?: string;
  /** Set only where a retry can help. */
  readonly retryAfterSeconds?: number;
}

export const PROBLEMS: Readonly<Record<ErrorCode, Row>> = {
  invalid: {
    status: 400,
    title: 'The request is not valid',
    meaning: 'The request is wrong: `errors` names each field, its value and what is allowed. Nothing was stored.',
  },
  unauthorized: {
    status: 401,
    title: 'A token is needed',
    meaning: 'The node wants a token, and got none, or one that it does not know or that has expired.',
  },
  forbidden: {
    status: 403,
    title: 'Not allowed',
    meaning: 'The token, or a call without one, may not do this: the role is too low, or the token is for other jobs.',
  },
  'not-found': {
    status: 404,
    title: 'Not found',
    meaning:
      'There is no such job, run or execution. To run: also a disabled job without a parent, or no live node that matches.',
  },
  conflict: {
    status: 409,
    title: 'In conflict with what is stored',
    meaning: 'A parent with children is to be deleted, or the job changed at the same time.',
  },
  changed: {
    status: 412,
    title: 'The job is not as it was when it was read',
    meaning: 'The job has been changed, deleted or made since the version that the write started from.',
  },
  'too-large': {
    status: 413,
    title: 'Too large',
    meaning: 'A job or a list of jobs is above 512 KiB, a list has more than 500 jobs, or a body is above 1 MiB.',
  },
  'request-id-reused': {
    status: 422,
    title: 'The request id was used with another body',
    meaning: 'The request id came with another body before.',
  },
  overloaded: {
    status: 429,
    title: 'Too much work at once',
    meaning: 'There is too much to do at once. Nothing was done.',
    retryAfterSeconds: 1,
  },
  'no-leader': {
    status: 503,
    title: 'The cluster has no leader now',
    meaning: 'No server leads. Nothing was done.',
    retryAfterSeconds: 1,
  },
  'not-leader': {
    status: 503,
    title: 'The leader has changed',
    meaning: 'The leader has changed. Nothing was done.',
    retryAfterSeconds: 1,
  },
  'outcome-unknown': {
    status: 504,
    title: 'The outcome is unknown',
    meaning: 'The write may or may not have been done: repeat it with the same request id.',
  },
  'storage-low': {
    status: 507,
    title: 'Too little room on the disks of the servers',
    meaning: 'The disks of most servers are nearly full. Nothing was done.',
  },
  deadline: { status: 504, title: 'It took too long', meaning: 'The node could not read in time: ask again.' },
  stopped: {
    status: 503,
    title: 'The node is stopping',
    meaning: 'The node stopped while it read: ask another one.',
    retryAfterSeconds: 1,
  },
  'thread-died': {
    status: 503,
    title: 'A part of the node is restarting',
    meaning: 'A part of the node failed while it read: ask another one.',
    retryAfterSeconds: 1,
  },
  'mailbox-full': {
    status: 429,
    title: 'Too much work at once',
    meaning: 'There is too much to do at once. Nothing was done.',
    retryAfterSeconds: 1,
  },
  settings: { status: 400, title: 'A setting is not valid' },
  'address-in-use': { status: 500, title: 'Internal error' },
  'foreign-directory': { status: 500, title: 'Internal error' },
  'newer-directory': { status: 500, title: 'Internal error' },
  'directory-unusable': { status: 500, title: 'Internal error' },
  'storage-failed': {
    status: 503,
    title: 'Storage failed',
    meaning: 'The disk of the node failed while it read: ask another one.',
  },
  internal: {
    status: 500,
    title: 'Internal error',
    meaning: "Carillon itself is at fault; the node's log says more. A write may have been done.",
  },
};

/** The response of every transport while the node has not joined a cluster. */
export function notReadyYet(reason: string): Answer {
  return problem('no-leader', `this node is not ready yet: ${reason}`);
}

/** Unexpected errors become `internal`, and are logged with the message `what`. */
export function problemOf(error: unknown, log: Log, what: string, fields: LogFields = {}): Answer {
  if (error instanceof RefusalError || (error instanceof CodedError && error.code !== 'internal'))
    return problem(error.code, error.message, { faults: error.faults });
  log.error(what, { ...fields, error: error instanceof Error ? (error.stack ?? error.message) : String(error) });
  return problem('internal', 'something went wrong in the node; its log says what');
}

/** A refusal by the scheduler. Its message is written for the caller, even for an internal error, which the scheduler has logged. */
export class RefusalError extends CodedError {}

export function problem(
  code: ErrorCode,
  detail: string,
  options: { readonly faults?: readonly Fault[]; readonly status?: number; readonly job?: JsonOut } = {},
): Answer {
  const row = PROBLEMS[code];
  const status = options.status ?? row.status;
  const { retryAfterSeconds } = row;
  const errors = (options.faults ?? []).map((fault): JsonOut => ({ ...fault, value: shortenValue(fault.value) }));
  return {
    status,
    headers: retryAfterSeconds === undefined ? {} : { 'Retry-After': String(retryAfterSeconds) },
    isProblem: true,
    body: {
      type: `urn:carillon:problem:${code}`,
      title: row.title,
      status,
      code,
      detail: shorten(detail, 1_000),
      ...(errors.length === 0 ? {} : { errors }),
      // The currently stored job.
      ...(options.job === undefined ? {} : { job: options.job }),
    },
  };
}

/** Maximum validation errors per response. */
export const FAULTS_MAX = 20;

/** Builds an `invalid` error. Its message describes the first validation error, and it carries all of them. */
export function invalid(subject: string, faults: readonly Fault[]): CodedError {
  const [first] = faults;
  if (first === undefined) return new CodedError('invalid', `${subject} is not valid`);
  const more = faults.length === 1 ? '' : ` (and ${faults.length - 1} more)`;
  const isEmpty = first.value === null || first.value === undefined || first.value === '';
  const value = isEmpty ? '' : ` ${JSON.stringify(shortenValue(first.value))}`;
  const field = [subject, first.field].filter((part) => part !== '').join(': ');
  return new CodedError('invalid', `${field}${value}: ${first.message}; allowed: ${first.allowed}${more}`, { faults });
}

/** Dkron operations that this API lacks, with their alternatives. */
const INSTEAD: readonly (readonly [operation: RegExp, instead: string])[] = [
  [/^GET \/v1\/pause$/, 'GET /v1/jobs shows which jobs are paused'],
  [/^POST \/v1\/unpause$/, 'POST /v1/resume ends what POST /v1/pause began'],
  [/^GET \/debug\/vars$/, 'GET /metrics has the figures of this node'],
  [/^[A-Z]+ \/v1\/acl\/policies(?:\/|$)/, 'tokens have roles and limits: carillon token create'],
];

/** The message for an unknown route. `path` has no trailing slash. */
export function notHere(method: string, path: string): string {
  const operation = `${method} ${path}`;
  const shown = `${method} ${path === '' ? '/' : path.slice(0, 200)}`;
  const instead = INSTEAD.find(([pattern]) => pattern.test(operation))?.[1];
  if (operation === 'GET /ui') return 'the web page is not part of this build: `npm ci && npm run build` makes it';
  if (instead === undefined) return `${shown} is not an operation of this API`;
  return `${shown} is an operation of Dkron that Carillon does not have: ${instead}`;
}

export function unknownJob(name: string): CodedError {
  return new CodedError('not-found', `there is no job ${quotedName(name)}`);
}

export function quotedName(name: string): string {
  return `'${shorten(JSON.stringify(name).slice(1, -1), 78)}'`;
}
