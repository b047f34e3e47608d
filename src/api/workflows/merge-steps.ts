/** Merges a job's rows from the branches of a workflow run into the one step that clients see. */
import { STEP_HISTORY_MAX, STEP_REJECTIONS_MAX, type StepKind } from '../../jobs/workflows/workflow.ts';
import { countedKindOf, runsOfStep } from '../../scheduler/state/model/workflow-branches.ts';
import type { StepRow, StepRun } from '../../scheduler/state/model/workflow-rows.ts';

export interface MergedStep extends StepRow {
  /** The newest runs of all branches, oldest first. */
  readonly history: readonly StepRun[];
}

/** The step has the state of the row whose kind comes first here. */
const PRECEDENCE: readonly StepKind[] = [
  'active',
  'waiting',
  'failed',
  'cancelled',
  'skipped',
  'succeeded',
  'unneeded',
];

/** Call with the main branch's row first. */
export function mergeStep(merged: MergedStep | undefined, row: StepRow): MergedStep {
  const runs = [...(merged?.history ?? []), ...runsOfStep(row)];
  const history = runs.sort((one, other) => one.sinceMs - other.sinceMs || (one.run < other.run ? -1 : 1));
  const [shown, hidden] = merged === undefined || precedes(row, merged) ? [row, merged] : [merged, row];
  const rejections = [
    shown.rejections ?? [],
    hidden?.rejections ?? [],
    hidden?.mark?.as === 'rejected' ? hidden.mark : [],
  ]
    .flat()
    .sort((one, other) => one.atMs - other.atMs);
  return {
    ...shown,
    ...(rejections.length > 0 && { rejections: rejections.slice(-STEP_REJECTIONS_MAX) }),
    history: history.slice(-STEP_HISTORY_MAX),
  };
}

function precedes(row: StepRow, other: StepRow): boolean {
  // A request for approval must not hide behind another branch's run.
  if (row.awaitsApproval || other.awaitsApproval) return other.awaitsApproval !== true;
  const [kind, otherKind] = [countedKindOf(row), countedKindOf(other)];
  if (kind !== otherKind) return PRECEDENCE.indexOf(kind) < PRECEDENCE.indexOf(otherKind);
  return kind !== 'unneeded' && row.run !== undefined && (other.run === undefined || row.sinceMs >= other.sinceMs);
}
