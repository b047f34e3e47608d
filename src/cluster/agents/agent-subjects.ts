/**
 * The NATS subjects and permissions of agents that have an identity. Such an agent has no key with which to sign or
 * verify frames. Instead, NATS lets it publish only below its own node ID, so the subject proves the sender; and only
 * holders of the cluster key can publish on the subjects to which it may subscribe.
 */
import type { AgentIdentity, JoinLogin } from './agent-registry.ts';

export interface NatsPermissions {
  readonly publish: readonly string[];
  readonly subscribe: readonly string[];
}

export type NatsUser = ({ readonly nkey: string } | { readonly user: string; readonly password: string }) & {
  readonly permissions: NatsPermissions;
};

/** `topic` is, for example, `alive` or `report.<server>`. Servers subscribe with `*` as the node. */
export function agentSubject(clusterName: string, node: string, topic: string): string {
  return `carillon.${clusterName}.agent.${node}.${topic}`;
}

/** Returns the node ID in a subject from `agentSubject`, or the token ID in one from `joinSubject`. */
export function senderOf(subject: string): string {
  return subject.split('.', 4)[3] ?? '';
}

/** The reply goes to this subject, followed by the agent's node ID. */
export function joinSubject(clusterName: string, tokenId: string): string {
  return `carillon.${clusterName}.join.${tokenId}`;
}

export function joinLogin({ id, hash }: JoinLogin): { readonly user: string; readonly password: string } {
  return { user: `join-${id}`, password: hash };
}

export function joinUser(clusterName: string, token: JoinLogin): NatsUser {
  const subject = joinSubject(clusterName, token.id);
  return { ...joinLogin(token), permissions: { publish: [subject], subscribe: [`${subject}.*`] } };
}

export function agentUsers(clusterName: string, { node, keys }: AgentIdentity): readonly NatsUser[] {
  const own = agentSubject(clusterName, node, '>');
  const fromServers = [`exec.${node}`, 'leader', 'alive', 'alive.survey'];
  const subscribe = [own, ...fromServers.map((topic) => `carillon.${clusterName}.${topic}`)];
  return keys.map((nkey) => ({ nkey, permissions: { publish: [own], subscribe } }));
}
