/** Selects, orders and counts the problems that one reader sees. */
import { ATTENTION_KINDS } from '../../jobs/attention.ts';
import type { Acknowledgement } from '../../scheduler/state/model/status-row.ts';
import type { JobEntry } from '../state/job-entry.ts';
import type { Problem } from './rule.ts';

export interface JobProblem extends Problem {
  readonly job: JobEntry;
  readonly taken: Acknowledgement | undefined;
}

/**
 * A failed workflow run stands for the failures of its steps, and shares their acknowledgement. Filter first: a reader
 * who cannot see the root must still see the step. A step that is also a queue may have other failures, so it stays.
 */
export function foldSteps(problems: readonly JobProblem[]): readonly JobProblem[] {
  const workflows = new Map<string | undefined, JobProblem>();
  for (const problem of problems) if (problem.kind === 'failed-workflow') workflows.set(problem.workflow, problem);
  const others: JobProblem[] = [];
  for (const problem of problems) {
    const root = workflows.get(problem.workflow);
    if (root === undefined || (problem.count > 1 && problem.job.queue?.isDefined === true)) others.push(problem);
    else
      workflows.set(problem.workflow, {
        ...root,
        lostNode: root.lostNode ?? problem.lostNode,
        taken: root.taken ?? sharedWith(root, problem),
      });
  }
  return [...workflows.values(), ...others];
}

/** An acknowledgement of a step's earlier failures does not cover a later workflow run. */
function sharedWith(root: JobProblem, { taken, count }: JobProblem): Acknowledgement | undefined {
  return count === 1 || (taken?.sinceMs ?? 0) >= root.sinceMs ? taken : undefined;
}

export function byUrgency(left: JobProblem, right: JobProblem): number {
  return (
    Number(left.taken !== undefined) - Number(right.taken !== undefined) ||
    ATTENTION_KINDS.indexOf(left.kind) - ATTENTION_KINDS.indexOf(right.kind) ||
    left.sinceMs - right.sinceMs ||
    (left.job.name < right.job.name ? -1 : 1)
  );
}

export function countJobs(problems: readonly JobProblem[]): { readonly jobs: number; readonly acknowledged: number } {
  const [all, open] = [new Set<JobEntry>(), new Set<JobEntry>()];
  for (const { job, taken } of problems) {
    all.add(job);
    if (taken === undefined) open.add(job);
  }
  return { jobs: open.size, acknowledged: all.size - open.size };
}
