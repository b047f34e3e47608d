/** The statuses, labels and sentences that describe workflow runs and their steps. */

import type { WorkflowRun, WorkflowStep } from '../../src/api/workflows/schemas.ts';
import { stepKindOf, type WorkflowState } from '../../src/jobs/workflows/workflow.ts';
import { labelOfRun, STATUS_LABELS, type Status, statusOfRun } from '../format/status.ts';
import { count, withLocalTimes } from '../format/text.ts';
import { formatTimeWithZone } from '../format/time.ts';

export interface Outcome {
  readonly kind: Status;
  readonly text: string;
}

const WORKFLOW_STATUSES: Readonly<Record<WorkflowState, Status>> = {
  running: 'run',
  waiting: 'wait',
  failed: 'bad',
  cancelled: 'skip',
  incomplete: 'late',
  succeeded: 'ok',
};

export function outcomeOfWorkflow({ state }: Pick<WorkflowRun, 'state'>): Outcome {
  return { kind: WORKFLOW_STATUSES[state] ?? 'bad', text: state };
}

/** A job without a step has not been reached. */
export function outcomeOfStep(step: WorkflowStep | undefined): Outcome {
  if (step === undefined) return { kind: 'next', text: 'not reached' };
  if (step.mark?.as === 'rejected') return { kind: 'skip', text: 'rejected' };
  switch (step.state) {
    case 'waiting':
      return { kind: 'wait', text: step.awaits_approval ? 'awaiting approval' : STATUS_LABELS.wait };
    case 'upstream-failed':
      return { kind: 'blocked', text: STATUS_LABELS.blocked };
    case 'skipped':
      return { kind: 'skip', text: STATUS_LABELS.skip };
    case 'continued':
      return { kind: 'continued', text: STATUS_LABELS.continued };
    default:
      return { kind: statusOfRun(step.state), text: labelOfRun(step.state) };
  }
}

export function stepsByJob({ steps = [] }: WorkflowRun): ReadonlyMap<string, WorkflowStep> {
  return new Map(steps.map((step) => [step.job, step]));
}

/** Says why a step failed, waits or did not run. Empty if its state says it all. */
export function explainStep(
  { state, why, waiting_for: missing, expires_at: expiry, awaits_approval: isApproval }: WorkflowStep,
  zone: string,
): string {
  if (state !== 'waiting') return withLocalTimes(why ?? '', zone);
  const until = expiry === null ? '' : ` until ${formatTimeWithZone(expiry, zone)}`;
  return `waiting for ${isApproval ? 'approval' : listOf(missing ?? []) || 'its parents'}${until}`;
}

/** Whether the step has ended and left work undone. */
export function isUnsuccessful(step: WorkflowStep | undefined): boolean {
  if (step === undefined || step.state === 'delayed' || step.state === 'pending' || step.state === 'running')
    return false;
  const kind = stepKindOf({ state: step.state, reason: step.reason ?? '', isOwed: step.owed === true });
  return ['failed', 'cancelled', 'skipped'].includes(kind);
}

/** A step that its parents held back would only be held back again. */
export function canRetryFrom(step: WorkflowStep | undefined): boolean {
  return (
    step?.state === 'succeeded' ||
    step?.mark?.as === 'skipped' ||
    (isUnsuccessful(step) && step?.state !== 'upstream-failed' && (!step?.owed || step.reason === 'overlap'))
  );
}

/** For example, `load failed, 2 jobs blocked, 3 jobs succeeded`. Names the jobs that failed, are running or wait. */
export function summarizeSteps(steps: readonly WorkflowStep[]): string {
  const groups = new Map<string, { readonly kind: Status; readonly jobs: string[] }>();
  for (const step of steps) {
    const { kind, text } = outcomeOfStep(step);
    const group = groups.get(text) ?? { kind, jobs: [] };
    group.jobs.push(step.job);
    groups.set(text, group);
  }
  return [...groups]
    .sort(([, left], [, right]) => SUMMARY_ORDER.indexOf(left.kind) - SUMMARY_ORDER.indexOf(right.kind))
    .map(
      ([text, { kind, jobs }]) =>
        `${NAMED.includes(kind) ? listOf(jobs) : count(jobs.length, 'job')} ${kind === 'blocked' ? 'blocked' : text}`,
    )
    .join(', ');
}

const NAMED: readonly Status[] = ['bad', 'missed', 'run', 'wait'];
const SUMMARY_ORDER: readonly Status[] = [...NAMED, 'blocked', 'next', 'skip', 'continued', 'ok'];

/** For lists, which have no steps. A failure includes the jobs that it held back. */
export function summarizeCounts({ counts }: Pick<WorkflowRun, 'counts'>): string {
  return (['failed', 'active', 'waiting', 'cancelled', 'skipped', 'succeeded'] as const)
    .filter((kind) => counts[kind] > 0)
    .map((kind) => `${counts[kind]} ${kind === 'failed' ? 'failed or blocked' : kind}`)
    .join(', ');
}

const LISTED_MAX = 3;

function listOf(names: readonly string[]): string {
  const parts = names.length > LISTED_MAX ? [...names.slice(0, 2), `${names.length - 2} more`] : names;
  return parts.length < 2 ? parts.join('') : `${parts.slice(0, -1).join(', ')} and ${parts.at(-1)}`;
}

export function workflowPath(id: string): string {
  return `/workflows/${encodeURIComponent(id)}`;
}

/** `row` is the job to select. */
export function gridPath(root: string, row = root): string {
  return `/workflows/grid/${encodeURIComponent(root)}${row === root ? '' : `?row=${encodeURIComponent(row)}`}`;
}

export function runPath(job: string, run: string): string {
  return `/jobs/${encodeURIComponent(job)}/runs/${encodeURIComponent(run)}`;
}

/** Leads to where the job ran, or else to the job. */
export function stepPath(job: string, step: WorkflowStep | undefined): string {
  if (step?.continued_in) return workflowPath(step.continued_in);
  return step?.run ? runPath(job, step.run) : `/jobs/${encodeURIComponent(job)}`;
}
