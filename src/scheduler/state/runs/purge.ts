/**
 * Removes the rows of deleted jobs and of runs beyond retention. A job's name and schedule are removed immediately; its
 * runs and history in the same log entry if they are few, and otherwise by later `purge` commands. Running attempts
 * continue: their results are discarded, and only their use of shared limits is tracked (`shared-limits.ts`).
 */

import { partsOfRun } from '../../../jobs/ids.ts';
import { countCalendars } from '../cluster/records.ts';
import { type ApplyContext, markSubjectsChanged, moveDue, statusRow } from '../core/apply-context.ts';
import { contain, endQuarantine } from '../core/quarantine.ts';
import { abandonResponse } from '../core/response-expiry.ts';
import { setRetentionTimer } from '../core/retention-timer.ts';
import { deleteRun, patchRun } from '../core/run-store.ts';
import type { State } from '../core/state.ts';
import { detachFromParent, orphanChildren } from '../dependencies/children.ts';
import { purgePayload } from '../events/payload-store.ts';
import { releasePayload } from '../events/stored-payloads.ts';
import { detachFailures } from '../failures/kept-failures.ts';
import { deleteActivity } from '../history/activity.ts';
import { ATTEMPTS_PER_ENTRY_MAX, assignedAttempts, attemptsOfTarget, isLarge } from '../history/large-run.ts';
import { deletePages } from '../history/statistics-pages.ts';
import { orphanUnits } from '../limits/shared-limits.ts';
import { type KeyOfKind, keys } from '../model/row-keys.ts';
import type { AttemptRow, JobRow, PurgeRow } from '../model/rows.ts';
import { type HistoryEntry, historyEntry } from '../model/run-history.ts';
import { firstIn, waitIdOfEntry } from '../model/run-index.ts';
import { findRun } from '../model/run-lookup.ts';
import { hasEnded, type RunRow, stateOf } from '../model/run-row.ts';
import { endIncidents } from '../notifications/attention-notes.ts';
import { takeChecks } from '../notifications/checks.ts';
import { countInBatch } from '../queue/batches.ts';
import { endTargetWait } from '../queue/job-queue.ts';
import { dropKey } from '../queue/key-turns.ts';
import { releaseKey } from '../queue/run-keys.ts';
import { dropBackfill } from '../stores/backfill-store.ts';
import { detachSchedules, purgeSchedule } from '../stores/schedule-store.ts';
import { endStepOfRun } from '../workflows/end-steps.ts';
import { purgeJoin } from '../workflows/matching.ts';
import { reviewWorkflowsOf } from '../workflows/steps.ts';
import { trimWorkflows } from '../workflows/workflow-retention.ts';
import { deleteCheckpoints, dropCheckpoint } from './checkpoints.ts';
import { deleteResult } from './stored-results.ts';

/** Approximate number of rows that one entry removes. */
const REMOVED_PER_ENTRY = 200;

export function removeJob(applying: ApplyContext, row: JobRow): void {
  const { state, events } = applying;
  const { uid } = row;
  const status = statusRow(state, uid);
  endQuarantine(applying, uid);
  endIncidents(applying, row);
  takeChecks(state, uid, () => true);
  setRetentionTimer(applying, uid, null);
  detachSchedules(applying, uid);
  const failures = detachFailures(state, uid);
  moveDue(applying, uid, status.nextMs, null);
  detachFromParent(applying, row);
  markSubjectsChanged(applying, row.job);
  countCalendars(state, row.job, -1);
  orphanChildren(applying, row.job.name, status.children);
  state.delete(keys.name(row.job.name));
  state.delete(keys.job(uid));
  state.delete(keys.status(uid));
  deleteActivity(state, uid);
  deletePages(state, uid, status.statisticsPages);
  state.meta = { ...state.meta, jobs: state.meta.jobs - 1, namesIndex: applying.index };
  // An earlier purge of ended runs may still be in progress.
  const { finishedFirst, failedFirst = status.failedFirst } = state.get(keys.purge(uid)) ?? status;
  state.put(keys.purge(uid), {
    type: 'purge',
    finishedFirst,
    finishedNext: status.finishedNext,
    ...(status.failedNext === 0 ? {} : { failedFirst, failedNext: status.failedNext }),
    ...failures,
    fireHead: status.fireHead,
    generation: status.generation,
  });
  trimWorkflows(applying, uid);
  reviewWorkflowsOf(applying, status.arrived);
  reviewWorkflowsOf(applying, status.approvals?.workflows.map((workflow) => ({ workflow })) ?? []);
  // A job with inconsistent rows can still be deleted.
  contain(applying, undefined, () => purge(applying, uid));
  events.push({ type: 'job-deleted', uid, name: row.job.name, hasOpenRuns: status.openRuns > 0 });
}

