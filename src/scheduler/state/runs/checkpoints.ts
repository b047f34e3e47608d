/**
 * Writes and deletes checkpoints. Only an assigned attempt can save, and a target has at most one, so the row cannot
 * change between the end of an attempt and the order for the next.
 */

import { isSameJson } from '../../../base/json/same-json.ts';
import { type ExecutionIdParts, parseExecutionId, partsOfRun } from '../../../jobs/ids.ts';
import type { RunOverrides } from '../../../jobs/run.ts';
import { type Applied, type ApplyContext, jobRow, refused } from '../core/apply-context.ts';
import { patchRun } from '../core/run-store.ts';
import type { State } from '../core/state.ts';
import type { CheckpointRow, SaveCheckpoint } from '../model/checkpoint-rows.ts';
import { hasFeature } from '../model/feature-level.ts';
import { keys } from '../model/row-keys.ts';
import { checkpointOf, findAttempt, findRun } from '../model/run-lookup.ts';
import type { Run, RunRow } from '../model/run-row.ts';
import { isOnWorker } from './redelivery.ts';

/** The cost of copying or deleting a checkpoint, in ordinary rows of an entry's budget. */
const ROWS_PER_CHECKPOINT = 40;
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

/** Copies a run's checkpoint to its retry. The targets of a run on several nodes are not those of its retry. */
export function inheritCheckpoint({ state, work }: ApplyContext, from: Run, retry: string): void {
  const data = from.targets > 1 ? undefined : checkpointOf(state, from, 0);
  const run = data === undefined ? undefined : findRun(state, retry);
  if (data === undefined || run === undefined) return;
  work.retentionRows = (work.retentionRows ?? 0) + ROWS_PER_CHECKPOINT;
  store(state, run, 0, { data, attempt: 0, seq: 0 });
}

/** For a run from a backup, which the caller must store as it is returned. */
export function withCheckpoint(state: State, run: Run, data: string | undefined): Run {
  if (data === undefined || !hasFeature(state, 'checkpoints')) return run;
  state.put(keys.checkpoint(...partsOfRun(run.id), 0), { type: 'checkpoint', data, attempt: 0, seq: 0 });
  return { ...run, checkpoints: 1 };
}

/** A checkpoint records progress through one payload and its inputs, and would make a handler skip parts of another. */
export function hasSameInput(one: RunOverrides = {}, other: RunOverrides = {}): boolean {
  const inputOf = ({ payload, storedPayload, inputValues }: RunOverrides) => [
    payload ?? null,
    storedPayload === undefined ? null : [storedPayload.id, storedPayload.bytes],
    inputValues ?? null,
  ];
  return isSameJson(inputOf(one), inputOf(other));
}

/** Deletes a target's checkpoint, and stores the run without it. */
export function dropCheckpoint(state: State, run: RunRow, ordinal = 0): RunRow {
  const rest = withoutCheckpoint(state, run, ordinal);
  if (rest !== run) state.put(keys.runById(run.id), rest);
  return rest;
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
