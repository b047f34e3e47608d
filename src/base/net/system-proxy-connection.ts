/** Opens connections to an outbound proxy, and tunnels through it with `CONNECT`. */
import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { connect, isIP, type Socket } from 'node:net';
import { messageOf } from '../errors.ts';
import { http } from './system-http.ts';
import { CONNECT_ATTEMPT_MS, trustedContext } from './system-outgoing.ts';
import { bareHost, portOf } from './system-proxy-bypass.ts';
import type { ProxyServer } from './system-proxy-settings.ts';

/** The proxy did not pass the request on. */
export class ProxyError extends Error {
  constructor({ url }: ProxyServer, problem: string) {
    super(`the proxy ${url.origin} ${problem}`);
  }
}

/** Bounds requests that have no deadline of their own. */
const CONNECT_MS_MAX = 60_000;

/** Resolves with a tunnel to `target` if it is an HTTPS URL, and otherwise with a connection to the proxy itself. */
export async function connectToProxy(proxy: ProxyServer, target: URL, cancelled: AbortSignal): Promise<Socket> {
  const socket = dial(proxy.url);
  const timer = setTimeout(
    () => socket.destroy(new Error(`timed out after ${CONNECT_MS_MAX / 1_000} s`)),
    CONNECT_MS_MAX,
  );
  let problem = 'is unreachable';
  try {
    await once(socket, proxy.url.protocol === 'https:' ? 'secureConnect' : 'connect', { signal: cancelled });
    if (target.protocol !== 'https:') return socket;
    const path = `${target.hostname}:${portOf(target)}`;
    problem = `did not answer CONNECT ${path}`;
    const headers = { Host: path, ...proxy.headers };
    const request = http.request({ method: 'CONNECT', path, headers, createConnection: () => socket });
    // Destroying the socket after a cancellation makes the request fail when nothing awaits it any more.
    request.on('error', () => {}).end();
    const [response] = (await once(request, 'connect', { signal: cancelled })) as [IncomingMessage];
    const { statusCode = 0 } = response;
    if (statusCode >= 200 && statusCode < 300) return socket;
    throw refusal(proxy, `CONNECT ${path}`, response);
  } catch (error) {
    socket.destroy();
    if (error instanceof ProxyError) throw error;
    throw new ProxyError(proxy, cancelled.aborted ? `${problem} in time` : `${problem}: ${messageOf(error)}`);
  } finally {
    clearTimeout(timer);
  }
}

/** Omits the response body, because error pages may repeat the URL or the credentials. */
export function refusal(proxy: ProxyServer, what: string, { statusCode, statusMessage = '' }: IncomingMessage): Error {
  const advice =
    'Proxy-Authorization' in proxy.headers ? 'check the user and password in' : 'add a user and password to';
  const login = statusCode === 407 || statusCode === 401 ? `: ${advice} the proxy URL` : '';
  return new ProxyError(
    proxy,
    `answered ${what} with status ${`${statusCode} ${statusMessage}`.slice(0, 80).trim()}${login}`,
  );
}

/** A job's TLS options apply only to its destination, never to the proxy. */
function dial(url: URL): Socket {
  const host = bareHost(url);
  const options = { host, port: portOf(url), noDelay: true, autoSelectFamilyAttemptTimeout: CONNECT_ATTEMPT_MS };
  if (url.protocol === 'http:') return connect(options);
  const tls = process.getBuiltinModule('node:tls');
  return tls.connect({ ...options, secureContext: trustedContext(), ...(isIP(host) ? {} : { servername: host }) });
}
