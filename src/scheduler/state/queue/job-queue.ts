/**
 * A job's queue of "waits": whole runs that need a slot, and targets that need one for a retry. Only this module writes
 * `wait/` rows, and keeps the lanes (`lanes.ts`), the `deadline/` index and the job's counters in step with them.
 *
 *   addWait ──► backoff ──endBackoff──► ready, in a lane ──endWait──► assigned, expired or cancelled
 *                                         ▲    │
 *                                         └ passed: later runs with its concurrency key go first
 */
import { isOrderedRunId, partsOfRun } from '../../../jobs/ids.ts';
import { type ApplyContext, jobRow, runRow } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import { keys } from '../model/row-keys.ts';
import { NEVER_MS, type WaitRow } from '../model/rows.ts';
import type { StatusRow } from '../model/status-row.ts';
import { joinLane, laneOf, leaveLane } from './lanes.ts';
import { spareFromPurge } from './purged-runs.ts';

export type WaitId = Pick<WaitRow, 'run' | 'ordinal'>;

/** The run's row must already have the fields that decide its lane. */
export function addWait(applying: ApplyContext, row: Omit<WaitRow, 'type'>, end: 'first' | 'last' = 'last'): void {
  const { state, events } = applying;
  const given: WaitRow = { type: 'wait', ...row };
  // An attempt has just ended, so the run was running when any purge in progress began.
  if (row.attempt > 1) spareFromPurge(state, row.run);
  const wait = index(applying, given, end);
  // The key is unused if the wait begins with the creation of a run that has a unique ID.
  state.create(keys.wait(row.run, row.ordinal), wait, row.attempt === 1 && isOrderedRunId(row.run, row.fromMs));
  state.meta = { ...state.meta, waits: state.meta.waits + 1 };
  events.push({ type: 'waiting', wait });
}

/**
 * Stores a wait from a backup, after the rows of its job and run. A wait from below feature level 10 is in no index
 * yet, and a run ID collision may have left it without a run.
 */
export function restoreWait(applying: ApplyContext, wait: WaitRow): void {
  const { state } = applying;
  const [uid, run] = partsOfRun(wait.run);
  const isIndexed = wait.phase !== undefined;
  if (!isIndexed && (jobRow(state, uid) === undefined || !state.has(keys.run(uid, run)))) return;
  state.put(keys.wait(wait.run, wait.ordinal), isIndexed ? wait : index(applying, wait, 'last'));
  state.meta = { ...state.meta, waits: state.meta.waits + 1 };
}

export function endWait(applying: ApplyContext, run: string, ordinal: number | null): void {
  const { state, events } = applying;
  const wait = state.get<WaitRow>(keys.wait(run, ordinal));
  if (wait !== undefined) unindex(applying, wait);
  state.delete(keys.wait(run, ordinal));
  state.meta = { ...state.meta, waits: state.meta.waits - 1 };
  events.push({ type: 'wait-ended', run, ordinal });
}

/** Stores a changed wait, or moves it after its run has changed. It keeps its position if it stays in its lane. */
export function replaceWait(applying: ApplyContext, changed: WaitRow): void {
  const { state, events } = applying;
  const key = keys.wait(changed.run, changed.ordinal);
  // Read it again: its neighbours may have changed since the caller did.
  const before = state.get<WaitRow>(key) as WaitRow;
  const wait = reindex(applying, before, withoutIndex(changed));
  state.put(key, wait);
  events.push({ type: 'waiting', wait });
}

/** Returns the wait row. If it or its job is gone, emits `wait-ended` so that the leader drops the wait. */
export function findWait(applying: ApplyContext, run: string, ordinal: number | null): WaitRow | undefined {
  const { state, events } = applying;
  const isJobKnown = jobRow(state, partsOfRun(run)[0]) !== undefined;
  const waiting = isJobKnown ? state.get<WaitRow>(keys.wait(run, ordinal)) : undefined;
  if (waiting === undefined) events.push({ type: 'wait-ended', run, ordinal });
  return waiting;
}

