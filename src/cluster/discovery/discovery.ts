/**
 * The discovery port: a best-effort broadcast channel for all nodes with the same cluster name, usable before the
 * cluster uuid is known. Nodes use it to announce themselves, to form a cluster, and to detect duplicate nodes and
 * clusters. Implementations: `memory-discovery.ts`, `nats-discovery.ts`.
 *
 * A discovery message is an envelope on channel `alive` whose cluster and recipient are `NULL_ID`.
 */
import {
  type Addressee,
  decodeEnvelope,
  type EnvelopeRejection,
  encodeEnvelope,
  NULL_ID,
} from '../transport/envelope.ts';

export interface DiscoveryMessage {
  /** The sender's node ID. */
  readonly from: string;
  readonly fromBoot: number;
  readonly body: Uint8Array;
}

export interface Participant {
  readonly nodeId: string;
  readonly name: string;
  readonly isServer: boolean;
}

/**
 * Servers hear and are heard by every node. There may be thousands of agents, so to limit traffic an agent hears only
 * those agents that conflict with it by name or node ID.
 */
export function canHear(speaker: Participant, receiver: Participant): boolean {
  const isConflicting = speaker.name === receiver.name || speaker.nodeId === receiver.nodeId;
  return speaker.isServer || receiver.isServer || isConflicting;
}

export interface Discovery {
  /** Broadcasts a message, to the sender too. Dropped while disconnected. */
  broadcast(body: Uint8Array): void;
  /** Accepts only one listener. */
  onMessage(listener: (word: DiscoveryMessage) => void): void;
  /** False while NATS is unreachable. */
  readonly isOpen: boolean;
  close(): Promise<void>;
}

export type LocalParticipant = Participant & Omit<Addressee, 'cluster' | 'nodeId'>;

export type DecodedDiscoveryMessage =
  | { readonly type: 'word'; readonly word: DiscoveryMessage }
  | { readonly type: 'refused'; readonly reason: EnvelopeRejection };

export function encodeDiscoveryMessage(
  { nodeId: from, boot: fromBoot, key }: LocalParticipant,
  body: Uint8Array,
): Uint8Array {
  const fields = {
    channel: 'alive',
    thread: 'main',
    group: 0,
    cluster: NULL_ID,
    to: NULL_ID,
    toBoot: 0,
    count: 0,
  } as const;
  return encodeEnvelope({ ...fields, from, fromBoot, body }, key);
}

/**
 * Accepts messages from a node's earlier processes, and does not check for replays: a cloned or rolled-back directory
 * reuses boot and sequence numbers, and must be heard to be detected. Listeners must allow for stale messages
 * (`conflict-rules.ts`, `formation-rules.ts`). For `agent`, see `decodeEnvelope`.
 */
export function decodeDiscoveryMessage(
  speaker: LocalParticipant,
  frame: Uint8Array,
  agent?: string,
): DecodedDiscoveryMessage {
  const decoded = decodeEnvelope(frame, 'alive', { ...speaker, cluster: NULL_ID }, agent);
  if (decoded.type === 'refused') return decoded;
  const { from, fromBoot, body } = decoded.envelope;
  return { type: 'word', word: { from, fromBoot, body } };
}
