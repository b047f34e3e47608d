import { percentDecoded } from './percent-decode.ts';

export interface NatsUrl {
  /** `host:port` of each server. */
  readonly servers: readonly string[];
  readonly user?: string;
  readonly password?: string;
  readonly token?: string;
  /** If present, TLS is required. */
  readonly tls?: Readonly<Record<string, never>>;
}

/**
 * Parses a comma-separated list of `nats://[token@|user:pass@]host[:port]`; `tls://` requires TLS. The first
 * credentials apply to all servers. Returns undefined if the text is invalid.
 */
export function parseNatsUrl(text: string): NatsUrl | undefined {
  const servers: string[] = [];
  let user = '';
  let pass = '';
  let isTls = false;
  for (const part of text.split(',')) {
    const url = URL.canParse(part.trim()) ? new URL(part.trim()) : undefined;
    if (url === undefined || (url.protocol !== 'nats:' && url.protocol !== 'tls:') || url.hostname === '')
      return undefined;
    if (url.protocol === 'tls:') isTls = true;
    if (user === '' && url.username !== '') {
      user = percentDecoded(url.username);
      pass = percentDecoded(url.password);
    }
    servers.push(`${url.hostname}:${url.port === '' ? '4222' : url.port}`);
  }
  const endpoint = { servers, ...(isTls ? { tls: {} } : {}) };
  if (user === '') return endpoint;
  return pass === '' ? { ...endpoint, token: user } : { ...endpoint, user, password: pass };
}
