/** The requests with which an agent joins and keeps its credentials current. Any server answers them. */
import { createHmac } from 'node:crypto';
import type { ErrorCode } from '../../base/errors.ts';
import type { AgentIdentity } from './agent-registry.ts';

/** Sent on `joinSubject`, with the login of the join token. */
export interface JoinMessage {
  readonly type: 'join';
  readonly secret: string;
  readonly node: string;
  readonly name: string;
  readonly key: string;
  /** From `clusterKeyProof`, if the agent has the cluster key. */
  readonly proof?: string;
}

/** Sent by an agent that had an identity, and asks for it back. */
export interface RejoinMessage {
  readonly type: 'rejoin';
  readonly join: JoinMessage;
}

/** Sent on the agent's own subject `request`. The reply goes to `reply`. */
export interface RefreshMessage {
  readonly type: 'refresh';
  /** The public keys that the agent wants to have. The server stores them if they differ. */
  readonly keys: readonly string[];
}

export type AgentReply =
  /** `keys` are those that the answering server's NATS accepts now, which may not be the requested ones yet. */
  | ({ readonly type: 'identity'; readonly authorities: readonly string[] } & Pick<AgentIdentity, 'tags' | 'keys'>)
  | { readonly type: 'refused'; readonly code: ErrorCode; readonly message: string };

/** Proves possession of the cluster key, for one node and public key only. */
export function clusterKeyProof(clusterKey: Uint8Array, { node, key }: Pick<JoinMessage, 'node' | 'key'>): string {
  return createHmac('sha256', clusterKey).update(`join ${node} ${key}`).digest('hex');
}
