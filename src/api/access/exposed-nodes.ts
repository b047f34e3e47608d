/**
 * Marks an operator's jobs and overrides, so that an exposed node refuses them (`jobs/exposure.ts`). If such a node is
 * known already, the request is refused instead, so that the operator need not wait for a run to fail.
 */
import type { CodedError } from '../../base/errors.ts';
import { levelOf } from '../../base/features.ts';
import { choosesPath, isHarmlessExecutor } from '../../jobs/exposure.ts';
import { fullJob, type Job } from '../../jobs/job.ts';
import { isCandidate } from '../../jobs/placement/placement.ts';
import type { RunOverrides } from '../../jobs/run.ts';
import type { DesiredJob } from '../../scheduler/state/model/intent.ts';
import type { NodeView } from '../../scheduler/state/model/views.ts';
import { type ApiContext, hasFeatureLevel } from '../request.ts';
import { changesCode } from './scoped-writes.ts';

export interface ExposureCheck {
  readonly context: ApiContext;
  /** Returns the IDs of the exposed nodes. */
  readonly exposedNodes: () => ReadonlySet<string>;
  readonly refuse: (why: string) => CodedError;
}

const NAMES_MAX = 5;

/** Rejects with `forbidden`. Below feature level 18, the leader drops the mark. */
export async function admitJobs(check: ExposureCheck, jobs: readonly DesiredJob[]): Promise<readonly DesiredJob[]> {
  const nodes = await knownNodes(check);
  if (nodes.length > 0) for (const { job } of jobs) await checkJob(check, nodes, fullJob(job));
  return jobs.map((wanted) => ({ ...wanted, isByOperator: true }));
}

/** Rejects with `forbidden`. */
export async function admitOverrides(check: ExposureCheck, job: Job, overrides: RunOverrides): Promise<RunOverrides> {
  const hasCode = overrides.executorConfig !== undefined && changesCode(job, overrides);
  if (!hasCode && overrides.tags === undefined) return overrides;
  refuseCandidates(check, await knownNodes(check), { ...job, tags: overrides.tags ?? job.tags });
  const canMark = await hasFeatureLevel(check.context, levelOf('corrected-defaults'));
  return canMark ? { ...overrides, isByOperator: true } : overrides;
}

async function knownNodes({ context: { backend }, exposedNodes }: ExposureCheck): Promise<readonly NodeView[]> {
  const exposed = exposedNodes();
  if (exposed.size === 0) return [];
  // This server's copies of the jobs and nodes may be stale.
  await backend.catchUp();
  return (await backend.cluster.members()).items.filter(({ node }) => exposed.has(node));
}

async function checkJob(check: ExposureCheck, nodes: readonly NodeView[], job: Job): Promise<void> {
  // Processors run on whichever server leads.
  for (const [name, options] of Object.entries(job.processors ?? {}))
    if (choosesPath(name, options)) {
      const servers = nodes.filter(({ isServer }) => isServer);
      refuseAny(check, servers, `the ${name} processor of job ${job.name}`);
    }
  // Earlier runs keep their own command when the job's executor changes, and follow its tags from then on.
  const stored = isHarmlessExecutor(job.executor)
    ? (await check.context.backend.jobs.get(job.name))?.job.job
    : undefined;
  refuseCandidates(check, nodes, stored === undefined ? job : { ...stored, tags: null });
}

function refuseCandidates(check: ExposureCheck, nodes: readonly NodeView[], job: Job): void {
  if (isHarmlessExecutor(job.executor)) return;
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
