/** Looks up runs, their waits and their attempts. */

import { parseAttemptId, partsOfRun } from '../../../jobs/ids.ts';
import type { RunState } from '../../../jobs/run.ts';
import type { Checkpoint } from './checkpoint-rows.ts';
import { keys } from './row-keys.ts';
import type { AttemptRow } from './rows.ts';
import { isBackoff, isFannedOut, numberOfAttempt, type Run, type RunRow, stateOf, type Wait } from './run-row.ts';
import type { RowLookup } from './state-row.ts';

/** `id` must be a valid run ID. */
export function findRun(source: RowLookup, id: string): RunRow | undefined {
  return source.get(keys.runById(id));
}

/** Like `findRun`, but without the stub of a deleted run. */
export function findUndeletedRun(source: RowLookup, id: string): RunRow | undefined {
  const run = findRun(source, id);
  return run?.isDeleted ? undefined : run;
}

export function stateOfRun(source: RowLookup, id: string): RunState | undefined {
  const run = findRun(source, id);
  return run && stateOf(run);
}

export function waitOf(source: RowLookup, run: RunRow | undefined, ordinal: number | null): Wait | undefined {
  if (run !== undefined && isFannedOut(run) && ordinal !== null) return source.get(keys.wait(run.id, ordinal));
  return run?.wait?.ordinal === ordinal ? run.wait : undefined;
}

/** Yields the backoffs that end after `nowMs`. A run on several nodes can have one for each target. */
export function* backoffsOf(source: RowLookup, run: RunRow, nowMs: number): Iterable<Wait> {
  for (const ordinal of [null, ...Array(run.targets).keys()]) {
    const wait = waitOf(source, run, ordinal);
    if (wait !== undefined && isBackoff(wait) && wait.fromMs > nowMs) yield wait;
  }
}

/** A target's attempts are numbered from 1, without gaps. */
export function attemptOf(source: RowLookup, run: Run, ordinal: number, attempt: number): AttemptRow | undefined {
  if (run.attempt === undefined || ordinal >= run.targets) return undefined;
  if (ordinal === 0 && numberOfAttempt(run.attempt) === attempt) return run.attempt;
  return source.get(keys.execution(...partsOfRun(run.id), ordinal, attempt));
}

/** Returns undefined if `id` is not that of a retained attempt. */
export function findAttempt(
  source: RowLookup,
  id: string,
): { readonly run: RunRow; readonly row: AttemptRow } | undefined {
  const parts = parseAttemptId(id);
  const run = parts && findRun(source, parts.run);
  if (run?.attempt?.id === id && run.targets > 0) return { run, row: run.attempt };
  const row = parts && run && attemptOf(source, run, parts.ordinal, parts.attempt);
  return run && row && { run, row };
}

/** Returns a target's checkpoint. Reads no row for a run that has saved nothing. */
export function checkpointOf(source: RowLookup, run: Run, ordinal: number): Checkpoint | undefined {
  const row = run.checkpoints ? source.get(keys.checkpoint(...partsOfRun(run.id), ordinal)) : undefined;
  // An inherited checkpoint belongs to none of several targets.
  if (row === undefined || row.data === 'null' || (row.attempt === 0 && run.targets > 1)) return undefined;
  return { data: row.data, ...(row.mayHaveSecret && { mayHaveSecret: true }) };
}
