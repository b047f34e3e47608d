/**
 * Gives turns to the runs of a concurrency key, within the key's limits. Only runs with a turn wait for a slot, and the
 * next one joins the back of its job's queue, so keys take turns however many runs each has.
 *
 * A key has a timer while its rate holds runs back, or until its last start has left the rate's window.
 */

import { isSameJson } from '../../../base/json/same-json.ts';
import { hashKey, partsOfRun } from '../../../jobs/ids.ts';
import type { Job } from '../../../jobs/job-fields.ts';
import { freeAtMs, withStarts } from '../../../jobs/placement/rate-limit.ts';
import { placementKey } from '../../../jobs/runs/run-executor.ts';
import { type ApplyContext, jobRow, runRow } from '../core/apply-context.ts';
import { addTimer, removeTimer } from '../core/timers.ts';
import { markDelayed } from '../core/transitions.ts';
import { missedUntilMs } from '../model/meta-fields.ts';
import type { SerialQueueRow } from '../model/queue-rows.ts';
import { keys } from '../model/row-keys.ts';
import type { JobRow } from '../model/rows.ts';
import { behindEntry, behindPrefix, firstIn, headsOf, idsIn, SECTION } from '../model/run-index.ts';
import { type Run, type RunRequest, type RunRow, type Wait, waitsOn } from '../model/run-row.ts';
import { partsOfTimerId, timerId } from '../model/timer-kinds.ts';
import { type FoundWait, setWait, startWaiting } from './job-queue.ts';
import { isKeyExhausted, limitsOfKey, nextTurnMs, startsOf } from './key-limits.ts';
import { firstBehind, type KeyQueue, queueOf } from './serial-queues.ts';
import { withRecheck } from './start-deadlines.ts';

/** Per log entry. Beyond it, a key gives only one turn at once, and leaves the others to its timer. */
const TURNS_MAX = 200;
/** Limits for `passTurn`: runs that it may always examine, and the total per log entry beyond which it stops. */
const EXAMINED_MIN = 20;
const EXAMINED_MAX = 1_000;

/** Whether a due run has to wait behind its key. A delayed run may have a turn already. */
export function isKeyBusy({ state, loggedMs }: ApplyContext, job: JobRow, run: RunRequest | Run): boolean {
  if (run.line === undefined) return false;
  const queue = queueOf(state, job, hashKey(run.line));
  if ('id' in run && queue.row.turns.includes(keyOf(run))) return false;
  return firstBehind(state, job.uid, queue.hash) !== undefined || nextTurnMs(state, queue, loggedMs) > loggedMs;
}

export function takeTurn(applying: ApplyContext, job: JobRow, run: Run): void {
  if (run.line === undefined) return;
  if (job.job.keyConcurrency > 1) reviewKey(applying, job, run);
  storeQueue(applying, withTurn(queueOf(applying.state, job, hashKey(run.line)), run));
}

/**
 * Call for a run that has joined its key, or whose nodes have changed. If the key's runs may now need different
 * nodes, those with a turn are rechecked, so that they can be overtaken (`passTurn`).
 */
export function reviewKey(applying: ApplyContext, job: JobRow, run: Run): void {
  const { state } = applying;
  if (run.line === undefined) return;
  const queue = queueOf(state, job, hashKey(run.line));
  const ahead = queue.row.turns.map((own) => `${job.uid}-${own}`);
  const differs = (id: string | undefined): boolean =>
    id !== undefined && nodesOf(job, runRow(state, id)) !== nodesOf(job, run);
  if (queue.row.isMixed === true || ![ahead[0], firstBehind(state, job.uid, queue.hash)].some(differs))
    return storeQueue(applying, queue);
  storeQueue(applying, { ...queue, row: { ...queue.row, isMixed: true } });
  for (const other of ahead.slice(0, TURNS_MAX).map((id) => runRow(state, id)))
    if (other.wait?.ordinal === null)
      setWait(applying, job, other, withRecheck(applying, job, other, other.wait, other.wait.fromMs));
}

/** For a run that has rejoined its key at an earlier position: takes the turn of a later run that has not started. */
export function regainPlace(applying: ApplyContext, job: JobRow, run: RunRow): RunRow {
  const { state } = applying;
  if (run.line === undefined || !waitsOn(run, 'key')) return run;
  const queue = queueOf(state, job, hashKey(run.line));
  const last = queue.row.turns
    .map((own) => runRow(state, `${job.uid}-${own}`))
    .filter((other) => other.attempts === 0 && other.wait?.ordinal === null)
    .reduce((later, other) => (behindEntry(other) > behindEntry(later) ? other : later), run);
  if (last === run || last.wait === undefined) return run;
  giveTurns(applying, revokeTurn(applying, queue, last, last.wait));
  return runRow(state, run.id);
}

