/**
 * A job can run more than once in a workflow run. Each further run opens a branch, in which its descendants have step
 * rows of their own, so that their joins do not mix the runs. The API merges a job's rows into one step.
 *
 *   a ─┬─► b ─► d ─► deploy      the main branch; `d` has `after_any`
 *      └─► c ┄► d ─► deploy      the branch that `c` has opened for `d`
 *
 * An outdated branch holds runs that a retry has overtaken. They are awaited and cancelled like any others, but their
 * outcomes do not decide the state of their step or workflow run.
 */
import { hashKey } from '../../../jobs/ids.ts';
import { type StepKind, stepKindOf } from '../../../jobs/workflows/workflow.ts';
import { type KeyOfKind, keys } from './row-keys.ts';
import type { StepLink, StepRow, StepRun } from './workflow-rows.ts';

type InBranch = { readonly branch?: string | undefined };
type StepPlace = Pick<StepRow, 'job' | 'branch'>;

const OUTDATED = '~';

/** The branch in which `child` runs after `parent` if another parent has started it already. Retries reuse it. */
export function branchAfter(parent: StepPlace, child: string): string {
  return branchNamed(JSON.stringify([linkTo(parent), child]), isOutdated(parent));
}

export function branchNamed(name: string, isOvertaken: boolean): string {
  return `${isOvertaken ? OUTDATED : ''}${hashKey(name)}`;
}

export function isOutdated({ branch }: InBranch): boolean {
  return branch?.startsWith(OUTDATED) === true;
}

export function branchOf({ branch }: InBranch): Pick<StepRow, 'branch'> {
  return branch === undefined ? {} : { branch };
}

export function linkTo({ job, branch }: StepPlace): StepLink {
  return branch === undefined ? job : [job, branch];
}

export function keyOfStep(workflow: string, link: StepLink): KeyOfKind<'step'> {
  return typeof link === 'string' ? keys.step(workflow, link) : keys.step(workflow, ...link);
}

/** How the row counts for the state of its workflow run. */
export function countedKindOf(step: Pick<StepRow, 'state' | 'reason' | 'branch' | 'endedMs' | 'isOwed'>): StepKind {
  return isOutdated(step) && step.endedMs !== undefined ? 'unneeded' : stepKindOf(step);
}

/** Whether a person has set the step's outcome. Its children then continue as after a success. */
export function isOverruled({ mark }: Pick<StepRow, 'mark'>): boolean {
  return mark?.as === 'succeeded' || mark?.as === 'skipped';
}

/** Returns the row's runs, oldest first. */
export function runsOfStep(step: StepRow): readonly StepRun[] {
  const { earlier = [], run, state, sinceMs, endedMs, durationMs } = step;
  if (run === undefined || state === 'waiting' || isOverruled(step)) return earlier;
  const times = { ...(endedMs === undefined ? {} : { endedMs }), ...(durationMs === undefined ? {} : { durationMs }) };
  return [...earlier, { run, state, sinceMs, ...times }];
}
