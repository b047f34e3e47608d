/**
 * A node's NATS connections, and the channels that each thread subscribes to. Separate connections prevent head-of-line
 * blocking: Raft frames have one to themselves, while snapshots and large lists share another.
 *
 *   consensus thread   raft │ bulk: snapshots, reports and forwarded requests in; orders and the beacon out
 *   main thread        exec: orders, the beacon and output in; reports and output out; discovery
 *                      api:  clients, events (`nats-service.ts`)
 */

import type { Log, Metrics } from '../base/telemetry.ts';
import type { Clock } from '../base/time.ts';
import { type NatsConnection, openNatsConnection } from '../cluster/nats-connection.ts';
import type { NatsDoor } from '../cluster/nats-door.ts';
import { openNatsTransport } from '../cluster/nats-transport.ts';
import type { PeerBoots } from '../cluster/peer-boots.ts';
import type { Channel, Transport } from '../cluster/transport.ts';
import type { Self } from './self.ts';

/** How a node connects to NATS. Plain data, so that it can be passed to the consensus thread. */
export interface NatsWay {
  readonly door: NatsDoor;
  /** The cluster key. Empty if frames are not signed. */
  readonly key: Uint8Array;
  /** See `Addressee`. */
  readonly otherKey?: Uint8Array;
  readonly nodeName: string;
}

export interface Surroundings {
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: Metrics;
  /** Reports why the connection with this purpose is down, or null once it has reconnected. */
  readonly onNatsProblem?: (purpose: string, problem: string | null) => void;
}

type Heard = Exclude<Channel, 'alive'>;

const CONSENSUS_HEARS: readonly Heard[] = ['raft', 'bulk', 'report', 'forward'];
const WORK_HEARS: readonly Heard[] = ['exec', 'leader'];

/** Opens the transport of the consensus thread. */
export function openConsensusWires(
  way: NatsWay,
  self: Self,
  surroundings: Surroundings,
): { readonly transport: Transport; tryOther(): void; close(): Promise<void> } {
  const [raft, bulk] = [connectTo(way, 'raft', surroundings), connectTo(way, 'bulk', surroundings)];
  const transport = openNatsTransport({
    ...addressed(way, self, surroundings),
    thread: 'consensus',
    hears: CONSENSUS_HEARS,
    connectionOf: (channel) => (channel === 'raft' ? raft : bulk),
  });
  const close = async () => {
    await transport.close();
    await Promise.all([raft.close(), bulk.close()]);
  };
  const tryOther = () => {
    for (const connection of [raft, bulk]) connection.tryOther();
  };
  return { transport, tryOther, close };
}

/** Opens a node's first connection, which discovery uses before the node has joined a cluster. */
export function openWorkConnection(way: NatsWay, surroundings: Surroundings): NatsConnection {
  return connectTo(way, 'exec', surroundings);
}

/** Opens the main thread's transport. With `hearsAll` it also serves a consensus side on the same thread. */
export function openWorkWires(
  way: NatsWay,
  self: Self,
  surroundings: Surroundings,
  options: { readonly connection: NatsConnection; readonly boots: PeerBoots; readonly hearsAll: boolean },
): Transport {
  const { connection, boots, hearsAll } = options;
  return openNatsTransport({
    ...addressed(way, self, surroundings),
    hears: hearsAll ? [...CONSENSUS_HEARS, ...WORK_HEARS] : WORK_HEARS,
    connectionOf: () => connection,
    boots,
  });
}

function connectTo({ door, nodeName }: NatsWay, purpose: string, surroundings: Surroundings): NatsConnection {
  const { onNatsProblem } = surroundings;
  const onProblem = (problem: string | null): void => onNatsProblem?.(purpose, problem);
  return openNatsConnection({ door, nodeName, purpose, ...surroundings, onProblem });
}

function addressed(way: NatsWay, { node, boot, clusterUuid, cluster }: Self, surroundings: Surroundings) {
  const { key, otherKey } = way;
  const keys = { key, ...(otherKey === undefined ? {} : { otherKey }) };
  return { self: { nodeId: node, boot, cluster: clusterUuid, ...keys }, clusterName: cluster, ...surroundings };
}
