/** Identifies the caller for the audit log. A name from a proxy or from NATS overrides `Carillon-Caller`. */
import type { Caller } from '../../jobs/caller.ts';
import { decodeHeader } from '../access/people.ts';
import { CALLER_HEADER } from '../http-constants.ts';
import { parseJson } from '../json.ts';

/** Set by authenticating proxies such as oauth2-proxy, Authelia and Tailscale. */
const USER_HEADERS = ['x-forwarded-user', 'remote-user', 'x-remote-user', 'tailscale-user-login'];

export function readHttpCaller(
  headers: Readonly<Record<string, string | string[] | undefined>>,
  address: string | undefined,
): Caller {
  const header = (name: string): string => headers[name]?.toString() ?? '';
  const names = [...USER_HEADERS, CALLER_HEADER.toLowerCase()].map((name) => clean(decodeHeader(header(name))));
  return {
    door: 'http',
    ...known('name', ...names),
    ...known('address', clean(unmapped(address ?? ''))),
    ...known('behind', clean(lastHop(header('x-forwarded-for'), header('forwarded')))),
  };
}

/** A dual-stack socket reports IPv4 addresses in IPv6-mapped form. */
export function unmapped(address: string): string {
  return address.replace(/^::ffff:(?=\d+\.)/i, '');
}

/** `info` is the `Nats-Request-Info` header, which NATS adds to cross-account requests if the import has `share`. */
export function readNatsCaller(given: string | undefined, info: string | undefined): Caller {
  const { acc, user, name, host } = readInfo(info);
  return {
    door: 'nats',
    ...known('name', clean(user), clean(given), clean(name)),
    ...known('account', clean(acc)),
    ...known('address', clean(host)),
  };
}

function readInfo(info: string | undefined): Readonly<Record<string, unknown>> {
  if (info === undefined) return {};
  try {
    return Object(parseJson(Buffer.from(info)));
  } catch {
    // Not written by a NATS server.
    return {};
  }
}

/** Returns a field with the first non-empty text, if any. */
function known<Name extends string>(name: Name, ...texts: readonly string[]): { readonly [Key in Name]?: string } {
  const text = texts.find((one) => one !== '');
  return text === undefined ? {} : ({ [name]: text } as { readonly [Key in Name]: string });
}

/** The last entry comes from the directly connected proxy. Earlier ones can be forged by the client. */
function lastHop(forwardedFor: string, forwarded: string): string {
  const listed = forwardedFor.split(',').at(-1)?.trim() ?? '';
  return listed || ([...forwarded.matchAll(/(?:^|[;,\s])for="?([^";,\s]+)/gi)].at(-1)?.[1] ?? '');
}

const LENGTH_MAX = 100;

/** Limits length and strips control characters, since the text is stored and shown on terminals. */
function clean(text: unknown): string {
  if (typeof text !== 'string') return '';
  return text
    .slice(0, LENGTH_MAX)
    .replace(/[\p{C}\s]+/gu, ' ')
    .trim();
}
