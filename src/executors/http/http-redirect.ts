/**
 * Decides whether a redirect is followed, and with which request. By default it must lead to the same resource, because
 * a login page responds with 200 too.
 */
import type { HttpOptions } from '../../jobs/options/http-options.ts';
import { includesStatus } from '../../jobs/options/status-codes.ts';
import { containsSecret, isSecretHeader, locationText, repeatsSecret } from './http-secrets.ts';

export type Hop = Pick<HttpOptions, 'method' | 'url' | 'headers' | 'body'>;

/** The job's own options, and the values of the secrets in them. */
export interface RedirectRules
  extends Pick<HttpOptions, 'url' | 'codesExpected' | 'followsAllRedirects' | 'bodyPattern'> {
  readonly secrets: readonly string[];
}

export type Next =
  | { readonly type: 'ask'; readonly ask: Hop }
  /** This response is final. */
  | { readonly type: 'answer' }
  /** The job does not allow this redirect. */
  | { readonly type: 'refusal'; readonly reason: string }
  /** `cause` replaces a `text` that may contain secrets in the attempt's reason. */
  | { readonly type: 'fault'; readonly text: string; readonly cause?: string };

/** Maximum requests per attempt, including the first. */
export const HOPS_MAX = 10;

/** Decides what follows a response. `hops` counts the requests made, including `hop`. */
export function nextHop(hop: Hop, rules: RedirectRules, hops: number, status: number, location?: string): Next {
  if (!REDIRECTS.has(status) || location === undefined || location === '') return { type: 'answer' };
  const isExpected = includesStatus(rules.codesExpected, status);
  const url = resolveLocation(location, hop.url);
  if (url === undefined) {
    const text = `was redirected to ${JSON.stringify(location.slice(0, 200))}, which is not an HTTP URL`;
    return isExpected ? { type: 'answer' } : { type: 'fault', text, cause: 'the redirect is not to an HTTP URL' };
  }
  const ask = redirectedRequest(hop, rules, status, url);
  const refusal = (why: string): Next => ({
    type: 'refusal',
    reason: `a ${status} redirect to ${locationText(url, rules.url)} ${why}`,
  });
  const objection = objectionTo(hop, ask, rules, status);
  if (objection !== undefined) {
    const remedies = `correct url, add ${status} to expectCode, or set redirectToGet to true`;
    return isExpected ? { type: 'answer' } : refusal(`${objection}; ${remedies}`);
  }
  const { url: first, secrets } = rules;
  if (!keepsOrigin(first, url) && (containsSecret(ask.body, secrets) || repeatsSecret(url, first, secrets)))
    return refusal('would send a secret to another origin; correct url');
  if (hops >= HOPS_MAX) return { type: 'fault', text: `stopped after ${HOPS_MAX} requests: too many redirects` };
  return { type: 'ask', ask };
}

/** Includes only the origin, because the rest of a URL may be secret. */
export function redirectNote(first: Hop, last: Hop, redirects: number): string {
  const change = first.method === last.method ? '' : `, which turned ${first.method} into ${last.method}`;
  const withheld = withheldHeaders(first, last).join(', ');
  const count = redirects === 1 ? 'a redirect' : `${redirects} redirects`;
  return `followed ${count} to ${last.url.origin}${change}${withheld === '' ? '' : `, without ${withheld}`}`;
}

/** True for read-only methods, which are safe to resend when delivery is uncertain. */
export function isSafeMethod({ method }: Hop): boolean {
  return SAFE_METHODS.has(method.toUpperCase());
}

/** Returns undefined unless the location is an HTTP URL. */
function resolveLocation(location: string, base: URL): URL | undefined {
  // Node decodes headers as Latin-1, but servers send unescaped UTF-8.
  const target = location.replace(/[\xc2-\xf4][\x80-\xbf]+/g, (bytes) => Buffer.from(bytes, 'latin1').toString());
  const url = URL.parse(target, base.href);
  if (url === null || (url.protocol !== 'http:' && url.protocol !== 'https:')) return undefined;
  // A relative location inherits the credentials by itself, but an absolute one does not.
  if (keepsOrigin(base, url) && url.username + url.password === '') {
    url.username = base.username;
    url.password = base.password;
  }
  return url;
}

function redirectedRequest(hop: Hop, { url: first, secrets }: RedirectRules, status: number, url: URL): Hop {
  const keepsBody = REDIRECTS_WITH_BODY.has(status);
  const method = keepsBody || hop.method === 'HEAD' ? hop.method : 'GET';
  // Headers are copied from the previous request, so one that was dropped stays dropped.
  const headers = hop.headers.filter((header) => {
    const name = header[0].toLowerCase();
    if (name === 'host') return url.host === hop.url.host;
    if (BODY_HEADERS.has(name) && !keepsBody) return false;
    return keepsOrigin(first, url) || !isSecretHeader(header, secrets);
  });
  return { method, url, headers, body: keepsBody ? hop.body : '' };
}

/** Returns undefined if the job allows the redirect from `hop` to `next`. */
function objectionTo(hop: Hop, next: Hop, rules: RedirectRules, status: number): string | undefined {
  if (rules.followsAllRedirects) return undefined;
  const isWhole = next.method === hop.method && next.body === hop.body;
  // A 303 confirms that the request was processed, and points to its result.
  if (!isWhole && status !== 303)
    return next.method === hop.method ? 'would drop the body' : `would turn ${hop.method} into GET`;
  // `expectBody` tells the wanted page from any other.
  if (rules.bodyPattern !== null) return undefined;
  const keepsCredentials = withheldHeaders(hop, next).length === 0 && next.url.username === hop.url.username;
  return isWhole && keepsCredentials && isSameResource(hop.url, next.url) ? undefined : 'was not followed';
}

/** Returns the names of the headers that were dropped as secret. */
function withheldHeaders(from: Hop, to: Hop): readonly string[] {
  const names = from.headers.filter((header) => !to.headers.includes(header)).map(([name]) => name);
  return names.filter((name) => name.toLowerCase() !== 'host' && !BODY_HEADERS.has(name.toLowerCase()));
}

/** True if the URLs differ at most by a trailing slash and an upgrade to HTTPS. */
function isSameResource(from: URL, to: URL): boolean {
  const pathOf = ({ pathname, searchParams }: URL): string => `${pathname.replace(/\/$/, '')}?${searchParams}`;
  return (from.origin === to.origin || isUpgrade(from, to)) && pathOf(from) === pathOf(to);
}

/** An upgrade from port 80 to 443 reaches the same server, whereas any other port may belong to someone else. */
function keepsOrigin(from: URL, to: URL): boolean {
  return from.origin === to.origin || (isUpgrade(from, to) && from.port + to.port === '');
}

function isUpgrade(from: URL, to: URL): boolean {
  return from.protocol === 'http:' && to.protocol === 'https:' && from.hostname === to.hostname;
}

const REDIRECTS: ReadonlySet<number> = new Set([301, 302, 303, 307, 308]);
const REDIRECTS_WITH_BODY: ReadonlySet<number> = new Set([307, 308]);
const SAFE_METHODS: ReadonlySet<string> = new Set(['GET', 'HEAD', 'OPTIONS', 'TRACE']);
const BODY_HEADERS: ReadonlySet<string> = new Set([
  'content-encoding',
  'content-language',
  'content-length',
  'content-location',
  'content-type',
  'transfer-encoding',
]);
