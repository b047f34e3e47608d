/** HTTP client for the public API of the server that served the UI. Sends the signed-in user's token. */

import type { Problem } from '../../src/api/common-schemas.ts';
import { readStaleness, type Staleness } from '../../src/jobs/staleness.ts';
import { readWarnings, type WarningFields } from '../../src/jobs/warning.ts';
import { isUnexpired, keyOf, markAnswered } from './idempotency-keys.ts';
import { ROOT } from './root.ts';
import { storedToken } from './token-store.ts';
import { recordWarning } from './write-warnings.ts';

export class ApiError extends Error {
  readonly status: number;
  readonly faults: readonly FieldError[];
  readonly code: string | undefined;
  readonly reason: Problem['reason'];

  constructor(status: number, message: string, { errors = [], code, reason }: Partial<Problem> = {}) {
    super(message);
    this.status = status;
    this.faults = errors;
    this.code = code;
    this.reason = reason;
  }
}

export type FieldError = NonNullable<Problem['errors']>[number];

export interface Reply<Body> {
  readonly body: Body;
  readonly warnings?: readonly WarningFields[];
  /** The total number of items across all pages. */
  readonly total: number;
  readonly node: string | null;
  /** The applied log index that the response reflects, or 0 if the server sent none. */
  readonly index: number;
  /** Null if the data is up to date. */
  readonly staleness: Staleness | null;
}

export interface Request {
  readonly method?: string;
  readonly body?: unknown;
  readonly signal?: AbortSignal;
  readonly headers?: Readonly<Record<string, string>>;
  /** Parses the response. Default: `JSON.parse`. */
  readonly parse?: (text: string) => unknown;
}

export async function fetchJson<Body>(path: string, request: Request = {}): Promise<Reply<Body>> {
  const response = await fetchResponse(path, request);
  const text = await response.text();
  const { headers } = response;
  return {
    body: (request.parse ?? JSON.parse)(text) as Body,
    warnings: warningsOf(response),
    total: Number(headers.get('X-Total-Count') ?? 0),
    node: headers.get('X-Whom'),
    index: Number(headers.get('X-Carillon-Index') ?? 0),
    staleness: readStaleness((name) => headers.get(name)),
  };
}

/** Returns the raw response, for streaming. Throws on an error status. Retries writes with an idempotency key. */
export async function fetchResponse(path: string, request: Request): Promise<Response> {
  const { method = 'GET', body, headers, signal } = request;
  // Checks and plans are POST requests, but write nothing.
  if (method === 'GET' || /^\/v1\/(check|plan)/.test(path) || path.endsWith('/backfills/check'))
    return send(path, request);
  const fingerprint = JSON.stringify([method, path, body, headers]);
  const key = keyOf(path, fingerprint);
  for (let tries = 1; ; tries += 1) {
    try {
      const response = await send(path, { ...request, headers: { ...headers, 'Idempotency-Key': key.key } });
      markAnswered(key);
      // A saved job's name is not in the request's path.
      const written = path === '/v1/jobs' ? (response.headers.get('Location') ?? path) : path;
      // The dialog of a bulk action shows the warnings of its preview.
      if (!/^\/v1\/runs\/.*[?&]preview=true/.test(path)) recordWarning(written, warningsOf(response));
      return response;
    } catch (error) {
      const isDefinitive = !isOutcomeUnknown(error);
      if (isDefinitive) markAnswered(key);
      if (isDefinitive || tries === ATTEMPTS_MAX || !isUnexpired(key) || signal?.aborted) throw error;
      await new Promise((resolve) => setTimeout(resolve, RETRY_MS * tries));
    }
  }
}

/** Whether a failed request may still have taken effect: there was no response, or a 502, 503 or 504. */
export function isOutcomeUnknown(error: unknown): boolean {
  return !(error instanceof ApiError) || [502, 503, 504].includes(error.status);
}

const ATTEMPTS_MAX = 3;
const RETRY_MS = 500;

async function send(path: string, { method = 'GET', body, signal, headers }: Request): Promise<Response> {
  const token = storedToken();
  const response = await fetch(new URL(path.replace(/^\//, ''), ROOT), {
    method,
    headers: { ...headers, ...(token === null ? {} : { Authorization: `Bearer ${token}` }) },
    ...(body === undefined ? {} : { body: typeof body === 'string' ? body : JSON.stringify(body) }),
    ...(signal === undefined ? {} : { signal }),
  });
  if (response.ok) return response;
  const problem = (await response.json().catch(() => ({}))) as Partial<Problem>;
  throw new ApiError(response.status, problem.detail ?? `the server returned status ${response.status}`, problem);
}

export const encodeSegment = encodeURIComponent;

type QueryFields = Readonly<Record<string, string | number | null | undefined>>;

/** Builds a query string from form fields, omitting the empty ones. */
export function query(fields: QueryFields): string {
  return selection(Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== '')));
}

/** Builds the query string that selects what a write affects. Omitting an empty value would widen the write. */
export function selection(fields: QueryFields): string {
  const given = Object.entries(fields).filter(([, value]) => value !== undefined && value !== null);
  const text = new URLSearchParams(given.map(([name, value]) => [name, String(value)])).toString();
  return text === '' ? '' : `?${text}`;
}

export function warningsOf({ headers }: Response): readonly WarningFields[] {
  return readWarnings((name) => headers.get(name));
}
