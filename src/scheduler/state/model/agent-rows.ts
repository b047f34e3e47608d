/** Row types and changes of join tokens and agent identities. None holds a secret. */
import type { AgentIdentity, JoinRequest } from '../../../cluster/agents/agent-registry.ts';
import type { Attributed } from '../../../jobs/caller.ts';

export const JOIN_TOKENS_MAX = 1_000;
export const IDENTITIES_MAX = 5_000;

export interface JoinTokenGrant {
  readonly id: string;
  /** SHA-256 of the token's secret, hex. */
  readonly hash: string;
  readonly description?: string;
  /** The tags of the agents that join with it. Null if they may choose their own. */
  readonly tags: AgentIdentity['tags'];
  /** Absent if the token never expires. */
  readonly expiresMs?: number;
  /** Absent if any number of agents may join with it. */
  readonly usesMax?: number;
}

/** `join-token/<id>`. It remains after the token has expired or been used up, until its room is needed. */
export interface JoinTokenRow extends JoinTokenGrant, Attributed {
  readonly type: 'join-token';
  readonly uses: number;
  readonly createdMs: number;
}

/** `join-tokens`: lists all join tokens, since `apply` cannot scan. `untilMs` is 0 for one that is used up. */
export interface JoinTokensRow {
  readonly type: 'join-tokens';
  readonly tokens: readonly (readonly [id: string, createdMs: number, untilMs: number])[];
}

/** `agent/<node>`. */
export interface AgentRow extends AgentIdentity {
  readonly type: 'agent';
  /** The ID of the join token that admitted it. */
  readonly token: string;
  readonly joinedMs: number;
  /** When its keys last changed. Absent if they never have. */
  readonly renewedMs?: number;
}

/** `agent-name/<name>` and `agent-key/<key>`: the identity that has this name or key. */
export interface AgentIndexRow {
  readonly type: 'agent-index';
  readonly node: string;
}

export type AgentRows = JoinTokenRow | JoinTokensRow | AgentRow | AgentIndexRow;

export interface AgentCounts {
  readonly identities: number;
  /** The last entry that changed an identity or a join token. Servers reload both when it changes. */
  readonly index: number;
}

export interface AgentJoin extends JoinRequest {
  /** The ID or name is that of a voter or learner. `apply` does not see the Raft configuration. */
  readonly isServer: boolean;
  /** The IDs of the nodes with this name, which the leader adds. */
  readonly namesakes?: readonly string[];
}

export type AgentChange =
  | { readonly action: 'create-token'; readonly token: JoinTokenGrant }
  | { readonly action: 'revoke-token'; readonly id: string }
  | ({ readonly action: 'join' } & AgentJoin)
  | { readonly action: 'renew'; readonly node: string; readonly keys: readonly string[] }
  /** `name` is the agent's name or node ID. */
  | { readonly action: 'revoke'; readonly name: string };
