/** Sends the HTTP requests of notifications and output processors, keeping secret URL paths out of errors. */

import type { IncomingMessage } from 'node:http';
import { addAbortSignal } from 'node:stream';
import { atAddress } from '../base/errors.ts';
import { openRequest, viaProxyText } from '../base/net/system-outbound-request.ts';
import { retryAfterMs } from '../base/net/system-retry-after.ts';
import type { Headers } from '../jobs/options/http-options.ts';
import { oneLine } from './plain-text.ts';

export interface PostRequest {
  readonly method: string;
  readonly url: URL;
  readonly headers: Headers;
  readonly body: string | Uint8Array;
}

/** Resolves with the status if the receiver accepts the request, and rejects with its error otherwise. */
export type SendPost = (post: PostRequest, signal: AbortSignal) => Promise<number>;

/** Like `SendPost`, but resolves with the start of the response body. */
export type AskPost = (post: PostRequest, signal: AbortSignal) => Promise<string>;

/** The receiver responded with a status outside 200 to 299. */
export class HttpStatusError extends Error {
  readonly status: number;
  /** The delay from `Retry-After`, or null. */
  readonly pauseMs: number | null;

  constructor(text: string, status: number, pauseMs: number | null = null) {
    super(`status ${status}${text}`);
    this.status = status;
    this.pauseMs = pauseMs;
  }
}

export const RATE_LIMITED = 'OK (rate limited)';

/** The bodies with which the hosted Healthchecks ignores a ping, and what they mean. Any kind of receiver can ping it. */
const IGNORED_PINGS: ReadonlyMap<string, string> = new Map([
  ['OK (not found)', 'Healthchecks has no such check; correct the URL'],
  [RATE_LIMITED, 'Healthchecks records only five pings a minute for each check'],
]);

/** The receiver responded with status 200, but did not record the request. */
export class IgnoredPingError extends Error {
  readonly body: string;

  constructor(body: string) {
    super(`the response was "${body}": ${IGNORED_PINGS.get(body)}`);
    this.body = body;
  }
}

/** How much of an error response is read. */
const REASON_BYTES = 300;
/** How much of a successful response `askPost` reads. */
const RESPONSE_BYTES = 4_000;
/** How long an unneeded response body is drained. It may never end. */
const DRAIN_MS = 2_000;

export async function sendPost(post: PostRequest, signal: AbortSignal): Promise<number> {
  const response = await exchange(post, signal);
  // Drain the response for a while: some servers abort their work when the client disconnects.
  addAbortSignal(AbortSignal.timeout(DRAIN_MS), response.resume());
  const body = await readIgnoredPing(response);
  if (body !== undefined) throw new IgnoredPingError(body);
  return response.statusCode ?? 0;
}

/** Resolves with the body if it is one of `IGNORED_PINGS`. Does not wait for the end of any other body. */
function readIgnoredPing(response: IncomingMessage): Promise<string | undefined> {
  return new Promise((resolve) => {
    let text = '';
    const finish = (): void => {
      response.off('data', read);
      resolve(IGNORED_PINGS.has(text.trim()) ? text.trim() : undefined);
    };
    const read = (bytes: Buffer): void => {
      text += String(bytes);
      const mayMatch = [...IGNORED_PINGS.keys()].some((body) => `${body}\r\n`.startsWith(text));
      if (!mayMatch) finish();
    };
    response.on('data', read).once('close', finish);
  });
}

export async function askPost(post: PostRequest, signal: AbortSignal): Promise<string> {
  return readStart(await exchange(post, signal), RESPONSE_BYTES);
}

/**
 * Uses a new connection, so that a server closing an idle one cannot lose or duplicate a notification. Redirects are
 * not followed: they would turn the request into a GET, which most receivers acknowledge without reading it.
 */
function exchange({ method, url, headers, body }: PostRequest, signal: AbortSignal): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    const request = openRequest(url, { method, headers: headersOf(headers, body), signal });
    const fail = (error: Error) => reject(atAddress(url.host, error));
    request.on('error', fail);
    request.on('response', (response) => {
      const { statusCode: status = 0, headers: responseHeaders } = response;
      response.on('error', fail);
      if (status >= 200 && status < 300) return resolve(response);
      if (responseHeaders.location !== undefined) {
        response.destroy();
        return reject(new HttpStatusError(`: it is ${describeRedirect(responseHeaders.location, url)} now`, status));
      }
      readStart(response, REASON_BYTES).then((text) => {
        const reason = withoutPath(text, url);
        const pauseMs = retryAfterMs(responseHeaders['retry-after'], Date.now()) ?? null;
        reject(new HttpStatusError(`${viaProxyText(url)}${reason === '' ? '' : `: ${reason}`}`, status, pauseMs));
      }, reject);
    });
    request.end(body);
  });
}

/** Describes a redirect target without its path, which may be a secret. */
function describeRedirect(location: string, url: URL): string {
  const { origin = 'elsewhere' } = URL.canParse(location, url.href) ? new URL(location, url) : {};
  return origin === url.origin ? 'at another path' : `at ${origin}`;
}

async function readStart(response: IncomingMessage, bytesMax: number): Promise<string> {
  let text = '';
  for await (const bytes of response) {
    text += String(bytes);
    if (text.length >= bytesMax) break;
  }
  return text;
}

/** Hides the URL path, which may be a secret, if the server echoes it: `Cannot POST /services/…`. */
function withoutPath(text: string, { pathname }: URL): string {
  const shown = text.replace(/[^\s<>"']*\/[^\s<>"']*/g, (word) => (word.includes(pathname) ? '…' : word));
  return oneLine(shown.slice(0, REASON_BYTES));
}

/** The last of several headers with the same name wins. */
function headersOf(headers: Headers, body: PostRequest['body']): Record<string, string | number> {
  const named = new Map(headers.map(([name, value]) => [name.toLowerCase(), [name, value] as const]));
  named.set('content-length', ['Content-Length', String(Buffer.byteLength(body))]);
  return Object.fromEntries(named.values());
}
