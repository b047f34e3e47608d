/**
 * The lifecycle of a run. Only this module changes a run's `state`, and with it the job's lists, counters and indexes.
 *
 *   insertRun ─┬───────► delayed ◄──► postponeRun (until a time) · holdBehindKey (until a turn of its key)
 *              │          │   ▲
 *              │ endDelay │   │ delayAgain (a request has postponed it)
 *              │          ▼   │
 *              └───────► pending ──markEnded──► cancelled · missed
 *                         │   ▲
 *             markRunning │   │ markPending (no worker has received it)
 *                         ▼   │
 *                        running ──markEnded──► succeeded · partially-failed · failed · cancelled · missed
 *
 * A run stays running between attempts. `removeRun` deletes an ended run, or any run of a deleted job.
 *
 *   state              list                         index
 *   delayed            `delayedHead`, newest first  `later/` until its time, `behind/` until its turn
 *   pending, running   `openHead`, newest first     `wait/` while it needs a slot (`job-queue.ts`), `open/` per attempt
 *   ended              `finished/`, by number       `ended/`
 *
 * A state says where a run is stored. Why it has not started is a separate question, which `blocker.ts` answers.
 */
import { partsOfRun } from '../../../jobs/ids.ts';
import { CAUSE, type RunState } from '../../../jobs/run.ts';
import {
  type ApplyContext,
  addTimer,
  hasUniqueId,
  linkedRun,
  patchRun,
  patchStatus,
  removeTimer,
  runRow,
  statusRow,
} from '../core/apply-context.ts';
import { dropUnlistedResponse, relistResponse } from '../core/idempotency.ts';
import type { State } from '../core/state.ts';
import { holdPayload, releasePayload } from '../events/stored-payloads.ts';
import { keys } from '../model/row-keys.ts';
import type { RunRow } from '../model/rows.ts';
import { isBehindKey } from '../queue/serial-queues.ts';

const SUCCESSORS: Readonly<Record<RunState, readonly RunState[]>> = {
  delayed: ['pending'],
  pending: ['delayed', 'running', 'cancelled', 'missed'],
  running: ['pending', 'succeeded', 'partially-failed', 'failed', 'cancelled', 'missed'],
  succeeded: [],
  'partially-failed': [],
  failed: [],
  cancelled: [],
  missed: [],
};

/** The status fields with the newest run of each list, and its length. */
const LISTS = {
  delayed: { head: 'delayedHead', count: 'delayedRuns' },
  active: { head: 'openHead', count: 'openRuns' },
} as const;
type List = keyof typeof LISTS;

/** Stores a new run, which is delayed or pending. */
export function insertRun(applying: ApplyContext, run: Omit<RunRow, 'newer' | 'older'>): RunRow {
  const isDelayed = run.state === 'delayed';
  const row = { ...run, ...link(applying.state, isDelayed ? 'delayed' : 'active', run) };
  applying.state.create(keys.run(...partsOfRun(run.id)), row, hasUniqueId(run));
  if (isDelayed) indexDelay(applying, row, 1);
  holdPayload(applying.state, row);
  return row;
}

/** Makes a delayed run pending. The caller must then queue it for a slot or end it. */
export function endDelay(applying: ApplyContext, before: RunRow): RunRow {
  const { state, loggedMs } = applying;
  const { isBehind: _isBehind, ...run } = before;
  const { beginsMs = 0 } = run;
  indexDelay(applying, before, -1);
  unlink(state, 'delayed', before);
  const links = link(state, 'active', before);
  // A run that waited in a serial queue has no start time of its own.
  return move(state, run, { state: 'pending', beginsMs: isBehindKey(before) ? loggedMs : beginsMs, ...links });
}

/** Changes when a delayed run becomes pending. */
export function postponeRun(applying: ApplyContext, { id }: RunRow, untilMs: number): void {
  changeDelay(applying, id, ({ isBehind: _isBehind, ...run }) => ({ ...run, beginsMs: untilMs }));
}

/** Makes a delayed run that is due wait for a turn of its concurrency key. */
export function holdBehindKey(applying: ApplyContext, run: RunRow): void {
  changeDelay(applying, run.id, ({ beginsMs: _beginsMs, ...due }) => ({ ...due, isBehind: true }));
}

/** Makes a pending run delayed again. The caller must have ended its wait. */
export function delayAgain(applying: ApplyContext, { lack: _lack, ...before }: RunRow, untilMs: number): void {
  const { state } = applying;
  unlink(state, 'active', before);
  const links = link(state, 'delayed', before);
  indexDelay(applying, move(state, before, { state: 'delayed', reason: '', beginsMs: untilMs, ...links }), 1);
}

/** Makes a pending run running, with one target on each of `targets` nodes. */
export function markRunning(state: State, before: RunRow, targets: number, change: Partial<RunRow>): RunRow {
  return move(state, before, { state: 'running', reason: '', targets, openTargets: targets, ...change });
}

