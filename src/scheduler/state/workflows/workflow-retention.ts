/**
 * Retention of ended workflow runs. A root job keeps its newest `keep_runs` successes and as many others, and more for
 * `keep_results_for`. Each new workflow run removes a few old ones, and one timer per root job removes the rest.
 */

import { partsOfRun } from '../../../jobs/ids.ts';
import { JOB_DEFAULTS } from '../../../jobs/job-fields.ts';
import { retentionPolicy } from '../../../jobs/runs/retention-policy.ts';
import { type ApplyContext, jobRow } from '../core/apply-context.ts';
import { retentionRules } from '../core/retention-rules.ts';
import { retentionTimeMs, retentionTimerMs } from '../core/retention-time.ts';
import type { State } from '../core/state.ts';
import { addTimer, removeTimer } from '../core/timers.ts';
import { keys } from '../model/row-keys.ts';
import { timerId } from '../model/timer-kinds.ts';
import { keyOfStep } from '../model/workflow-branches.ts';
import {
  type EndedWorkflowRow,
  type StepRow,
  WORKFLOW_LISTS,
  type WorkflowList,
  type WorkflowListsRow,
  type WorkflowRow,
} from '../model/workflow-rows.ts';
import { ownStateOf } from '../model/workflow-views.ts';

/** Approximate number of rows that one entry removes. */
const ROWS_PER_ENTRY = 1_000;
const ROWS_PER_WORKFLOW = 3;
const TRIMMED_PER_START = 2;
/** The timer fires this late, so that one entry removes many workflow runs. */
const SLACK_MS = 60_000;
const EMPTY: WorkflowListsRow = { type: 'workflows', succeeded: { first: 0, next: 0 }, others: { first: 0, next: 0 } };
/** The workflow runs of a deleted job stay as long as results do by default: an ephemeral root is deleted early. */
const DELETED_JOB = { ...JOB_DEFAULTS, keepRuns: 0, keepResultsForMs: retentionPolicy(JOB_DEFAULTS).resultsForMs };

/** Appends an ended workflow run to its list, and returns the key of that row. */
export function listEndedWorkflow(applying: ApplyContext, workflow: WorkflowRow): string {
  const { state, loggedMs } = applying;
  const [uid] = partsOfRun(workflow.id);
  const list = ownStateOf(workflow) === 'succeeded' ? 'succeeded' : 'others';
  const lists = listsRow(state, uid) ?? EMPTY;
  const { first, next } = lists[list];
  const key = keys.endedWorkflow(uid, list, next);
  state.put(key, { type: 'ended-workflow', id: workflow.id, atMs: loggedMs });
  storeLists(applying, uid, { ...withOutcome(lists, workflow, loggedMs), [list]: { first, next: next + 1 } });
  return key;
}

function withOutcome(lists: WorkflowListsRow, workflow: WorkflowRow, nowMs: number): WorkflowListsRow {
  const { id } = workflow;
  // After "run now", a future logical time would hide every failure until then.
  const logicalMs = Math.min(workflow.logicalMs, nowMs);
  const end = ownStateOf(workflow);
  const isLatest = (end === 'succeeded' || end === 'failed') && logicalMs >= (lists.latest?.logicalMs ?? logicalMs);
  const totals = { ...lists.totals, [end]: (lists.totals?.[end] ?? 0) + 1 };
  return { ...lists, totals, ...(isLatest && { latest: { id, logicalMs } }) };
}

/** Removes up to `max` expired workflow runs from each list. Also call it after the job was edited or deleted. */
export function trimWorkflows(applying: ApplyContext, uid: string, max = TRIMMED_PER_START): void {
  const { state } = applying;
  let lists = listsRow(state, uid);
  if (lists === undefined) return;
  for (const list of WORKFLOW_LISTS)
    for (let count = 0; count < max && expiryMs(state, uid, lists, list) <= retentionTimeMs(applying); count += 1) {
      const { first, next }: WorkflowListsRow[WorkflowList] = lists[list];
      if (!dropListed(applying, keys.endedWorkflow(uid, list, first))) break;
      lists = { ...lists, [list]: { first: first + 1, next } };
    }
  storeLists(applying, uid, lists);
}

