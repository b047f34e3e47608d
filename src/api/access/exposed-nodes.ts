/**
 * A node is exposed if its jobs can read the cluster key or the admin token, and its operator has not accepted that with
 * `job-user`. Whoever chooses what runs there is in effect an admin, so only admins may.
 */
import type { CodedError } from '../../base/errors.ts';
import { fullJob, type Job } from '../../jobs/job.ts';
import { isCandidate } from '../../jobs/placement/placement.ts';
import type { RunOverrides } from '../../jobs/run.ts';
import type { DesiredJob, Intent } from '../../scheduler/state/model/intent.ts';
import type { NodeView } from '../../scheduler/state/model/views.ts';
import type { Backend } from '../backend.ts';
import { effectsOf } from './scoped-processors.ts';
import { changesCode } from './scoped-writes.ts';

export interface ExposureCheck {
  readonly backend: Backend;
  /** Returns the IDs of the exposed nodes. */
  readonly exposedNodes: () => ReadonlySet<string>;
  readonly refuse: (why: string) => CodedError;
}

/** These run no code of the job's author on the node, and cannot pass on its files. */
const HARMLESS_EXECUTORS: ReadonlySet<string> = new Set(['worker', 'http', 'function']);
const FILE_PROCESSORS: ReadonlySet<string> = new Set(['files', 'syslog']);
const NAMES_MAX = 5;

type Override = readonly [job: string, change: RunOverrides | undefined];

/** Rejects with `forbidden`. Returns undefined if there is nothing to check, so that plain enqueues keep their order. */
export function refuseExposure(check: ExposureCheck, intent: Intent): Promise<void> | undefined {
  const jobs = intent.type === 'put-job' ? [intent] : intent.type === 'put-jobs' ? intent.jobs : [];
  const overrides = overridesOf(intent).filter(([, change]) => (change?.executorConfig ?? change?.tags) !== undefined);
  const exposed = jobs.length + overrides.length === 0 ? undefined : check.exposedNodes();
  if (exposed === undefined || exposed.size === 0) return undefined;
  return checkWrite(check, exposed, jobs, overrides);
}

async function checkWrite(
  check: ExposureCheck,
  exposed: ReadonlySet<string>,
  jobs: readonly DesiredJob[],
  overrides: readonly Override[],
): Promise<void> {
  const { backend } = check;
  // This server's copies of the jobs and nodes may be stale.
  await backend.catchUp();
  const nodes = (await backend.cluster.members()).items.filter(({ node }) => exposed.has(node));
  for (const { job } of jobs) await checkJob(check, nodes, fullJob(job));
  for (const [name, ofJob] of Map.groupBy(overrides, ([name]) => name)) {
    const job = (await backend.jobs.get(name))?.job.job;
    if (job !== undefined) for (const [, change] of ofJob) checkOverride(check, nodes, job, change);
  }
}

function overridesOf(intent: Intent): readonly Override[] {
  switch (intent.type) {
    case 'run-job':
    case 'start-backfill':
      return [[intent.name, intent.change]];
    case 'run-jobs': {
      const { name, events, runs, followUp } = intent;
      const own = (events ?? runs).map(({ change }): Override => [name, change]);
      return followUp === undefined ? own : [...own, [followUp.name, followUp.change]];
    }
    case 'put-schedules':
      return intent.schedules.map(({ change }) => [intent.name, change]);
    case 'settle-failures':
      return [[intent.name, intent.edit]];
    default:
      return [];
  }
}

async function checkJob(check: ExposureCheck, nodes: readonly NodeView[], job: Job): Promise<void> {
  // Processors run on whichever server leads.
  for (const [name, options] of Object.entries(job.processors ?? {}))
    if (FILE_PROCESSORS.has(name) && effectsOf(name, options).destination !== undefined) {
      const servers = nodes.filter(({ isServer }) => isServer);
      refuseAny(check, servers, `the ${name} processor of job ${job.name}`);
    }
  // Earlier runs keep their own command when the job's executor changes, and follow its tags from then on.
  const stored = HARMLESS_EXECUTORS.has(job.executor) ? (await check.backend.jobs.get(job.name))?.job.job : undefined;
  refuseCandidates(check, nodes, stored === undefined ? job : { ...stored, tags: null });
}

function checkOverride(check: ExposureCheck, nodes: readonly NodeView[], job: Job, change: RunOverrides = {}): void {
  if (change.tags === undefined && !changesCode(job, change)) return;
  refuseCandidates(check, nodes, { ...job, executor: change.executor ?? job.executor, tags: change.tags ?? job.tags });
}

function refuseCandidates(check: ExposureCheck, nodes: readonly NodeView[], job: Job): void {
  if (HARMLESS_EXECUTORS.has(job.executor)) return;
  const candidates = nodes.filter((node) => isCandidate(node, job));
  refuseAny(check, candidates, `job ${job.name}`);
}

function refuseAny({ refuse }: ExposureCheck, nodes: readonly NodeView[], what: string): void {
  if (nodes.length === 0) return;
  const names = nodes.slice(0, NAMES_MAX).map(({ name }) => name);
  throw refuse(
    `${what} could run on ${names.join(', ')}${nodes.length > NAMES_MAX ? ' and others' : ''}, where jobs can read the cluster key or the admin token, so it needs the role admin. ` +
      "Set job-user there: to a separate user, or to the node's own user if all operators are trusted. See docs/job-isolation.md",
  );
}
