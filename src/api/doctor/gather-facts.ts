/** Collects the facts for `carillon doctor` from this server's state, the leader, and a survey of all nodes. */

import { isQueue, isScheduledJob, type Job } from '../../jobs/job.ts';
import { EXEC_JOB_NAME } from '../../jobs/names.ts';
import { isAtLeast } from '../../jobs/role.ts';
import { CLUSTER_PROBLEMS, unreportedJobProblems } from '../../messages/coverage.ts';
import { matchingSubscriptions, type NotificationSubscription } from '../../messages/subscriptions.ts';
import { KNOWN_LEVEL } from '../../scheduler/state/model/feature-level.ts';
import { hasExpired } from '../access/authenticate.ts';
import { clusterStatus } from '../cluster/membership-handlers.ts';
import type { Cluster } from '../cluster/schemas.ts';
import { ALL_JOBS } from '../jobs/list-jobs.ts';
import { channelWarnings } from '../notifications/handlers.ts';
import { listReceivers } from '../notifications/receiver-handlers.ts';
import { undismissed } from '../notifications/undelivered.ts';
import { OPERATIONS } from '../operation-table.ts';
import type { ApiContext, ApiRequest } from '../request.ts';
import type { Facts, JobFacts, NodeFacts } from './facts.ts';
import { readNodeReport } from './node-report.ts';

const JOBS_MAX = 20_000;
const PAGE = 1_000;

/** Throws a `CodedError` if this server cannot read its state. */
export async function gatherFacts(context: ApiContext, request: ApiRequest): Promise<Facts> {
  const { backend, clock } = context;
  const cluster = await clusterStatus(context);
  // Survey first: reading many jobs would delay the replies, and blur the comparison of clocks.
  const nodes = await gatherNodes(context, cluster);
  const attention = await backend.attention.list({ job: undefined, metadata: {}, limit: 1 });
  const mayListTokens = isAtLeast(request.rights?.role ?? 'viewer', OPERATIONS['token-list'].role);
  const tokens = mayListTokens ? await backend.tokens.list() : null;
  return {
    cluster,
    knownLevel: KNOWN_LEVEL,
    serverLevels: backend.cluster.serverLevels(),
    nodes,
    loggedAheadMs: backend.cluster.loggedMs() - clock.now(),
    jobProblems: attention.all.flatMap(({ kind, job, taken }) => (taken === undefined ? { kind, name: job.name } : [])),
    ...(await gatherJobs(context)),
    undelivered: (await undismissed(backend, { isGivenUp: true, limit: PAGE })).length,
    ...(await gatherReceivers(context)),
    hasUnreportedClusterProblems: context.messages.unreported({}).includes(CLUSTER_PROBLEMS),
    hasSso: context.access.sso !== undefined,
    tokens: tokens?.filter((token) => !hasExpired(token, clock.now())).length ?? null,
  };
}

async function gatherReceivers(
  context: ApiContext,
): Promise<Pick<Facts, 'receiverProblems' | 'switchableReceivers' | 'lacksHeartbeat'>> {
  const receivers = await listReceivers(context);
  return {
    receiverProblems: receivers.flatMap(({ name, problem }) => (problem ? { name, problem } : [])),
    switchableReceivers: receivers.flatMap(({ name, incident_on: on }) => (on ? { name, on } : [])),
    lacksHeartbeat: !receivers.some(({ heartbeat }) => heartbeat),
  };
}

async function gatherNodes({ backend, doctor }: ApiContext, { servers }: Cluster): Promise<readonly NodeFacts[]> {
  const { items } = await backend.cluster.members();
  const byId = new Map(items.map((view) => [view.node, view]));
  const known = [
    // A server that has never had a session is missing from the members.
    ...servers.map(({ node, name }) => byId.get(node) ?? { ...UNSEEN_SERVER, node, name: name || node.slice(0, 8) }),
    ...items.filter(({ isServer, isAlive }) => !isServer && isAlive),
  ].map((view) => ({ ...view, isWorker: 'credential' in view && view.credential === 'api' }));
  const down = new Set(servers.filter(({ alive }) => alive === false).map(({ node }) => node));
  const asked = known.filter(({ isWorker, node }) => !isWorker && !down.has(node)).map(({ node }) => node);
  const replies = await doctor?.survey(asked);
  return known.map((node) => {
    const reply = replies?.get(node.node);
    const report = readNodeReport(reply?.report, node.isServer);
    return reply === undefined || report === undefined ? node : { ...node, reply: { ...reply, report } };
  });
}

const UNSEEN_SERVER = {
  isServer: true,
  isAlive: false,
  isDrained: false,
  slots: 0,
  tags: {},
  version: '',
  executors: [],
};

async function gatherJobs(context: ApiContext): Promise<Pick<Facts, 'jobs' | 'unreadJobs' | 'hasJobs'>> {
  const subscriptions = context.doctor?.subscriptions() ?? [];
  const jobs: JobFacts[] = [];
  let total = 1;
  for (let start = 0; start < Math.min(total, JOBS_MAX); start += PAGE) {
    const page = await context.backend.jobs.list({ ...ALL_JOBS, start, end: start + PAGE });
    total = page.total;
    const enabled = page.items.filter(({ job }) => !job.disabled && job.name !== EXEC_JOB_NAME);
    for (const { job, queueSchedules, paused } of enabled) {
      const { name, tags, executor } = job;
      const onFailure =
        channelWarnings(job, context.messages).length > 0 ? 'unknown-channel' : whoHears(job, subscriptions);
      jobs.push({
        name,
        tags,
        executor,
        isQueue: isQueue(job),
        hasTimeLimit: hasTimeLimit(job),
        onFailure,
        unreported: onFailure === 'notified' ? unreportedFor(job, subscriptions) : [],
        hasQueueSchedules: queueSchedules !== undefined,
        skipsIndefinitely: paused?.untilMs === null && (isScheduledJob(job) || queueSchedules !== undefined),
      });
    }
  }
  return { jobs, unreadJobs: Math.max(0, total - JOBS_MAX), hasJobs: total > 0 };
}

export function whoHears(
  { metadata, ownerEmail, notify }: Pick<Job, 'metadata' | 'ownerEmail' | 'notify'>,
  subscriptions: readonly NotificationSubscription[],
): JobFacts['onFailure'] {
  const job = { labels: metadata ?? {}, ownerEmail, notify };
  const events = ['failed', 'incident'] as const;
  if (events.some((happening) => matchingSubscriptions(subscriptions, { happening }, job).length > 0))
    return 'notified';
  return notify?.on?.some((event) => event === 'failed' || event === 'incident') === false ? 'chosen' : 'nobody';
}

function unreportedFor(job: Job, subscriptions: readonly NotificationSubscription[]): readonly string[] {
  if (job.notify?.on !== undefined) return [];
  const notified = { ...job, labels: job.metadata ?? {} };
  return unreportedJobProblems((happening) => matchingSubscriptions(subscriptions, { happening }, notified).length > 0);
}

/** The executors that send one request, which has a time limit by default. */
const LIMITED_BY_DEFAULT: ReadonlySet<string> = new Set(['http', 'grpc', 'kafka', 'nats', 'rabbitmq', 'gcppubsub']);

export function hasTimeLimit({
  timeoutMs,
  executor,
  executorConfig,
}: Pick<Job, 'timeoutMs' | 'executor' | 'executorConfig'>): boolean {
  if (timeoutMs !== null) return true;
  const own = String(executorConfig?.['timeout'] ?? '');
  // A timeout of 0 means no limit.
  return own === '' ? LIMITED_BY_DEFAULT.has(executor) : /[1-9]/.test(own);
}
