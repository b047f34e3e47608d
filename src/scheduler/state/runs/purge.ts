/**
 * Removes the rows of deleted jobs and of runs beyond retention. A job's name and schedule are removed immediately; its
 * runs and history in the same log entry if they are few, and otherwise by later `purge` commands. Running attempts
 * continue: their results are discarded, and only their use of shared limits is tracked (`shared-limits.ts`).
 */

import { executionIdOf } from '../../../jobs/ids.ts';
import { isFinished } from '../../../jobs/run.ts';
import { countCalendars } from '../cluster/records.ts';
import { type ApplyContext, linkedRun, markSubjectsChanged, moveDue, statusRow } from '../core/apply-context.ts';
import { contain, endQuarantine } from '../core/quarantine.ts';
import { setRetentionTimer } from '../core/retention-timer.ts';
import { detachFromParent, orphanChildren } from '../dependencies/children.ts';
import { purgePayload } from '../events/stored-payloads.ts';
import { detachFailures } from '../failures/kept-failures.ts';
import { ATTEMPTS_PER_ENTRY_MAX, attemptsOfTarget, isLarge } from '../history/large-run.ts';
import { orphanUnits } from '../limits/shared-limits.ts';
import type { FailureRow } from '../model/failure-rows.ts';
import { keys } from '../model/row-keys.ts';
import type { ExecutionRow, FinishedRow, FireRow, JobRow, PurgeRow, RunRow } from '../model/rows.ts';
import { takeChecks } from '../notifications/checks.ts';
import { countInBatch } from '../queue/batches.ts';
import { endWait } from '../queue/job-queue.ts';
import { dropKey } from '../queue/key-turns.ts';
import { releaseKey } from '../queue/run-keys.ts';
import { endStepOfRun } from '../workflows/end-steps.ts';
import { purgeJoin } from '../workflows/matching.ts';
import { reviewWorkflowsOf } from '../workflows/steps.ts';
import { trimWorkflows } from '../workflows/workflow-retention.ts';
import { removeRun } from './transitions.ts';

/** Approximate number of rows that one entry removes. */
const REMOVED_PER_ENTRY = 200;

export function removeJob(applying: ApplyContext, row: JobRow): void {
  const { state, events } = applying;
  const { uid } = row;
  const status = statusRow(state, uid);
  endQuarantine(applying, uid);
  takeChecks(state, uid, () => true);
  setRetentionTimer(applying, uid, null);
  const failures = detachFailures(state, uid);
  moveDue(applying, uid, status.nextMs, null);
  detachFromParent(applying, row);
  markSubjectsChanged(applying, row.job);
  countCalendars(state, row.job, -1);
  orphanChildren(applying, row.job.name, status.children);
  state.delete(keys.name(row.job.name));
  state.delete(keys.job(uid));
  state.delete(keys.status(uid));
  state.meta = { ...state.meta, jobs: state.meta.jobs - 1, namesIndex: applying.index };
  // An earlier purge of ended runs may still be in progress.
  const { finishedFirst, failedFirst = status.failedFirst } = state.get<PurgeRow>(keys.purge(uid)) ?? status;
  state.put(keys.purge(uid), {
    type: 'purge',
    openHead: status.openHead,
    ...(status.delayedHead === null ? {} : { delayedHead: status.delayedHead }),
    finishedFirst,
    finishedNext: status.finishedNext,
    ...(status.failedNext === 0 ? {} : { failedFirst, failedNext: status.failedNext }),
    ...failures,
    fireHead: status.fireHead,
    generation: status.generation,
  });
  trimWorkflows(applying, uid);
  reviewWorkflowsOf(applying, status.arrived);
  // A job with inconsistent rows can still be deleted.
  contain(applying, undefined, () => purge(applying, uid));
  events.push({ type: 'job-deleted', uid, name: row.job.name, hasOpenRuns: status.openRuns > 0 });
}