/** Call when a run has ended or is delayed again. */
export function leaveKey(applying: ApplyContext, job: JobRow, run: Run): void {
  if (run.line !== undefined) giveTurns(applying, withoutTurn(queueOf(applying.state, job, hashKey(run.line)), run));
}

/** Counts an attempt towards its key's rate. The run must be running already. */
export function chargeKeyRate(applying: ApplyContext, job: JobRow, { line }: Run): void {
  if (line === undefined || job.job.keyRate === null) return;
  const { state, loggedMs } = applying;
  const queue = queueOf(state, job, hashKey(line));
  const { rate } = limitsOfKey(job.job, queue.hash);
  if (rate === null) return;
  const { started: counts } = withStarts({ rate, started: startsOf(queue.row, rate, loggedMs) }, 1, loggedMs);
  storeQueue(applying, { ...queue, row: { ...queue.row, started: { perMs: rate.perMs, counts } } });
}

/** If an edit has lowered the key's limits so that `run` may not start, takes back all unused turns and returns true. */
export function revokeTurns(applying: ApplyContext, job: JobRow, { line }: Run): boolean {
  const { state, loggedMs } = applying;
  if (line === undefined) return false;
  let queue = queueOf(state, job, hashKey(line));
  if (!isKeyExhausted(state, queue, loggedMs)) return false;
  for (const run of queue.row.turns.map((own) => runRow(state, `${job.uid}-${own}`)))
    if (run.wait?.ordinal === null) queue = revokeTurn(applying, queue, run, run.wait);
  storeQueue(applying, queue);
  return true;
}

/**
 * Passes the turn from a run that no node can take to the first later run that needs other nodes. Runs that need the same
 * nodes keep their order, and overtaken runs take turns if no other can go. Returns false if no such run is near.
 */
export function passTurn(applying: ApplyContext, { row: job, run, wait }: FoundWait): boolean {
  const { state, work } = applying;
  const queue = queueOf(state, job, hashKey(run.line ?? ''));
  const firsts = new Map([[nodesOf(job, run), run]]);
  let examined = 0;
  let next: RunRow | undefined;
  for (const { run: id } of idsIn(state, job.uid, { prefix: behindPrefix(queue.hash) })) {
    if (next !== undefined || (examined >= EXAMINED_MIN && work.linedUp >= EXAMINED_MAX)) break;
    examined += 1;
    work.linedUp += 1;
    const other = runRow(state, id);
    if (firsts.has(nodesOf(job, other))) continue;
    firsts.set(nodesOf(job, other), other);
    if (other.wait === undefined) next = other;
  }
  const overtaken = [...firsts.values()].slice(1);
  next ??= overtaken.find((other) => behindEntry(other) > behindEntry(run)) ?? overtaken[0];
  if (next !== undefined) storeQueue(applying, giveTurn(applying, revokeTurn(applying, queue, run, wait), next));
  return next !== undefined;
}

/** Applies edited limits to all keys with runs behind them. */
export function applyKeyLimits(applying: ApplyContext, { uid, job }: JobRow, before: Job): void {
  const isChanged = job.keyConcurrency !== before.keyConcurrency || !isSameJson(job.keyRate, before.keyRate);
  if (isChanged && firstIn(applying.state, uid, SECTION.behind) !== undefined)
    addTimer(applying, timerId('key-sweep', uid), 0);
}

/** Continues that sweep. Its timer has the hash of the next key, and is always due. */
export function onSweepTimer(applying: ApplyContext, id: string): void {
  const { state, work } = applying;
  const [uid, fromHash] = partsOfTimerId(id);
  const job = jobRow(state, uid);
  removeTimer(applying, id, 0);
  if (job === undefined) return;
  for (const { queue: hash } of headsOf(state, uid, 'behind', fromHash)) {
    if (work.linedUp >= TURNS_MAX) return addTimer(applying, timerId('key-sweep', uid, hash), 0);
    giveTurns(applying, queueOf(state, job, hash));
    work.linedUp += 1;
  }
}

export function onTurnTimer(applying: ApplyContext, id: string): void {
  const { state, loggedMs, events } = applying;
  const [uid, hash] = partsOfTimerId(id);
  const { timerMs = null, ...row } = state.get(keys.line(uid, hash)) ?? {};
  if (timerMs === null || timerMs > loggedMs) return void events.push({ type: 'later', id, atMs: timerMs });
  const job = jobRow(state, uid);
  removeTimer(applying, id, timerMs);
  if (job === undefined) state.delete(keys.line(uid, hash));
  else giveTurns(applying, { job, hash, row: row as SerialQueueRow });
}

