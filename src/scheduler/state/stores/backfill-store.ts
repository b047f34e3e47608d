/** Stores backfills with their timers and lists, and records the result of each time. */

import { definedFields } from '../../../base/defined-fields.ts';
import { partsOfRun } from '../../../jobs/ids.ts';
import { countedAs } from '../../../jobs/runs/backfill.ts';
import type { ApplyContext } from '../core/apply-context.ts';
import { releaseResponse } from '../core/response-expiry.ts';
import type { State } from '../core/state.ts';
import { addTimer, removeTimer } from '../core/timers.ts';
import { activeBackfills, backfillsOf, findBackfill, keyOfPart } from '../model/backfill-lookup.ts';
import {
  type BackfillPartRow,
  type BackfillRow,
  type BackfillTime,
  hasTimesLeft,
  mayStartNext,
  resultCount,
  TIMES_PER_PART,
} from '../model/backfill-rows.ts';
import { keys } from '../model/row-keys.ts';
import type { EndedRun } from '../model/run-row.ts';
import type { WorkflowRow } from '../model/workflow-rows.ts';
import { findWorkflow, linkedWorkflows, ownStateOf, workflowView } from '../model/workflow-views.ts';
import { removeIncompleteTime } from './backfill-skips.ts';

/** Nothing reports the end of a blocker, or of a workflow run in which an awaited one has continued. */
export const RECHECK_MS = 5_000;

/** Stores a changed backfill, sets its timer, and ends it if nothing is left to do. */
export function storeBackfill(applying: ApplyContext, row: BackfillRow): void {
  const { state, loggedMs } = applying;
  const { id } = row;
  const delayMs = delayOf(state, row);
  const timerMs = delayMs === null ? null : loggedMs + delayMs;
  if (row.timerMs !== null) removeTimer(applying, id, row.timerMs);
  if (timerMs !== null) addTimer(applying, id, timerMs);
  const isOver = !hasTimesLeft(row) && row.active.length === 0;
  state.put(keys.backfill(id), { ...row, timerMs, endedMs: isOver ? loggedMs : null });
  if (!isOver) return;
  if (row.request !== undefined) releaseResponse(applying, row.request);
  const [uid] = partsOfRun(id);
  const list = backfillsOf(state, uid);
  state.put(keys.backfills(uid), { ...list, active: without(list.active, id), ended: [...list.ended, id] });
}

function delayOf(state: State, row: BackfillRow): number | null {
  if (mayStartNext(row)) return row.blocker === null ? 0 : RECHECK_MS;
  const needsRecheck = ({ state: end, workflow = '' }: BackfillTime): boolean => {
    const awaited = end && findWorkflow(state, workflow);
    return end !== undefined && (awaited === undefined || !isInProgress(awaited));
  };
  return row.active.some(needsRecheck) ? RECHECK_MS : null;
}

/** Call when a run with the cause `backfill` has ended. It may have been requested on its own. */
export function onBackfillRunEnded(applying: ApplyContext, { id, phase, workflow }: EndedRun): void {
  const { state } = applying;
  for (const row of activeBackfills(state, partsOfRun(id)[0])) {
    const time = row.active.find(({ run }) => run === id);
    if (time === undefined) continue;
    const ended = { ...time, state: phase, ...definedFields({ workflow: workflow?.id }) };
    const active = row.active.map((one) => (one === time ? ended : one));
    const isAwaited = row.waitsForWorkflows && workflow !== undefined;
    storeBackfill(applying, isAwaited ? { ...row, active } : withResult(state, row, ended));
  }
}

/** Call when a backfilled workflow run has been stored. Takes its result at once, before retention can remove it. */
export function onBackfillWorkflowChanged(applying: ApplyContext, workflow: WorkflowRow): void {
  const { state } = applying;
  if (isInProgress(workflow)) return;
  if (ownStateOf(workflow) === 'succeeded') removeIncompleteTime(state, workflow);
  for (const row of activeBackfills(state, partsOfRun(workflow.id)[0])) {
    const time = row.active.find((one) => one.workflow === workflow.id);
    if (time !== undefined) storeBackfill(applying, withWorkflowResult(state, row, time));
  }
}

/** Records the time's result if its workflow run has finished, or needs a parent that may be backfilled only later. */
export function withWorkflowResult(state: State, row: BackfillRow, time: BackfillTime): BackfillRow {
  if (time.state === undefined) return row;
  const workflow = findWorkflow(state, time.workflow ?? '');
  if (workflow === undefined) return withResult(state, row, { ...time, workflowState: 'unknown' });
  if (linkedWorkflows(state, workflow).some(isInProgress)) return row;
  return withResult(state, row, { ...time, workflowState: workflowView(state, workflow).state });
}

function isInProgress(workflow: WorkflowRow): boolean {
  return ownStateOf(workflow) === 'running' || (workflow.approvals ?? 0) > 0;
}

function withResult(state: State, row: BackfillRow, result: BackfillTime): BackfillRow {
  const key = keyOfPart(row.id, resultCount(row));
  const part = state.get(key) as BackfillPartRow;
  state.put(key, { ...part, results: [...part.results, result] });
  const counter = countedAs(result.state as string, result.workflowState);
  return {
    ...row,
    active: row.active.filter(({ run }) => run !== result.run),
    counts: { ...row.counts, [counter]: row.counts[counter] + 1 },
  };
}

/** Removes the job's oldest finished backfill, or else an active one. Returns the number of rows removed. */
export function dropBackfill(applying: ApplyContext, uid: string): number {
  const { state } = applying;
  const list = backfillsOf(state, uid);
  const [id, ...others] = [...list.ended, ...list.active];
  if (id === undefined) {
    if (list.incomplete === undefined) return 0;
    state.delete(keys.backfills(uid));
    return 1;
  }
  const { total, timerMs, endedMs, request } = findBackfill(state, id) as BackfillRow;
  if (timerMs !== null) removeTimer(applying, id, timerMs);
  if (endedMs === null && request !== undefined) releaseResponse(applying, request);
  for (let at = 0; at < total; at += TIMES_PER_PART) state.delete(keyOfPart(id, at));
  state.delete(keys.backfill(id));
  if (others.length === 0) state.delete(keys.backfills(uid));
  else state.put(keys.backfills(uid), { ...list, active: without(list.active, id), ended: without(list.ended, id) });
  return 1 + Math.ceil(total / TIMES_PER_PART);
}

function without(ids: readonly string[], id: string): readonly string[] {
  return ids.filter((one) => one !== id);
}
