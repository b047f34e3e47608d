/** The outbound proxy of this thread. A node sets it from its settings; other processes read `CARILLON_PROXY`. */
import { CodedError, type ValidationError } from '../errors.ts';
import type { Log } from '../telemetry.ts';
import { percentDecoded } from './percent-decode.ts';
import { parseBypass } from './system-proxy-bypass.ts';

export interface ProxySettings {
  /** A URL, `env`, or '' for no proxy. May contain a password: never show it. */
  readonly proxy: string;
  readonly proxyBypass: string;
}

export interface ProxyServer {
  /** Has no credentials, so it can be shown. */
  readonly url: URL;
  /** `Proxy-Authorization`, if there are credentials. */
  readonly headers: Readonly<Record<string, string>>;
}

export interface ProxyConfig {
  /** The proxy for each protocol; null for direct connections. */
  readonly http: ProxyServer | null;
  readonly https: ProxyServer | null;
  readonly isBypassed: (url: URL) => boolean;
  /** The configuration must not be used if there are errors. */
  readonly faults: readonly ValidationError[];
  readonly warnings: readonly string[];
}

type Environment = Readonly<Record<string, string | undefined>>;

export const PROXY_SYNTAX = 'http://[USER:PASSWORD@]HOST:PORT, the same with https://, or env';
export const BYPASS_SYNTAX = 'domains and IP addresses with an optional :PORT, CIDR ranges, or *, separated by commas';

let current: ProxyConfig | null = null;

export function setProxy(config: ProxyConfig): void {
  current = config;
}

/** Throws `invalid` if the configuration comes from invalid environment variables. */
export function currentProxy(): ProxyConfig {
  const { CARILLON_PROXY: proxy = '', CARILLON_PROXY_BYPASS: proxyBypass = '' } = process.env;
  current ??= readProxyConfig({ proxy, proxyBypass }, process.env);
  const [fault] = current.faults;
  if (fault === undefined) return current;
  const variable = fault.field === 'proxy' ? 'CARILLON_PROXY' : 'CARILLON_PROXY_BYPASS';
  throw new CodedError('invalid', `${variable} ${fault.message}; allowed: ${fault.allowed}`);
}

/** Returns null if `url` is reached directly. */
export function proxyFor(url: URL): ProxyServer | null {
  const { http, https, isBypassed } = currentProxy();
  const server = url.protocol === 'https:' ? https : http;
  return server === null || isBypassed(url) ? null : server;
}

/** Logs the proxies in use, if there are any. Their URLs have no credentials. */
export function logProxy(log: Pick<Log, 'info'>): void {
  const { http, https } = currentProxy();
  if (http === null && https === null) return;
  log.info('outbound requests use a proxy', {
    http: http?.url.origin ?? 'direct',
    https: https?.url.origin ?? 'direct',
  });
}

export function readProxyConfig({ proxy, proxyBypass }: ProxySettings, environment: Environment): ProxyConfig {
  const faults = new Map<string, ValidationError>();
  const reject = (field: string, message: string, allowed: string): null => {
    faults.set(message, { field, value: undefined, allowed, message });
    return null;
  };
  const isFromEnvironment = proxy.trim().toLowerCase() === 'env';
  const variable = (...names: readonly string[]): string =>
    names.flatMap((name) => [name, name.toUpperCase()]).find((name) => environment[name]?.trim()) ?? '';
  const serverFor = (protocol: string): ProxyServer | null => {
    const name = variable(`${protocol}_proxy`, 'all_proxy');
    const text = (isFromEnvironment ? (environment[name] ?? '') : proxy).trim();
    const server = text === '' ? null : parseProxyUrl(text);
    if (typeof server !== 'string') return server;
    return reject('proxy', isFromEnvironment ? `is env, but ${name} ${server}` : server, PROXY_SYNTAX);
  };
  const [http, https] = [serverFor('http'), serverFor('https')];
  const { invalid } = parseBypass(proxyBypass);
  if (invalid.length > 0) reject('proxy-bypass', `has invalid entries: ${listed(invalid)}`, BYPASS_SYNTAX);
  const inherited = isFromEnvironment ? (environment[variable('no_proxy')] ?? '') : '';
  const bypass = parseBypass(`${proxyBypass},${inherited}`);
  const warnings = [
    // Not an error, because the list may have been written for another program.
    ...(bypass.invalid.length > 0 ? [`ignoring invalid entries in NO_PROXY: ${listed(bypass.invalid)}`] : []),
    ...(isFromEnvironment && (http ?? https) === null
      ? ['proxy is env, but HTTPS_PROXY, HTTP_PROXY and ALL_PROXY are not set: connecting directly']
      : []),
  ];
  return { http, https, isBypassed: bypass.matches, faults: [...faults.values()], warnings };
}

/** A proxy URL may have been pasted into the wrong setting. */
function listed(entries: readonly string[]): string {
  return entries.map((entry) => entry.replace(/.*@/, '…@')).join(', ');
}

/** Returns the reason if the URL is invalid, without quoting it. The password needs no percent-encoding. */
function parseProxyUrl(text: string): ProxyServer | string {
  const [, scheme, login = '', address = ''] = /^(?:([a-z][a-z\d]*):\/\/)?(?:(.*)@)?(.*)$/is.exec(text) ?? [];
  if (!/^https?$/i.test(scheme ?? 'http')) return 'is not an HTTP or HTTPS proxy';
  const origin = `${scheme ?? 'http'}://${address}`;
  // A bare word, such as `true` or `none`, is more likely a mistake than a host name.
  if (!URL.canParse(origin) || (scheme === undefined && !/[.:]/.test(address))) return 'is not a valid proxy URL';
  const url = new URL(origin);
  if (url.href !== `${url.origin}/`) return 'has a path (PAC files are not supported)';
  const pair = percentDecoded(login.includes(':') ? login : `${login}:`);
  const headers = login === '' ? {} : { 'Proxy-Authorization': `Basic ${Buffer.from(pair).toString('base64')}` };
  return { url, headers };
}
