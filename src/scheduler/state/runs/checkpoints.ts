/**
 * Writes and deletes checkpoints. Only an assigned attempt can save, and a target has at most one, so the row cannot
 * change between the end of an attempt and the order for the next.
 */

import { type ExecutionIdParts, parseExecutionId, partsOfRun } from '../../../jobs/ids.ts';
import { type Applied, type ApplyContext, jobRow, refused } from '../core/apply-context.ts';
import { patchRun } from '../core/run-store.ts';
import type { State } from '../core/state.ts';
import type { CheckpointRow, SaveCheckpoint } from '../model/checkpoint-rows.ts';
import { hasFeature } from '../model/feature-level.ts';
import { keys } from '../model/row-keys.ts';
import { findAttempt } from '../model/run-lookup.ts';
import type { Run } from '../model/run-row.ts';
import { isOnWorker } from './redelivery.ts';

/** Its share of an entry's budget for retention, in ordinary rows. */
const ROWS_PER_CHECKPOINT = 10;
const SAVED: Applied = { result: { type: 'noted' }, answer: { type: 'noted' } };

export function saveCheckpoint({ state }: ApplyContext, { execution, fence, seq, data }: SaveCheckpoint): Applied {
  if (!hasFeature(state, 'checkpoints')) return refused('conflict', 'the cluster cannot save checkpoints yet');
  const found = findAttempt(state, execution);
  const isHeld = found?.row.state === 'assigned' && found.row.fence === fence && isOnWorker(state, found.row);
  // A deleted job's runs are removed gradually, so they may outlive it.
  if (!isHeld || jobRow(state, partsOfRun(found.run.id)[0]) === undefined)
    return refused('not-found', 'the attempt no longer holds its run');
  const { ordinal, attempt } = parseExecutionId(execution) as ExecutionIdParts;
  const stored = state.get(keys.checkpoint(...partsOfRun(found.run.id), ordinal));
  if (stored?.attempt !== attempt || stored.seq < seq) store(state, found.run, ordinal, { data, attempt, seq });
  return SAVED;
}

function store(state: State, run: Run, ordinal: number, saved: Omit<CheckpointRow, 'type'>): void {
  const [uid, key] = partsOfRun(run.id);
  if (state.replace(keys.checkpoint(uid, key, ordinal), { type: 'checkpoint', ...saved }) === undefined)
    patchRun(state, uid, key, { checkpoints: (run.checkpoints ?? 0) + 1 });
}

/** Deletes a target's checkpoint. Returns the run without it, which the caller must store. */
export function withoutCheckpoint<Row extends Run>(state: State, run: Row, ordinal: number): Row {
  if (run.checkpoints === undefined) return run;
  if (state.replace(keys.checkpoint(...partsOfRun(run.id), ordinal), null) === undefined) return run;
  const { checkpoints, ...rest } = run;
  return (checkpoints === 1 ? rest : { ...rest, checkpoints: checkpoints - 1 }) as Row;
}

/** For a run that is being removed. A retry has its checkpoint before it has a target. */
export function deleteCheckpoints({ state, work }: ApplyContext, run: Run): void {
  if (run.checkpoints === undefined) return;
  work.retentionRows = (work.retentionRows ?? 0) + ROWS_PER_CHECKPOINT * run.checkpoints;
  for (let ordinal = 0; ordinal < Math.max(1, run.targets); ordinal += 1) withoutCheckpoint(state, run, ordinal);
}
