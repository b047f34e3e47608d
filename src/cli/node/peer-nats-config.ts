/**
 * Settings of the `nats-server` beside a server, and how nodes get in. All passwords come from the cluster key. While the key is
 * changed, a node knows two: it uses its own, and lets others in with either.
 */
import { isLoopbackHost } from '../../api/doors/http-guard.ts';
import type { NatsDoor } from '../../cluster/nats-door.ts';
import type { Channel } from '../../cluster/transport.ts';
import { account, publisherLogin } from '../nats-logins.ts';
import type { NodeSettings } from '../settings/table.ts';
import type { Secrets } from './secrets.ts';

/** Routes listen so far above clients, as 6222 above 4222. */
const ROUTE_PORTS = 2_000;

export type PeerSettings = Pick<
  NodeSettings,
  'natsPeers' | 'natsPublishers' | 'nodeName' | 'cluster' | 'natsTlsCa' | 'natsTlsCert' | 'natsTlsKey'
>;

/** How a node gets in. */
export function peerDoor(peers: readonly string[], clusterKey: Uint8Array): NatsDoor {
  return { servers: peers, ...account('node', clusterKey) };
}

/** Text for the `nats-server` that listens on `port`. `apiToken`: lets clients in; null: none. `life`: random, of this process. */
export function natsConfig(
  settings: PeerSettings,
  { clusterKey, otherClusterKey }: Pick<Secrets, 'clusterKey' | 'otherClusterKey'>,
  apiToken: string | null,
  port: number,
  life: string,
): string {
  const { natsPeers, natsPublishers, nodeName, cluster, natsTlsCa, natsTlsCert, natsTlsKey } = settings;
  const clusterKeys = otherClusterKey === undefined ? [clusterKey] : [clusterKey, otherClusterKey];
  // A NATS server lets routes in by one password, so it is the one that dials which tries both.
  const routes = clusterKeys.flatMap((key) => {
    const { user, password } = account('route', key);
    return natsPeers.map((peer) => {
      const [host, clientPort] = partsOf(peer);
      return `nats://${user}:${password}@${host}:${clientPort + ROUTE_PORTS}`;
    });
  });
  const files = { cert_file: natsTlsCert, key_file: natsTlsKey, ...(natsTlsCa === '' ? {} : { ca_file: natsTlsCa }) };
  const tls = natsTlsCert === '' ? {} : { tls: files };
  const host = natsPeers.every((peer) => isLoopbackHost(partsOf(peer)[0])) ? '127.0.0.1' : '0.0.0.0';
  const client = apiToken === null ? [] : [{ user: 'client', password: apiToken, permissions: CLIENT_MAY }];
  const publishers = clusterKeys.flatMap((key) =>
    natsPublishers.map((name) => {
      const { inboxPrefix, ...login } = publisherLogin(name, key);
      const publish = { deny: ['carillon.>', '$SRV.>', ...NATS_SUBJECTS] };
      return { ...login, permissions: { publish, subscribe: [`${inboxPrefix}.>`] } };
    }),
  );
  const authorization = account('route', clusterKey);
  // NATS reads JSON as configuration.
  return JSON.stringify({
    // Two servers of one name would never hear of each other, and so never say what is wrong.
    server_name: `${nodeName}.${life}`,
    listen: `${host}:${port}`,
    // Calls of clients go to a machine that has died until NATS notices.
    ping_interval: '3s',
    ping_max: 2,
    ...tls,
    authorization: { users: [...clusterKeys.map((key) => account('node', key)), ...client, ...publishers] },
    cluster: { name: cluster, listen: `${host}:${port + ROUTE_PORTS}`, authorization, routes, ...tls },
  });
}

/** The node beside which a `nats-server` of this name runs. */
export function ownerOf(serverName: string): string {
  return serverName.replace(/\..*$/s, '');
}

/** The third token of every subject between nodes. A new channel does not compile until it is listed here. */
const NODE_TOKENS: Readonly<Record<Channel | 'unheard', true>> = {
  ...{ raft: true, bulk: true, exec: true, alive: true },
  ...{ leader: true, forward: true, report: true, unheard: true },
};
const NODE_SUBJECTS = Object.keys(NODE_TOKENS).flatMap((token) => [`carillon.*.${token}`, `carillon.*.${token}.>`]);
/** Inboxes, and the subjects of NATS itself. */
const NATS_SUBJECTS = ['_INBOX.>', '_R_.>', '$SYS.>', '$JS.>'];

/**
 * Clients call the API and publish on job subjects, but cannot pose as a node. `deny` takes precedence over `allow` in NATS, so
 * denying all of `carillon.>` would also deny the API.
 */
const CLIENT_MAY = {
  publish: { deny: [...NODE_SUBJECTS, 'carillon.*.events.>', ...NATS_SUBJECTS] },
  subscribe: ['_INBOX.>', 'carillon.*.events.>'],
};

export function partsOf(peer: string): readonly [host: string, port: number] {
  const colon = peer.lastIndexOf(':');
  return [peer.slice(0, colon), Number(peer.slice(colon + 1))];
}
