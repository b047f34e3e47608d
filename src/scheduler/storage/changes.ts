/** Summarises what a flush of the state to disk has changed, for clients that subscribe to changes. */
import { uidFromKey } from '../../jobs/ids.ts';
import type { State } from '../state/core/state.ts';
import { KIND_NAMES, labelOfKind, ROW_KINDS } from '../state/model/row-kinds.ts';
import type { MetaRow } from '../state/model/rows.ts';

export type Changes = {
  /** Uids of the jobs with any changed row, including rows of their runs. Clients receive names instead. */
  readonly jobs: readonly string[] | 'all';
  readonly nodes: boolean;
  /** Limits, shared pauses, settings or other cluster-wide state changed. */
  readonly cluster: boolean;
};

export const ALL_CHANGED: Changes = { jobs: 'all', nodes: true, cluster: true };
export const NOTHING_CHANGED: Changes = { jobs: [], nodes: false, cluster: false };

/** If more jobs changed, 'all' is reported. That is rare, and makes job lists reload everything. */
export const CHANGED_JOBS_MAX = 20_000;

const JOB_KEY = patternOf('job');
const NODE_KEY = patternOf('nodes');

/** Summarises the next flush; `before` is the meta row of the previous one. */
export function unflushedChanges(state: State, before: MetaRow): Changes {
  const jobs = new Set<string>();
  let nodes = false;
  // Neighbouring keys are mostly runs of one job.
  let seen: string | undefined;
  for (const key of state.unflushedKeys()) {
    if (seen !== undefined && key.slice(0, seen.length) === seen) continue;
    const [prefix, job] = JOB_KEY.exec(key) ?? [];
    seen = prefix ?? seen;
    if (job === undefined) nodes ||= NODE_KEY.test(key);
    else if (jobs.size <= CHANGED_JOBS_MAX) jobs.add(job);
  }
  return {
    jobs: cappedJobs([...jobs].flatMap((key) => uidFromKey(key) ?? [])),
    nodes,
    cluster: hasClusterChanged(before, state.meta),
  };
}

export function joinChanges(left: Changes, right: Changes): Changes {
  const jobs =
    left.jobs === 'all' || right.jobs === 'all' ? 'all' : cappedJobs([...new Set([...left.jobs, ...right.jobs])]);
  return { jobs, nodes: left.nodes || right.nodes, cluster: left.cluster || right.cluster };
}

export function hasNoChanges({ jobs, nodes, cluster }: Changes): boolean {
  return jobs.length === 0 && !nodes && !cluster;
}

/** Matches the keys of the kinds with this part in the feed, and captures their second part. */
function patternOf(feed: 'job' | 'nodes'): RegExp {
  const labels = KIND_NAMES.filter((kind) => ROW_KINDS[kind].feed === feed).map(labelOfKind);
  return new RegExp(`^(?:${labels.join('|')})/([^/]+)`);
}

function cappedJobs(uids: readonly string[]): Changes['jobs'] {
  return uids.length > CHANGED_JOBS_MAX ? 'all' : uids;
}

/** Compares by identity, since every change creates a new value. */
function hasClusterChanged(before: MetaRow, now: MetaRow): boolean {
  return CLUSTER_FIELDS.some((field) => before[field] !== now[field]);
}

const CLUSTER_FIELDS = [
  'limits',
  'pauses',
  'settings',
  'featureLevel',
  'shortage',
  'records',
  'agents',
  'subjectsIndex',
] as const;
