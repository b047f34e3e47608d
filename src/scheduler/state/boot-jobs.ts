/**
 * Jobs with the schedule `@reboot` run once on each matching node whose machine has started. The entry that opens the session of the
 * node makes their runs, so no leader forgets or repeats one. They wait for the node as other runs do.
 */
import { partsOfRun } from '../../jobs/ids.ts';
import type { Job } from '../../jobs/job.ts';
import { hasExecutor } from '../../jobs/node-executors.ts';
import { matchesTags, parseTags } from '../../jobs/placement.ts';
import { CAUSE } from '../../jobs/run.ts';
import { startsBy } from '../../jobs/starts-by.ts';
import { createRun } from './apply-runs.ts';
import { type Applying, jobRow, patchRun } from './applying.ts';
import { BOOT, childrenOf } from './children.ts';
import { contain } from './quarantine.ts';
import type { JobRow, NodeRow } from './rows.ts';
import type { State } from './state.ts';

/** One entry starts all of them. */
export const BOOT_JOBS_MAX = 200;

/** Why a job cannot have the schedule. `uid`: of the job, if it is there. */
export function tooManyBootJobs(state: State, job: Job, uid: string | undefined): string | undefined {
  if (!startsBy(job).isOnBoot) return undefined;
  const jobs = childrenOf({ state }, BOOT);
  if (jobs.length < BOOT_JOBS_MAX || (uid !== undefined && jobs.includes(uid))) return undefined;
  return `${BOOT_JOBS_MAX} jobs have the schedule @reboot already: delete one first`;
}

export function startBootJobs(applying: Applying, node: NodeRow): void {
  for (const uid of childrenOf(applying, BOOT)) {
    const row = jobRow(applying.state, uid);
    if (row === undefined || !runsOn(row, node, applying.loggedMs)) continue;
    const key = `${node.node} ${node.machine?.boot}`;
    contain(applying, uid, () => {
      const run = createRun(applying, row, { cause: CAUSE.event, key, scheduledAtMs: null }, []);
      patchRun(applying.state, ...partsOfRun(run), { change: { node: node.node, targets: 1 } });
    });
  }
}

function runsOn({ job }: JobRow, node: NodeRow, nowMs: number): boolean {
  const { disabled, startsAtMs, expiresAtMs } = job;
  if (disabled || nowMs < (startsAtMs ?? nowMs) || nowMs > (expiresAtMs ?? nowMs)) return false;
  const tags = parseTags(job.tags);
  return tags.type === 'tags' && matchesTags(node, tags.conditions) && hasExecutor(node, job);
}
