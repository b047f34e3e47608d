/** Run retention below feature level 10: a job keeps its newest `keep_runs` runs plus as many older failures. */
import { isProblem } from '../../../jobs/run.ts';
import type { ApplyContext } from '../core/apply-context.ts';
import { ATTEMPTS_PER_ENTRY_MAX } from '../history/large-run.ts';
import { isAtLevel } from '../model/feature-level.ts';
import { keys } from '../model/row-keys.ts';
import type { FinishedRow, JobRow, RunRow } from '../model/rows.ts';
import type { StatusRow } from '../model/status-row.ts';
import { deferToPurge, dropListedRun } from './purge.ts';

/** Maximum runs dropped from each list per ended run, to bound an entry's work. */
const TRIMMED_PER_RUN = 3;

type Kept = Pick<StatusRow, 'finishedFirst' | 'finishedNext' | 'failedFirst' | 'failedNext' | 'failuresSinceMs'>;

/** Drops excess and expired runs, oldest first. `status` already includes the run that just ended. */
export function trimRunsBelowLevel10(applying: ApplyContext, { uid, job }: JobRow, status: Kept): Kept {
  const { state, loggedMs } = applying;
  const { keepRuns, keepRunsForMs } = job;
  const keepsFailures = isAtLevel(state, 7);
  let { finishedFirst, failedFirst, failedNext, failuresSinceMs } = status;
  const runAt = (key: string): RunRow | undefined => {
    const run = state.get<FinishedRow>(key)?.run;
    return run === undefined ? undefined : state.get<RunRow>(keys.run(uid, run));
  };
  const isOld = (run: RunRow | undefined): boolean =>
    keepRunsForMs !== null && loggedMs - (run?.finishedMs ?? loggedMs) > keepRunsForMs;

  const drop = (list: 'finished' | 'failed', number: number, run: RunRow | undefined): void => {
    const { work } = applying;
    if (run !== undefined) work.dropped += run.targets * run.attempts;
    if (work.dropped > ATTEMPTS_PER_ENTRY_MAX && isAtLevel(state, 9))
      deferToPurge(applying, uid, () => ({ [`${list}Next`]: number + 1 }));
    else dropListedRun(applying, uid, keys[list](uid, number));
  };

  for (const end = finishedFirst + TRIMMED_PER_RUN; finishedFirst < end; finishedFirst += 1) {
    const key = keys.finished(uid, finishedFirst);
    const isExcess = status.finishedNext - finishedFirst > keepRuns;
    if (!isExcess && keepRunsForMs === null) break;
    const run = runAt(key);
    if (!isExcess && !isOld(run)) break;
    const isFailure = keepsFailures && run !== undefined && isProblem(run.state);
    // Runs dropped below feature level 7 may have been failures.
    if (keepsFailures) failuresSinceMs ??= finishedFirst === 0 ? 0 : (run?.finishedMs ?? loggedMs);
    if (isFailure && !isOld(run)) {
      const row = state.get<FinishedRow>(key) as FinishedRow;
      state.delete(key);
      state.create(keys.failed(uid, failedNext), { ...row, number: finishedFirst });
      failedNext += 1;
      continue;
    }
    if (isFailure) failuresSinceMs = run.finishedMs;
    drop('finished', finishedFirst, run);
  }
  for (const end = failedFirst + TRIMMED_PER_RUN; failedFirst < Math.min(end, failedNext); failedFirst += 1) {
    const key = keys.failed(uid, failedFirst);
    const run = runAt(key);
    if (failedNext - failedFirst <= keepRuns && !isOld(run)) break;
    // The loop above may have dropped a newer failure by age.
    failuresSinceMs = Math.max(failuresSinceMs ?? 0, run?.finishedMs ?? 0);
    drop('failed', failedFirst, run);
  }
  return { finishedFirst, finishedNext: status.finishedNext, failedFirst, failedNext, failuresSinceMs };
}