/** Returns when the oldest workflow run of the list expires. */
function expiryMs(state: State, uid: string, lists: WorkflowListsRow, list: WorkflowList): number {
  const job = jobRow(state, uid)?.job ?? DELETED_JOB;
  const { first, next } = lists[list];
  const count = next - first;
  const { keepRuns, resultsForMs } = retentionRules(state, job);
  if (count > Math.max(keepRuns, job.keepResults)) return 0;
  const forMs = count > keepRuns ? resultsForMs : count > 1 ? job.keepRunsForMs : null;
  if (forMs === null) return Number.POSITIVE_INFINITY;
  if (forMs === 0) return 0;
  return (state.get(keys.endedWorkflow(uid, list, first)) as EndedWorkflowRow).atMs + forMs;
}

/** Returns false if the entry's budget was spent before all rows were removed. */
function dropListed({ state, work }: ApplyContext, key: string): boolean {
  if (work.steps >= ROWS_PER_ENTRY) return false;
  const { id } = state.get(key) as EndedWorkflowRow;
  const workflow = state.get(keys.workflow(id));
  work.steps += ROWS_PER_WORKFLOW;
  // A retried workflow run is listed again when it ends.
  if (workflow?.listed === key) {
    for (let link = workflow.newestStep; link !== null; work.steps += 1) {
      if (work.steps >= ROWS_PER_ENTRY) {
        state.put(keys.workflow(id), { ...workflow, newestStep: link, isDropped: true });
        return false;
      }
      const { older }: StepRow = state.get(keyOfStep(id, link)) as StepRow;
      state.delete(keyOfStep(id, link));
      link = older;
    }
    state.remove(keys.workflowStart(workflow.createdMs, id), { type: 'workflow-start' });
    state.delete(keys.workflow(id));
  }
  state.delete(key);
  return true;
}

/** Stores the lists, and sets the timer unless it fires early enough already. */
function storeLists(applying: ApplyContext, uid: string, lists: WorkflowListsRow, slackMs = SLACK_MS): void {
  const { state } = applying;
  const { timerMs, ...row } = lists;
  const dueMs = Math.min(...WORKFLOW_LISTS.map((list) => expiryMs(state, uid, lists, list)));
  const atMs = retentionTimerMs(applying, dueMs) + slackMs;
  const isNeeded = Number.isFinite(atMs);
  if (isNeeded && timerMs !== undefined && timerMs <= atMs) return state.put(keys.workflows(uid), lists);
  if (timerMs !== undefined) removeTimer(applying, timerId('workflow-retention', uid), timerMs);
  if (isNeeded) addTimer(applying, timerId('workflow-retention', uid), atMs);
  if (WORKFLOW_LISTS.every((list) => row[list].first === row[list].next)) state.delete(keys.workflows(uid));
  else state.put(keys.workflows(uid), isNeeded ? { ...row, timerMs: atMs } : row);
}

/** Drops what has expired. If the entry's budget runs out first, the timer fires again at once. */
export function onWorkflowRetentionTimer(applying: ApplyContext, id: string): void {
  const { state, loggedMs, events, work } = applying;
  const [uid] = partsOfRun(id);
  const { timerMs = null, ...lists } = listsRow(state, uid) ?? EMPTY;
  if (timerMs === null || timerMs > loggedMs) return void events.push({ type: 'later', id, atMs: timerMs });
  removeTimer(applying, id, timerMs);
  state.put(keys.workflows(uid), lists);
  trimWorkflows(applying, uid, Number.POSITIVE_INFINITY);
  const left = listsRow(state, uid);
  if (left !== undefined && work.steps >= ROWS_PER_ENTRY) storeLists(applying, uid, left, 0);
}

function listsRow(state: State, uid: string): WorkflowListsRow | undefined {
  return state.get(keys.workflows(uid));
}
