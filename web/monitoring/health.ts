/** Summarises cluster health for headlines and banners. */

import type { Cluster, Member } from '../../src/api/cluster/schemas.ts';
import type { Attention } from '../../src/api/problems/schemas.ts';
import { definitionOf } from '../../src/jobs/problems/problems.ts';
import { useApi } from '../api/queries.ts';
import { capitalize, count } from '../format/text.ts';
import { summarizeProblems } from './problems.ts';

/** Whether the cluster has a leader. Without one no run starts, and node status is unreliable. */
export function useHasLeader(): boolean {
  return useApi<Cluster>('/v1/cluster').data?.body.leader !== null;
}

/** `attention` is undefined while it loads, and `unknown` if the latest request for it has failed. */
export function headline(
  cluster: Cluster | undefined,
  attention: Attention | 'unknown' | undefined,
  isStale: boolean,
): string {
  if (cluster?.leader === null) return 'The cluster has no leader. No runs can start.';
  if (cluster?.awaits_restore === true) return 'The cluster awaits a restore, and refuses writes.';
  if (isStale) return 'This server’s data is out of date.';
  if (attention === 'unknown') return 'Could not check what needs attention.';
  if (cluster === undefined || attention === undefined) return 'Loading …';
  return (
    summarizeProblems(attention) ??
    (clusterProblems(cluster).length === 0 && attention.undelivered === undefined
      ? 'Everything is healthy.'
      : 'All jobs are healthy, but the cluster needs attention.')
  );
}

/** Describes the effect on jobs if the server that served the UI is down. */
export function describeOutage(cluster: Cluster | undefined): string {
  const voters = cluster?.servers.filter(({ role }) => role === 'voter') ?? [];
  if (voters.length === 0) return 'Jobs keep running while the cluster has a quorum.';
  if (voters.length === 1) return 'It is the only server, so no runs start until it is back. Jobs then catch up.';
  const others = voters.filter(({ alive }) => alive !== false).length - 1;
  return others > voters.length / 2
    ? 'Jobs keep running on the other servers.'
    : 'The cluster has lost its quorum, so no runs start until a server is back.';
}

export function countUnreachable({ servers }: Cluster): number {
  return servers.filter(({ alive }) => alive === false).length;
}

interface ShownProblem {
  readonly kind: string;
  readonly title: string;
  readonly why: string;
}

export function clusterProblems(cluster: Cluster): readonly ShownProblem[] {
  const outage = serverProblem(cluster);
  // `serverProblem` shows its kind without the hold time.
  const others = (cluster.problems ?? []).filter(({ kind }) => kind !== outage?.kind);
  const [refusal, ...ways] = cluster.write_refusal?.split('\n') ?? [];
  return [
    ...(outage ? [outage] : []),
    ...(refusal === undefined
      ? []
      : [{ kind: 'foreign-backups', title: capitalize(refusal), why: capitalize(ways.join('; ')) }]),
    ...others.map(({ kind, text, advice }) => ({ kind, title: text, why: advice || definitionOf(kind).remedy })),
  ];
}

function serverProblem(cluster: Cluster): ShownProblem | undefined {
  const unreachable = cluster.servers.filter(({ alive }) => alive === false).map(({ name }) => name);
  if (cluster.leader === null)
    return {
      kind: 'no-quorum',
      title: 'No leader',
      why: `${capitalize(cluster.issues?.join('. ') || 'an election takes about a second')}.`,
    };
  if (unreachable.length === 0) {
    const [first] = cluster.links?.problems ?? [];
    return first && { kind: 'broken-link', title: 'The loss of a server may interrupt jobs', why: `${first.detail}.` };
  }
  const title = `${unreachable.join(', ')} ${unreachable.length === 1 ? 'is' : 'are'} unreachable`;
  return { kind: 'server-down', title, why: 'Jobs keep running. Restore the cluster before another server fails.' };
}

export function roleOf({ is_server: isServer, credential }: Member): 'server' | 'agent' | 'worker' {
  return isServer ? 'server' : credential === 'api' ? 'worker' : 'agent';
}

/** For example, `3 of 3 servers online, 2 agents, 5 workers.` */
export function describeCluster(cluster: Cluster, members: readonly Member[]): string {
  if (cluster.leader === null) return 'Running attempts continue. Jobs catch up once the cluster has a quorum again.';
  const { length } = cluster.servers;
  const servers = length === 1 ? 'One server' : `${length - countUnreachable(cluster)} of ${length} servers online`;
  const others = ['agent', 'worker'].flatMap((role) => {
    const alive = members.filter((member) => member.statusText === 'alive' && roleOf(member) === role);
    return alive.length === 0 ? [] : count(alive.length, role);
  });
  return `${[servers, ...others].join(', ')}.`;
}
