/** Summarises cluster health for headlines and banners. */
import type { Cluster, Member } from '../src/api/rows/cluster-answers.ts';
import { useApi } from './data.ts';
import { capital } from './words.ts';

/** Whether the cluster has a leader. Without one no run starts, and node status is unreliable. */
export function useIsLed(): boolean {
  return useApi<Cluster>('/v1/cluster').data?.body.leader !== null;
}

const NUMBERS = ['No', 'One', 'Two', 'Three', 'Four', 'Five', 'Six', 'Seven', 'Eight', 'Nine'];

/** Counts of jobs that need attention (`needs`) and jobs that failed but have recovered (`over`). */
interface Troubles {
  readonly needs: number;
  readonly over: number;
  /** Failing jobs that have been acknowledged. */
  readonly taken: number;
  readonly since: string;
}

export function headline(cluster: Cluster | undefined, troubles: Troubles | undefined, isStale: boolean): string {
  if (cluster !== undefined && cluster.leader === null) return 'No server leads. Nothing starts now.';
  if (isStale) return 'This server’s data is out of date.';
  if (cluster === undefined || troubles === undefined) return 'A moment …';
  const { needs, over, taken, since } = troubles;
  const inHand =
    taken === 0 ? '' : ` Somebody is on ${taken === 1 ? 'one' : taken} that ${taken === 1 ? 'fails' : 'fail'}.`;
  if (needs > 0)
    return `${NUMBERS[needs] ?? needs} ${needs === 1 ? 'job needs' : 'jobs need'} you.${inHand} The rest is on time.`;
  if (taken > 0) return `${inHand.trim()} The rest is on time.`;
  if (awayServers(cluster) > 0) return 'All jobs are well. The cluster needs you.';
  return over === 0 ? 'All is well.' : `All is well now. ${NUMBERS[over] ?? over} had failed ${since}.`;
}

/** Describes the effect on jobs if the server that served the UI is down. */
export function withoutThisServer(cluster: Cluster | undefined): string {
  const voters = cluster?.servers.filter(({ role }) => role === 'voter') ?? [];
  if (voters.length === 0) return 'Jobs go on as long as most servers live.';
  if (voters.length === 1)
    return 'It is the only one: nothing starts until it is back, and times that pass are caught up then.';
  const others = voters.filter(({ alive }) => alive !== false).length - 1;
  return others > voters.length / 2
    ? 'The other servers go on with the jobs.'
    : 'Too few servers are left: nothing starts until one is back.';
}

export function awayServers({ servers }: Cluster): number {
  return servers.filter(({ alive }) => alive === false).length;
}

/** Returns the cluster problem that needs attention, if any. */
export function needOfCluster(cluster: Cluster): { readonly title: string; readonly why: string } | undefined {
  const away = cluster.servers.filter(({ alive }) => alive === false).map(({ name }) => name);
  if (cluster.leader === null)
    return {
      title: 'No server leads',
      why: `${capital(cluster.issues?.join('. ') || 'an election takes about a second')}.`,
    };
  if (away.length === 0) return undefined;
  const title = `${away.join(', ')} ${away.length === 1 ? 'is' : 'are'} away`;
  return { title, why: 'Jobs go on. Bring it back before another server fails.' };
}

export function describeCluster(cluster: Cluster, members: readonly Member[]): string {
  const alive = members.filter(({ statusText }) => statusText === 'alive');
  const count = cluster.servers.length;
  const answering = count - awayServers(cluster);
  const agents = alive.filter((member) => !member.is_server).length;
  const slots = alive.reduce((sum, member) => sum + member.slots, 0);
  const used = alive.reduce((sum, member) => sum + member.slots_used, 0);
  const servers =
    cluster.leader === null
      ? 'Runs go on to their end, and times that pass are caught up as soon as most servers are there again.'
      : count === 1
        ? 'One server'
        : `${answering} of ${count} servers agree`;
  if (cluster.leader === null) return servers;
  return `${servers}, ${agents} ${agents === 1 ? 'agent' : 'agents'}, ${used} of ${slots} slots busy.`;
}
