/** Setting parsers return undefined for invalid input, and trim whitespace unless it may matter, as in a path. */
import { isIP } from 'node:net';
import { domainToASCII } from 'node:url';
import { parseNatsAddress } from '../../api/transports/nats-address.ts';
import { parseNatsUrl } from '../../base/net/nats-url.ts';
import { isNodeName } from '../../jobs/ids.ts';
import { parseDurationBetween, parseKeyword, parseWholeNumber } from '../../jobs/values/scalars.ts';

export function readName(text: string): string | undefined {
  const name = text.trim();
  return isNodeName(name) ? name : undefined;
}

export function readBoolean(text: string): boolean | undefined {
  const word = parseKeyword(text, ['true', 'false']);
  return word === undefined ? undefined : word === 'true';
}

/** An IPv6 host is written in brackets. An empty host (`:8080`) means all interfaces, as in Go. */
export function readAddress(text: string): { readonly host: string; readonly port: number } | undefined {
  const match = /^(?:\[([0-9a-fA-F:]+)\]|([^:\s]*)):([0-9]{1,5})$/.exec(text.trim());
  const port = Number(match?.[3]);
  const host = match?.[1] ?? match?.[2];
  return host === undefined || port > 65_535 ? undefined : { host: host || '::', port };
}

export function readReachableAddress(text: string): ReturnType<typeof readAddress> {
  const address = readAddress(text);
  return address?.port === 0 || text.trim().startsWith(':') ? undefined : address;
}

export function readTags(text: string): Readonly<Record<string, string>> | undefined {
  const tags: [string, string][] = [];
  for (const part of text.split(/[\n,]/)) {
    if (part.trim() === '') continue;
    const [name = '', ...value] = part.split('=').map((piece) => piece.trim());
    if (name === '' || value.length === 0) return undefined;
    tags.push([name, value.join('=')]);
  }
  return Object.fromEntries(tags);
}

export function readWebAddress(text: string): string | undefined {
  const address = text.trim().replace(/\/+$/, '');
  return address === '' || (/^https?:\/\//i.test(address) && URL.canParse(address)) ? address : undefined;
}

/** Accepts `env:prod` or `env=prod`, separated by newlines or commas. */
export function readDatadogTags(text: string): readonly string[] | undefined {
  const tags = text.split(/[\n,]/).flatMap((part) => part.trim() || []);
  if (tags.some((tag) => /[|#\s]/.test(tag))) return undefined;
  return tags.map((tag) => (tag.includes(':') ? tag : tag.replace('=', ':')));
}

/** URLs are separated by commas, or by newlines if they come from a list in the settings file. */
export function readNatsUrl(text: string): string | undefined {
  const url = text.replaceAll('\n', ',');
  try {
    if (url !== '') parseNatsAddress(url);
    return url;
  } catch {
    // Drop the parser's message, which could reveal a password in the URL.
    return undefined;
  }
}

/** The default port for `--join`. It is not 4222, because Debian's package starts its own `nats-server` there. */
export const JOIN_PORT = 4_280;

export function readJoin(text: string): readonly string[] | undefined {
  const hosts = hostsIn(text).map((host) => (/^([^:]+|\[.*\])$/.test(host) ? `${host}:${JOIN_PORT}` : host));
  return readPeers(hosts.join());
}

export const TLS_NAMES_MAX = 100;

/** Returns the names as a certificate needs them: in lower-case ASCII, and without brackets or a final dot. */
export function readTlsNames(text: string): readonly string[] | undefined {
  const names = hostsIn(text).map(readTlsName);
  return names.length <= TLS_NAMES_MAX && names.every((name) => name !== undefined) ? names : undefined;
}

function readTlsName(text: string): string | undefined {
  // `domainToASCII` would drop a path or the prefix length of a network.
  if (/[/\\?#%]/.test(text)) return undefined;
  const host = domainToASCII(isIP(text) === 6 ? `[${text}]` : text).replace(/^\[|[\].]$/g, '');
  return isIP(host) !== 0 || (host.length <= 253 && /^(\*\.)?[\w-]+(\.[\w-]+)*$/.test(host)) ? host : undefined;
}

function hostsIn(text: string): string[] {
  return text.split(/[\s,]+/).filter((host) => host !== '');
}

/** Returns each peer's `host:port`. The port defaults to 4222. */
export function readPeers(text: string): readonly string[] | undefined {
  const hosts = hostsIn(text);
  if (hosts.length === 0) return [];
  const { servers, user } = parseNatsUrl(hosts.map((host) => `nats://${host}`).join()) ?? { servers: undefined };
  return user === undefined && !hosts.some((host) => host.includes('/')) ? servers : undefined;
}

export function oneOf<const Value extends string>(values: readonly Value[]): (text: string) => Value | undefined {
  return (text) => parseKeyword(text, values);
}

const DIGITS_MAX = 9;

export function integer(low: number, high: number): (text: string) => number | undefined {
  return (text) => parseWholeNumber(text.trim(), low, high, DIGITS_MAX);
}

/** Returns milliseconds. Both bounds are inclusive. */
export function duration(lowMs: number, highMs: number): (text: string) => number | undefined {
  return (text) => parseDurationBetween(text, lowMs, highMs);
}
