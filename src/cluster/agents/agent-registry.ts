/**
 * The interface between the replicated state, which stores join tokens and agent identities, and the built-in NATS,
 * which enforces them. The state holds no secret of either: only a token's hash and an agent's public keys.
 */

/** An agent that joined with a join token, and does not have the cluster key. */
export interface AgentIdentity {
  /** The node ID. */
  readonly node: string;
  readonly name: string;
  /** The tags that its join token granted. Null if the agent may choose its own. */
  readonly tags: Readonly<Record<string, string>> | null;
  /** One or two public NKeys with which it logs in to NATS. */
  readonly keys: readonly string[];
}

/** The NATS login of a join token. It remains after the token has expired or been used, so that the agent learns why. */
export interface JoinLogin {
  readonly id: string;
  readonly hash: string;
}

export interface AgentDirectory {
  readonly agents: readonly AgentIdentity[];
  readonly tokens: readonly JoinLogin[];
}

export interface JoinRequest {
  readonly tokenId: string;
  /** The hash of the secret that the agent presented. */
  readonly tokenHash: string;
  readonly node: string;
  readonly name: string;
  /** The agent's public NKey. */
  readonly key: string;
  /** The agent has proved that it has the cluster key, so it may keep the ID and name of an existing agent. */
  readonly hasClusterKey: boolean;
  /** The agent had an identity, and asks for it back by itself. */
  readonly isRejoin?: true;
}

export interface AgentRegistry {
  /** Reads this server's copy, without asking the leader. Returns the same object for as long as nothing has changed. */
  directory(): Promise<AgentDirectory>;
  /**
   * Creates an identity, or returns the one with the same ID and key. Rejects with a `CodedError`, also if the token was
   * created for a CA that is not among `pins`.
   */
  join(request: JoinRequest, pins?: readonly string[]): Promise<AgentIdentity>;
  /** Replaces an agent's keys. Rejects with a `CodedError`, for example if the agent has been revoked. */
  renew(node: string, keys: readonly string[]): Promise<void>;
  /** Call about once a second. On the leader, removes the ephemeral identities that have been offline for too long. */
  expireOffline(): Promise<void>;
  /** On the leader, records this CA pin for stored join tokens that have none. */
  pinTokens(pin: string): Promise<void>;
}
