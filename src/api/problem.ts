/** Error responses, called problems after RFC 9457 (Problem Details), and the HTTP status of each error code. */

import {
  CodedError,
  type ErrorCode,
  type ErrorFacts,
  type ErrorSubject,
  jobSubject,
  type ValidationError,
} from '../base/errors.ts';
import type { Log, LogFields } from '../base/telemetry.ts';
import { withMonthHint } from '../jobs/schedule/time/months.ts';
import { type JsonOut, shorten, shortenValue } from './json.ts';
import type { ApiResponse } from './request.ts';

export const PROBLEM_TYPE = 'application/problem+json; charset=utf-8';

interface ProblemDefinition {
  readonly status: number;
  readonly title: string;
  /** The description in the API reference. Absent for errors that occur only at node start-up. */
  readonly meaning?: string;
  /** Set only where a retry can help. */
  readonly retryAfterSeconds?: number;
}

export const PROBLEMS: Readonly<Record<ErrorCode, ProblemDefinition>> = {
  invalid: {
    status: 400,
    title: 'The request is not valid',
    meaning:
      'The request is invalid: `errors` lists each field, its value and what is allowed. Nothing was stored. The status is 408 if the request took too long to arrive or its `Carillon-Until` has passed.',
  },
  unauthorized: {
    status: 401,
    title: 'Authentication required',
    meaning: 'The node requires a token, and the token is missing, unknown or expired.',
  },
  forbidden: {
    status: 403,
    title: 'Not allowed',
    meaning: 'The caller lacks permission: its role is too low, or its token is restricted to other jobs.',
  },
  'not-found': {
    status: 404,
    title: 'Not found',
    meaning:
      'The job, run or attempt does not exist; `reason` is `expired` for a run that retention has removed. When starting a run, also: the job is disabled and has no parent, or no live node matches.',
  },
  conflict: {
    status: 409,
    title: 'Conflict with the current state',
    meaning: 'The request would delete a job that has dependent jobs, or the job was modified concurrently.',
  },
  changed: {
    status: 412,
    title: 'The job is not as it was when it was read',
    meaning: 'The job was modified, deleted or created after the version that the write is based on.',
  },
  'too-large': {
    status: 413,
    title: 'Too large',
    meaning:
      'A job or job list exceeds 512 KiB, a list has more than 500 jobs, or a body exceeds 1 MiB (2 MiB with runs or results).',
  },
  'request-id-reused': {
    status: 422,
    title: 'The request id was used with another body',
    meaning: 'The request ID was already used with a different body.',
  },
  overloaded: {
    status: 429,
    title: 'Overloaded',
    meaning: 'The cluster is overloaded. Nothing was done.',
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
    meaning: 'The write may or may not have been applied: retry it with the same request ID.',
  },
  'storage-low': {
    status: 507,
    title: 'The servers are low on disk space',
    meaning: 'The disks of a majority of servers are nearly full. Nothing was done.',
  },
  deadline: { status: 504, title: 'Timed out', meaning: 'The read timed out: try again.' },
  stopped: {
    status: 503,
    title: 'The node is stopping',
    meaning: 'The node shut down during the read: try another node.',
    retryAfterSeconds: 1,
  },
  'thread-died': {
    status: 503,
    title: 'A part of the node is restarting',
    meaning: 'A component of the node failed during the read: try another node.',
    retryAfterSeconds: 1,
  },
  'mailbox-full': {
    status: 429,
    title: 'Overloaded',
    meaning: 'The cluster is overloaded. Nothing was done.',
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
    meaning: 'The disk of the node failed during the read: try another node.',
  },
  internal: {
    status: 500,
    title: 'Internal error',
    meaning: "An internal error occurred; see the node's log. A write may have been applied.",
  },
};

/** The response of every transport while the node has not joined a cluster. */
export function notReadyYet(reason: string): ApiResponse {
  return problem('no-leader', `this node is not ready yet: ${reason}`);
}

