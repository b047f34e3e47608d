/** Redirect handling. It matches Go's HTTP client, because jobs migrated from Dkron rely on that. */
import { MASK, MASKED_CHARACTERS_MIN } from '../../base/text/mask.ts';
import type { HttpOptions } from '../../jobs/options/http-options.ts';

export type Hop = Pick<HttpOptions, 'method' | 'url' | 'headers' | 'body'>;

export type Next =
  | { readonly type: 'ask'; readonly ask: Hop }
  /** This response is final. */
  | { readonly type: 'answer' }
  /** `cause` replaces a `text` that may contain secrets in the attempt's reason. */
  | { readonly type: 'fault'; readonly text: string; readonly cause?: string };

/** Maximum requests per attempt, including the first. */
export const HOPS_MAX = 10;

/** Decides what follows a response. `hops` counts the requests made, including `hop`. `first` is the original URL. */
export function nextHop(hop: Hop, first: URL, hops: number, status: number, location: string | undefined): Next {
  if (!REDIRECTS.has(status) || location === undefined || location === '') return { type: 'answer' };
  if (hops >= HOPS_MAX) return { type: 'fault', text: `stopped after ${HOPS_MAX} requests: too many redirects` };
  // Node decodes headers as Latin-1, but servers send unescaped UTF-8.
  const target = location.replace(/[\xc2-\xf4][\x80-\xbf]+/g, (bytes) => Buffer.from(bytes, 'latin1').toString());
  const url = URL.canParse(target, hop.url.href) ? new URL(target, hop.url) : undefined;
  if (url === undefined || (url.protocol !== 'http:' && url.protocol !== 'https:')) {
    return {
      type: 'fault',
      text: `was redirected to ${JSON.stringify(location.slice(0, 200))}, which is not an HTTP URL`,
      cause: 'the redirect is not to an HTTP URL',
    };
  }
  // A relative location inherits the credentials by itself, but an absolute one does not.
  if (url.origin === hop.url.origin && url.username + url.password === '') {
    url.username = hop.url.username;
    url.password = hop.url.password;
  }
  const keepsBody = REDIRECTS_WITH_BODY.has(status);
  const method = keepsBody || hop.method === 'HEAD' ? hop.method : 'GET';
  // Headers are copied from the previous request, so one that was dropped stays dropped.
  const headers = hop.headers.filter(([header]) => {
    const name = header.toLowerCase();
    if (name === 'host') return url.host === hop.url.host;
    if (BODY_HEADERS.has(name)) return keepsBody;
    return !SENSITIVE_HEADERS.has(name) || isWithin(url.hostname, first.hostname);
  });
  return { type: 'ask', ask: { method, url, headers, body: keepsBody ? hop.body : '' } };
}

/** Explains why a redirect from `hop` to `url` is not followed. `first` is the job's URL. */
export function refusedRedirectReason({ method }: Hop, status: number, url: URL, first: URL): string {
  return (
    `a ${status} redirect to ${locationText(url, first)} would turn ${method} into GET; ` +
    'set url to the new location, have the server respond with 307 or 308, or set redirectToGet to true'
  );
}

/** Includes only the origin, because the rest of a URL may be secret. */
export function redirectNote(first: Hop, last: Hop, redirects: number): string {
  const change = first.method === last.method ? '' : `, which turned ${first.method} into ${last.method}`;
  return `followed ${redirects === 1 ? 'a redirect' : `${redirects} redirects`} to ${last.url.origin}${change}`;
}

/**
 * Omits the credentials and the query, and masks path segments that repeat a part of the job's URL. That URL may be a
 * secret as a whole, which the attempt's mask no longer recognises once a redirect has changed it.
 */
function locationText({ origin, pathname }: URL, first: URL): string {
  if (pathname.length > PATH_CHARACTERS_MAX) return `${origin}/…`;
  // The server may have changed the letter case or the encoding.
  const normalise = (text: string): string => text.toLowerCase().replace(/%..|[^a-z0-9]/g, '');
  const parts = [first.username, first.password, ...(first.pathname + first.search).split(/[/?&=]/)]
    .filter((part) => part.length >= MASKED_CHARACTERS_MIN)
    .map(normalise);
  const isRepeated = (segment: string): boolean => parts.some((part) => normalise(segment).includes(part));
  return origin + pathname.replace(/[^/]+/g, (segment) => (isRepeated(segment) ? MASK : segment));
}

/** True for read-only methods, which are safe to resend when delivery is uncertain. */
export function isSafeMethod({ method }: Hop): boolean {
  return SAFE_METHODS.has(method.toUpperCase());
}

/** True for the same host or a subdomain, on any port. */
function isWithin(host: string, parent: string): boolean {
  return host === parent || host.endsWith(`.${parent}`);
}

const PATH_CHARACTERS_MAX = 200;
const REDIRECTS: ReadonlySet<number> = new Set([301, 302, 303, 307, 308]);
const REDIRECTS_WITH_BODY: ReadonlySet<number> = new Set([307, 308]);
const SAFE_METHODS: ReadonlySet<string> = new Set(['GET', 'HEAD', 'OPTIONS', 'TRACE']);
const SENSITIVE_HEADERS: ReadonlySet<string> = new Set([
  'authorization',
  'cookie',
  'cookie2',
  'proxy-authenticate',
  'proxy-authorization',
  'www-authenticate',
]);
const BODY_HEADERS: ReadonlySet<string> = new Set([
  'content-encoding',
  'content-language',
  'content-length',
  'content-location',
  'content-type',
  'transfer-encoding',
]);
