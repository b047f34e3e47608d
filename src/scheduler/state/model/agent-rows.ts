/** Row types and changes of join tokens and agent identities. None holds a secret. */
import type { AgentIdentity, JoinRequest } from '../../../cluster/agents/agent-registry.ts';
import type { Attributed } from '../../../jobs/caller.ts';

export const JOIN_TOKENS_MAX = 1_000;
export const IDENTITIES_MAX = 5_000;
/** With 256 rows and random IDs, more than the last 10,000 revocations are remembered. */
export const REVOKED_PER_ROW = 100;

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
  /** Makes the identities ephemeral: each expires once its agent has been offline this long. */
  readonly maxOfflineMs?: number;
  /** The CA pin in the token. Absent if it has none, or if that was not recorded. */
  readonly pin?: string;
  /** Absent in the oldest stored tokens, whose agents may have been revoked without a lasting record. */
  readonly allowsRejoin?: true;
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
  /** From the join token. Absent if the identity is permanent. */
  readonly maxOfflineMs?: number;
  /** When its last session closed. Copied from `node/<id>` when that row is deleted. */
  readonly lastSeenMs?: number;
}

/** `revoked-agents/<first two digits of the node ID>`: revoked IDs, oldest first. They cannot join again. */
export interface RevokedAgentsRow {
  readonly type: 'revoked-agents';
  readonly nodes: readonly string[];
}

/** One period in which an agent is offline. It ends when the agent opens a session or joins again. */
export interface Absence {
  readonly node: string;
  readonly joinedMs: number;
  /** Its last session, or 0 if the cluster knows of none. */
  readonly session: number;
}

/** `agent-name/<name>` and `agent-key/<key>`: the identity that has this name or key. */
export interface AgentIndexRow {
  readonly type: 'agent-index';
  readonly node: string;
}

export type AgentRows = JoinTokenRow | JoinTokensRow | AgentRow | AgentIndexRow | RevokedAgentsRow;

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
  | { readonly action: 'pin-tokens'; readonly ids: readonly string[]; readonly pin: string }
  | { readonly action: 'expire'; readonly absences: readonly Absence[] }
  /** `name` is the agent's name or node ID. The leader adds `isRemembered` with the feature `agent-fleets`. */
  | { readonly action: 'revoke'; readonly name: string; readonly isRemembered?: true };
