/** HTTP requests to one server. Without a response, the outcome is unknown. */
import { randomBytes } from 'node:crypto';
import type { NodeProcess } from './node-process.ts';

/** The API token of all clusters that this process starts. */
export const ADMIN_TOKEN = randomBytes(16).toString('hex');

export interface HttpReply {
  readonly status: number;
  readonly headers: Headers;
  readonly text: string;
  readonly json: unknown;
}

export interface HttpCall {
  readonly body?: unknown;
  /** The idempotency key. */
  readonly requestId?: string;
  readonly token?: string;
  readonly timeoutMs?: number;
}

/** Longer than the 5 s for which a server waits for a leader. */
const TIMEOUT_MS = 8_000;

/** Returns undefined on a timeout or connection error. */
export async function call(
  node: Pick<NodeProcess, 'spec'>,
  method: string,
  path: string,
  { body, requestId, token = ADMIN_TOKEN, timeoutMs = TIMEOUT_MS }: HttpCall = {},
): Promise<HttpReply | undefined> {
  try {
    const response = await fetch(new URL(path, node.spec.url), {
      method,
      signal: AbortSignal.timeout(timeoutMs),
      headers: {
        Authorization: `Bearer ${token}`,
        ...(body === undefined ? {} : { 'Content-Type': 'application/json' }),
        ...(requestId === undefined ? {} : { 'Idempotency-Key': requestId }),
      },
      ...(body === undefined ? {} : { body: JSON.stringify(body) }),
    });
    const text = await response.text();
    const isJson = (response.headers.get('content-type') ?? '').includes('json');
    const { status, headers } = response;
    return { status, headers, text, json: isJson ? JSON.parse(text) : undefined };
  } catch {
    // Refused, reset or timed out: the process was killed, paused or partitioned.
    return undefined;
  }
}

export type WriteOutcome = 'done' | 'refused' | 'unknown';

/** Classifies the response to a write. `refused` guarantees that nothing was written. */
export function outcomeOf(reply: Pick<HttpReply, 'status' | 'json'> | undefined): WriteOutcome {
  if (reply === undefined) return 'unknown';
  if (reply.status < 300) return 'done';
  const { code = '' } = (reply.json ?? {}) as { readonly code?: string };
  return REFUSALS.has(code) ? 'refused' : 'unknown';
}

const REFUSALS = new Set(['no-leader', 'not-leader', 'overloaded', 'mailbox-full', 'storage-low']);
