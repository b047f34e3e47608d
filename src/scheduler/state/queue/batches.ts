/** Batches: tracks the runs that one request enqueued or matched by key, and how many of them have ended. */
import { partsOfRun } from '../../../jobs/ids.ts';
import type { RunState } from '../../../jobs/run.ts';
import { type ApplyContext, addTimer, patchRun, removeTimer } from '../core/apply-context.ts';
import type { BatchMemberRow, BatchRow } from '../model/queue-rows.ts';
import { keys } from '../model/row-keys.ts';
import type { JobRow, RunRow } from '../model/rows.ts';

const RETENTION_MS = 7 * 86_400_000;
/** A large request is applied in parts. After this long, the missing ones are assumed never to arrive. */
const PARTS_TIMEOUT_MS = 3_600_000;
const ID_PREFIX = 'm';
const MEMBER_PREFIX = 'j';
/** Per log entry. Any number of batches can wait for one run, so a timer counts it in the rest. */
const MEMBERS_MAX = 200;
/** An unfinished run is counted when it is deleted with its job. */
const COUNTERS: Readonly<Record<RunState, 'succeeded' | 'failed' | 'cancelled' | 'missed'>> = {
  ...{ delayed: 'cancelled', pending: 'cancelled', running: 'cancelled', cancelled: 'cancelled' },
  ...{ succeeded: 'succeeded', 'partially-failed': 'failed', failed: 'failed', missed: 'missed' },
};

/** Creates a batch. Its id comes from the entry's index, so an entry can create only one. */
export function newBatch({ state, index, loggedMs }: ApplyContext, { job }: JobRow): string {
  const id = `${ID_PREFIX}${index.toString(36)}`;
  state.create(keys.batch(id), {
    ...{ type: 'batch', job: job.name, createdMs: loggedMs, runs: 0, succeeded: 0, failed: 0, cancelled: 0, missed: 0 },
    ...{ isWhole: false, endedMs: null },
  });
  return id;
}

/** Whether a timer's id is that of a batch or a `member/` row. All other timer ids start with a job uid and a hyphen. */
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

/** Makes the batch wait for an active run that the request at `place` matched. False if it does so already. */
export function joinBatch({ state, index }: ApplyContext, batch: string, run: RunRow, place: number): boolean {
  const older = run.member;
  const newest = older === undefined ? undefined : state.get<BatchMemberRow>(keys.member(older));
  if (run.batch === batch || newest?.batch === batch) return false;
  const member = `${MEMBER_PREFIX}${index}x${place}`;
  state.create(keys.member(member), { type: 'member', batch, ...(older === undefined ? {} : { older }) });
  patchRun(state, ...partsOfRun(run.id), { member });
  return true;
}

/** Counts a run that has ended or is deleted with its job. */
export function countInBatch(applying: ApplyContext, { batch, member, state: end }: RunRow): void {
  if (batch !== undefined) countEnd(applying, batch, end);
  if (member !== undefined) countForMembers(applying, member, end);
}

function countForMembers(applying: ApplyContext, newest: string, end: RunState): void {
  const { state, loggedMs, work } = applying;
  for (let id: string | undefined = newest; id !== undefined; work.linedUp += 1) {
    const row = state.get<BatchMemberRow>(keys.member(id)) as BatchMemberRow;
    if (id !== newest && work.linedUp >= MEMBERS_MAX) {
      state.put(keys.member(id), { ...row, ended: { state: end, atMs: loggedMs } });
      return addTimer(applying, id, loggedMs);
    }
    state.delete(keys.member(id));
    countEnd(applying, row.batch, end);
    id = row.older;
  }
}

function onMemberTimer(applying: ApplyContext, id: string): void {
  const ended = applying.state.get<BatchMemberRow>(keys.member(id))?.ended;
  if (ended === undefined) return void applying.events.push({ type: 'later', id, atMs: null });
  removeTimer(applying, id, ended.atMs);
  countForMembers(applying, id, ended.state);
}

function countEnd(applying: ApplyContext, batch: string, end: RunState): void {
  const row = applying.state.get<BatchRow>(keys.batch(batch));
  if (row === undefined) return;
  const counted = COUNTERS[end];
  storeBatch(applying, batch, { ...row, [counted]: row[counted] + 1 });
}

/** Handles a batch's timer: deletes an ended batch, or stops waiting for further parts. */
export function onBatchTimer(applying: ApplyContext, id: string): void {
  if (id.startsWith(MEMBER_PREFIX)) return onMemberTimer(applying, id);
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
