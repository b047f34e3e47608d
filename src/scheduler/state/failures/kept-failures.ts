/**
 * A job's kept failures: its failed runs that would not recur, until they are retried, discarded or dropped by
 * retention. They are linked, so that any of them can leave, and counted in the job's status row.
 *
 *   failure/<uid>/<n>   oldestFailure ◄──► … ◄──► newestFailure ◄── a run fails
 */

import { definedFields } from '../../../base/defined-fields.ts';
import { partsOfRun } from '../../../jobs/ids.ts';
import type { Job } from '../../../jobs/job-fields.ts';
import { CAUSE, hasOwnInput, isOwed, isProblem, isRequestedCause } from '../../../jobs/run.ts';
import { isOnlyTrace } from '../../../jobs/runs/enqueue-options.ts';
import { isRepeatKey } from '../../../jobs/runs/repeat-key.ts';
import { retentionPolicy } from '../../../jobs/runs/retention-policy.ts';
import { attributesOf } from '../../../jobs/runs/run-attributes.ts';
import { type ApplyContext, patchStatus, statusRow } from '../core/apply-context.ts';
import { patchRun } from '../core/run-store.ts';
import type { State } from '../core/state.ts';
import { isOwnWork } from '../history/job-status.ts';
import type { FailureRow } from '../model/failure-rows.ts';
import { RESTORED } from '../model/meta-fields.ts';
import { keys } from '../model/row-keys.ts';
import type { PurgeRow } from '../model/rows.ts';
import { hasExpired } from '../model/run-expiry.ts';
import type { EndedRun, RunRow } from '../model/run-row.ts';
import type { StatusRow } from '../model/status-row.ts';
import { joinGroup, leaveGroup } from './error-groups.ts';
import { noteKeptError } from './new-errors.ts';

/** Whether a caller or an event submitted the run as work for the job. A run with another command is only a trial. */
export function isSubmitted({ cause, change: overrides }: RunRow): boolean {
  return isRequestedCause(cause) && isOwnWork(overrides);
}

/** Whether the run has failed, and holds something that running the job again would not bring back. */
export function isWorthKeeping(state: State, job: Job, run: EndedRun): boolean {
  const isFailure = isProblem(run.phase) && run.isStopped !== true && !hasExpired(run);
  if (!isFailure || run.supersededBy !== undefined || !isOwed(run) || !isOwnWork(run.change)) return false;
  const { ephemeral } = job;
  const isInterrupted = isEndedByRestore(state, run);
  if (!isInterrupted && retentionPolicy(job).failuresForMs === 0) return false;
  // Nobody would know how many runs to enqueue again.
  if (isInterrupted && run.cause === CAUSE.hand && !ephemeral) return true;
  // A child run has its parents' results. An ephemeral job needs only one of them to succeed.
  if (run.parents !== undefined && !ephemeral) return true;
  if (run.cause === CAUSE.event || run.retriesFailure === true) return true;
  const hasHeaders = run.options?.headers !== undefined && !isOnlyTrace(run.options.headers);
  const hasInput =
    hasOwnInput(run.change) ||
    (run.afterBatch ?? run.schedule ?? attributesOf(run.options)) !== undefined ||
    hasHeaders;
  return hasInput || Object.keys(keysOfRun(run)).length > 0 || (run.batch !== undefined && run.scheduledAtMs === null);
}

/** Delayed runs that fell due since the backup end only after the restore. */
function isEndedByRestore(state: State, { reason }: EndedRun): boolean {
  return state.meta.restoring !== undefined || reason === RESTORED;
}

/** The keys that the run was enqueued with, without those that Carillon sets itself. */
export function keysOfRun({ key = '', line = '' }: RunRow): Pick<FailureRow, 'key' | 'concurrencyKey'> {
  return { ...(key === '' || isRepeatKey(key) ? {} : { key }), ...(line === '' ? {} : { concurrencyKey: line }) };
}

