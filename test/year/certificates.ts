/** Reads the certificates that the servers present. nats-server has the real time, and would not notice an expired one. */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createConnection } from 'node:net';
import { connect } from 'node:tls';
import { SERVERS } from '../helpers/cluster.ts';
import type { YearCluster } from './year-cluster.ts';

const HOST = '127.0.0.1';
const ROUTE_PORT_OFFSET = 2_000;

/** Returns the expiry time for each listener. Rejects if the cluster's CA has not signed a certificate. */
export async function certificateExpiries(cluster: YearCluster): Promise<ReadonlyMap<string, number>> {
  const ca = readFileSync(cluster.path('ca.pem'));
  const expiries = new Map<string, number>();
  for (const name of SERVERS) {
    const nats = Number(cluster.addresses.get(name)?.split(':')[1]);
    const ports = { https: Number(new URL(cluster.node(name).url).port), nats, routes: nats + ROUTE_PORT_OFFSET };
    for (const [listener, port] of Object.entries(ports))
      expiries.set(`${name} ${listener}`, await expiryOf(port, ca, listener === 'nats'));
  }
  return expiries;
}

async function expiryOf(port: number, ca: Buffer, hasGreeting: boolean): Promise<number> {
  const signal = AbortSignal.timeout(20_000);
  const socket = createConnection(port, HOST).on('error', () => {});
  try {
    await once(socket, hasGreeting ? 'data' : 'connect', { signal });
    const secure = connect({ socket, ca, host: HOST }).on('error', () => {});
    await once(secure, 'secureConnect', { signal });
    return Date.parse(secure.getPeerCertificate().valid_to);
  } finally {
    socket.destroy();
  }
}