/** Removes the key of a deleted job's run. */
export function dropKey(applying: ApplyContext, { id, line }: Run): void {
  if (line === undefined) return;
  const [[uid], hash] = [partsOfRun(id), hashKey(line)];
  const timerMs = applying.state.replace(keys.line(uid, hash), null)?.timerMs;
  if (timerMs !== undefined) removeTimer(applying, timerId('key-turn', uid, hash), timerMs);
}

function giveTurns(applying: ApplyContext, before: KeyQueue): void {
  const { state, loggedMs, work } = applying;
  let queue = before;
  while (queue === before || work.linedUp < TURNS_MAX) {
    const next = firstBehind(state, queue.job.uid, queue.hash);
    if (next === undefined || nextTurnMs(state, queue, loggedMs) > loggedMs) break;
    work.linedUp += 1;
    // An overtaken run is rechecked at once, so that the runs behind it proceed if its nodes are still down.
    queue = giveTurn(applying, queue, runRow(state, next), 0);
  }
  storeQueue(applying, queue);
}

function giveTurn(applying: ApplyContext, queue: KeyQueue, run: RunRow, recheckFromMs?: number): KeyQueue {
  const { state, loggedMs } = applying;
  const restoredMs = missedUntilMs(state.meta);
  if (run.wait !== undefined) {
    const { isBehind: _isBehind, ...wait } = run.wait;
    setWait(applying, queue.job, run, withRecheck(applying, queue.job, run, wait, recheckFromMs));
  }
  // A run that a restore has left behind may have run already, and is missed when its delay ends.
  else if ((run.linedUpMs ?? run.createdMs) < restoredMs) markDelayed(applying, run, restoredMs);
  else startWaiting(applying, queue.job, { ...run, beginsMs: loggedMs });
  return withTurn(queue, run);
}

function revokeTurn(applying: ApplyContext, queue: KeyQueue, run: RunRow, wait: Wait): KeyQueue {
  setWait(applying, queue.job, run, withRecheck(applying, queue.job, run, { ...wait, isBehind: true }));
  return withoutTurn(queue, run);
}

/** Stores a changed row with its timer, or deletes it if the key has no runs and no recent starts. */
function storeQueue(applying: ApplyContext, queue: KeyQueue): void {
  const { state } = applying;
  const { job, hash } = queue;
  const { timerMs: beforeMs, ...row } = queue.row;
  const hasRuns = firstBehind(state, job.uid, hash) !== undefined;
  const timerMs = hasRuns ? turnTimeOf(applying, queue) : expiryOf(applying, queue);
  if (beforeMs !== undefined && beforeMs !== timerMs)
    removeTimer(applying, timerId('key-turn', job.uid, hash), beforeMs);
  if (timerMs !== undefined && beforeMs !== timerMs) addTimer(applying, timerId('key-turn', job.uid, hash), timerMs);
  if (row.turns.length === 0 && !hasRuns && timerMs === undefined) state.delete(keys.line(job.uid, hash));
  else state.put(keys.line(job.uid, hash), timerMs === undefined ? row : { ...row, timerMs });
}

function turnTimeOf({ state, loggedMs }: ApplyContext, queue: KeyQueue): number | undefined {
  const atMs = nextTurnMs(state, queue, loggedMs);
  // An overdue timer keeps its time, so that a stream of new runs cannot put it off.
  if (atMs <= loggedMs) return Math.min(atMs, queue.row.timerMs ?? atMs);
  return Number.isFinite(atMs) ? atMs : undefined;
}

function expiryOf({ loggedMs }: ApplyContext, { job, hash, row }: KeyQueue): number | undefined {
  const { rate } = limitsOfKey(job.job, hash);
  if (rate === null || row.turns.length > 0) return undefined;
  const emptyMs = freeAtMs({ rate, started: startsOf(row, rate, loggedMs) }, rate.count, loggedMs);
  return emptyMs > loggedMs ? emptyMs : undefined;
}

function withTurn(queue: KeyQueue, run: Run): KeyQueue {
  return { ...queue, row: { ...queue.row, turns: [...withoutTurn(queue, run).row.turns, keyOf(run)] } };
}

function withoutTurn(queue: KeyQueue, run: Run): KeyQueue {
  return { ...queue, row: { ...queue.row, turns: queue.row.turns.filter((other) => other !== keyOf(run)) } };
}

function keyOf({ id }: Run): string {
  return partsOfRun(id)[1];
}

function nodesOf({ job }: JobRow, { change: overrides }: Run): string {
  return placementKey(overrides, job);
}
