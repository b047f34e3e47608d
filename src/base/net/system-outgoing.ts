/** Timeouts and trusted CAs for outgoing connections, chosen to reach the same servers as curl and Go do. */
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import type { SecureContext } from 'node:tls';
import { messageOf } from '../errors.ts';

/**
 * How long to try one address of a host before the next. Node's default of 250 ms is too short for another continent,
 * and a lost SYN is retransmitted after 1 s and 3 s.
 */
export const CONNECT_ATTEMPT_MS = 4_000;

/**
 * Idle time before a TCP keep-alive probe, as in Go. Gateways drop connections that are idle for minutes, even if the
 * server is still working on the response.
 */
export const KEEP_ALIVE_PROBE_MS = 15_000;

export interface TrustedCas {
  /** Changes whenever the files change. */
  readonly stamp: string;
  /** PEM certificates, without duplicates. */
  readonly certificates: string[];
}

let cached: TrustedCas = { stamp: '', certificates: [] };

/**
 * Returns the CAs that TLS clients trust: Node's bundled ones and the system's, which may include a company's own.
 * `SSL_CERT_FILE` and `SSL_CERT_DIR` set the system locations, as for curl and Go. Changed files are reread.
 */
export function trustedCas(): TrustedCas {
  const paths = trustedPaths();
  const stamp = paths.map((path) => `${path} ${fileStamp(path)}`).join('\n');
  if (cached.certificates.length > 0 && cached.stamp === stamp) return cached;
  // Load TLS lazily, since most commands do not need it.
  const { rootCertificates } = process.getBuiltinModule('node:tls');
  const texts = [...rootCertificates, ...paths.flatMap(textsIn)];
  // Normalise before deduplicating: most certificates are in both lists, with different line lengths.
  const bodies = texts.flatMap((text) =>
    [...text.matchAll(CERTIFICATE)].map(([, body = '']) => body.replace(/\s+/g, '')),
  );
  const certificates = [...new Set(bodies)].map((body) =>
    ['-----BEGIN CERTIFICATE-----', ...(body.match(/.{1,64}/g) ?? []), '-----END CERTIFICATE-----'].join('\n'),
  );
  cached = { stamp, certificates };
  return cached;
}

const contexts = new WeakMap<TrustedCas, SecureContext>();

/** The shared TLS context for `trustedCas`. Given only `ca`, Node spends about 30 ms parsing them for each connection. */
export function trustedContext(): SecureContext {
  const cas = trustedCas();
  const context =
    contexts.get(cas) ?? process.getBuiltinModule('node:tls').createSecureContext({ ca: cas.certificates });
  contexts.set(cas, context);
  return context;
}

/** Returns a string that changes with the file or a directory's listing; '' if the path does not exist. */
export function fileStamp(path: string): string {
  const stat = statSync(path, { throwIfNoEntry: false });
  return stat === undefined ? '' : `${stat.ino} ${stat.size} ${stat.mtimeMs}`;
}

/** Returns the path of the system's CA bundle, or '' if there is none. */
export function trustedFile({ SSL_CERT_FILE }: NodeJS.ProcessEnv): string {
  return SSL_CERT_FILE || (BUNDLES.find((path) => fileStamp(path) !== '') ?? '');
}

function trustedPaths(): readonly string[] {
  const { SSL_CERT_DIR: folders, NODE_EXTRA_CA_CERTS: extra } = process.env;
  return [trustedFile(process.env), extra ?? '', ...(folders ?? '').split(':')].filter((path) => path !== '');
}

/** Warns of an unreadable path, since the resulting TLS errors would not reveal the cause. */
function textsIn(path: string): readonly string[] {
  try {
    if (!statSync(path).isDirectory()) return [readFileSync(path, 'latin1')];
    const files = readdirSync(path).map((name) => join(path, name));
    return files.filter((file) => statSync(file, { throwIfNoEntry: false })?.isFile()).flatMap(textsIn);
  } catch (error) {
    process.emitWarning(`the certificates in ${path} are not trusted: ${messageOf(error)}`);
    return [];
  }
}

/** The CA bundles of Debian and Alpine, Fedora, openSUSE, and FreeBSD and macOS. */
const BUNDLES: readonly string[] = [
  '/etc/ssl/certs/ca-certificates.crt',
  '/etc/pki/tls/certs/ca-bundle.crt',
  '/etc/ssl/ca-bundle.pem',
  '/etc/ssl/cert.pem',
];
const CERTIFICATE = /-----BEGIN CERTIFICATE-----([^-]+)-----END CERTIFICATE-----/g;
