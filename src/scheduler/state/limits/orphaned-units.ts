/**
 * Shared-limit units that outlive their job. A deleted job's attempts keep running, such as the second run of an
 * ephemeral job whose first run succeeded. The run holds its units until its last attempt finishes or is lost.
 *
 *   job deleted ──► purge reaches the run ──► held/<run>, open/<execution> ──► finishes ──► units are released
 */
import type { Finish } from '../../../jobs/execution.ts';
import { parseExecutionId, partsOfRun } from '../../../jobs/ids.ts';
import type { State } from '../core/state.ts';
import { isAtLevel } from '../model/feature-level.ts';
import { keys } from '../model/row-keys.ts';
import type { ExecutionRow, HeldRow, RunRow } from '../model/rows.ts';
import { releaseUnits } from './shared-limits.ts';

/** Releases the units of a purged active run, or keeps them in a row while `attempts` are still running. */
export function orphanUnits(state: State, { id, holds }: RunRow, attempts: number): void {
  if (holds === undefined || attempts === 0) releaseUnits(state, holds);
  else state.create(keys.held(id), { type: 'held', units: holds, attempts });
}

/** Whether the leader must keep tracking an open execution of a deleted job. */
export function holdsOrphanedUnits(state: State, execution: string): boolean {
  const run = parseExecutionId(execution)?.run;
  if (run === undefined || !isAtLevel(state, 7)) return false;
  return state.has(keys.held(run)) || state.get<RunRow>(keys.run(...partsOfRun(run)))?.holds !== undefined;
}

/** Handles a finished attempt of a deleted job. `row` exists until the purge reaches its run. */
export function endOrphan(state: State, run: string, key: string, row: ExecutionRow | undefined, finish: Finish): void {
  if (!isAtLevel(state, 7) || !state.has(keys.open(finish.execution))) return;
  state.delete(keys.open(finish.execution));
  if (row !== undefined) return state.put(key, { ...row, state: finish.outcome });
  const held = state.get<HeldRow>(keys.held(run));
  if (held === undefined) return;
  if (held.attempts > 1) return state.put(keys.held(run), { ...held, attempts: held.attempts - 1 });
  state.delete(keys.held(run));
  releaseUnits(state, held.units);
}