/** Unexpected errors become `internal`, and are logged with the message `what`. */
export function problemOf(error: unknown, log: Log, what: string, fields: LogFields = {}): ApiResponse {
  if (error instanceof RefusalError || (error instanceof CodedError && error.code !== 'internal'))
    return problem(error.code, error.message, error);
  log.error(what, { ...fields, error: error instanceof Error ? (error.stack ?? error.message) : String(error) });
  return problem('internal', "internal error: see the node's log for details");
}

/** The scheduler refused the request. The caller sees the message even for `internal`, which is already logged. */
export class RefusalError extends CodedError {}

export function problem(
  code: ErrorCode,
  detail: string,
  options: ErrorFacts & {
    readonly faults?: readonly ValidationError[];
    readonly status?: number;
    readonly job?: JsonOut;
  } = {},
): ApiResponse {
  const row = PROBLEMS[code];
  const status = options.status ?? row.status;
  const { retryAfterSeconds } = row;
  const { subject } = options;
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
      ...(options.reason === undefined ? {} : { reason: options.reason }),
      ...(subject === undefined ? {} : { subject: { kind: subject.kind, name: shorten(subject.name, 255) } }),
      detail: shorten(detail, 1_000),
      ...(errors.length === 0 ? {} : { errors }),
      ...(options.job === undefined ? {} : { job: options.job }),
    },
  };
}

export const VALIDATION_ERRORS_MAX = 20;

/** Builds an `invalid` error. Its message describes the first validation error, and it carries all of them. */
export function invalid(about: string | ErrorSubject, found: readonly ValidationError[]): CodedError {
  const faults = found.map(withMonthHint);
  const [title, subject] = typeof about === 'string' ? [about] : [`${about.kind} ${shorten(about.name, 60)}`, about];
  if (faults.length === 0) return new CodedError('invalid', `${title} is not valid`, { subject });
  return new CodedError('invalid', describeFaults(faults, title), {
    faults,
    subject,
    bareMessage: describeFaults(faults),
  });
}

/** Describes the first of one or more validation errors. */
export function describeFaults(faults: readonly ValidationError[], title = ''): string {
  const first = faults[0] as ValidationError;
  const more = faults.length === 1 ? '' : ` (and ${faults.length - 1} more)`;
  const isEmpty = first.value === null || first.value === undefined || first.value === '';
  const value = isEmpty ? '' : ` ${JSON.stringify(shortenValue(first.value))}`;
  const field = [title, first.field].filter((part) => part !== '').join(': ');
  return `${field}${value}: ${first.message}; allowed: ${first.allowed}${more}`;
}

/** Dkron operations that this API lacks, with their alternatives. */
const DKRON_ALTERNATIVES: readonly (readonly [operation: RegExp, instead: string])[] = [
  [/^GET \/v1\/pause$/, 'GET /v1/jobs shows which jobs are paused'],
  [/^POST \/v1\/unpause$/, 'POST /v1/resume ends a pause started by POST /v1/pause'],
  [/^GET \/debug\/vars$/, 'GET /metrics returns the metrics of this node'],
  [/^[A-Z]+ \/v1\/acl\/policies(?:\/|$)/, 'tokens have roles and limits: carillon token create'],
];

/** The message for an unknown route. `path` has no trailing slash. */
export function unknownRouteMessage(method: string, path: string): string {
  const operation = `${method} ${path}`;
  const shown = `${method} ${path === '' ? '/' : path.slice(0, 200)}`;
  const instead = DKRON_ALTERNATIVES.find(([pattern]) => pattern.test(operation))?.[1];
  if (operation === 'GET /ui') return 'the web page is not part of this build: `npm ci && npm run build` makes it';
  if (instead === undefined) return `${shown} is not an operation of this API`;
  return `${shown} is an operation of Dkron that Carillon does not have: ${instead}`;
}

export function unknownJob(name: string): CodedError {
  return new CodedError('not-found', `there is no job ${quotedName(name)}`, {
    reason: 'unknown-name',
    subject: jobSubject(name),
  });
}

export function quotedName(name: string): string {
  return `'${shorten(JSON.stringify(name).slice(1, -1), 78)}'`;
}
