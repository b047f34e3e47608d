/**
 * Runs with too many attempts for one entry to read: 200 nodes with 100 attempts each make 20,000 rows with outputs. An
 * entry needs only a few of them, because each target's first attempt stores the attempt count and the run refers to
 * the deciding attempt.
 */

import { attemptView, type RowSource } from '../model/reader.ts';
import type { AttemptRow } from '../model/rows.ts';
import { idsIn, SECTION } from '../model/run-index.ts';
import { attemptOf, findRun } from '../model/run-lookup.ts';
import { numberOfAttempt, type Run, type RunRow } from '../model/run-row.ts';
import type { IndexSource } from '../model/sorted-index.ts';
import type { AttemptView } from '../model/views.ts';

/** Maximum attempts that an entry reads or removes at once. */
export const ATTEMPTS_PER_ENTRY_MAX = 200;

export function isLarge({ targets, attempts }: Pick<RunRow, 'targets' | 'attempts'>): boolean {
  return targets * attempts > ATTEMPTS_PER_ENTRY_MAX;
}

/** Returns a target's number of attempts. They are numbered without gaps, and only the last can be open. */
export function attemptsOfTarget(source: Pick<RowSource, 'get'>, run: Run, ordinal: number): number {
  if (ordinal === 0) return run.attempt === undefined ? 0 : numberOfAttempt(run.attempt);
  const rowOf = (attempt: number) => attemptOf(source, run, ordinal, attempt);
  const first = rowOf(1);
  if (first === undefined) return 0;
  let count = first.attempts ?? 1;
  // Rows stored before level 9 have no count.
  while (count < run.attempts && rowOf(count + 1) !== undefined) count += 1;
  return count;
}

/** The last attempt of a target. While it is assigned, the target has no wait. */
export function lastOfTarget(source: Pick<RowSource, 'get'>, run: RunRow, ordinal: number): AttemptRow | undefined {
  const attempt = run.attempts === 1 ? 1 : attemptsOfTarget(source, run, ordinal);
  return attemptOf(source, run, ordinal, attempt);
}

/** Returns the time for which this attempt and its target's earlier ones ran, or undefined if none is known. */
export function workingTimeOf(row: AttemptRow | undefined): number | undefined {
  if (row === undefined || row.startedMs === null || row.finishedMs === null) return row?.earlierMs;
  return (row.earlierMs ?? 0) + Math.max(0, Math.round(row.finishedMs - row.startedMs));
}

/** Returns the deciding attempt, followed by the last attempt of each of the first `max` targets. */
export function lastAttemptRows(source: Pick<RowSource, 'get'>, run: RunRow, max: number): readonly AttemptView[] {
  const ids = new Map<string, AttemptView>();
  const add = (row: AttemptRow | undefined) => row && ids.set(row.id, attemptView(run, row));
  if (run.judgedBy !== undefined) add(attemptOf(source, run, ...run.judgedBy));
  for (let ordinal = 0; ordinal < Math.min(run.targets, max); ordinal += 1) add(lastOfTarget(source, run, ordinal));
  return [...ids.values()];
}

/** The attempt that has the run's error. */
export function decidingAttempt(source: Pick<RowSource, 'get'>, run: RunRow): AttemptRow | undefined {
  const judged = run.judgedBy && attemptOf(source, run, ...run.judgedBy);
  return judged ?? (run.targets > 0 ? lastOfTarget(source, run, 0) : undefined);
}

export function* assignedAttempts(source: Pick<RowSource, 'get'>, run: RunRow): Iterable<AttemptRow> {
  for (let ordinal = 0; run.phase === 'running' && ordinal < run.targets; ordinal += 1) {
    const row = lastOfTarget(source, run, ordinal);
    if (row?.state === 'assigned') yield row;
  }
}

/** Yields the unfinished attempts of a job's runs. */
export function* attemptsOfJob(source: IndexSource, uid: string): Iterable<AttemptRow> {
  for (const { run: id } of idsIn(source, uid, { prefix: SECTION.running })) {
    const run = findRun(source, id);
    if (run !== undefined) yield* assignedAttempts(source, run);
  }
}
