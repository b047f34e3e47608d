/**
 * Run retention. A job's history has its newest `keep_runs` runs plus as many older failures, so a burst of successes
 * cannot push out a failure. Submitted runs stay in it for `keep_results_for`, and kept failures outlive it.
 * Those that a restore has interrupted are exempt from the job's limits.
 *
 *   runs end ──► history/<uid> ──failures──► failed/<uid>/<n> ──kept failures──► only in failure/<uid>/<n>
 *
 * Each ended run removes a few old ones. One timer per job removes the rest, so expiry does not depend on further runs.
 */
import { partsOfRun } from '../../../jobs/ids.ts';
import type { Job } from '../../../jobs/job.ts';
import { isProblem } from '../../../jobs/run.ts';
import { failureRetentionMs } from '../../../jobs/runs/retention-policy.ts';
import { type ApplyContext, jobRow, patchStatus, statusRow } from '../core/apply-context.ts';
import { keepsUnlistedFailures, retentionRules } from '../core/retention-rules.ts';
import { retentionTimeMs, retentionTimerMs } from '../core/retention-time.ts';
import { setRetentionTimer } from '../core/retention-timer.ts';
import type { State } from '../core/state.ts';
import { reviewPayloadOf } from '../events/payload-quota.ts';
import {
  addFailure,
  isSubmitted,
  isWorthKeeping,
  keptFailure,
  patchFailure,
  removeFailure,
} from '../failures/kept-failures.ts';
import { ATTEMPTS_PER_ENTRY_MAX, isLarge } from '../history/large-run.ts';
import { isFreeingSpace } from '../limits/backpressure.ts';
import type { FailureRow } from '../model/failure-rows.ts';
import { hasFeature } from '../model/feature-level.ts';
import { type KeyOfKind, keys } from '../model/row-keys.ts';
import { type JobRow, NEVER_MS, type PurgeRow } from '../model/rows.ts';
import { type HistoryEntry, historyEntry, historyText, type Seal } from '../model/run-history.ts';
import { endedEntry } from '../model/run-index.ts';
import { type EndedRun, isPlainSuccess, type RunRow, stateOf } from '../model/run-row.ts';
import type { StatusRow } from '../model/status-row.ts';
import { scheduleRemoval } from './ephemeral-jobs.ts';
import { deferToPurge, dropRun, unlistRun } from './purge.ts';

/** Maximum runs dropped from each list per ended run, to bound an entry's work. */
const TRIMMED_PER_RUN = 3;
/** Approximate number of rows that one entry changes for retention. A run counts this much, plus its attempts. */
const ROWS_PER_ENTRY = 1_200;
const ROWS_PER_RUN = 5;
/** A timer fires late by this, or by this share of the retention period if less, so that one entry drops many runs. */
const SLACK_MS = 60_000;
const SLACK_SHARE = 0.1;

/** Adds an ended run to its job's history. `status` is the entry's own copy. */
export function retainRun(applying: ApplyContext, row: JobRow, status: StatusRow, run: EndedRun): void {
  const { state } = applying;
  const [uid, key] = partsOfRun(run.id);
  const { number = 0, finishedMs } = run;
  const seal = isPlainSuccess(run) &&
    run.unit === undefined && {
      finishedMs,
      isSubmitted: isSubmitted(run),
      hash: state.seal(keys.runById(run.id)),
    };
  state.index(keys.history(uid)).add(historyText(seal ? { number, run: key, seal } : { number, run: key }));
  if (isWorthKeeping(state, row.job, run)) addFailure(applying, run, number);
  reviewPayloadOf(applying, run);
  trim(applying, row, status, TRIMMED_PER_RUN);
}

/** Removes up to `max` runs from each list while the entry's budget lasts, and sets the timer for the rest. */
function trim(applying: ApplyContext, row: JobRow, before: StatusRow, max: number): void {
  let status = before;
  for (const trimOne of [trimFinished, trimOlderFailures, trimKeptFailures])
    for (let count = 0; count < max && hasDropBudget(applying); count += 1) {
      const trimmed = trimOne(applying, row, status);
      if (trimmed === null) break;
      status = trimmed;
    }
  scheduleRetention(applying, row, status);
}

