/**
 * Writes and deletes checkpoints. Only an assigned attempt can save, and a target has at most one, so the row cannot
 * change between the end of an attempt and the order for the next.
 */

import { isSameJson } from '../../../base/json/same-json.ts';
import { type AttemptIdParts, parseAttemptId, partsOfRun } from '../../../jobs/ids.ts';
import { fullJob } from '../../../jobs/job.ts';
import type { RunOverrides } from '../../../jobs/run.ts';
import { overridesMentionSecrets } from '../../../jobs/secrets/payload-references.ts';
import { lastChangeOf } from '../audit/audit.ts';
import { type Applied, type ApplyContext, jobRow, levelFlags, refused } from '../core/apply-context.ts';
import { patchRun } from '../core/run-store.ts';
import type { State } from '../core/state.ts';
import type { CheckpointRow, SaveCheckpoint } from '../model/checkpoint-rows.ts';
import { keys } from '../model/row-keys.ts';
import type { JobRow } from '../model/rows.ts';
import { checkpointOf, findAttempt, findRun } from '../model/run-lookup.ts';
import type { Run, RunRow } from '../model/run-row.ts';
import { isOnWorker } from './redelivery.ts';

/** The cost of copying or deleting a checkpoint, in ordinary rows of an entry's budget. */
const ROWS_PER_CHECKPOINT = 40;
const SAVED: Applied = { result: { type: 'noted' }, answer: { type: 'noted' } };

export function saveCheckpoint({ state }: ApplyContext, { execution, fence, seq, data }: SaveCheckpoint): Applied {
  const found = findAttempt(state, execution);
  const isHeld = found?.row.state === 'assigned' && found.row.fence === fence && isOnWorker(state, found.row);
  // A deleted job's runs are removed gradually, so they may outlive it.
  const job = found && jobRow(state, partsOfRun(found.run.id)[0]);
  if (!isHeld || job === undefined) return refused('not-found', 'the attempt no longer holds its run');
  const { ordinal, attempt } = parseAttemptId(execution) as AttemptIdParts;
  const stored = state.get(keys.checkpoint(...partsOfRun(found.run.id), ordinal));
  if (stored?.attempt === attempt && stored.seq >= seq) return SAVED;
  const { change: overrides } = found.run;
  // A handler can carry a secret over from the previous checkpoint.
  const mayHaveSecret =
    stored?.mayHaveSecret === true ||
    (overrides !== undefined && overridesMentionSecrets(overrides)) ||
    hasReadSecretsSince(state, job, fence);
  store(state, found.run, ordinal, { data, attempt, seq, ...(mayHaveSecret && { mayHaveSecret }) });
  return SAVED;
}

/** Whether any version of the job since the log index has referred to a secret. One that is no longer kept may have. */
function hasReadSecretsSince(state: State, row: JobRow, index: number): boolean {
  if (levelFlags(row.job).readsSecrets) return true;
  if (lastChangeOf(row).index <= index) return false;
  const { first, next } = state.get(keys.versions(row.job.name)) ?? { first: 0, next: 0 };
  for (let number = next - 1; number >= first; number -= 1) {
    const version = state.get(keys.version(row.job.name, number));
    if (version === undefined || levelFlags(fullJob(version.job)).readsSecrets) return true;
    if (version.index <= index) return false;
  }
  return true;
}

function store(state: State, run: Run, ordinal: number, saved: Omit<CheckpointRow, 'type'>): void {
  const [uid, key] = partsOfRun(run.id);
  if (state.replace(keys.checkpoint(uid, key, ordinal), { type: 'checkpoint', ...saved }) === undefined)
    patchRun(state, uid, key, { checkpoints: (run.checkpoints ?? 0) + 1 });
}

/** Copies a run's checkpoint to its retry. The targets of a run on several nodes are not those of its retry. */
export function inheritCheckpoint({ state, work }: ApplyContext, from: Run, retry: string): void {
  const checkpoint = from.targets > 1 ? undefined : checkpointOf(state, from, 0);
  const run = checkpoint && findRun(state, retry);
  if (checkpoint === undefined || run === undefined) return;
  work.retentionRows = (work.retentionRows ?? 0) + ROWS_PER_CHECKPOINT;
  store(state, run, 0, { ...checkpoint, attempt: 0, seq: 0 });
}

/** For a run from a backup, which the caller must store as it is returned. */
export function withCheckpoint(state: State, run: Run, data: string | undefined, mayHaveSecret = false): Run {
  if (data === undefined) return run;
  const checkpoint = { data, ...(mayHaveSecret && { mayHaveSecret }) };
  state.put(keys.checkpoint(...partsOfRun(run.id), 0), { type: 'checkpoint', ...checkpoint, attempt: 0, seq: 0 });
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
