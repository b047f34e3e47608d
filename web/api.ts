/** Calls of the public API, at the server that the page came from, with the token of whoever is signed in. */
import type { Problem } from '../src/api/rows/answers.ts';
import { readStaleness, type Staleness } from '../src/jobs/staleness.ts';
import { isKnown, keyOf, noteAnswer } from './order-keys.ts';
import { ROOT } from './root.ts';
import { tokenHere } from './sign-in.ts';

/** The server refuses a call, in its own words. */
export class Refusal extends Error {
  readonly status: number;
  readonly faults: readonly Fault[];
  readonly code: string | undefined;

  constructor(status: number, message: string, { errors = [], code }: Partial<Problem> = {}) {
    super(message);
    this.status = status;
    this.faults = errors;
    this.code = code;
  }
}

export type Fault = NonNullable<Problem['errors']>[number];

export interface Reply<Body> {
  readonly body: Body;
  /** The length of a list, all pages together. */
  readonly total: number;
  readonly warning: string | null;
  readonly node: string | null;
  /** The applied index that the answer shows; 0 if the server names none. */
  readonly index: number;
  /** Null if the data is up to date. */
  readonly staleness: Staleness | null;
}

export interface Request {
  readonly method?: string;
  readonly body?: unknown;
  readonly signal?: AbortSignal;
  readonly headers?: Readonly<Record<string, string>>;
}

export async function ask<Body>(path: string, request: Request = {}): Promise<Reply<Body>> {
  const response = await open(path, request);
  const text = await response.text();
  const { headers } = response;
  const warning = headers.get('Carillon-Warning');
  return {
    body: JSON.parse(text) as Body,
    total: Number(headers.get('X-Total-Count') ?? 0),
    warning: warning === null ? null : decodeWarning(warning),
    node: headers.get('X-Whom'),
    index: Number(headers.get('X-Carillon-Index') ?? 0),
    staleness: readStaleness((name) => headers.get(name)),
  };
}

/** The answer as it comes, for what is read while it grows. Throws a refusal for every other status than success. */
export async function open(path: string, request: Request): Promise<Response> {
  const { method = 'GET', body, headers, signal } = request;
  // A check stores nothing.
  if (method === 'GET' || path === '/v1/check') return send(path, request);
  const order = JSON.stringify([method, path, body, headers]);
  const key = keyOf(path, order);
  for (let tries = 1; ; tries += 1) {
    try {
      const response = await send(path, { ...request, headers: { ...headers, 'Idempotency-Key': key.key } });
      noteAnswer(key);
      return response;
    } catch (error) {
      const isAnswer = !isUnsure(error);
      if (isAnswer) noteAnswer(key);
      if (isAnswer || tries === TRIES_MAX || !isKnown(key) || signal?.aborted) throw error;
      await new Promise((resolve) => setTimeout(resolve, RETRY_MS * tries));
    }
  }
}

/** Whether the order may have been carried out: no answer, a server that cannot know, or a proxy that has lost its server. */
export function isUnsure(error: unknown): boolean {
  return !(error instanceof Refusal) || [502, 503, 504].includes(error.status);
}

const TRIES_MAX = 3;
const RETRY_MS = 500;

async function send(path: string, { method = 'GET', body, signal, headers }: Request): Promise<Response> {
  const token = tokenHere();
  const response = await fetch(new URL(path.replace(/^\//, ''), ROOT), {
    method,
    headers: { ...headers, ...(token === null ? {} : { Authorization: `Bearer ${token}` }) },
    ...(body === undefined ? {} : { body: typeof body === 'string' ? body : JSON.stringify(body) }),
    ...(signal === undefined ? {} : { signal }),
  });
  if (response.ok) return response;
  const problem = (await response.json().catch(() => ({}))) as Partial<Problem>;
  throw new Refusal(response.status, problem.detail ?? `the server answered ${response.status}`, problem);
}

/** A part of an address, of whatever text. */
export const part = encodeURIComponent;

/** Without the fields that ask for nothing. */
export function query(fields: Readonly<Record<string, string | number | null | undefined>>): string {
  const given = Object.entries(fields).filter(([, value]) => value !== undefined && value !== null && value !== '');
  const text = new URLSearchParams(given.map(([name, value]) => [name, String(value)])).toString();
  return text === '' ? '' : `?${text}`;
}

function decodeWarning(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    // A percent sign that was meant as one.
    return text;
  }
}
