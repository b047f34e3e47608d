import { readFileSync, statSync } from 'node:fs';
import { isIP } from 'node:net';
import { checkServerIdentity, type PeerCertificate } from 'node:tls';
import {
  type ConnectionOptions,
  credsAuthenticator,
  nkeyAuthenticator,
  type Server,
  usernamePasswordAuthenticator,
} from 'nats';
import { decodeText } from '../../base/text/decode.ts';
import { isSignedBy } from '../tls/cluster-ca.ts';
import { BusyServers } from './reconnect-backoff.ts';

/** NATS addresses and credentials. Plain data, so that it can be passed to another thread. */
export interface NatsEndpoint {
  /** `host:port` of each configured server. The client discovers the others. */
  readonly servers: readonly string[];
  /** The server to dial first. By default, the order is random. */
  readonly first?: string;
  /** Connect only to this server. Its certificate may still be for any of `servers`. */
  readonly only?: string;
  /** The servers are the built-in NATS, whose reloads refuse unfinished logins. */
  readonly isBuiltIn?: true;
  readonly user?: string;
  readonly password?: string;
  /** The file that the password came from. Reread at each dial, to pick up a rotated password. */
  readonly passwordFile?: string;
  readonly token?: string;
  /** Returns an agent's private NKey, for each dial. Not plain data, but an agent has only one thread. */
  readonly nkeySeed?: () => string;
  /** The content of a credentials file. */
  readonly creds?: Uint8Array;
  /** The path of the credentials file. Reread at each dial. */
  readonly credsFile?: string;
  /** If present, TLS is required unless `isOptional`. The PEM files are reread at each dial, to pick up renewed certificates. */
  readonly tls?: {
    /** Cluster CAs in PEM, instead of `caFile`. They sign only servers, so the host name is not checked. */
    readonly ca?: readonly string[];
    /** Use TLS only if the server offers it. A server that requires it may also have a certificate of a system CA. */
    readonly isOptional?: boolean;
    /** The CA of the server's certificate. Default: the system's CAs. */
    readonly caFile?: string;
    readonly certFile?: string;
    readonly keyFile?: string;
  };
}

/** Replaces a connection's servers. With `first`, it also reconnects, unless it is connected there. */
export type NatsSteering = Pick<NatsEndpoint, 'servers' | 'first'>;

/** Returns the host of `host:port`, without the brackets of an IPv6 address. */
export function hostOf(address: string): string {
  return address.replace(/:\d+$/, '').replace(/^\[|\]$/g, '');
}

/** Returns client options that reconnect indefinitely. `name` is the connection name that NATS shows. */
export function clientOptions(endpoint: NatsEndpoint, name: string, busy = new BusyServers()): ConnectionOptions {
  const { servers, user, password = '', passwordFile, token, nkeySeed, creds, credsFile, tls } = endpoint;
  const readPassword = (): string => readTextFile(passwordFile)?.replace(/[\r\n]+$/, '') ?? password;
  return {
    servers: [...servers],
    name,
    timeout: DIAL_MS,
    ...(endpoint.only === undefined ? {} : { ignoreClusterUpdates: true }),
    // Keep retrying: an operator may fix the credentials.
    ignoreAuthErrorAbort: true,
    maxReconnectAttempts: -1,
    // Try the server that was just lost last: if it is stalled, dialling it costs a full timeout.
    reconnectToServer(known) {
      const nowMs = performance.now();
      const waitMs = ({ listen }: Server): number => busy.waitMs(listen, nowMs);
      const [server] = [...known].sort(
        (left, right) => waitMs(left) - waitMs(right) || lastDialMs(left) - lastDialMs(right),
      );
      if (server === undefined) return null;
      const delay = waitMs(server);
      return delay === 0 ? server : { server, delay };
    },
    ...(user === undefined ? {} : { authenticator: usernamePasswordAuthenticator(user, readPassword) }),
    ...(token === undefined ? {} : { token }),
    ...(nkeySeed === undefined ? {} : { authenticator: nkeyAuthenticator(() => Buffer.from(nkeySeed())) }),
    ...(creds === undefined
      ? {}
      : { authenticator: credsAuthenticator(() => bytesOf(readTextFile(credsFile)) ?? creds) }),
    ...(tls === undefined ? {} : { tls: tlsOptions(tls, servers) }),
  };
}

/** Returns undefined unless the path is a readable regular file. A pipe was consumed at start-up and would block. */
function readTextFile(path: string | undefined): string | undefined {
  try {
    return path !== undefined && statSync(path).isFile() ? decodeText(readFileSync(path), path) : undefined;
  } catch {
    return undefined;
  }
}

function bytesOf(text: string | undefined): Uint8Array | undefined {
  return text === undefined ? undefined : new TextEncoder().encode(text);
}

/**
 * Returns the wall time of the last dial. A server that NATS advertised but that never connected may be unreachable, for
 * example inside a container network, so it is tried only when all others have just been dialled.
 */
function lastDialMs({ lastConnect, gossiped, didConnect }: Server): number {
  return gossiped && !didConnect ? Math.max(lastConnect, Date.now() - JUST_NOW_MS) : lastConnect;
}

/**
 * When dialling an IP address, Node checks the certificate against the address. NATS may have advertised that address,
 * so accept a certificate for any configured server.
 */
export function tlsOptions(
  tls: NonNullable<NatsEndpoint['tls']>,
  servers: readonly string[],
): NonNullable<ConnectionOptions['tls']> {
  const { ca, ...files } = tls;
  const given = servers.map(hostOf);
  const check = (host: string, certificate: PeerCertificate): Error | undefined => {
    if (ca !== undefined && isSignedBy(certificate.raw, ca)) return undefined;
    const error = checkServerIdentity(host, certificate);
    if (error === undefined || (host !== 'localhost' && isIP(host) === 0)) return error;
    return given.some((name) => checkServerIdentity(name, certificate) === undefined) ? undefined : error;
  };
  // `NatsSocket` passes all options on to Node, although the library's types list only some.
  const options = { ...files, ...{ checkServerIdentity: check } };
  // The built-in NATS always sends INFO before the handshake.
  return ca === undefined ? options : { ...options, ca: ca.join('\n'), handshakeFirst: false };
}

export const DIAL_MS = 3_000;
const JUST_NOW_MS = 1_000;
