/** Fetches the jobs, nodes, limits and run durations that `carillon rehearse` needs to simulate the cluster. */
import type { Member } from '../../../api/cluster/schemas.ts';
import { readCheckedJob } from '../../../api/jobs/job-document.ts';
import type { ListedRun } from '../../../api/runs/schemas.ts';
import type { AnswerOf } from '../../../client/typed-call.ts';
import { sortParentsFirst } from '../../../jobs/dependencies.ts';
import type { Job, Json } from '../../../jobs/job.ts';
import { sharedLimitOf } from '../../../jobs/resources.ts';
import { openZones } from '../../../jobs/schedule/time/system-zones.ts';
import { DEFAULT_CLUSTER_SETTINGS } from '../../../scheduler/state/model/settings.ts';
import type { Scenario, ScenarioJob } from '../../rehearse/rehearsal.ts';
import type { JobPlan } from '../apply/plan.ts';
import { fetchList, fetchPages } from '../common/pages.ts';
import { answerOf, cellText, type Document, itemsOf, type Session, withoutWarnings } from '../common/session.ts';

export type Cluster = Pick<Scenario, 'zones' | 'settings' | 'limits' | 'calendars'> & {
  readonly members: readonly Member[];
  readonly jobs: AnswerOf<'list'>;
};

export async function readCluster(session: Session): Promise<Cluster> {
  const { ask } = session;
  const [jobs, members, limits, calendars, settings] = await Promise.all([
    fetchList(session, { operation: 'list' }, {}),
    ask({ operation: 'members' }),
    ask({ operation: 'limits' }),
    ask({ operation: 'calendars' }),
    ask({ operation: 'settings' }),
  ]);
  const { default_zone: defaultZone, default_targets: defaultTargets } = answerOf(settings);
  return {
    jobs: itemsOf(jobs),
    members: itemsOf(members),
    limits: itemsOf(limits).map(sharedLimitOf),
    calendars: itemsOf(calendars),
    zones: openZones(),
    settings: {
      ...DEFAULT_CLUSTER_SETTINGS,
      defaultZone,
      defaultTargets: defaultTargets === 'all' ? 'all' : Number(defaultTargets),
    },
  };
}

/** Returns the cluster with the calendars and limits that it has once the plan is applied. */
export function withResources(cluster: Cluster, plan: JobPlan | undefined): Cluster {
  const calendars = new Map(cluster.calendars.map((calendar) => [calendar.name, calendar]));
  const limits = new Map(cluster.limits.map((limit) => [limit.name, limit]));
  for (const { kind, name, after } of plan?.resources?.changes ?? []) {
    if (after === null) (kind === 'calendar' ? calendars : limits).delete(name);
    else if ('closed' in after) calendars.set(name, after);
    else limits.set(name, sharedLimitOf(after));
  }
  return { ...cluster, calendars: [...calendars.values()], limits: [...limits.values()] };
}

export function jobsOf({ jobs, zones, settings }: Cluster, nowMs: number, plan?: JobPlan): readonly ScenarioJob[] {
  const documents = new Map<string | null, Document>(jobs.map((job) => [job.name, job]));
  for (const { name } of plan?.removals ?? []) documents.delete(name);
  for (const { found, planned } of plan?.puts ?? []) {
    const { paused = null, created_at: createdAt = null } = documents.get(planned.name) ?? {};
    const kept = planned.disabled === true ? { disabled: true } : {};
    documents.set(planned.name, { ...found.document, ...kept, name: planned.name, paused, created_at: createdAt });
  }
  const context = { zones, defaultZone: settings.defaultZone, nowMs };
  return sortParentsFirst([...documents.values()]).map((document) => ({
    job: readCheckedJob(document as Readonly<Record<string, Json>>, context),
    createdMs: timeIn(document['created_at']) ?? nowMs,
    paused: pauseIn(document['paused']),
  }));
}

function pauseIn(value: unknown): ScenarioJob['paused'] {
  const { since, until, reason } = (value ?? {}) as Document;
  const sinceMs = timeIn(since);
  return sinceMs === null ? null : { sinceMs, untilMs: timeIn(until), reason: String(reason) };
}

function timeIn(value: unknown): number | null {
  return typeof value === 'string' ? Date.parse(value) : null;
}

/** How many past runs are fetched at most. More would barely improve the duration estimates. */
const HISTORY_MAX = 50_000;
/** Assumed duration for a job without successful runs. */
export const DEFAULT_DURATION_MS = 60_000;

export interface History {
  readonly tookMs: Scenario['tookMs'];
  knows(job: Job): boolean;
}

/** Fetches past run durations. A simulated run takes as long as the real run did, or else the job's median. */
export async function readHistory(session: Session, fromMs: number): Promise<History> {
  const query = { since: new Date(fromMs).toISOString(), state: 'succeeded' };
  // A sample is enough, so runs that retention has dropped need no warning.
  const { items, next } = await fetchPages(
    { ask: withoutWarnings(session) },
    { operation: 'run-list', query },
    HISTORY_MAX,
  );
  if (next !== null) session.note(`job durations are estimated from the latest ${items.length} runs`);
  return historyOf(items);
}

type Took = Pick<ListedRun, 'job' | 'scheduled_at' | 'took_ms'>;

export function historyOf(runs: readonly Took[]): History {
  const known = new Map<unknown, Map<number | null, number>>();
  for (const { job, scheduled_at: scheduledAt, took_ms: tookMs } of runs) {
    if (typeof tookMs !== 'number') continue;
    known.getOrInsertComputed(job, () => new Map()).set(timeIn(scheduledAt), tookMs);
  }
  const medians = new Map([...known].map(([job, took]) => [job, median([...took.values()])]));
  return {
    tookMs: ({ name }, { scheduledAtMs }) => {
      return (
        (scheduledAtMs === null ? undefined : known.get(name)?.get(scheduledAtMs)) ??
        medians.get(name) ??
        DEFAULT_DURATION_MS
      );
    },
    knows: ({ name }) => known.has(name),
  };
}

function median(values: readonly number[]): number {
  return values.toSorted((left, right) => left - right)[Math.floor(values.length / 2)] ?? 0;
}

/** Returns the nodes to simulate. `without` maps a node name to the time it goes down; undefined omits the node. */
export function nodesOf(
  members: readonly Member[],
  without: ReadonlyMap<string, number | undefined>,
): Scenario['nodes'] {
  return members.flatMap((member) => {
    const {
      Name: name,
      Tags: tags,
      node,
      is_server: isServer,
      is_drained: isDrained,
      slots,
      version,
      executors,
    } = member;
    const goneMs = without.get(name);
    const isIncluded = without.has(name) ? goneMs !== undefined : member.is_alive;
    if (!isIncluded || slots === 0) return [];
    const row = {
      node,
      name,
      isServer,
      tags,
      slots,
      version,
      isDrained,
      ...(executors.length === 0 ? {} : { executors }),
    };
    return [goneMs === undefined ? row : { ...row, goneMs }];
  });
}

export function namesOf(members: readonly Member[]): readonly string[] {
  return members.map(({ Name: name }) => cellText(name));
}
