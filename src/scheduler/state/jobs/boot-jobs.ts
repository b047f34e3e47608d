/**
 * `@reboot` jobs run once on each matching node after its machine boots. The entry that opens the node's session
 * creates the runs, so a failover neither loses nor repeats one. They then wait for a slot like other runs.
 */
import type { Job } from '../../../jobs/job.ts';
import { hasExecutor } from '../../../jobs/placement/node-executors.ts';
import { matchesTags, parseTags } from '../../../jobs/placement/placement.ts';
import { CAUSE } from '../../../jobs/run.ts';
import { triggersOf } from '../../../jobs/triggers.ts';
import { type ApplyContext, jobRow } from '../core/apply-context.ts';
import { contain } from '../core/quarantine.ts';
import type { State } from '../core/state.ts';
import { BOOT, childrenOf } from '../dependencies/children.ts';
import type { JobRow, NodeRow } from '../model/rows.ts';
import { admit } from '../runs/admission.ts';
import { createRun, requestOf } from '../runs/apply-runs.ts';

/** Bounded because one entry starts all of them. */
export const BOOT_JOBS_MAX = 200;

/** Returns an error message if the job would exceed `BOOT_JOBS_MAX`. `uid` is set for an existing job. */
export function tooManyBootJobs(state: State, job: Job, uid: string | undefined): string | undefined {
  if (!triggersOf(job).isOnBoot) return undefined;
  const jobs = childrenOf({ state }, BOOT);
  if (jobs.length < BOOT_JOBS_MAX || (uid !== undefined && jobs.includes(uid))) return undefined;
  return `${BOOT_JOBS_MAX} jobs have the schedule @reboot already: delete one first`;
}

export function startBootJobs(applying: ApplyContext, node: NodeRow): void {
  for (const uid of childrenOf(applying, BOOT)) {
    const row = jobRow(applying.state, uid);
    if (row === undefined || !runsOn(row, node, applying.loggedMs)) continue;
    const run = { ...requestOf(applying, row, CAUSE.event), change: { node: node.node, targets: 1 } };
    contain(applying, uid, () => createRun(applying, row, run, admit(applying, row, run, { isAccepted: true })));
  }
}

function runsOn({ job }: JobRow, node: NodeRow, nowMs: number): boolean {
  const { disabled, startsAtMs, expiresAtMs } = job;
  if (disabled || nowMs < (startsAtMs ?? nowMs) || nowMs > (expiresAtMs ?? nowMs)) return false;
  const tags = parseTags(job.tags);
  return tags.type === 'tags' && matchesTags(node, tags.conditions) && hasExecutor(node, job);
}
