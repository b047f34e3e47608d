/**
 * Stores a large result in parts, which precede the finish of their attempt (`result-parts.ts`). Only a run on one node
 * has such a result, so that reading a run stays bounded.
 */

import { type Finish, RESULT_TOO_LARGE, type ResultPart } from '../../../jobs/execution.ts';
import { partsOfRun } from '../../../jobs/ids.ts';
import type { ApplyContext } from '../core/apply-context.ts';
import { patchRun } from '../core/run-store.ts';
import type { State } from '../core/state.ts';
import { ROWS_PER_PART } from '../events/payload-store.ts';
import { keys } from '../model/row-keys.ts';
import { findAttempt } from '../model/run-lookup.ts';
import { hasEnded, type RunRow } from '../model/run-row.ts';
import { resultPartOf } from '../model/stored-result.ts';

/** Returns the part's run, unless it has the part already, or has gone on to another attempt or ended. */
export function runLacking(state: State, { execution, index }: ResultPart): RunRow | undefined {
  const run = findAttempt(state, execution)?.run;
  if (run === undefined || hasEnded(run) || run.targets !== 1 || run.attempt?.id !== execution) return undefined;
  return resultPartOf(state, run, index) === undefined ? run : undefined;
}

export function stageResult({ state }: ApplyContext, part: ResultPart): void {
  const run = runLacking(state, part);
  if (run === undefined) return;
  const { execution, index, text: data } = part;
  state.put(keys.payload(...partsOfRun(run.id), index), { type: 'payload', data, execution });
  if (index >= (run.resultRows ?? 0)) patchRun(state, ...partsOfRun(run.id), { resultRows: index + 1 });
}

/** Whether a part was lost, so that the node must send the result again. */
export function lacksResult(state: State, run: RunRow, { resultParts: length }: Finish): boolean {
  if (length === undefined || run.targets !== 1) return false;
  return Array.from({ length }, (_, index) => resultPartOf(state, run, index)).includes(undefined);
}

/** Takes a finish that does not lack its result. It keeps either its parts, or the reason for omitting them. */
export function settleResult(run: RunRow, finish: Finish): Finish {
  if (finish.resultParts === undefined) return finish;
  const { resultParts: _parts, ...omitted } = finish;
  if (run.targets !== 1) return omitted;
  const { reasonCode: _code, ...stored } = finish;
  return finish.reason === RESULT_TOO_LARGE ? { ...stored, reason: '' } : finish;
}

export function deleteResult({ state, work }: ApplyContext, { id, resultRows = 0 }: RunRow): void {
  for (let index = 0; index < resultRows; index += 1) {
    const key = keys.payload(...partsOfRun(id), index);
    if (state.has(key)) state.delete(key);
    work.retentionRows = (work.retentionRows ?? 0) + ROWS_PER_PART;
  }
}