/** Like the next two, removes the oldest run from its list and returns the new status row, or null if none is due. */
function trimFinished(applying: ApplyContext, { uid, job }: JobRow, status: StatusRow): StatusRow | null {
  const { state, loggedMs } = applying;
  const { finishedFirst: number, finishedNext, failedNext } = status;
  const count = finishedNext - number;
  // The newest run stays, however old it is.
  if (count <= (job.keepRunsForMs === null ? job.keepRuns : 1)) return null;
  const { listed, run, end } = oldestOf(state, uid, status);
  const [nowMs, untilMs] = [retentionTimeMs(applying), resultUntilMs(state, job, status, end)];
  const isOld = isOlderThan(job.keepRunsForMs, end, nowMs);
  const isResult = untilMs > nowMs;
  const { keepRuns } = retentionRules(state, job);
  if ((count <= keepRuns && !isOld) || (isResult && count <= job.keepResults)) return null;
  // A cancelled repair must outlive the run that it was to repair, which would otherwise seem done.
  const isUndone = run?.phase === 'cancelled' && run.isRepair === true;
  const hasFailed = run !== undefined && (isProblem(stateOf(run)) || isUndone);
  // Runs dropped before level 7 may have been failures.
  const sinceMs = status.failuresSinceMs ?? (number === 0 ? 0 : (end?.finishedMs ?? loggedMs));
  // An old kept failure moves too, so that kept failures leave the history in order.
  if (hasFailed && (!isOld || keptFailure(state, uid, status, number) !== undefined)) {
    state.create(keys.failed(uid, failedNext), { type: 'finished', run: partsOfRun(run.id)[1], number });
    unlistRun(state, uid, listed as HistoryEntry);
    spend(applying, undefined);
    return patchStatus(state, uid, { finishedFirst: number + 1, failedNext: failedNext + 1, failuresSinceMs: sinceMs });
  }
  if (listed?.seal !== undefined) dropSealed(applying, uid, listed, listed.seal);
  else if (dropOrDefer(applying, uid, run, { finishedNext: number + 1 }) && listed) unlistRun(state, uid, listed);
  const trimmed = state.editStatus(uid, status);
  trimmed.finishedFirst = number + 1;
  if (untilMs > loggedMs) trimmed.droppedResults += 1;
  if (!hasFailed) trimmed.lastDroppedMs = Math.max(trimmed.lastDroppedMs ?? 0, end?.finishedMs ?? 0);
  trimmed.failuresSinceMs = Math.max(sinceMs, hasFailed ? (run.finishedMs ?? 0) : 0);
  return trimmed;
}

function trimOlderFailures(applying: ApplyContext, { uid, job }: JobRow, status: StatusRow): StatusRow | null {
  const { state } = applying;
  const { failedFirst: position, failedNext } = status;
  const count = failedNext - position;
  if (count <= (job.keepRunsForMs === null ? job.keepRuns : 0)) return null;
  const key = keys.failed(uid, position);
  const run = listedRun(state, uid, key);
  const isOld = isOlderThan(job.keepRunsForMs, run, retentionTimeMs(applying));
  if (count <= retentionRules(state, job).keepRuns && !isOld) return null;
  const failure = keptFailure(state, uid, status, run?.failure);
  const number = failure === undefined ? undefined : run?.failure;
  if (number !== undefined && (failure?.isInterrupted === true || keepsUnlistedFailures(state, job))) {
    state.delete(key);
    patchFailure(state, uid, number, { isUnlisted: true });
    spend(applying, undefined);
    return patchStatus(state, uid, { failedFirst: position + 1 });
  }
  if (number !== undefined) dropFailure(applying, uid, number, isOld ? 'age' : 'count');
  if (dropOrDefer(applying, uid, run, { failedNext: position + 1 })) state.delete(key);
  return patchStatus(state, uid, { failedFirst: position + 1, ...withoutRun(status, run) });
}

function trimKeptFailures(applying: ApplyContext, { uid, job }: JobRow, status: StatusRow): StatusRow | null {
  const { state } = applying;
  const { oldestFailure, failedRuns, interruptedRuns } = status;
  if (oldestFailure === null) return null;
  const next = afterInterrupted(state, uid, status);
  for (const number of [oldestFailure, next ?? oldestFailure]) {
    const failure = keptFailure(state, uid, status, number);
    if (failure === undefined) return null;
    if (failure.atMs + failureRetentionMs(job, failure) <= retentionTimeMs(applying))
      return dropFailure(applying, uid, number, 'age');
  }
  if (next === null) return null;
  if (keptFailure(state, uid, status, next)?.isInterrupted !== true)
    return failedRuns - interruptedRuns > job.keepFailures ? dropFailure(applying, uid, next, 'count') : null;
  spend(applying, undefined);
  return patchStatus(state, uid, { interruptedThrough: next });
}

