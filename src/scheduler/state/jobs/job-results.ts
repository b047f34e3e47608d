/** Imports a job's counters and last results from another scheduler, or resets them. */
import { noSuch } from '../../../base/errors.ts';
import { type Applied, type ApplyContext, jobRow, patchStatus, refused, statusRow } from '../core/apply-context.ts';
import type { ImportedResults, JobResult } from '../model/intent.ts';
import { jobView } from '../model/reader.ts';
import { keys } from '../model/row-keys.ts';
import type { NameRow, PurgeRow } from '../model/rows.ts';
import { purge } from '../runs/purge.ts';

/** Keeps the higher count and the later time, so that the import is idempotent. */
export function importResults(applying: ApplyContext, results: readonly ImportedResults[]): Applied {
  const { state } = applying;
  const jobs = results.map(({ name, ...earlier }): JobResult => {
    const uid = state.get<NameRow>(keys.name(name))?.uid;
    const row = uid === undefined ? undefined : jobRow(state, uid);
    if (row === undefined) return { type: 'refused', code: 'not-found', message: noSuch('job', name) };
    const { successCount, errorCount, lastSuccessMs, lastErrorMs, status } = statusRow(state, row.uid);
    patchStatus(state, row.uid, {
      successCount: Math.max(successCount, earlier.successCount),
      errorCount: Math.max(errorCount, earlier.errorCount),
      lastSuccessMs: later(lastSuccessMs, earlier.lastSuccessMs),
      lastErrorMs: later(lastErrorMs, earlier.lastErrorMs),
      // A status from a run in this cluster is newer.
      status: status === '' ? earlier.status : status,
    });
    return { type: 'job', job: jobView(state, row), change: 'changed' };
  });
  const stored = jobs.map((put) =>
    put.type === 'job' ? { uid: put.job.uid, name: put.job.job.name, change: put.change } : null,
  );
  return { result: { type: 'jobs', jobs }, answer: { type: 'jobs', jobs: stored } };
}

function later(left: number | null, right: number | null): number | null {
  return left === null || right === null ? (left ?? right) : Math.max(left, right);
}

/** Deletes a job's ended runs and resets its counters. Its fire history and active runs stay. */
export function forgetRuns(applying: ApplyContext, name: string): Applied {
  const { state, loggedMs } = applying;
  const uid = state.get<NameRow>(keys.name(name))?.uid;
  const row = uid === undefined ? undefined : jobRow(state, uid);
  if (row === undefined) return refused('not-found', noSuch('job', name));
  const { finishedFirst, finishedNext, failedFirst, failedNext } = statusRow(state, row.uid);
  // An earlier purge may still be in progress.
  const left = state.get<PurgeRow>(keys.purge(row.uid));
  state.put(keys.purge(row.uid), {
    type: 'purge',
    openHead: null,
    finishedFirst: left?.finishedFirst ?? finishedFirst,
    finishedNext,
    failedFirst: left?.failedFirst ?? failedFirst,
    failedNext,
    fireHead: null,
    generation: 0,
  });
  patchStatus(state, row.uid, {
    successCount: 0,
    errorCount: 0,
    lastSuccessMs: null,
    lastErrorMs: null,
    status: '',
    finishedFirst: finishedNext,
    failedFirst: failedNext,
    failuresSinceMs: loggedMs,
  });
  purge(applying, row.uid);
  return {
    result: { type: 'job', job: jobView(state, row), isNew: false },
    answer: { type: 'job', uid: row.uid, name, isNew: false },
  };
}