/** Removes a bounded number of rows of a deleted job. */
export function purge(applying: ApplyContext, uid: string): void {
  const { state, events } = applying;
  let row = state.get(keys.purge(uid));
  if (row === undefined) return;
  const isDeleted = !state.has(keys.job(uid));
  for (let removed = isDeleted ? purgeJobData(applying, uid) : 0; removed < REMOVED_PER_ENTRY;) {
    const purged = purgeOne(applying, uid, row, isDeleted);
    if (purged === null) return state.delete(keys.purge(uid));
    row = purged.rest;
    removed += purged.removed;
  }
  state.put(keys.purge(uid), row);
  events.push({ type: 'purge-left', uid });
}

/** Removes a deleted job's joins, payloads, backfills and schedules within the entry's budget. Returns the row count. */
function purgeJobData(applying: ApplyContext, uid: string): number {
  let removed = 0;
  while (removed < REMOVED_PER_ENTRY) {
    const rows =
      purgeJoin(applying, uid) ||
      purgePayload(applying, uid) ||
      dropBackfill(applying, uid) ||
      purgeSchedule(applying.state, uid);
    if (rows === 0) break;
    removed += rows;
  }
  return removed;
}

const ROWS_OF_DELAYED = 4;

/** Performs one purge step, or returns null when done. `removed` estimates the number of rows. */
function purgeOne(
  applying: ApplyContext,
  uid: string,
  row: PurgeRow,
  isDeleted: boolean,
): { rest: PurgeRow; removed: number } | null {
  const { state } = applying;
  const dropPart = (key: string | undefined, rest: PurgeRow, unlist?: () => void): ReturnType<typeof purgeOne> => {
    const run = key === undefined ? undefined : state.get(keys.run(uid, key));
    const part = run === undefined ? 0 : shrinkLargeRun(applying, run);
    if (part > 0) return { rest: row, removed: part };
    unlist?.();
    if (run !== undefined) dropRun(applying, run);
    return {
      rest,
      removed: run !== undefined && stateOf(run) === 'delayed' ? ROWS_OF_DELAYED : 1 + (run?.targets ?? 0),
    };
  };
  const active = isDeleted ? nextActive(state, uid, row) : undefined;
  if (active !== undefined) return dropPart(active.run, active.rest);
  const { finishedFirst, finishedNext, failedFirst = 0, failedNext = 0 } = row;
  if (finishedFirst < finishedNext) {
    const listed = historyEntry(state, uid, finishedFirst);
    return dropPart(
      listed?.run,
      { ...row, finishedFirst: finishedFirst + 1 },
      () => listed && unlistRun(state, uid, listed),
    );
  }
  if (failedFirst < failedNext) {
    const key = keys.failed(uid, failedFirst);
    return dropPart(state.get(key)?.run, { ...row, failedFirst: failedFirst + 1 }, () => state.delete(key));
  }
  const { failureHead, ...rest } = row;
  if (failureHead !== undefined) {
    const key = keys.failure(uid, failureHead);
    const { run, newer = null } = state.get(key) ?? {};
    return dropPart(run, newer === null ? rest : { ...rest, failureHead: newer }, () => state.delete(key));
  }
  if (row.fireHead !== null) {
    const fire = state.get(keys.fire(uid, row.fireHead));
    state.delete(keys.fire(uid, row.fireHead));
    return { rest: { ...row, fireHead: fire?.older ?? null }, removed: 1 };
  }
  if (row.generation > 0) {
    state.delete(keys.generation(uid, row.generation));
    return { rest: { ...row, generation: row.generation - 1 }, removed: 1 };
  }
  return null;
}

