/** Batches: tracks the runs that one request enqueued, and how many of them have ended. */
import { type ApplyContext, addTimer, removeTimer } from '../core/apply-context.ts';
import type { BatchRow } from '../model/queue-rows.ts';
import { keys } from '../model/row-keys.ts';
import type { JobRow, RunRow } from '../model/rows.ts';

const RETENTION_MS = 7 * 86_400_000;
/** A large request is applied in parts. After this long, the missing ones are assumed never to arrive. */
const PARTS_TIMEOUT_MS = 3_600_000;
const ID_PREFIX = 'm';

/** Creates a batch. Its id comes from the entry's index, so an entry can create only one. */
export function newBatch({ state, index, loggedMs }: ApplyContext, { job }: JobRow): string {
  const id = `${ID_PREFIX}${index.toString(36)}`;
  state.create(keys.batch(id), {
    ...{ type: 'batch', job: job.name, createdMs: loggedMs, runs: 0, succeeded: 0, failed: 0, cancelled: 0, missed: 0 },
    ...{ isWhole: false, endedMs: null },
  });
  return id;
}

/** Whether a timer's id is that of a batch. All other timer ids start with a job uid and a hyphen. */
export function isBatch(id: string): boolean {
  return !id.includes('-');
}

/** Adds the runs created by one part of the request. */
export function addToBatch(
  applying: ApplyContext,
  id: string,
  { made, isLast }: { readonly made: number; readonly isLast: boolean },
): void {
  const { state, loggedMs } = applying;
  const row = state.get<BatchRow>(keys.batch(id));
  if (row === undefined) return;
  const untilMs = row.createdMs + PARTS_TIMEOUT_MS;
  const isAwaited = state.has(keys.later(untilMs, id));
  if (isLast && isAwaited) removeTimer(applying, id, untilMs);
  if (!isLast && !isAwaited && untilMs > loggedMs) addTimer(applying, id, untilMs);
  storeBatch(applying, id, { ...row, runs: row.runs + made, isWhole: row.isWhole || isLast });
}

/** Counts a run that has ended or is deleted with its job. */
export function countInBatch(applying: ApplyContext, { batch, state: end }: RunRow): void {
  const row = batch === undefined ? undefined : applying.state.get<BatchRow>(keys.batch(batch));
  if (batch === undefined || row === undefined) return;
  const field = end === 'partially-failed' ? 'failed' : end;
  const counted = field === 'succeeded' || field === 'failed' || field === 'missed' ? field : 'cancelled';
  storeBatch(applying, batch, { ...row, [counted]: row[counted] + 1 });
}

/** Handles a batch's timer: deletes an ended batch, or stops waiting for further parts. */
export function onBatchTimer(applying: ApplyContext, id: string): void {
  const { state, loggedMs, events } = applying;
  const row = state.get<BatchRow>(keys.batch(id));
  const untilMs = row === undefined ? null : timerOf(row);
  if (row === undefined || untilMs === null || untilMs > loggedMs)
    return void events.push({ type: 'later', id, atMs: untilMs });
  removeTimer(applying, id, untilMs);
  if (row.isWhole) state.delete(keys.batch(id));
  else storeBatch(applying, id, { ...row, isWhole: true });
}

/** Returns the time of the batch's row in `later/…`, or null if it has none. */
function timerOf({ isWhole, createdMs, endedMs }: BatchRow): number | null {
  if (!isWhole) return createdMs + PARTS_TIMEOUT_MS;
  return endedMs === null ? null : endedMs + RETENTION_MS;
}

function storeBatch(applying: ApplyContext, id: string, row: BatchRow): void {
  const { state, loggedMs } = applying;
  const { runs, succeeded, failed, cancelled, missed, isWhole, endedMs } = row;
  const hasEnded = endedMs === null && isWhole && succeeded + failed + cancelled + missed === runs;
  state.put(keys.batch(id), hasEnded ? { ...row, endedMs: loggedMs } : row);
  if (hasEnded) addTimer(applying, id, loggedMs + RETENTION_MS);
}
