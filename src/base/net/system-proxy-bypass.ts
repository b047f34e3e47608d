/** Decides which hosts are reached without the proxy, from a list in the usual `NO_PROXY` syntax. */
import { BlockList, isIP } from 'node:net';

export interface Bypass {
  readonly matches: (url: URL) => boolean;
  /** Entries that could not be parsed and match nothing. */
  readonly invalid: readonly string[];
}

type HostTest = (host: string) => boolean;

/** A proxy would resolve these to its own machine or network link, so they are always direct, as in browsers. */
const LOOPBACK = ['localhost', '127.0.0.0/8', '::1', '0.0.0.0', '::'];
const LINK_LOCAL = ['169.254.0.0/16', 'fe80::/10'];
/** Chromium's notation for sending loopback requests to the proxy too. */
const PROXY_LOOPBACK = '<-loopback>';

/** Host names are never resolved: behind a proxy, DNS often knows only internal names. */
export function parseBypass(list: string): Bypass {
  const given: readonly string[] = list.toLowerCase().match(/[^\s,;"']+/g) ?? [];
  const entries = [...LINK_LOCAL, ...(given.includes(PROXY_LOOPBACK) ? [] : LOOPBACK), ...given];
  const rules = entries.filter((entry) => entry !== PROXY_LOOPBACK).map(parseEntry);
  return {
    matches(url) {
      const host = bareHost(url).replace(/\.$/, '');
      return rules.some(({ test, port }) => (port === null || port === portOf(url)) && test?.(host));
    },
    invalid: rules.filter(({ test }) => test === null).map(({ entry }) => entry),
  };
}

/** The host name without the brackets of an IPv6 address. */
export function bareHost({ hostname }: URL): string {
  return hostname.replace(/^\[|\]$/g, '');
}

export function portOf({ port, protocol }: URL): number {
  return Number(port || (protocol === 'https:' ? 443 : 80));
}

function parseEntry(entry: string): { entry: string; test: HostTest | null; port: number | null } {
  const text = entry.replace(/^https?:\/\/|\/$/g, '');
  // An IPv6 address has a port only if it is in brackets.
  const [, host = text, port] = /^(\[.*\]|[^:]*):(\d+)$/.exec(text) ?? [];
  const test = Number(port) > 65_535 ? null : parseHost(host.replace(/^\[(.*)\]/, '$1'));
  return { entry, test, port: port === undefined ? null : Number(port) };
}

function parseHost(pattern: string): HostTest | null {
  if (pattern === '*') return () => true;
  if (pattern === '<local>') return (host) => !/[.:]/.test(host);
  // `10.*`, `192.168.*.*` or `192.168.`
  const octets = /^((?:\d+\.){1,3})(?:\*(?:\.\*)*)?$/.exec(pattern)?.[1]?.split('.').slice(0, -1);
  if (octets !== undefined) return subnet([...octets, 0, 0, 0].slice(0, 4).join('.'), 8 * octets.length);
  const [, address = pattern, bits] = /^(.*)\/(\d+)$/.exec(pattern) ?? [];
  if (isIP(address) !== 0) return subnet(address, bits === undefined ? undefined : Number(bits));
  const name = pattern.replace(/^\*?\.?|\.$/g, '');
  if (!/^[\p{L}\p{M}\d_.-]+$/u.test(name) || !URL.canParse(`http://${name}`)) return null;
  // Converts an international name to Punycode.
  const domain = new URL(`http://${name}`).hostname;
  return isIP(domain) === 0 ? (host) => host === domain || host.endsWith(`.${domain}`) : null;
}

function subnet(address: string, bits?: number): HostTest | null {
  const bitsMax = isIP(address) === 4 ? 32 : 128;
  if (isIP(address) === 0 || (bits ?? 0) > bitsMax) return null;
  const familyOf = (ip: string) => (isIP(ip) === 4 ? 'ipv4' : 'ipv6');
  const range = new BlockList();
  range.addSubnet(address, bits ?? bitsMax, familyOf(address));
  return (host) => isIP(host) !== 0 && range.check(host, familyOf(host));
}