/** `number` is the run's position in the job's list of finished runs. */
export function addFailure(applying: ApplyContext, run: EndedRun, number: number): void {
  const { state, loggedMs } = applying;
  const [uid, key] = partsOfRun(run.id);
  const { failedRuns, interruptedRuns, oldestFailure, newestFailure: older } = statusRow(state, uid);
  const membership = joinGroup(applying, uid, run);
  noteKeptError(state, uid, membership.group);
  const row = {
    type: 'failure',
    run: key,
    atMs: loggedMs,
    ...membership,
    ...keysOfRun(run),
    ...definedFields({ runType: run.options?.type }),
    older,
    newer: null,
  } as const;
  const isInterrupted = isEndedByRestore(state, run);
  state.create(keys.failure(uid, number), isInterrupted ? { ...row, isInterrupted } : row);
  if (older !== null) patchFailure(state, uid, older, { newer: number });
  patchRun(state, uid, key, { failure: number });
  patchStatus(state, uid, {
    failedRuns: failedRuns + 1,
    interruptedRuns: interruptedRuns + Number(isInterrupted),
    oldestFailure: oldestFailure ?? number,
    newestFailure: number,
  });
}

/** Undefined if the finished run with this number is not, or no longer, a kept failure. */
export function keptFailure(
  state: Pick<State, 'get'>,
  uid: string,
  { oldestFailure }: StatusRow,
  number: number | null | undefined,
): FailureRow | undefined {
  // Rows before the oldest failure are waiting to be purged.
  if (number === null || number === undefined || oldestFailure === null || number < oldestFailure) return undefined;
  const row = state.get(keys.failure(uid, number));
  return row?.isPurged === true ? undefined : row;
}

/** Removes a kept failure, but not its run. */
export function removeFailure(state: State, uid: string, number: number): FailureRow {
  const row = state.get(keys.failure(uid, number)) as FailureRow;
  const { older, newer } = row;
  const { failedRuns, interruptedRuns, interruptedThrough, oldestFailure, newestFailure } = statusRow(state, uid);
  state.delete(keys.failure(uid, number));
  if (older !== null) patchFailure(state, uid, older, { newer });
  if (newer !== null) patchFailure(state, uid, newer, { older });
  leaveGroup(state, uid, row);
  patchStatus(state, uid, {
    failedRuns: failedRuns - 1,
    interruptedRuns: interruptedRuns - Number(row.isInterrupted === true),
    interruptedThrough: interruptedThrough === number ? older : interruptedThrough,
    oldestFailure: older === null ? newer : oldestFailure,
    newestFailure: newer === null ? older : newestFailure,
  });
  return row;
}

/** Removes all of a job's failures in constant time. The caller must store the result in the job's `PurgeRow`. */
export function detachFailures(state: State, uid: string): Pick<PurgeRow, 'failureHead'> {
  const { oldestFailure, newestFailure } = statusRow(state, uid);
  const { failureHead } = state.get(keys.purge(uid)) ?? {};
  if (oldestFailure === null || newestFailure === null) return failureHead === undefined ? {} : { failureHead };
  // Continue with the rows of a purge that is still in progress. A broken list must not prevent a job's deletion.
  if (failureHead !== undefined && state.has(keys.failure(uid, newestFailure)))
    patchFailure(state, uid, newestFailure, { newer: failureHead });
  state.delete(keys.errors(uid));
  patchStatus(state, uid, {
    failedRuns: 0,
    interruptedRuns: 0,
    interruptedThrough: null,
    oldestFailure: null,
    newestFailure: null,
  });
  return { failureHead: oldestFailure };
}

export function patchFailure(state: State, uid: string, number: number, change: Partial<FailureRow>): void {
  const key = keys.failure(uid, number);
  const row = state.get(key);
  if (row === undefined) throw new Error(`${key} is missing`);
  state.put(key, { ...row, ...change });
}
