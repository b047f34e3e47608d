/**
 * A node's NATS connections, and the channels that each thread subscribes to. Separate connections prevent head-of-line
 * blocking: Raft messages have one to themselves, while snapshots and large lists share another.
 *
 *   consensus thread   raft: Raft messages
 *                      bulk: snapshots, node reports and forwarded requests in; the leader's messages to nodes out
 *   main thread        exec: the leader's messages and job output in; node reports and job output out; discovery
 *                      link: route checks, with the built-in NATS (`cluster/links/server-links.ts`)
 *                      api:  clients, events (`nats-service.ts`)
 */

import type { Clock } from '../base/clock.ts';
import type { Log, Metrics } from '../base/telemetry.ts';
import { type NatsConnection, openNatsConnection } from '../cluster/nats/nats-connection.ts';
import type { NatsEndpoint, NatsSteering } from '../cluster/nats/nats-endpoint.ts';
import { openNatsTransport } from '../cluster/nats/nats-transport.ts';
import type { PeerBoots } from '../cluster/transport/replay-guard.ts';
import type { Channel, Transport } from '../cluster/transport/transport.ts';
import type { Self } from './self.ts';

/** How a node connects to NATS. Plain data, so that it can be passed to the consensus thread. */
export interface NatsAccess {
  readonly door: NatsEndpoint;
  /** The cluster key. Empty if frames are not signed. */
  readonly key: Uint8Array;
  /** A second key that is also accepted during key rotation; see `Addressee`. */
  readonly otherKey?: Uint8Array;
  /** This agent has an identity instead of the key. */
  readonly hasIdentity?: true;
  /** This server also receives from agents that have an identity. */
  readonly hearsAgents?: true;
  readonly nodeName: string;
}

type Authentication = Pick<NatsAccess, 'key' | 'otherKey' | 'hasIdentity'>;

/** Returns the fields with which a node signs and verifies frames. */
export function authenticationOf({ key, otherKey, hasIdentity }: Authentication): Authentication {
  return { key, ...(otherKey && { otherKey }), ...(hasIdentity && { hasIdentity }) };
}

export interface ConnectionServices {
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: Metrics;
  /** Reports why the connection with this purpose is down, or null once it has reconnected. */
  readonly onNatsProblem?: (purpose: string, problem: string | null) => void;
}

type TransportChannel = Exclude<Channel, 'alive'>;

const CONSENSUS_CHANNELS: readonly TransportChannel[] = ['raft', 'bulk', 'report', 'forward'];
const WORK_CHANNELS: readonly TransportChannel[] = ['exec', 'leader'];

export function openConsensusTransport(
  access: NatsAccess,
  self: Self,
  services: ConnectionServices,
): { readonly transport: Transport; move(steering?: NatsSteering): void; close(): Promise<void> } {
  const [raft, bulk] = [connectTo(access, 'raft', services), connectTo(access, 'bulk', services)];
  const transport = openNatsTransport({
    ...transportOptions(access, self, services),
    thread: 'consensus',
    hears: CONSENSUS_CHANNELS,
    connectionOf: (channel) => (channel === 'raft' ? raft : bulk),
  });
  const close = async () => {
    await transport.close();
    await Promise.all([raft.close(), bulk.close()]);
  };
  const move = (steering?: NatsSteering) => {
    for (const connection of [raft, bulk]) {
      if (steering === undefined) connection.tryOther();
      else connection.steer(steering);
    }
  };
  return { transport, move, close };
}

/** Opens a node's first connection, which discovery uses before the node has joined a cluster. */
export function openWorkConnection(access: NatsAccess, services: ConnectionServices): NatsConnection {
  return connectTo(access, 'exec', services);
}

/** Opens the main thread's transport. With `hearsAll` it also subscribes to the consensus thread's channels. */
export function openWorkTransport(
  access: NatsAccess,
  self: Self,
  services: ConnectionServices,
  options: { readonly connection: NatsConnection; readonly boots: PeerBoots; readonly hearsAll: boolean },
): Transport {
  const { connection, boots, hearsAll } = options;
  return openNatsTransport({
    ...transportOptions(access, self, services),
    hears: hearsAll ? [...CONSENSUS_CHANNELS, ...WORK_CHANNELS] : WORK_CHANNELS,
    connectionOf: () => connection,
    boots,
  });
}

function connectTo({ door, nodeName }: NatsAccess, purpose: string, services: ConnectionServices): NatsConnection {
  const { onNatsProblem } = services;
  const onProblem = (problem: string | null): void => onNatsProblem?.(purpose, problem);
  return openNatsConnection({ door, nodeName, purpose, ...services, onProblem });
}

function transportOptions(
  access: NatsAccess,
  { node, boot, clusterUuid, cluster }: Self,
  services: ConnectionServices,
) {
  const self = { nodeId: node, boot, cluster: clusterUuid, ...authenticationOf(access) };
  return { self, clusterName: cluster, hearsAgents: access.hearsAgents === true, ...services };
}
