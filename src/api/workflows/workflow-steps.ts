/** Reads the steps of a workflow run, with what each is waiting for or why it could not run. */

import { partsOfRun } from '../../jobs/ids.ts';
import type { WaitContext } from '../../jobs/runs/describe-wait.ts';
import type { Work } from '../../jobs/runs/work-state.ts';
import { logicalDayOf, stepKindOf } from '../../jobs/workflows/workflow.ts';
import { workOfStep } from '../../scheduler/state/model/owed-work.ts';
import { decodeRow } from '../../scheduler/state/model/row-bytes.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import { findRun, stateOfRun } from '../../scheduler/state/model/run-lookup.ts';
import type { ParentRunEnd } from '../../scheduler/state/model/status-row.ts';
import type { AttemptView } from '../../scheduler/state/model/views.ts';
import type { StepRow, StepRun, WorkflowRow } from '../../scheduler/state/model/workflow-rows.ts';
import type { StepView } from '../../scheduler/state/model/workflow-views.ts';
import { isInCycle, isOvertaken } from '../../scheduler/state/workflows/cycles.ts';
import { readListedRun } from '../runs/list-runs.ts';
import type { DiskReader } from '../state/disk-reader.ts';
import { type MergedStep, mergeStep } from './merge-steps.ts';

export interface ExplainedStep extends StepView {
  readonly history: readonly (Omit<StepRun, 'state'> & Pick<StepView, 'state'>)[];
  /** The parents that a waiting step still needs, or those that kept an `upstream-failed` step from running. */
  readonly blockers: readonly string[];
  /** The attempt that made its run fail, while the run is retained. */
  readonly failedAttempt?: AttemptView | undefined;
  /** Why its missed run could not start, while the run is retained. */
  readonly waitContext?: WaitContext | undefined;
  readonly repair?: Work;
  readonly supersededBy?: string | undefined;
}

const ROWS_PER_SCAN = 500;

/** Yields one step per job in the order of their keys, starting after that of the job `afterJob`. */
export async function* stepRows(
  reader: DiskReader,
  id: string,
  afterJob: string | null = null,
): AsyncIterable<MergedStep> {
  const prefix = keys.step(id, '');
  const from = afterJob === null ? prefix : `${keys.step(id, afterJob)}!`;
  let merged: MergedStep | undefined;
  for await (const rows of reader.pages(from, `${prefix}\x7f`, ROWS_PER_SCAN))
    for (const { value } of rows) {
      const row = decodeRow<StepRow>(value);
      if (merged !== undefined && merged.job !== row.job) yield merged;
      merged = mergeStep(merged?.job === row.job ? merged : undefined, row);
    }
  if (merged !== undefined) yield merged;
}

export function explainStep(reader: DiskReader, workflow: WorkflowRow, merged: MergedStep): ExplainedStep {
  const stateOf = ({ state, run }: Pick<StepRow, 'state' | 'run'>): StepView['state'] =>
    state !== 'active' ? state : (stateOfRun(reader, run as string) ?? 'pending');
  const step = { ...merged, history: merged.history.map((one) => ({ ...one, state: stateOf(one) })) };
  const { state, run, after = [] } = step;
  if (state === 'active') return { ...step, state: stateOf(step), blockers: [] };
  if (state === 'waiting') return { ...step, state, blockers: awaitedParents(reader, workflow, step) };
  if ((state === 'failed' || state === 'partially-failed') && run !== undefined)
    return { ...step, state, blockers: [], failedAttempt: readListedRun(reader, run)?.item.telling };
  if (state === 'missed' && step.triggeredMs !== undefined)
    return { ...step, state, blockers: [], repair: workOfStep(reader, workflow, merged) };
  if (state === 'missed' && run !== undefined) {
    const [job, row] = [reader.get(keys.job(step.uid))?.job, findRun(reader, run)];
    const waitContext = job && {
      lack: row?.lack,
      tags: row?.change?.tags ?? job.tags,
      executor: job.executor,
      nodes: null,
    };
    return { ...step, state, blockers: [], waitContext };
  }
  const hasFailed = (parent: string): boolean => {
    const own = reader.get(keys.step(workflow.id, parent, step.branch));
    return own !== undefined && ['failed', 'cancelled'].includes(stepKindOf(own));
  };
  return { ...step, state, blockers: state === 'upstream-failed' ? after.filter(hasFailed) : [] };
}

function awaitedParents(reader: DiskReader, workflow: WorkflowRow, step: StepRow): readonly string[] {
  if (step.awaitsApproval === true) return [];
  const [rootUid] = partsOfRun(workflow.id);
  // Until the step needs only parents from outside, a run under the same root means that this one has yet to reach it.
  const counts = (end: ParentRunEnd): boolean => step.match !== undefined || !end.workflow?.startsWith(`${rootUid}-`);
  const outside = [...arrivalsFor(reader, workflow, step).filter(counts), ...(step.parents ?? []).filter(counts)];
  return (step.after ?? []).filter((parent) => {
    const own = reader.get(keys.step(workflow.id, parent, step.branch));
    if (own === undefined || own.isVacant || own.state === 'continued')
      return !outside.some(({ job }) => job === parent);
    return own.state === 'waiting' || own.state === 'active';
  });
}

function arrivalsFor(reader: DiskReader, workflow: WorkflowRow, { uid, match }: StepRow): readonly ParentRunEnd[] {
  const job = reader.get(keys.job(uid))?.job;
  const day = match ?? (job?.afterMatch === 'date' ? logicalDayOf(workflow, job.afterWindowMs ?? 0) : 'newest');
  const row = day === 'newest' ? reader.get(keys.status(uid)) : reader.get(keys.join(uid, day));
  const { arrived = [], blockedCycle = null } = row ?? {};
  return isOvertaken(reader, blockedCycle, workflow.id)
    ? arrived.filter((run) => !isInCycle(blockedCycle, run))
    : arrived;
}
