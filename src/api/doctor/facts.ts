/** Everything that the rules of `carillon doctor` know about a cluster. `gather-facts.ts` collects it. */

import type { Job } from '../../jobs/job.ts';
import type { NodeView } from '../../scheduler/state/model/views.ts';
import type { ServerLevel } from '../cluster/level-issues.ts';
import type { Cluster } from '../cluster/schemas.ts';
import { about, type Result, unknown } from './findings.ts';
import type { NodeReport, ServerReport } from './node-report.ts';

export interface Facts {
  readonly cluster: Pick<
    Cluster,
    'leader' | 'settled' | 'feature_level' | 'issues' | 'links' | 'problems' | 'write_refusal'
  > & {
    readonly servers: readonly Pick<Cluster['servers'][number], 'name' | 'node' | 'role' | 'alive' | 'wounded'>[];
  };
  /** The highest feature level of the responding server. */
  readonly knownLevel: number;
  readonly serverLevels: readonly ServerLevel[];
  /** All servers, and the agents and workers that are alive. */
  readonly nodes: readonly NodeFacts[];
  /** How far logged time is ahead of the responding server's clock. */
  readonly loggedAheadMs?: number;
  /** The enabled jobs. */
  readonly jobs: readonly JobFacts[];
  /** The number of jobs beyond the limit, which were not read. */
  readonly unreadJobs: number;
  /** The unacknowledged problems, each with the name of its job. */
  readonly jobProblems?: readonly { readonly kind: string; readonly name: string }[];
  readonly hasJobs: boolean;
  /** Notifications that were abandoned in the last week, and not dismissed. */
  readonly undelivered: number;
  readonly receiverProblems: readonly { readonly name: string; readonly problem: string }[];
  /** The stored receivers of people that could switch to incidents, each with the `on` for that. */
  readonly switchableReceivers?: readonly { readonly name: string; readonly on: string }[];
  readonly lacksHeartbeat?: boolean;
  readonly hasUnreportedClusterProblems?: boolean;
  /** The number of valid tokens; null if the caller may not list them. */
  readonly tokens: number | null;
  /** People can sign in on the responding server, so they need no tokens. */
  readonly hasSso?: boolean;
}

export interface NodeFacts
  extends Pick<
    NodeView,
    'node' | 'name' | 'isServer' | 'isAlive' | 'isDrained' | 'slots' | 'tags' | 'version' | 'executors'
  > {
  /** A worker is a client application, and sends no report. */
  readonly isWorker: boolean;
  /** Absent if the node did not reply. */
  readonly reply?: Reply;
}

export interface Reply {
  readonly report: NodeReport;
  /** How far the node's clock is ahead of the responding server's, give or take `errorMs`. */
  readonly aheadMs: number;
  readonly errorMs: number;
}

export interface JobFacts extends Pick<Job, 'name' | 'tags' | 'executor'> {
  readonly isQueue: boolean;
  readonly hasQueueSchedules?: boolean;
  /** It has a schedule, and a pause without an end time. */
  readonly skipsIndefinitely?: boolean;
  readonly hasTimeLimit: boolean;
  /** Whether a failure causes a notification. `chosen`: the job's `notify` opts out. */
  readonly onFailure: 'notified' | 'chosen' | 'nobody' | 'unknown-channel';
  /** The problems that would reach nobody. Empty if the job's `notify.on` selects its events. */
  readonly unreported?: readonly string[];
}

/** Servers and agents. */
export function reportingNodes({ nodes }: Facts): readonly NodeFacts[] {
  return nodes.filter(({ isWorker }) => !isWorker);
}

export function serverReports({ nodes }: Facts): readonly (ServerReport & NodeReport & { readonly name: string })[] {
  return nodes.flatMap(({ name, reply }) =>
    reply?.report.server === undefined ? [] : [{ name, ...reply.report, ...reply.report.server }],
  );
}

export const START_NODES = 'Start nodes that are down. Then run carillon doctor again.';

export function silentNodes(nodes: readonly NodeFacts[]): Result[] {
  return about(
    nodes.filter(({ reply }) => reply === undefined),
    (names) => unknown(`no report from ${names}`, START_NODES),
  );
}

export function silentServers({ nodes }: Facts): Result[] {
  return silentNodes(nodes.filter(({ isServer }) => isServer));
}

export function unreadJobs({ unreadJobs: count }: Facts): Result[] {
  const advice = 'Review the jobs whose names sort last with carillon job list.';
  return count === 0 ? [] : [unknown(`the cluster has too many jobs: ${count} were not checked`, advice)];
}