/** Removes a bounded number of rows of a deleted job. */
export function purge(applying: ApplyContext, uid: string): void {
  const { state, events } = applying;
  let row = state.get<PurgeRow>(keys.purge(uid));
  if (row === undefined) return;
  for (let removed = 0; removed < REMOVED_PER_ENTRY; ) {
    const purged = purgeOne(applying, uid, row);
    if (purged === null) return state.delete(keys.purge(uid));
    row = purged.rest;
    removed += purged.removed;
  }
  state.put(keys.purge(uid), row);
  events.push({ type: 'purge-left', uid });
}

const ROWS_OF_DELAYED = 4;

/** Performs one purge step, or returns null when done. `removed` estimates the number of rows. */
function purgeOne(applying: ApplyContext, uid: string, row: PurgeRow): { rest: PurgeRow; removed: number } | null {
  const { state } = applying;
  const payloadRows = purgeJoin(applying, uid) || purgePayload(applying, uid);
  if (payloadRows > 0) return { rest: row, removed: payloadRows };
  if (row.openHead !== null) {
    const part = shrinkLargeRun(applying, uid, row.openHead);
    if (part > 0) return { rest: row, removed: part };
    const run = dropRun(applying, uid, row.openHead);
    if (run !== undefined) dropWaits(applying, run.id, run.targets);
    return { rest: { ...row, openHead: run?.older ?? null }, removed: 1 + (run?.targets ?? 0) };
  }
  const { delayedHead, ...others } = row;
  if (delayedHead !== undefined) {
    if (linkedRun(state, uid, delayedHead) === null) return { rest: others, removed: 1 };
    const run = state.get<RunRow>(keys.run(uid, delayedHead)) as RunRow;
    releaseKey(applying, run);
    dropKey(applying, run);
    countInBatch(applying, run);
    endStepOfRun(applying, run);
    removeRun(applying, run);
    return { rest: run.older === null ? others : { ...others, delayedHead: run.older }, removed: ROWS_OF_DELAYED };
  }
  if (row.finishedFirst < row.finishedNext) {
    const listed = keys.finished(uid, row.finishedFirst);
    const part = shrinkLargeRun(applying, uid, state.get<FinishedRow>(listed)?.run);
    if (part > 0) return { rest: row, removed: part };
    const run = dropListedRun(applying, uid, listed);
    return { rest: { ...row, finishedFirst: row.finishedFirst + 1 }, removed: 1 + (run?.targets ?? 0) };
  }
  const { failedFirst = 0, failedNext = 0 } = row;
  if (failedFirst < failedNext) {
    const listed = keys.failed(uid, failedFirst);
    const part = shrinkLargeRun(applying, uid, state.get<FinishedRow>(listed)?.run);
    if (part > 0) return { rest: row, removed: part };
    const run = dropListedRun(applying, uid, listed);
    return { rest: { ...row, failedFirst: failedFirst + 1 }, removed: 1 + (run?.targets ?? 0) };
  }
  const { failureHead, ...rest } = row;
  if (failureHead !== undefined) {
    const failure = state.get<FailureRow>(keys.failure(uid, failureHead));
    if (failure === undefined) return { rest, removed: 1 };
    const part = shrinkLargeRun(applying, uid, failure.run);
    if (part > 0) return { rest: row, removed: part };
    state.delete(keys.failure(uid, failureHead));
    const run = dropRun(applying, uid, failure.run);
    return {
      rest: failure.newer === null ? rest : { ...rest, failureHead: failure.newer },
      removed: 1 + (run?.targets ?? 0),
    };
  }
  if (row.fireHead !== null) {
    const fire = state.get<FireRow>(keys.fire(uid, row.fireHead));
    state.delete(keys.fire(uid, row.fireHead));
    return { rest: { ...row, fireHead: fire?.older ?? null }, removed: 1 };
  }
  if (row.generation > 0) {
    state.delete(keys.generation(uid, row.generation));
    return { rest: { ...row, generation: row.generation - 1 }, removed: 1 };
  }
  return null;
}