/** The oldest kept failure to which the job's limits may apply. */
function afterInterrupted(state: State, uid: string, status: StatusRow): number | null {
  const passed = keptFailure(state, uid, status, status.interruptedThrough);
  return passed === undefined ? status.oldestFailure : passed.newer;
}

function dropFailure(applying: ApplyContext, uid: string, number: number, limit: 'age' | 'count'): StatusRow {
  const { state } = applying;
  const atMs = releaseFailure(applying, uid, number);
  const { expiredFailures, droppedFailures, droppedUntilMs } = statusRow(state, uid);
  if (limit === 'age') return patchStatus(state, uid, { expiredFailures: expiredFailures + 1 });
  return patchStatus(state, uid, {
    droppedFailures: droppedFailures + 1,
    droppedUntilMs: Math.max(droppedUntilMs ?? 0, atMs),
  });
}

/** Removes a kept failure, and its run if that has left the history. Returns the time of the failure. */
export function releaseFailure(applying: ApplyContext, uid: string, number: number): number {
  const { state } = applying;
  const failure = removeFailure(state, uid, number);
  // Only a run that stays needs a review, and only if the job has stored payloads.
  if (failure.isUnlisted !== true && state.has(keys.payloads(uid)))
    reviewPayloadOf(applying, state.get(keys.run(uid, failure.run)));
  const run = failure.isUnlisted === true ? state.get(keys.run(uid, failure.run)) : undefined;
  spend(applying, run);
  if (run === undefined) return failure.atMs;
  patchStatus(state, uid, withoutRun(statusRow(state, uid), run));
  if (isLarge(run)) {
    deferToPurge(applying, uid, ({ failureHead = null }) => {
      state.create(keys.failure(uid, number), { ...failure, isPurged: true, older: null, newer: failureHead });
      return { failureHead: number };
    });
  } else dropRun(applying, run);
  return failure.atMs;
}

export function hasDropBudget({ work }: ApplyContext): boolean {
  return (work.retentionRows ?? 0) < ROWS_PER_ENTRY;
}

/** `dropped` is undefined if only lists change. */
function spend({ work }: ApplyContext, dropped: RunRow | undefined): void {
  const attempts = dropped === undefined ? 0 : Math.min(dropped.targets * dropped.attempts, ATTEMPTS_PER_ENTRY_MAX);
  work.retentionRows = (work.retentionRows ?? 0) + ROWS_PER_RUN + attempts;
}

/** Drops a run, or else extends the job's purge to `beyond` it and returns false. */
function dropOrDefer(applying: ApplyContext, uid: string, run: RunRow | undefined, beyond: Partial<PurgeRow>): boolean {
  spend(applying, run);
  if (run !== undefined) applying.work.dropped += run.targets * run.attempts;
  const fits = applying.work.dropped <= ATTEMPTS_PER_ENTRY_MAX;
  if (!fits) deferToPurge(applying, uid, () => beyond);
  else if (run !== undefined) dropRun(applying, run);
  return fits;
}

function dropSealed(applying: ApplyContext, uid: string, listed: HistoryEntry, { finishedMs, hash }: Seal): void {
  const { state } = applying;
  spend(applying, undefined);
  unlistRun(state, uid, listed);
  state.index(keys.ended).delete(endedEntry(finishedMs, `${uid}-${listed.run}`, 'succeeded'));
  state.removeUnread(keys.run(uid, listed.run), hash);
}

type End = Omit<Seal, 'hash'>;

interface Oldest {
  readonly listed: HistoryEntry | undefined;
  /** Read only if its entry is not sealed. */
  readonly run: RunRow | undefined;
  readonly end: End | undefined;
}

function oldestOf(state: State, uid: string, { finishedFirst }: StatusRow): Oldest {
  const listed = historyEntry(state, uid, finishedFirst);
  const run = listed === undefined || listed.seal !== undefined ? undefined : state.get(keys.run(uid, listed.run));
  return { listed, run, end: run ? { finishedMs: run.finishedMs ?? 0, isSubmitted: isSubmitted(run) } : listed?.seal };
}

/** Records that the job's failed runs are complete only after this one. */
function withoutRun({ failuresSinceMs }: StatusRow, run: RunRow | undefined): Pick<StatusRow, 'failuresSinceMs'> {
  return { failuresSinceMs: Math.max(failuresSinceMs ?? 0, run?.finishedMs ?? 0) };
}

function listedRun(state: State, uid: string, key: KeyOfKind<'failed'>): RunRow | undefined {
  const run = state.get(key)?.run;
  return run === undefined ? undefined : state.get(keys.run(uid, run));
}

