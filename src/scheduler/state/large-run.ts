/**
 * Runs with so many attempts that no entry may look at all of them: a run on 200 nodes, each of which tries a hundred times, has
 * 20,000, with their outputs. What an entry has to know of them stands in few rows: the first attempt of a target says how many there
 * were, and the run names the one by which it was judged.
 */
import { partsOfRun } from '../../jobs/ids.ts';
import { executionView, type RowSource } from './reader.ts';
import { keys } from './row-keys.ts';
import type { ExecutionRow, RunRow } from './rows.ts';
import type { ExecutionView } from './views.ts';

/** Attempts that an entry looks at, or removes, together. */
export const LOOKED_AT_MAX = 200;

export function isLarge({ targets, attempts }: Pick<RunRow, 'targets' | 'attempts'>): boolean {
  return targets * attempts > LOOKED_AT_MAX;
}

/** How many attempts a target has had. They are numbered without gaps, and only the last can be open. */
export function attemptsOfTarget(source: Pick<RowSource, 'get'>, run: RunRow, ordinal: number): number {
  const rowOf = (attempt: number) => source.get<ExecutionRow>(keys.execution(...partsOfRun(run.id), ordinal, attempt));
  if (run.targets === 1 && run.attempts > 0 && rowOf(run.attempts) !== undefined) return run.attempts;
  const first = rowOf(1);
  if (first === undefined) return 0;
  let count = first.attempts ?? 1;
  // Rows below level 9 do not say it.
  while (count < run.attempts && rowOf(count + 1) !== undefined) count += 1;
  return count;
}

/** The last attempt of a target. While it is assigned, the target has no row in `wait/`. */
export function lastOfTarget(source: Pick<RowSource, 'get'>, run: RunRow, ordinal: number): ExecutionRow | undefined {
  const attempt = run.attempts === 1 ? 1 : attemptsOfTarget(source, run, ordinal);
  return source.get(keys.execution(...partsOfRun(run.id), ordinal, attempt));
}

/** The last attempt of each target, of the first `max`; and before them the one by which the run was judged. */
export function lastExecutions(source: Pick<RowSource, 'get'>, run: RunRow, max: number): readonly ExecutionView[] {
  const [uid, key] = partsOfRun(run.id);
  const ids = new Map<string, ExecutionView>();
  const add = (row: ExecutionRow | undefined) => row && ids.set(row.id, executionView(run, row));
  if (run.judgedBy !== undefined) add(source.get(keys.execution(uid, key, ...run.judgedBy)));
  for (let ordinal = 0; ordinal < Math.min(run.targets, max); ordinal += 1) add(lastOfTarget(source, run, ordinal));
  return [...ids.values()];
}