/** Makes a running run pending again, because its only attempt never started. It keeps its one target and its attempts. */
export function markPending(state: State, before: RunRow, startByMs: number): RunRow {
  return move(state, before, { state: 'pending', startByMs });
}

/** Ends a pending or running run, and moves it to the list of ended runs. */
export function markEnded(applying: ApplyContext, before: RunRow, end: RunState, reason: string): RunRow {
  const { state, loggedMs } = applying;
  const [uid, key] = partsOfRun(before.id);
  const run = move(state, before, { state: end, reason, finishedMs: loggedMs });
  unlink(state, 'active', run);
  const { finishedNext, queued } = statusRow(state, uid);
  // If a run's ID is unique, so is its number in the list of ended runs.
  const isUnique = hasUniqueId(run);
  state.create(keys.finished(uid, finishedNext), { type: 'finished', run: key }, isUnique);
  state.create(keys.ended(loggedMs, run.id), { type: 'ended', state: end }, isUnique);
  patchStatus(state, uid, { finishedNext: finishedNext + 1, queued: queued === key ? null : queued });
  if (run.request !== undefined) relistResponse(applying, run.request);
  return run;
}

/** Deletes a run's row and index entries. Its job is deleted, or retention has taken it off the list of ended runs. */
export function removeRun(applying: ApplyContext, run: RunRow): void {
  const { state } = applying;
  const { id, finishedMs, request } = run;
  if (run.state === 'delayed') indexDelay(applying, run, -1);
  if (finishedMs !== null) state.delete(keys.ended(finishedMs, id));
  else if (request !== undefined) dropUnlistedResponse(applying, request);
  releasePayload(applying, run);
  state.delete(keys.run(...partsOfRun(id)));
}

function changeDelay(applying: ApplyContext, id: string, change: (run: RunRow) => RunRow): void {
  const before = runRow(applying.state, id);
  const run = change(before);
  indexDelay(applying, before, -1);
  indexDelay(applying, run, 1);
  applying.state.put(keys.run(...partsOfRun(id)), run);
}

/** Adds a delayed run to the index of its condition, or removes it. */
function indexDelay(applying: ApplyContext, { id, beginsMs = 0, isBehind }: RunRow, sign: 1 | -1): void {
  if (isBehind !== true) return (sign === 1 ? addTimer : removeTimer)(applying, id, beginsMs);
  const { state } = applying;
  const [uid] = partsOfRun(id);
  if (sign === 1) state.create(keys.behind(id), { type: 'behind' });
  else state.delete(keys.behind(id));
  // A deleted job has no counters.
  if (state.has(keys.status(uid))) patchStatus(state, uid, { behindRuns: statusRow(state, uid).behindRuns + sign });
}

function move(state: State, before: RunRow, change: Pick<RunRow, 'state'> & Partial<RunRow>): RunRow {
  if (!SUCCESSORS[before.state].includes(change.state))
    throw new Error(`run ${before.id} is ${before.state}, and cannot become ${change.state}`);
  const run = { ...before, ...change };
  state.put(keys.run(...partsOfRun(run.id)), run);
  return run;
}

/** Makes the run the newest of a list, and returns the links for its row. */
function link(state: State, list: List, run: Pick<RunRow, 'id' | 'cause'>): Pick<RunRow, 'newer' | 'older'> {
  const [uid, key] = partsOfRun(run.id);
  const older = linkedRun(state, uid, statusRow(state, uid)[LISTS[list].head]);
  if (older !== null) patchRun(state, uid, older, { newer: key });
  count(state, list, run, key, 1);
  return { newer: null, older };
}

function unlink(state: State, list: List, run: RunRow): void {
  const [uid, key] = partsOfRun(run.id);
  const [newer, older] = [linkedRun(state, uid, run.newer), linkedRun(state, uid, run.older)];
  if (newer !== null) patchRun(state, uid, newer, { older });
  if (older !== null) patchRun(state, uid, older, { newer });
  const { [LISTS[list].head]: head, purge } = statusRow(state, uid);
  if (purge?.cursor?.next === key) patchStatus(state, uid, { purge: { ...purge, cursor: { list, next: older } } });
  count(state, list, run, head === key ? older : head, -1);
}

function count(state: State, list: List, run: Pick<RunRow, 'id' | 'cause'>, head: string | null, sign: 1 | -1): void {
  const [uid] = partsOfRun(run.id);
  const status = statusRow(state, uid);
  const fields = LISTS[list];
  const backfills = status.backfills + (list === 'active' && run.cause === CAUSE.backfill ? sign : 0);
  patchStatus(state, uid, { [fields.head]: head, [fields.count]: status[fields.count] + sign, backfills });
}
