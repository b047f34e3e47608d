/** Operators' changes to a job's results: importing them from another scheduler, and resetting them. */

import { noSuch } from '../../../base/errors.ts';
import {
  type Applied,
  type ApplyContext,
  appliedToJob,
  appliedToJobs,
  jobNamed,
  patchStatus,
  refused,
  statusRow,
} from '../core/apply-context.ts';
import { setRetentionTimer } from '../core/retention-timer.ts';
import { detachFailures } from '../failures/kept-failures.ts';
import { greatest } from '../history/fires.ts';
import type { ImportedResults, JobResult } from '../model/intent.ts';
import { jobView } from '../model/reader.ts';
import { keys } from '../model/row-keys.ts';
import { scheduleRemoval } from '../runs/ephemeral-jobs.ts';
import { purge } from '../runs/purge.ts';

/** Keeps the higher count and the later time, so that the import is idempotent. */
export function importResults(applying: ApplyContext, results: readonly ImportedResults[]): Applied {
  const { state } = applying;
  const jobs = results.map(({ name, ...earlier }): JobResult => {
    const row = jobNamed(state, name);
    if (row === undefined) return { type: 'refused', code: 'not-found', ...noSuch('job', name) };
    const { successCount, errorCount, lastSuccessMs, lastErrorMs, status } = statusRow(state, row.uid);
    patchStatus(state, row.uid, {
      successCount: Math.max(successCount, earlier.successCount),
      errorCount: Math.max(errorCount, earlier.errorCount),
      lastSuccessMs: greatest(lastSuccessMs, earlier.lastSuccessMs),
      lastErrorMs: greatest(lastErrorMs, earlier.lastErrorMs),
      // Keep an existing status: it comes from a run in this cluster, so it is newer.
      status: status === '' ? earlier.status : status,
    });
    return { type: 'job', job: jobView(state, row), change: 'changed' };
  });
  return appliedToJobs(jobs);
}

/** Deletes a job's ended runs and resets its counters. Its fire history and active runs stay. */
export function forgetRuns(applying: ApplyContext, name: string): Applied {
  const { state, loggedMs } = applying;
  const row = jobNamed(state, name);
  if (row === undefined) return refused('not-found', noSuch('job', name));
  const { finishedFirst, finishedNext, failedFirst, failedNext } = statusRow(state, row.uid);
  // An earlier purge may still be in progress.
  const left = state.get(keys.purge(row.uid));
  state.put(keys.purge(row.uid), {
    type: 'purge',
    finishedFirst: left?.finishedFirst ?? finishedFirst,
    finishedNext,
    failedFirst: left?.failedFirst ?? failedFirst,
    failedNext,
    ...detachFailures(state, row.uid),
    fireHead: null,
    generation: 0,
  });
  patchStatus(state, row.uid, {
    successCount: 0,
    errorCount: 0,
    lastSuccessMs: null,
    lastErrorMs: null,
    status: '',
    lastFailure: null,
    trend: null,
    finishedFirst: finishedNext,
    failedFirst: failedNext,
    failuresSinceMs: loggedMs,
    lastDroppedMs: loggedMs,
  });
  setRetentionTimer(applying, row.uid, null);
  purge(applying, row.uid);
  scheduleRemoval(state, row);
  return appliedToJob(state, row);
}
