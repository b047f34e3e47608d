/** The parts of a workflow run that an approver needs, even one whose token does not cover the root job. */
import { uidKey } from '../../jobs/ids.ts';
import { HIDDEN_ROOT, isWorkflowFinished, type StepCounts, type WorkflowState } from '../../jobs/workflows/workflow.ts';
import { decodeRow } from '../../scheduler/state/model/row-bytes.ts';
import { keys, rangeOf } from '../../scheduler/state/model/row-keys.ts';
import { type RunRow, stateOf } from '../../scheduler/state/model/run-row.ts';
import type { StepRow, WorkflowRow } from '../../scheduler/state/model/workflow-rows.ts';
import type { WorkflowView } from '../../scheduler/state/model/workflow-views.ts';
import type { DiskReader } from '../state/disk-reader.ts';
import type { ExplainedStep } from './workflow-steps.ts';

const SEARCHED_RUNS_MAX = 20;

/** Searches the job's newest runs for one of a later workflow run, whose work an approval could undo. */
export async function supersedingWorkflow(
  reader: DiskReader,
  { logicalMs }: WorkflowRow,
  { uid }: StepRow,
): Promise<string | undefined> {
  for (const { value } of await reader.page(...rangeOf('run', uidKey(uid)), SEARCHED_RUNS_MAX, true)) {
    const run = decodeRow<RunRow>(value);
    if (run.workflow === undefined || run.workflow.logicalMs <= logicalMs) continue;
    if (!['failed', 'cancelled', 'missed'].includes(stateOf(run))) return run.workflow.id;
  }
  return undefined;
}

/** A request stays open even if `approve_within` is removed from its job. */
export function isApprovalStep(reader: DiskReader, { uid, awaitsApproval, mark }: StepRow): boolean {
  if (awaitsApproval || mark?.as === 'approved' || mark?.as === 'rejected') return true;
  return Boolean(reader.get(keys.job(uid))?.job.approveWithinMs);
}

/**
 * Describes another team's workflow run by the token's `own` steps alone, to which `counts` must be limited already.
 * The fields are listed by name, so that a new one stays hidden.
 */
export function restrictedView(
  { id, logicalMs, offsetMs, isBackfill, createdMs, counts }: WorkflowView,
  own: readonly StepRow[],
): WorkflowView {
  const state = own.some(({ isNotifying }) => isNotifying) ? 'running' : stateOfSteps(counts);
  const endedMs = isWorkflowFinished(state)
    ? own.reduce((last, step) => Math.max(last, step.endedMs ?? 0), createdMs)
    : null;
  return {
    ...{ id, job: HIDDEN_ROOT, state, logicalMs, createdMs, endedMs, counts, retries: 0, continuedIn: [] },
    ...(offsetMs !== undefined && { offsetMs }),
    ...(isBackfill && { isBackfill }),
    durationMs: endedMs === null ? null : endedMs - createdMs,
  };
}

export function restrictedStep(step: ExplainedStep, ownJobs: ReadonlySet<string>): ExplainedStep {
  const isOwn = (job: string): boolean => ownJobs.has(job);
  return { ...step, after: step.after?.filter(isOwn) ?? [], blockers: step.blockers.filter(isOwn) };
}

function stateOfSteps(counts: StepCounts): WorkflowState {
  if (counts.active > 0) return 'running';
  const state = (['waiting', 'failed', 'cancelled'] as const).find((kind) => counts[kind] > 0);
  return state ?? (counts.skipped > 0 ? 'incomplete' : 'succeeded');
}