function dropWaits(applying: ApplyContext, run: string, targets: number): void {
  for (const ordinal of [null, ...Array(targets).keys()]) dropWait(applying, run, ordinal);
}

function dropWait(applying: ApplyContext, run: string, ordinal: number | null): void {
  if (applying.state.has(keys.wait(run, ordinal))) endWait(applying, run, ordinal);
}

/**
 * Shrinks a run that is too large for one entry by removing attempts of its last target. Returns the rows removed, or 0
 * if the rest fits. An active run that holds shared-limit units is removed whole, because its attempts must be counted
 * together.
 */
function shrinkLargeRun(applying: ApplyContext, uid: string, key: string | undefined): number {
  const { state } = applying;
  const run = key === undefined ? undefined : state.get<RunRow>(keys.run(uid, key));
  if (key === undefined || run === undefined || !isLarge(run)) return 0;
  const isOpen = !isFinished(run.state);
  if (isOpen && run.holds !== undefined) return 0;
  const ordinal = run.targets - 1;
  const attempts = attemptsOfTarget(state, run, ordinal);
  const left = Math.max(0, attempts - ATTEMPTS_PER_ENTRY_MAX);
  if (isOpen) {
    dropWait(applying, run.id, ordinal);
    state.delete(keys.open(executionIdOf(run.id, ordinal, attempts)));
  }
  for (let attempt = attempts; attempt > left; attempt -= 1) state.delete(keys.execution(uid, key, ordinal, attempt));
  if (left === 0) state.put(keys.run(uid, key), { ...run, targets: ordinal });
  else
    state.put(keys.execution(uid, key, ordinal, 1), {
      ...(state.get<ExecutionRow>(keys.execution(uid, key, ordinal, 1)) as ExecutionRow),
      attempts: left,
    });
  return attempts - left + 1;
}

/** Leaves the removal of ended runs to later `purge` entries. `extend` returns the changes to the job's purge row. */
export function deferToPurge(
  { state, events }: ApplyContext,
  uid: string,
  extend: (row: PurgeRow) => Partial<PurgeRow>,
): void {
  const { finishedFirst, failedFirst } = statusRow(state, uid);
  const known = state.get<PurgeRow>(keys.purge(uid));
  const left = known ?? {
    type: 'purge',
    openHead: null,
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

/** Removes an ended run and its executions, given its key in the finished or failed list. */
export function dropListedRun(applying: ApplyContext, uid: string, key: string): RunRow | undefined {
  const { state } = applying;
  const listed = state.get<FinishedRow>(key);
  if (listed === undefined) return undefined;
  state.delete(key);
  return dropRun(applying, uid, listed.run);
}

export function dropRun(applying: ApplyContext, uid: string, key: string): RunRow | undefined {
  const { state } = applying;
  const run = state.get<RunRow>(keys.run(uid, key));
  if (run === undefined) return undefined;
  const isOpen = !isFinished(run.state);
  const mayHold = isOpen && run.holds !== undefined;
  let attempts = 0;
  for (let ordinal = 0; ordinal < run.targets; ordinal += 1) {
    // A target's attempts are numbered without gaps, and the targets of a run differ widely in how many they have.
    for (let attempt = 1; attempt <= run.attempts; attempt += 1) {
      const execution = keys.execution(uid, key, ordinal, attempt);
      if (!state.has(execution)) break;
      state.delete(execution);
      const open = keys.open(executionIdOf(run.id, ordinal, attempt));
      if (mayHold && state.has(open)) attempts += 1;
      else if (isOpen) state.delete(open);
    }
  }
  if (isOpen) orphanUnits(state, run, attempts);
  if (isOpen) releaseKey(applying, run);
  if (isOpen) dropKey(applying, run);
  if (isOpen) countInBatch(applying, run);
  if (isOpen) endStepOfRun(applying, run);
  removeRun(applying, run);
  return run;
}