/** Moves a retry to the end of its lane once its backoff has ended. */
export function endBackoff(applying: ApplyContext, { run, ordinal }: WaitId): void {
  const wait = findWait(applying, run, ordinal);
  if (wait?.phase === 'backoff') replaceWait(applying, wait);
}

/** Returns the time of a wait's row in `deadline/`, or null if it has none. */
export function deadlineOf({ phase, fromMs, untilMs }: WaitRow): number | null {
  if (phase === 'backoff') return fromMs;
  return untilMs >= NEVER_MS ? null : untilMs;
}

function index(applying: ApplyContext, given: WaitRow, end: 'first' | 'last'): WaitRow {
  const { state } = applying;
  const phase = phaseOf(applying, given);
  const lane = phase === 'ready' ? laneOf(state, given) : undefined;
  const wait: WaitRow = {
    ...given,
    phase,
    ...(lane === undefined ? {} : { lane, ...joinLane(state, given, lane, end) }),
  };
  track(state, wait, 1);
  return wait;
}

function unindex({ state, events }: ApplyContext, wait: WaitRow): void {
  const { run, lane } = wait;
  if (lane !== undefined && leaveLane(state, wait, lane))
    events.push({ type: 'lane-closed', uid: partsOfRun(run)[0], lane });
  track(state, wait, -1);
}

function reindex(applying: ApplyContext, before: WaitRow, changed: WaitRow): WaitRow {
  const { state } = applying;
  const { lane, ahead, behind } = before;
  if (lane === undefined || phaseOf(applying, changed) !== 'ready' || laneOf(state, changed) !== lane) {
    unindex(applying, before);
    return index(applying, inLaneOrder(applying, before, changed), 'last');
  }
  const links = { ...(ahead === undefined ? {} : { ahead }), ...(behind === undefined ? {} : { behind }) };
  const wait: WaitRow = { ...changed, phase: 'ready', lane, ...links };
  track(state, before, -1);
  track(state, wait, 1);
  return wait;
}

/** A lane must stay ordered by `fromMs`, because its first wait stands for the age of all. */
function inLaneOrder({ loggedMs }: ApplyContext, before: WaitRow, changed: WaitRow): WaitRow {
  if (before.phase === 'passed') return { ...changed, wasPassed: true };
  return before.phase === 'ready' && changed.isBehind !== true ? { ...changed, fromMs: loggedMs } : changed;
}

function phaseOf({ loggedMs }: ApplyContext, { fromMs, isBehind }: WaitRow): NonNullable<WaitRow['phase']> {
  if (isBehind === true) return 'passed';
  return fromMs > loggedMs ? 'backoff' : 'ready';
}

function withoutIndex({ phase: _phase, lane: _lane, ahead: _ahead, behind: _behind, ...wait }: WaitRow): WaitRow {
  return wait;
}

/** Adds a wait to the deadline index and the counters, or removes it from them. */
function track(state: State, wait: WaitRow, sign: 1 | -1): void {
  const { run, ordinal, phase } = wait;
  const atMs = deadlineOf(wait);
  if (atMs !== null && sign === 1) state.put(keys.deadline(atMs, run, ordinal), { type: 'deadline' });
  else if (atMs !== null) state.delete(keys.deadline(atMs, run, ordinal));
  const key = keys.status(partsOfRun(run)[0]);
  const status = state.get<StatusRow>(key);
  // A deleted job has no counters, and a run on several nodes counts as running between attempts.
  if (status === undefined || (ordinal !== null && runRow(state, run).targets > 1)) return;
  const counter = phase === 'backoff' ? 'backoffRuns' : 'waitingRuns';
  const pendingRuns = status.pendingRuns + (ordinal === null ? sign : 0);
  state.put(key, { ...status, [counter]: status[counter] + sign, pendingRuns });
}
