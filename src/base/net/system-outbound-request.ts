/**
 * Opens every HTTP request to an outside service, directly or through the outbound proxy. HTTPS is tunnelled, so TLS
 * options apply end to end. Plain HTTP is forwarded, because most proxies allow tunnels only to port 443.
 */
import type { Agent, ClientRequest, IncomingMessage } from 'node:http';
import type { AgentOptions, RequestOptions } from 'node:https';
import { isIP, type Socket } from 'node:net';
import type { SecureContext } from 'node:tls';
import { messageOf } from '../errors.ts';
import { percentDecoded } from './percent-decode.ts';
import { http, https } from './system-http.ts';
import { CONNECT_ATTEMPT_MS, trustedContext } from './system-outgoing.ts';
import { bareHost } from './system-proxy-bypass.ts';
import { connectToProxy, ProxyError, refusal } from './system-proxy-connection.ts';
import { type ProxyServer, proxyFor } from './system-proxy-settings.ts';

export interface OutboundOptions extends Omit<RequestOptions, 'agent' | 'headers'> {
  readonly headers: Readonly<Record<string, string | string[] | number>>;
  /** From `createPool`. Without it, the request gets its own connection. */
  readonly pool?: Agent;
  /** Replaces the default CAs. */
  readonly secureContext?: SecureContext;
}

/** A failure of the proxy is emitted as an `error`, never as a `response`. */
export function openRequest(target: URL, { pool, ...given }: OutboundOptions): ClientRequest {
  const url = withEscapedCredentials(target);
  const isTls = url.protocol === 'https:';
  const { request: send } = isTls ? https() : http;
  const options = {
    autoSelectFamilyAttemptTimeout: CONNECT_ATTEMPT_MS,
    ...(isTls && given.secureContext === undefined && pool === undefined ? { secureContext: trustedContext() } : {}),
    // Otherwise Node derives SNI from the `Host` header, which may be a virtual host without a certificate.
    ...(isTls && isIP(bareHost(url)) === 0 ? { servername: url.hostname } : {}),
    ...given,
  };
  const proxy = proxyFor(url);
  if (proxy === null) return send(url, { ...options, agent: pool ?? false });
  const connecting = new AbortController();
  const route: Route = { viaProxy: () => connectToProxy(proxy, url, connecting.signal) };
  const forwarding = { path: url.origin + url.pathname + url.search, headers: { ...given.headers, ...proxy.headers } };
  const agent = pool ?? createPool(url.protocol, {});
  const request = send(url, { ...options, ...(isTls ? {} : forwarding), ...route, agent });
  // Node reports that a request was destroyed or timed out only once it has a socket, so stop waiting for one.
  const destroy = request.destroy.bind(request);
  request.destroy = (error) => {
    connecting.abort();
    return destroy(error);
  };
  if (request.destroyed) connecting.abort();
  reportProxyFailures(request, proxy, !isTls);
  return request;
}

/** Node throws if the credentials contain a `%` that starts no valid escape. */
function withEscapedCredentials(url: URL): URL {
  if (!(url.username + url.password).includes('%')) return url;
  const escaped = new URL(url);
  escaped.username = encodeURIComponent(percentDecoded(url.username));
  escaped.password = encodeURIComponent(percentDecoded(url.password));
  return escaped;
}

/** Returns a suffix for messages about `url`, such as a timeout, that the proxy may have caused. */
export function viaProxyText(url: URL): string {
  const proxy = proxyFor(url);
  return proxy === null ? '' : ` (through the proxy ${proxy.url.origin})`;
}

/** Node passes the options of a request on to its agent. */
interface Route {
  readonly viaProxy?: () => Promise<Socket>;
}

interface Connector {
  createConnection(
    options: Route & { socket?: Socket },
    done?: (error: unknown, socket?: Socket) => void,
  ): Socket | undefined;
}

/** Creates a connection pool for `openRequest`, for the protocol `http:` or `https:`. */
export function createPool(protocol: string, options: AgentOptions): Agent {
  const isTls = protocol === 'https:';
  const agent = new (isTls ? https() : http).Agent(options) as Agent & Connector;
  const connector: Connector = agent;
  const connect = connector.createConnection.bind(agent);
  connector.createConnection = (wanted, done) => {
    if (wanted.viaProxy === undefined) return connect(wanted, done);
    const secure = (socket: Socket): Socket | undefined => {
      try {
        delayHandshake(socket);
        return connect({ ...wanted, socket });
      } catch (error) {
        socket.destroy();
        throw error;
      }
    };
    wanted
      .viaProxy()
      .then((socket) => (isTls ? secure(socket) : socket))
      .then((socket) => done?.(null, socket), done);
    return undefined;
  };
  return agent;
}

/**
 * Presents a tunnel as still connecting, so that TLS starts only once the request has its socket, as on a direct
 * connection. Node 26 fails a request if data is waiting on its socket, which a fast server's handshake would be.
 */
function delayHandshake(socket: Socket): void {
  Object.assign(socket, { connecting: true });
  setImmediate(() => {
    if (!socket.destroyed) Object.assign(socket, { connecting: false }).emit('connect');
  });
}

/** Adds the proxy to every error, and turns the proxy's own responses into errors: a job may accept any status. */
function reportProxyFailures(request: ClientRequest, proxy: ProxyServer, isForwarded: boolean): void {
  const emit = request.emit.bind(request);
  request.emit = (event: string | symbol, ...values: unknown[]): boolean => {
    const [value] = values;
    if (event === 'error' && !(value instanceof ProxyError))
      return emit(event, new Error(`${messageOf(value)} (through the proxy ${proxy.url.origin})`));
    if (event !== 'response' || !isForwarded || !isFromProxy(value as IncomingMessage)) return emit(event, ...values);
    emit('error', refusal(proxy, 'the request', value as IncomingMessage));
    request.destroy();
    return true;
  };
}

/** Only 407 is standard. Squid and Tinyproxy mark their other error pages; those of other proxies pass as responses. */
function isFromProxy({ statusCode = 0, headers }: IncomingMessage): boolean {
  return (
    statusCode === 407 ||
    (statusCode >= 400 && ('x-squid-error' in headers || /^tinyproxy/.test(String(headers['server']))))
  );
}
