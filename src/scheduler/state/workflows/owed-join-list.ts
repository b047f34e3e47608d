/** Lists owed joins in the status row of their workflow's root job, so that they get attention without a scan. */
import { partsOfRun } from '../../../jobs/ids.ts';
import { findStatus, jobRow, patchStatus } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import { keys } from '../model/row-keys.ts';
import type { OwedJoin } from '../model/status-row.ts';
import { branchOf } from '../model/workflow-branches.ts';
import type { StepRow, WorkflowRow } from '../model/workflow-rows.ts';

/** Older joins leave the list. Their workflow runs stay `incomplete`. */
const LISTED_MAX = 20;

/** Call when a step's `isOwed` changes. */
export function listOwedJoin(state: State, workflow: string, step: Pick<StepRow, 'job' | 'branch' | 'isOwed'>): void {
  const { job, branch, isOwed } = step;
  const [uid] = partsOfRun(workflow);
  const listed = findStatus(state, uid)?.owedJoins ?? [];
  const others = listed.filter((one) => one.workflow !== workflow || one.job !== job || one.branch !== branch);
  storeList(state, uid, isOwed ? [...others, { workflow, job, ...branchOf(step) }] : others);
}

/** Call with a successful workflow run. Overlaps can be routine, so like failures they stop needing attention then. */
export function unlistEarlierSkips(state: State, { id, createdMs, isBackfill }: WorkflowRow): void {
  const [uid] = partsOfRun(id);
  const listed = findStatus(state, uid)?.owedJoins;
  if (!listed || isBackfill) return;
  const kept = listed.filter(({ workflow, job, branch }) => {
    const step = state.get(keys.step(workflow, job, branch));
    const isSkip = step?.reason === 'overlap' || step?.reason === 'upstream-skipped';
    return step !== undefined && !(isSkip && (step.endedMs ?? 0) <= createdMs);
  });
  if (kept.length < listed.length) storeList(state, uid, kept);
}

function storeList(state: State, uid: string, joins: readonly OwedJoin[]): void {
  if (jobRow(state, uid) !== undefined)
    patchStatus(state, uid, { owedJoins: joins.length === 0 ? null : joins.slice(-LISTED_MAX) });
}