/** Returns the key of a deleted job's next active run. Delayed runs are found among its timers, so it may be none. */
function nextActive(state: State, uid: string, row: PurgeRow): { run: string; rest: PurgeRow } | undefined {
  const entry = firstIn(state, uid, '');
  if (entry !== undefined) {
    const { run } = waitIdOfEntry(uid, entry);
    // An entry without a run must not stop the purge.
    if (findRun(state, run) === undefined) state.index(keys.runs(uid)).delete(entry);
    return { run: partsOfRun(run)[1], rest: row };
  }
  const timer = state.index(keys.timers(uid)).first('', row.timersFrom);
  return timer === undefined ? undefined : { run: partsOfRun(timer)[1], rest: { ...row, timersFrom: `${timer}\0` } };
}

/**
 * Shrinks a run that is too large for one entry by removing attempts of its last target. Returns the rows removed, or 0
 * if the rest fits. An active run that holds shared-limit units is removed whole, because its attempts must be counted
 * together.
 */
export function shrinkLargeRun(applying: ApplyContext, run: RunRow): number {
  const { state } = applying;
  if (!isLarge(run) || (!hasEnded(run) && run.holds !== undefined)) return 0;
  const [uid, key] = partsOfRun(run.id);
  const ordinal = run.targets - 1;
  const keyOf = (attempt: number): KeyOfKind<'execution'> => keys.execution(uid, key, ordinal, attempt);
  const attempts = attemptsOfTarget(state, run, ordinal);
  const left = Math.max(0, attempts - ATTEMPTS_PER_ENTRY_MAX);
  endTargetWait(applying, run, ordinal);
  dropCheckpoint(state, run, ordinal);
  for (let attempt = attempts; attempt > left; attempt -= 1) state.delete(keyOf(attempt));
  if (left === 0) patchRun(state, uid, key, { targets: ordinal });
  else if (ordinal === 0) patchRun(state, uid, key, { attempt: state.replace(keyOf(left), null) as AttemptRow });
  else state.put(keyOf(1), { ...(state.get(keyOf(1)) as AttemptRow), attempts: left });
  return attempts - left + 1;
}

/** Leaves the removal of ended runs to later `purge` entries. `extend` returns the changes to the job's purge row. */
export function deferToPurge(
  { state, events }: ApplyContext,
  uid: string,
  extend: (row: PurgeRow) => Partial<PurgeRow>,
): void {
  const { finishedFirst, failedFirst } = statusRow(state, uid);
  const known = state.get(keys.purge(uid));
  const left = known ?? {
    type: 'purge',
    finishedFirst,
    finishedNext: finishedFirst,
    failedFirst,
    failedNext: failedFirst,
    fireHead: null,
    generation: 0,
  };
  state.put(keys.purge(uid), { ...left, ...extend(left) });
  if (known === undefined) events.push({ type: 'purge-left', uid });
}

export function unlistRun(state: State, uid: string, listed: HistoryEntry): void {
  state.index(keys.history(uid)).delete(listed.text);
}

/** Removes an ended run that has left its job's lists, or any run of a deleted job. */
export function dropRun(applying: ApplyContext, run: RunRow): void {
  const { state } = applying;
  if (!hasEnded(run)) {
    orphanUnits(state, run, run.holds === undefined ? [] : [...assignedAttempts(state, run)]);
    releaseKey(applying, run);
    dropKey(applying, run);
    countInBatch(applying, run);
    endStepOfRun(applying, run);
    if (run.request !== undefined) abandonResponse(applying, run.request);
  }
  dropRunData(applying, run);
  deleteRun(applying, run.id);
}

/** Removes a run's further rows: its waits, attempts, payload, result and checkpoints. */
export function dropRunData(applying: ApplyContext, run: RunRow): void {
  const { state } = applying;
  for (let ordinal = 0; ordinal < run.targets; ordinal += 1) {
    endTargetWait(applying, run, ordinal);
    const rows = attemptsOfTarget(state, run, ordinal) - (ordinal === 0 ? 1 : 0);
    for (let attempt = 1; attempt <= rows; attempt += 1)
      state.delete(keys.execution(...partsOfRun(run.id), ordinal, attempt));
  }
  releasePayload(applying, run);
  deleteResult(applying, run);
  deleteCheckpoints(applying, run);
}
