/** Finds out why two built-in NATS servers have no route, by connecting to the route port as `nats-server` would. */
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { createConnection, isIP, type Socket } from 'node:net';
import { checkServerIdentity, connect, type PeerCertificate } from 'node:tls';
import { messageOf } from '../../base/errors.ts';
import { trustedCas } from '../../base/net/system-outgoing.ts';
import type { LinkCause } from '../discovery/link-report.ts';
import { DIAL_MS, hostOf, type NatsEndpoint } from '../nats/nats-endpoint.ts';

export interface Diagnosis {
  readonly cause: LinkCause;
  readonly why: string;
  /** The probe has found no obstacle, so another dial may help. */
  readonly isPortOpen?: true;
}

/** NATS servers connect to each other ("routes") on the client port plus this offset, as with 6222 and 4222. */
export const ROUTE_PORT_OFFSET = 2_000;
const CLIENT_AUTH = '1.3.6.1.5.5.7.3.2';

/** `address` is `host:port` of the route port. `endpoint` has this server's TLS files and the known addresses. */
export async function probeRoute(address: string, endpoint: NatsEndpoint, signal: AbortSignal): Promise<Diagnosis> {
  const port = portOf(address);
  const deadline = AbortSignal.timeout(DIAL_MS);
  const socket = createConnection({ host: hostOf(address), port, signal }).on('error', () => {});
  try {
    await once(socket, 'connect', { signal: deadline });
    const why = await certificateProblem(socket, hostOf(address), endpoint, deadline).catch(
      (error: unknown) => `the TLS handshake fails (${tlsReason(error)}): do all servers have nats-tls-cert?`,
    );
    if (why !== undefined) return { cause: 'certificate', why };
    return {
      cause: 'route',
      why: `port ${port} is open, but NATS has no route: see the logs of both servers`,
      isPortOpen: true,
    };
  } catch (error) {
    const { code = '' } = error as NodeJS.ErrnoException;
    if (/ENOTFOUND|EAI_/.test(code)) return { cause: 'dns', why: 'the host name cannot be resolved' };
    const symptom = code === 'ECONNREFUSED' ? 'refuses connections' : 'does not answer';
    return { cause: 'port', why: `port ${port} ${symptom}: a firewall blocks it, or the server is down` };
  } finally {
    socket.destroy();
  }
}

export function portOf(address: string): number {
  return Number(address.slice(address.lastIndexOf(':') + 1));
}

/** For an IP address, `nats-server` also accepts the host name of another route. It ignores the common name. */
export function isCertifiedFor(presented: PeerCertificate, host: string, servers: readonly string[]): boolean {
  const names = isIP(host) === 0 ? [host] : [host, ...servers.map(hostOf).filter((name) => isIP(name) === 0)];
  return (
    presented.subjectaltname !== undefined && names.some((name) => checkServerIdentity(name, presented) === undefined)
  );
}

/** A certificate without the extended key usage extension is valid for every purpose. */
export function lacksClientAuth({ keyUsage }: X509Certificate): boolean {
  return keyUsage !== undefined && !keyUsage.includes(CLIENT_AUTH);
}

function namesIn({ subjectAltName, subject }: X509Certificate): string {
  return subjectAltName ?? `${subject?.replaceAll('\n', ', ')} (no subjectAltName)`;
}

async function certificateProblem(
  socket: Socket,
  host: string,
  { tls, servers }: NatsEndpoint,
  signal: AbortSignal,
): Promise<string | undefined> {
  if (tls?.certFile === undefined || tls.keyFile === undefined) return undefined;
  const [cert, key] = await Promise.all([readFile(tls.certFile), readFile(tls.keyFile)]);
  const own = new X509Certificate(cert);
  if (lacksClientAuth(own))
    return `its own certificate (${namesIn(own)}) lacks the extended key usage clientAuth, which NATS routes require`;
  const ca = tls.caFile === undefined ? [...trustedCas().certificates] : await readFile(tls.caFile);
  // Nothing is sent. The certificate is verified below, so that the message can describe it.
  const secure = connect({ socket, cert, key, ca, rejectUnauthorized: false, checkServerIdentity: () => undefined });
  secure.on('error', () => {});
  try {
    await once(secure, 'secureConnect', { signal });
    const presented = secure.getPeerCertificate();
    const theirs = new X509Certificate(presented.raw);
    if (!secure.authorized)
      return `the certificate there (${namesIn(theirs)}) is rejected: ${String(secure.authorizationError)}`;
    if (isCertifiedFor(presented, host, servers)) return undefined;
    return `the certificate there is for ${namesIn(theirs)}, not for ${host}`;
  } finally {
    secure.destroy();
  }
}

/** OpenSSL's full message has a thread ID and a source path; `reason` is its readable part. */
function tlsReason(error: unknown): string {
  const reason = error instanceof Error && 'reason' in error ? error.reason : undefined;
  return typeof reason === 'string' ? reason : messageOf(error).trim();
}