function isOlderThan(ageMs: number | null, run: RunRow | End | undefined, nowMs: number): boolean {
  return ageMs !== null && nowMs - (run?.finishedMs ?? nowMs) > ageMs;
}

/** Until when the run stays in the history beyond `keep_runs`, along with the runs that ended after it. */
function resultUntilMs(state: State, job: Job, { batchHolds }: StatusRow, end: End | undefined): number {
  if (end?.isSubmitted !== true) return 0;
  const { finishedMs } = end;
  if (finishedMs >= (batchHolds?.sinceMs ?? NEVER_MS)) return NEVER_MS;
  const { resultsForMs } = retentionRules(state, job);
  // Without such a period only the count applies, which does not wait after a gap.
  return resultsForMs === 0 ? 0 : finishedMs + resultsForMs;
}

/** Sets the job's timer, unless it fires early enough already. Call after a change to the job or to what it retains. */
export function scheduleRetention(
  applying: ApplyContext,
  row: JobRow,
  status = statusRow(applying.state, row.uid),
): void {
  const { state } = applying;
  const { retentionMs } = status;
  const soonestMs = Math.min(nextExpiryMs(state, row, status), ageExpiryMs(state, row, status));
  const dueMs = soonestMs < NEVER_MS ? retentionTimerMs(applying, soonestMs) : null;
  if (dueMs === null ? retentionMs !== null : retentionMs === null || dueMs < retentionMs)
    setRetentionTimer(applying, row.uid, dueMs);
}

/** Below feature level 18, `keep_runs_for` waits until the next run ends, unless the disk is full. */
function ageExpiryMs(state: State, { uid, job }: JobRow, status: StatusRow): number {
  if (job.keepRunsForMs === null || !(hasFeature(state, 'corrected-defaults') || isFreeingSpace(state)))
    return NEVER_MS;
  const { finishedFirst, finishedNext, failedFirst, failedNext } = status;
  const end = finishedNext - finishedFirst > 1 ? oldestOf(state, uid, status).end : undefined;
  const failed = failedFirst < failedNext ? listedRun(state, uid, keys.failed(uid, failedFirst)) : undefined;
  const afterMs = job.keepRunsForMs + 1 + slackMs(job.keepRunsForMs);
  return Math.min(
    Math.max((end?.finishedMs ?? NEVER_MS) + afterMs, resultUntilMs(state, job, status, end)),
    (failed?.finishedMs ?? NEVER_MS) + afterMs,
  );
}

function slackMs(forMs: number): number {
  return Math.min(SLACK_MS, Math.floor(SLACK_SHARE * forMs));
}

function nextExpiryMs(state: State, { uid, job }: JobRow, status: StatusRow): number {
  const { finishedFirst, finishedNext, failedFirst, failedNext, oldestFailure, failedRuns } = status;
  const finished = finishedNext - finishedFirst;
  const { keepRuns, resultsForMs } = retentionRules(state, job);
  const isExcess = finished > Math.max(keepRuns, job.keepResults) || failedNext - failedFirst > keepRuns;
  if (isExcess || failedRuns - status.interruptedRuns > job.keepFailures) return 0;
  if (finished <= keepRuns && oldestFailure === null) return NEVER_MS;
  const next = keptFailure(state, uid, status, afterInterrupted(state, uid, status));
  if (next?.isInterrupted === true) return 0;
  const expiryMs = (failure: FailureRow | undefined): number => {
    if (failure === undefined) return NEVER_MS;
    const forMs = failureRetentionMs(job, failure);
    return failure.atMs + forMs + slackMs(forMs);
  };
  const result = () => oldestOf(state, uid, status).end;
  return Math.min(
    expiryMs(keptFailure(state, uid, status, oldestFailure)),
    expiryMs(next),
    finished <= keepRuns ? NEVER_MS : resultUntilMs(state, job, status, result()) + slackMs(resultsForMs),
  );
}

/** Drops what has expired. If the entry's budget runs out first, the timer fires again at once. */
export function onRetentionTimer(applying: ApplyContext, id: string): void {
  const { state, loggedMs, events } = applying;
  const [uid] = partsOfRun(id);
  const row = jobRow(state, uid);
  const atMs = row === undefined ? null : statusRow(state, uid).retentionMs;
  if (row === undefined || atMs === null || atMs > loggedMs) return void events.push({ type: 'later', id, atMs });
  setRetentionTimer(applying, uid, null);
  trim(applying, row, statusRow(state, uid), Number.POSITIVE_INFINITY);
  scheduleRemoval(state, row);
}
