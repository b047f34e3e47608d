/**
 * Configuration and permissions for the `nats-server` that a server manages. All passwords are derived from the cluster
 * key. During key rotation, a node connects with its own key and accepts both.
 */
import { CLIENT_USER } from '../../api/access/token-logins.ts';
import { isLoopbackHost } from '../../api/transports/http-guard.ts';
import type { AgentDirectory } from '../../cluster/agents/agent-registry.ts';
import { agentUsers, joinUser } from '../../cluster/agents/agent-subjects.ts';
import { ROUTE_PORT_OFFSET } from '../../cluster/links/system-route-probe.ts';
import type { NatsEndpoint } from '../../cluster/nats/nats-endpoint.ts';
import type { Channel } from '../../cluster/transport/transport.ts';
import { account, publisherLogin } from '../nats-logins.ts';
import type { NodeSettings } from '../settings/table.ts';
import { type TokenAccount, tokenAccounts } from './token-accounts.ts';

export interface ClusterKeys {
  readonly clusterKey: Uint8Array;
  readonly otherClusterKey?: Uint8Array;
}

export type PeerSettings = Pick<
  NodeSettings,
  'natsPeers' | 'natsPublishers' | 'nodeName' | 'cluster' | 'natsTlsCa' | 'natsTlsCert' | 'natsTlsKey'
>;

/** TLS with the server's certificate from the cluster's CA. */
export interface ClusterTls {
  /** Holds the certificate chain and its key. */
  readonly pairFile: string;
  readonly caFile: string;
  readonly allowsPlainClients: boolean;
  readonly encryptsRoutes: boolean;
}

/** Longer than the default of 2 s, because all agents of a failed server shake hands at once. */
const HANDSHAKE_SECONDS = 5;

export function peerEndpoint(peers: readonly string[], clusterKey: Uint8Array): NatsEndpoint {
  return { servers: peers, isBuiltIn: true, ...account('node', clusterKey) };
}

/** Renders the configuration file. `apiToken` is the client password, if any; `instanceId` is random per process. */
export function natsConfig(
  settings: PeerSettings & { readonly routes: readonly string[] },
  { clusterKey, otherClusterKey }: ClusterKeys,
  apiToken: string | null,
  port: number,
  instanceId: string,
  clusterTls?: ClusterTls,
  { agents, tokens }: AgentDirectory = { agents: [], tokens: [] },
  logins: readonly TokenAccount[] = [],
): string {
  const { natsPeers, routes, natsPublishers, nodeName, cluster, natsTlsCa, natsTlsCert, natsTlsKey } = settings;
  const clusterKeys = otherClusterKey === undefined ? [clusterKey] : [clusterKey, otherClusterKey];
  const files = { cert_file: natsTlsCert, key_file: natsTlsKey, ...(natsTlsCa === '' ? {} : { ca_file: natsTlsCa }) };
  const ownTls = natsTlsCert === '' ? {} : { tls: files };
  const [tls, routeTls] = clusterTls === undefined ? [ownTls, ownTls] : tlsSections(clusterTls);
  const host = natsPeers.every((peer) => isLoopbackHost(splitHostPort(peer)[0])) ? '127.0.0.1' : '0.0.0.0';
  const client = apiToken === null ? [] : [{ user: CLIENT_USER, password: apiToken, permissions: CLIENT_PERMISSIONS }];
  const publishers = clusterKeys.flatMap((key) =>
    natsPublishers.map((name) => {
      const { inboxPrefix, ...login } = publisherLogin(name, key);
      const publish = { deny: ['carillon.>', '$SRV.>', ...NATS_SUBJECTS] };
      return { ...login, permissions: { publish, subscribe: [`${inboxPrefix}.>`] } };
    }),
  );
  const ofAgents = [
    ...agents.flatMap((agent) => agentUsers(cluster, agent)),
    ...tokens.map((token) => joinUser(cluster, token)),
  ];
  const authorization = account('route', clusterKey);
  const users = [...clusterKeys.map((key) => account('node', key)), ...client, ...publishers, ...ofAgents];
  const otherUsers = [CLIENT_USER, ...users.map((one) => ('user' in one ? one.user : one.nkey))];
  return JSON.stringify({
    // Keep the name unique: NATS servers with the same name do not connect, which would hide a duplicate node name.
    server_name: `${nodeName}.${instanceId}`,
    listen: `${host}:${port}`,
    // Detect dead machines quickly: NATS keeps routing requests to them until it does.
    ping_interval: '3s',
    ping_max: 2,
    ...tls,
    authorization: { users },
    accounts: tokenAccounts(logins, { cluster, clusterKey, instanceId, otherUsers }),
    cluster: { name: cluster, listen: `${host}:${port + ROUTE_PORT_OFFSET}`, authorization, routes, ...routeTls },
  });
}

/** Returns the TLS options of the client port and of the routes. On routes, NATS verifies both ends. */
function tlsSections({ pairFile, caFile, allowsPlainClients, encryptsRoutes }: ClusterTls): readonly [object, object] {
  const tls = { cert_file: pairFile, key_file: pairFile, ca_file: caFile, timeout: HANDSHAKE_SECONDS };
  return [{ tls, ...(allowsPlainClients ? { allow_non_tls: true } : {}) }, encryptsRoutes ? { tls } : {}];
}

/** Returns the address of the route port of the `nats-server` at `peer`. */
export function routeAddress(peer: string): string {
  const [host, clientPort] = splitHostPort(peer);
  return `${host}:${clientPort + ROUTE_PORT_OFFSET}`;
}

/** Returns the name of the node that manages this `nats-server`. */
export function ownerOf(serverName: string): string {
  return serverName.replace(/\..*$/s, '');
}

/** The third part of every subject that nodes use among themselves. The type forces new channels to be listed here. */
const NODE_TOKENS: Readonly<Record<Channel | 'unheard' | 'link' | 'agent' | 'join', true>> = {
  ...{ raft: true, bulk: true, exec: true, alive: true },
  ...{ leader: true, forward: true, report: true, unheard: true, link: true, agent: true, join: true },
};
const NODE_SUBJECTS = Object.keys(NODE_TOKENS).flatMap((token) => [`carillon.*.${token}`, `carillon.*.${token}.>`]);
const NATS_SUBJECTS = ['_INBOX.>', '_R_.>', '$SYS.>', '$JS.>'];

/**
 * Clients call the API and publish on job subjects, but cannot pose as a node. `deny` takes precedence over `allow` in NATS, so
 * denying all of `carillon.>` would also deny the API.
 */
const CLIENT_PERMISSIONS = {
  publish: { deny: [...NODE_SUBJECTS, 'carillon.*.events.>', ...NATS_SUBJECTS] },
  subscribe: ['_INBOX.>', 'carillon.*.events.>'],
};

export function splitHostPort(peer: string): readonly [host: string, port: number] {
  const colon = peer.lastIndexOf(':');
  return [peer.slice(0, colon), Number(peer.slice(colon + 1))];
}
