/**
 * Runs with too many attempts for one entry to read: 200 nodes with 100 attempts each make 20,000 rows with outputs. An
 * entry needs only a few of them, because each target's first attempt stores the attempt count and the run refers to
 * the deciding attempt.
 */
import { partsOfRun } from '../../../jobs/ids.ts';
import { executionView, type RowSource } from '../model/reader.ts';
import { keys } from '../model/row-keys.ts';
import type { ExecutionRow, RunRow } from '../model/rows.ts';
import type { ExecutionView } from '../model/views.ts';

/** Maximum attempts that an entry reads or removes at once. */
export const ATTEMPTS_PER_ENTRY_MAX = 200;

export function isLarge({ targets, attempts }: Pick<RunRow, 'targets' | 'attempts'>): boolean {
  return targets * attempts > ATTEMPTS_PER_ENTRY_MAX;
}

/** Returns a target's number of attempts. They are numbered without gaps, and only the last can be open. */
export function attemptsOfTarget(source: Pick<RowSource, 'get'>, run: RunRow, ordinal: number): number {
  const rowOf = (attempt: number) => source.get<ExecutionRow>(keys.execution(...partsOfRun(run.id), ordinal, attempt));
  if (run.targets === 1 && run.attempts > 0 && rowOf(run.attempts) !== undefined) return run.attempts;
  const first = rowOf(1);
  if (first === undefined) return 0;
  let count = first.attempts ?? 1;
  // Rows written below feature level 9 have no count.
  while (count < run.attempts && rowOf(count + 1) !== undefined) count += 1;
  return count;
}

/** The last attempt of a target. While it is assigned, the target has no row in `wait/`. */
export function lastOfTarget(source: Pick<RowSource, 'get'>, run: RunRow, ordinal: number): ExecutionRow | undefined {
  const attempt = run.attempts === 1 ? 1 : attemptsOfTarget(source, run, ordinal);
  return source.get(keys.execution(...partsOfRun(run.id), ordinal, attempt));
}

/** Returns the deciding attempt, followed by the last attempt of each of the first `max` targets. */
export function lastExecutions(source: Pick<RowSource, 'get'>, run: RunRow, max: number): readonly ExecutionView[] {
  const [uid, key] = partsOfRun(run.id);
  const ids = new Map<string, ExecutionView>();
  const add = (row: ExecutionRow | undefined) => row && ids.set(row.id, executionView(run, row));
  if (run.judgedBy !== undefined) add(source.get(keys.execution(uid, key, ...run.judgedBy)));
  for (let ordinal = 0; ordinal < Math.min(run.targets, max); ordinal += 1) add(lastOfTarget(source, run, ordinal));
  return [...ids.values()];
}
