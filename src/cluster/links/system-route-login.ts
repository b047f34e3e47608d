/** Tries a login at a route port. It sends no INFO, so the connection never becomes a route. */
import { on, once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { createConnection, type Socket } from 'node:net';
import { connect } from 'node:tls';
import { DIAL_MS, hostOf } from '../nats/nats-endpoint.ts';
import { isCertifiedFor, portOf } from './system-route-probe.ts';

/** The PEM files with which `nats-server` encrypts its routes. */
export interface RouteTls {
  readonly certFile: string;
  readonly keyFile: string;
  readonly caFile: string;
}

interface RouteLogin {
  readonly address: string;
  readonly cluster: string;
  readonly user: string;
  readonly password: string;
  readonly tls: RouteTls | undefined;
  /** The addresses of all peers. */
  readonly servers: readonly string[];
}

const RESPONSE_LENGTH_MAX = 64 * 1024;

/** Rejects if the login is neither accepted nor refused within `DIAL_MS`. */
export async function acceptsRouteLogin(login: RouteLogin): Promise<boolean> {
  const { address, cluster, user, password: pass, tls } = login;
  const signal = AbortSignal.timeout(DIAL_MS);
  const socket = (await dial(login)).on('error', () => {});
  try {
    await once(socket, tls === undefined ? 'connect' : 'secureConnect', { signal });
    socket.write(`CONNECT ${JSON.stringify({ verbose: false, name: 'probe', cluster, user, pass })}\r\nPING\r\n`);
    let response = '';
    for await (const [chunk] of on(socket, 'data', { signal, close: ['close'] })) {
      response += String(chunk);
      if (/^PONG/m.test(response)) return true;
      if (/^-ERR 'Authorization Violation'/m.test(response)) return false;
      if (response.length > RESPONSE_LENGTH_MAX) break;
    }
    throw new Error(`${address} has not answered the login`);
  } finally {
    socket.destroy();
  }
}

async function dial({ address, tls, servers }: RouteLogin): Promise<Socket> {
  const [host, port] = [hostOf(address), portOf(address)];
  if (tls === undefined) return createConnection({ host, port });
  const [cert, key, ca] = await Promise.all([tls.certFile, tls.keyFile, tls.caFile].map((file) => readFile(file)));
  return connect({
    ...{ host, port, cert, key, ca, rejectUnauthorized: true },
    checkServerIdentity: (_name, presented) =>
      isCertifiedFor(presented, host, servers) ? undefined : new Error(`the certificate is not for ${host}`),
  });
}
