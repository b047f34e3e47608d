import type { IncomingMessage } from 'node:http';
import { request as httpsRequest } from 'node:https';
import { isIP } from 'node:net';
import { addAbortSignal } from 'node:stream';
import { setTimeout as pause } from 'node:timers/promises';
import { atAddress } from '../base/errors.ts';
import { http } from '../base/system-http.ts';
import { ADDRESS_MS, trustedAuthorities } from '../base/system-outgoing.ts';
import { retryAfterMs } from '../base/system-retry-after.ts';
import type { Headers } from '../jobs/options/http-options.ts';
import { oneLine } from './plain-text.ts';

export interface PostRequest {
  readonly method: string;
  readonly url: URL;
  readonly headers: Headers;
  readonly body: string | Uint8Array;
}

/** Resolves where the receiver has taken it; rejects with what it said instead. */
export type SendPost = (post: PostRequest, signal: AbortSignal) => Promise<void>;

/** Resolves with the start of the answer that accepts it. */
export type AskPost = (post: PostRequest, signal: AbortSignal) => Promise<string>;

/** The receiver has answered with another status than 200 to 299. */
export class PostRefusal extends Error {
  readonly status: number;
  /** By its `Retry-After`; null: it did not say. */
  readonly pauseMs: number | null;

  constructor(text: string, status: number, pauseMs: number | null = null) {
    super(`status ${status}${text}`);
    this.status = status;
    this.pauseMs = pauseMs;
  }
}

const TOO_MANY = 429;
/** A try ends after 20 s. */
const PAUSE_MS_MAX = 10_000;
const PAUSE_MS_MIN = 50;

/** Of an answer that refuses: enough to say why. */
const REASON_BYTES = 300;
/** Limit for an answer that accepts and is read. */
const ANSWER_BYTES = 4_000;
/** Of an answer that accepts: nobody reads it, and it may never end. */
const REST_MS = 2_000;

/** If the receiver asks for a short pause, as Slack does after some messages a second, the same try goes on after it. */
export async function sendPost(post: PostRequest, signal: AbortSignal): Promise<void> {
  const response = await exchange(post, signal).catch((error: unknown) => {
    const { status = 0, pauseMs = null } = error instanceof PostRefusal ? error : {};
    if (status !== TOO_MANY || pauseMs === null || pauseMs > PAUSE_MS_MAX) throw error;
    return pause(Math.max(PAUSE_MS_MIN, pauseMs), undefined, { signal }).then(() => exchange(post, signal));
  });
  // Read on for a while: some programs stop their work if the client has gone.
  addAbortSignal(AbortSignal.timeout(REST_MS), response.resume());
}

export async function askPost(post: PostRequest, signal: AbortSignal): Promise<string> {
  return readStart(await exchange(post, signal), ANSWER_BYTES);
}

/**
 * Over a connection of its own, so that no message is lost or doubled by one that its server closes just then. It follows no
 * redirects: they would make a GET of it, which most receivers answer without having read a message.
 */
function exchange({ method, url, headers, body }: PostRequest, signal: AbortSignal): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    const options = {
      method,
      headers: headersOf(headers, body),
      signal,
      agent: false,
      autoSelectFamilyAttemptTimeout: ADDRESS_MS,
    };
    const request =
      url.protocol === 'https:'
        ? httpsRequest(url, { ...options, ...serverName(url), ca: trustedAuthorities().certificates })
        : http.request(url, options);
    const fail = (error: Error) => reject(atAddress(url.host, error));
    request.on('error', fail);
    request.on('response', (response) => {
      const { statusCode: status = 0, headers: answered } = response;
      response.on('error', fail);
      if (status >= 200 && status < 300) return resolve(response);
      if (answered.location !== undefined) {
        response.destroy();
        return reject(new PostRefusal(`: it is ${placeOf(answered.location, url)} now`, status));
      }
      readStart(response, REASON_BYTES).then((text) => {
        const reason = withoutPath(text, url);
        const pauseMs = retryAfterMs(answered['retry-after'], Date.now()) ?? null;
        reject(new PostRefusal(reason === '' ? '' : `: ${reason}`, status, pauseMs));
      }, reject);
    });
    request.end(body);
  });
}

/** The path may be a secret, and the reason is shown. */
function placeOf(location: string, url: URL): string {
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

/** Some servers repeat the path: `Cannot POST /services/…`. */
function withoutPath(text: string, { pathname }: URL): string {
  const shown = text.replace(/[^\s<>"']*\/[^\s<>"']*/g, (word) => (word.includes(pathname) ? '…' : word));
  return oneLine(shown.slice(0, REASON_BYTES));
}

/** Else Node takes the name from a `Host` header, which may be that of a virtual host without a certificate. */
function serverName({ hostname }: URL): { readonly servername?: string } {
  return isIP(hostname.replace(/^\[|\]$/g, '')) === 0 ? { servername: hostname } : {};
}

/** Of two with one name the last counts. */
function headersOf(headers: Headers, body: PostRequest['body']): Record<string, string | number> {
  const named = new Map(headers.map(([name, value]) => [name.toLowerCase(), [name, value] as const]));
  named.set('content-length', ['Content-Length', String(Buffer.byteLength(body))]);
  return Object.fromEntries(named.values());
}
