/** Lists agents with their credentials, and revokes identities. */
import { type ReactNode, useState } from 'react';
import { Link } from 'wouter';
import type { AgentIdentityAnswer, JoinTokenAnswer } from '../../src/api/agents/schemas.ts';
import type { Member } from '../../src/api/cluster/schemas.ts';
import { useApi } from '../api/queries.ts';
import { PageHeader } from '../components/card.tsx';
import { ManualLink } from '../components/manual-link.tsx';
import { StatusLabel } from '../components/status-icon.tsx';
import type { Status } from '../format/status.ts';
import { count, pairsOf } from '../format/text.ts';
import { useHasLeader } from '../monitoring/health.ts';
import { RemoveDialog } from './dialogs.tsx';
import { ListCard, Pills, RowButton, When } from './list-card.tsx';

/** The member list forgets an agent that has been gone for long, but its identity remains. */
interface Agent {
  readonly node: string;
  readonly name: string;
  readonly member?: Member | undefined;
  readonly identity?: AgentIdentityAnswer;
}

export function AgentsSection(): ReactNode {
  const members = useApi<readonly Member[]>('/v1/members');
  const identities = useApi<readonly AgentIdentityAnswer[]>('/v1/identities');
  const tokens = useApi<readonly JoinTokenAnswer[]>('/v1/join-tokens');
  const hasLeader = useHasLeader();
  const [revoking, setRevoking] = useState<Agent>();
  const agents = members.data && identities.data && agentsOf(members.data.body, identities.data.body);
  const keyed = agents?.filter((agent) => credentialOf(agent) === 'cluster key').length ?? 0;
  const token = tokens.data?.body.find(({ id }) => id === revoking?.identity?.join_token);
  const add = (
    <Link href="/admin/join-tokens" className="btn">
      Add an agent
    </Link>
  );
  return (
    <>
      <PageHeader title="Agents" actions={add}>
        <p>An agent that joined with a join token has an identity of its own, which you can revoke.</p>
        {keyed > 0 && (
          <p className="warning">
            {count(keyed, 'agent has', 'agents have')} the cluster key instead, which gives full access. Only a key
            rotation shuts such an agent out. <ManualLink section="networking#move-to-agent-identities" />
          </p>
        )}
      </PageHeader>
      <ListCard
        noun="agent"
        items={agents}
        error={members.error ?? identities.error}
        empty="No agents yet. Create a join token to add one."
        keyOf={({ node }) => node}
        textOf={(agent) => [agent.name, agent.node, credentialOf(agent), ...tagsOf(agent)].join(' ')}
        columns={[
          ['Name', ({ name }) => name],
          ['State', ({ member }) => <State member={member} hasLeader={hasLeader} />],
          ['Last seen', (agent) => <LastSeen agent={agent} />],
          ['Credential', (agent) => <Credential agent={agent} />],
          ['Tags', (agent) => <Pills texts={tagsOf(agent)} otherwise="none" />],
        ]}
        actions={(agent) =>
          agent.identity !== undefined && <RowButton verb="Revoke" of={agent.name} onClick={() => setRevoking(agent)} />
        }
      />
      {revoking !== undefined && (
        <RemoveDialog
          verb="Revoke"
          what={`agent ${revoking.name}`}
          request={{ method: 'POST', path: `/v1/nodes/${revoking.node}/revoke` }}
          onClose={() => setRevoking(undefined)}
        >
          It is disconnected within seconds, and its running attempts are lost. To return, it needs a join token and an
          empty data directory.
          {token?.state === 'active' && (
            <strong> Its join token {token.id} still works: revoke that too, to keep the machine out.</strong>
          )}
        </RemoveDialog>
      )}
    </>
  );
}

function agentsOf(members: readonly Member[], identities: readonly AgentIdentityAnswer[]): readonly Agent[] {
  const agents = new Map<string, Agent>();
  for (const member of members)
    if (!member.is_server && member.credential !== 'api')
      agents.set(member.node, { node: member.node, name: member.Name, member });
  for (const identity of identities) {
    const { node, name } = identity;
    agents.set(node, { node, name, member: agents.get(node)?.member, identity });
  }
  return [...agents.values()].sort((left, right) => left.name.localeCompare(right.name, 'en', { numeric: true }));
}

function credentialOf({ member, identity }: Agent): string {
  if (identity !== undefined || member?.credential === 'identity') return 'identity';
  return member?.credential === 'revoked' ? 'revoked' : 'cluster key';
}

function tagsOf({ member, identity }: Agent): readonly string[] {
  const { server: _server, version: _version, ...own } = member?.Tags ?? {};
  return pairsOf(identity?.tags ?? own);
}

function Credential({ agent }: { readonly agent: Agent }): ReactNode {
  const { identity } = agent;
  return (
    <span>
      {credentialOf(agent)}
      {identity !== undefined && (
        <small className="soft">
          , joined <When at={identity.joined_at} />
          {identity.max_offline !== undefined && `, expires after ${identity.max_offline} offline`}
          {identity.tags === null && ', chooses its tags'}
        </small>
      )}
    </span>
  );
}

function LastSeen({ agent: { member, identity } }: { readonly agent: Agent }): ReactNode {
  if (member?.statusText === 'alive') return 'now';
  return identity?.last_seen_at === undefined ? 'unknown' : <When at={identity.last_seen_at} />;
}

const STATES: Readonly<Record<Member['statusText'], readonly [Status, string]>> = {
  alive: ['ok', 'online'],
  left: ['skip', 'stopped'],
  failed: ['bad', 'unreachable'],
};

function State({ member, hasLeader }: { readonly member: Member | undefined; readonly hasLeader: boolean }): ReactNode {
  if (!hasLeader) return <StatusLabel kind="next">unknown</StatusLabel>;
  if (member === undefined) return <StatusLabel kind="skip">not connected</StatusLabel>;
  if (member.credential === 'revoked') return <StatusLabel kind="skip">shut out</StatusLabel>;
  const [kind, text] = STATES[member.statusText];
  return <StatusLabel kind={kind}>{member.is_drained ? `${text}, drained` : text}</StatusLabel>;
}
