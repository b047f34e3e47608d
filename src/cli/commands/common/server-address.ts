/** Parses the server address given to a client command, and formats it again for the commands that hints suggest. */
import { CodedError } from '../../../base/errors.ts';
import { percentDecoded } from '../../../base/net/percent-decode.ts';
import { redactUrl } from '../../../client/client.ts';
import { shellQuote } from '../../../jobs/options/split-words.ts';

export interface Address {
  readonly context?: string;
  readonly url?: string;
  readonly cluster?: string;
  readonly natsCreds?: string;
  readonly tokenFile?: string;
  readonly caPin?: string;
}

/** Returns this command's connection flags, each with a leading space, to append to a suggested command. */
export function connectionFlags({ context, url, cluster, natsCreds, tokenFile, caPin }: Address): string {
  const flags = [
    ['--context', context],
    ['--url', url === undefined ? undefined : redactUrl(url)],
    ['--cluster', cluster],
    ['--nats-creds', natsCreds],
    ['--token-file', tokenFile],
    ['--ca-pin', caPin],
  ];
  return flags.map(([flag, value]) => (value === undefined ? '' : ` ${flag} ${shellQuote(value)}`)).join('');
}

/** Validates the value of `--ca-pin` or `CARILLON_CA_PIN`. */
export function readCaPin(text: string | undefined): string | undefined {
  if (text === undefined || /^[0-9a-f]{64}(,[0-9a-f]{64})*$/i.test(text)) return text;
  throw new CodedError(
    'invalid',
    '--ca-pin or CARILLON_CA_PIN: not a pin; carillon cluster ca --pin KEY_FILE prints it',
  );
}

/** Adds a scheme to each bare `host:port` in a comma-separated list: `nats` for port 4222, otherwise `http`. */
export function withScheme(url: string): string {
  if (url.includes(',') && !url.includes('@')) return url.split(',').map(withScheme).join(',');
  const port = /^(?:[a-z0-9.-]+|\[[0-9a-f:]+\]):([0-9]{1,5})\/?$/i.exec(url)?.[1];
  return port === undefined ? url : `${port === '4222' ? 'nats' : 'http'}://${url}`;
}

/**
 * The web UI's address for links. A browser may not reach `servers`, such as the names of containers, so the
 * environment variables that set the links in notifications take precedence.
 */
export function webUiRoot(servers: string): string | undefined {
  const { CARILLON_PUBLIC_URL = '', CARILLON_LINK_URL = '' } = process.env;
  return firstWebUi(CARILLON_PUBLIC_URL) ?? firstWebUi(CARILLON_LINK_URL) ?? firstWebUi(servers);
}

/** The web UI of the first HTTP server in a list, without credentials. */
function firstWebUi(urls: string): string | undefined {
  const first = withScheme(urls)
    .split(/,\s*(?=\w+:\/\/)/)
    .find((url) => /^https?:/.test(url) && URL.canParse(url));
  if (first === undefined) return undefined;
  const { origin, pathname } = new URL(first);
  return `${origin}${pathname.replace(/\/+$/, '')}/ui/`;
}

/** Removes the credentials from a URL and returns them as a header, because `fetch` rejects URLs that contain them. */
export function extractBasicAuth(url: URL): Readonly<Record<string, string>> {
  const { username, password } = url;
  const login = Buffer.from(`${percentDecoded(username)}:${percentDecoded(password)}`).toString('base64');
  url.username = '';
  url.password = '';
  return username === '' ? {} : { Authorization: `Basic ${login}` };
}
