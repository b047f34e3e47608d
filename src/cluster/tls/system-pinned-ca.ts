/** Fetches the cluster's CA from a server, for a client that knows only its pin. */
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { createConnection, isIP, type Socket } from 'node:net';
import { connect, type DetailedPeerCertificate } from 'node:tls';
import { CodedError, messageOf } from '../../base/errors.ts';
import { pinOf } from './cluster-ca.ts';

const TIMEOUT_MS = 5_000;
const CHAIN_MAX = 8;
const GREETING_BYTES_MAX = 65_536;

/**
 * Returns the PEM of the CA with this pin, from the chain that the server at `address` (`host:port`) presents. `pin` may
 * list several pins, separated by commas. Sends nothing secret. This does not authenticate the server, since anyone can
 * present the CA's certificate: verify later connections against the result.
 *
 * Throws `settings` if the server offers no TLS or has another CA, and the socket's error if it is unreachable.
 */
export async function fetchPinnedCa(address: string, pin: string, protocol: 'nats' | 'https'): Promise<string> {
  const colon = address.lastIndexOf(':');
  const host = address.slice(0, colon).replace(/^\[|\]$/g, '');
  const signal = AbortSignal.timeout(TIMEOUT_MS);
  const socket = createConnection({ host, port: Number(address.slice(colon + 1)) }).on('error', () => {});
  try {
    await once(socket, 'connect', { signal });
    if (protocol === 'nats' && !/"tls_(required|available)":\s*true/.test(await greetingOf(socket, signal)))
      throw new CodedError('settings', `${address} offers no TLS: set --encryption on the servers`);
    const pins = pin.toLowerCase().split(',');
    const found = (await chainOf(socket, host, address, signal)).find((one) => pins.includes(pinOf(one.publicKey)));
    if (found !== undefined) return found.toString();
    const why = 'it belongs to another cluster or has its own certificate, or the cluster key has changed';
    throw new CodedError('settings', `${address} has another CA than the pinned one: ${why}`);
  } catch (error) {
    throw signal.aborted ? new Error(`timeout: ${address} did not answer within ${TIMEOUT_MS / 1_000} s`) : error;
  } finally {
    socket.destroy();
  }
}

/** Reads the INFO line, which NATS sends before TLS starts. */
async function greetingOf(socket: Socket, signal: AbortSignal): Promise<string> {
  let text = '';
  while (!text.includes('\n') && text.length < GREETING_BYTES_MAX) {
    await once(socket, 'readable', { signal });
    const bytes = socket.read() as Buffer | null;
    if (bytes === null) throw new Error('the server hung up');
    text += bytes.toString('latin1');
  }
  return text;
}

async function chainOf(socket: Socket, host: string, address: string, signal: AbortSignal): Promise<X509Certificate[]> {
  const secure = connect({ socket, rejectUnauthorized: false, ...(isIP(host) === 0 ? { servername: host } : {}) });
  secure.on('error', () => {});
  try {
    await once(secure, 'secureConnect', { signal });
    const chain: X509Certificate[] = [];
    let next: DetailedPeerCertificate | undefined = secure.getPeerCertificate(true);
    // A self-signed certificate is its own issuer.
    for (; next?.raw !== undefined && chain.length < CHAIN_MAX; next = next.issuerCertificate)
      chain.push(new X509Certificate(next.raw));
    return chain;
  } catch (error) {
    if (!/wrong version number|packet length too long/.test(messageOf(error))) throw error;
    throw new CodedError('settings', `${address} offers no TLS: it answers in plain text`);
  } finally {
    secure.destroy();
  }
}
