/** Summarises cluster health for headlines and banners. */
import type { Cluster, Member } from '../../src/api/cluster/schemas.ts';
import { useApi } from '../api/queries.ts';
import { capitalize } from '../format/text.ts';

/** Whether the cluster has a leader. Without one no run starts, and node status is unreliable. */
export function useHasLeader(): boolean {
  return useApi<Cluster>('/v1/cluster').data?.body.leader !== null;
}

const NUMBERS = ['No', 'One', 'Two', 'Three', 'Four', 'Five', 'Six', 'Seven', 'Eight', 'Nine'];

/** Counts of jobs that need attention (`needs`) and jobs that failed but have recovered (`over`). */
interface ProblemCounts {
  readonly needs: number;
  readonly over: number;
  /** Failing jobs that have been acknowledged. */
  readonly taken: number;
  readonly since: string;
  /** False if the backlog of some jobs is unknown, so that nothing can be said about them. */
  readonly isComplete: boolean;
}

export function headline(cluster: Cluster | undefined, problems: ProblemCounts | undefined, isStale: boolean): string {
  if (cluster !== undefined && cluster.leader === null) return 'The cluster has no leader. No runs can start.';
  if (isStale) return 'This server’s data is out of date.';
  if (cluster === undefined || problems === undefined) return 'Loading …';
  const { needs, over, taken, since, isComplete } = problems;
  const rest = isComplete ? ' All other jobs are on time.' : '';
  const acknowledgedText =
    taken === 0 ? '' : ` ${NUMBERS[taken] ?? taken} ${taken === 1 ? 'failure is' : 'failures are'} acknowledged.`;
  if (needs > 0)
    return `${NUMBERS[needs] ?? needs} ${needs === 1 ? 'job needs' : 'jobs need'} attention.${acknowledgedText}${rest}`;
  if (taken > 0) return `${acknowledgedText.trim()}${rest}`;
  if (!isComplete) return 'No job is failing, but not all queues could be checked.';
  if (clusterProblem(cluster) !== undefined) return 'All jobs are healthy, but the cluster needs attention.';
  return over === 0
    ? 'Everything is healthy.'
    : `Everything is healthy now. ${NUMBERS[over] ?? over} ${over === 1 ? 'job' : 'jobs'} failed ${since}.`;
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

export function clusterProblem(cluster: Cluster): { readonly title: string; readonly why: string } | undefined {
  const unreachable = cluster.servers.filter(({ alive }) => alive === false).map(({ name }) => name);
  if (cluster.leader === null)
    return {
      title: 'No leader',
      why: `${capitalize(cluster.issues?.join('. ') || 'an election takes about a second')}.`,
    };
  if (unreachable.length === 0) {
    const [first] = cluster.links?.problems ?? [];
    return first && { title: 'The loss of a server may interrupt jobs', why: `${first.detail}.` };
  }
  const title = `${unreachable.join(', ')} ${unreachable.length === 1 ? 'is' : 'are'} unreachable`;
  return { title, why: 'Jobs keep running. Restore the cluster before another server fails.' };
}

export function describeCluster(cluster: Cluster, members: readonly Member[]): string {
  const alive = members.filter(({ statusText }) => statusText === 'alive');
  const count = cluster.servers.length;
  const online = count - countUnreachable(cluster);
  const agents = alive.filter((member) => !member.is_server).length;
  const slots = alive.reduce((sum, member) => sum + member.slots, 0);
  const used = alive.reduce((sum, member) => sum + member.slots_used, 0);
  const servers =
    cluster.leader === null
      ? 'Running attempts continue. Jobs catch up once the cluster has a quorum again.'
      : count === 1
        ? 'One server'
        : `${online} of ${count} servers online`;
  if (cluster.leader === null) return servers;
  return `${servers}, ${agents} ${agents === 1 ? 'agent' : 'agents'}, ${used} of ${slots} slots in use.`;
}
