/**
 * Gives turns to the runs of a concurrency key, within the key's limits. Only runs with a turn wait for a slot, and the
 * next one joins the back of its job's queue, so keys take turns however many runs each has.
 *
 * A key has a timer while its rate holds runs back, or until its last start has left the rate's window. A job's keys
 * with runs behind them are linked, so that a sweep can apply edited limits to them, a few per log entry:
 *
 *   status.keysHead ──► line/<uid>/<hash> ◄──► line/<uid>/<hash> (isSweepNext, timer) ◄──► …
 */
import { isSameJson } from '../../../base/json/same-json.ts';
import { hashKey, partsOfRun } from '../../../jobs/ids.ts';
import type { Job } from '../../../jobs/job.ts';
import { freeAtMs, withStarts } from '../../../jobs/placement/rate-limit.ts';
import { type ApplyContext, addTimer, jobRow, patchStatus, removeTimer, statusRow } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import type { SerialQueueRow } from '../model/queue-rows.ts';
import { keys } from '../model/row-keys.ts';
import type { JobRow, RunRow } from '../model/rows.ts';
import { isKeyExhausted, type KeyQueue, limitsOfKey, nextTurnMs, startsOf } from './key-limits.ts';
import { appendRun, linkRun, turnsOf, unlinkRun, withTurns } from './serial-queues.ts';

/** The id of a key's timer is `<job uid>-l<hash>`: like a run id, with this letter in place of the cause. */
const ID_PREFIX = 'l';
/** Per log entry. Beyond it, a key gives only one turn at once, and leaves the others to its timer. */
const TURNS_MAX = 200;

/** Whether a new run with this key would have to wait behind it. */
export function isKeyBusy({ state, loggedMs }: ApplyContext, job: JobRow, line: string): boolean {
  const queue = queueOf(state, job, hashKey(line));
  return queue.row.first !== undefined || nextTurnMs(state, queue, loggedMs) > loggedMs;
}

/** Gives a due run a turn, or else puts it behind its key and returns false. */
export function joinKey(applying: ApplyContext, job: JobRow, { id, line }: RunRow): boolean {
  const { state } = applying;
  if (line === undefined) return true;
  const queue = queueOf(state, job, hashKey(line));
  const [, own] = partsOfRun(id);
  const turns = turnsOf(queue.row);
  if (turns.includes(own)) return true;
  const isBusy = isKeyBusy(applying, job, line);
  const row = isBusy ? appendRun(state, job.uid, queue.row, own) : withTurns(queue.row, [...turns, own]);
  storeQueue(applying, { ...queue, row });
  return !isBusy;
}

/** Removes a run from its key, and returns the ids of the runs that got a turn. The caller must start them. */
export function leaveKey(applying: ApplyContext, job: JobRow, { id, line }: RunRow): readonly string[] {
  if (line === undefined) return [];
  const queue = queueOf(applying.state, job, hashKey(line));
  const [uid, own] = partsOfRun(id);
  const turns = turnsOf(queue.row).filter((other) => other !== own);
  return giveTurns(applying, { ...queue, row: withTurns(unlinkRun(applying.state, uid, queue.row, own), turns) });
}

/** Counts an attempt towards its key's rate. The run must be `running` already. */
export function chargeKeyRate(applying: ApplyContext, job: JobRow, { line }: RunRow): void {
  if (line === undefined || job.job.keyRate === null) return;
  const { state, loggedMs } = applying;
  const queue = queueOf(state, job, hashKey(line));
  const { rate } = limitsOfKey(job.job, queue.hash);
  if (rate === null) return;
  const { started: counts } = withStarts({ rate, started: startsOf(queue.row, rate, loggedMs) }, 1, loggedMs);
  storeQueue(applying, { ...queue, row: { ...queue.row, started: { perMs: rate.perMs, counts } } });
}

/**
 * If an edit has lowered the key's limits so that `run` may not start, moves the key's runs that wait for a slot back
 * behind it, and returns them. The caller must suspend their waits.
 */
export function revokeTurns(applying: ApplyContext, job: JobRow, { line }: RunRow): readonly string[] {
  const { state, loggedMs } = applying;
  if (line === undefined) return [];
  const queue = queueOf(state, job, hashKey(line));
  if (!isKeyExhausted(state, queue, loggedMs)) return [];
  const turns = turnsOf(queue.row);
  const revoked = turns.filter((own) => state.has(keys.wait(`${job.uid}-${own}`, null)));
  const kept = turns.filter((own) => !revoked.includes(own));
  const row = revoked.reduceRight((before, own) => linkRun(state, job.uid, before, own), withTurns(queue.row, kept));
  storeQueue(applying, { ...queue, row });
  return revoked.map((own) => `${job.uid}-${own}`);
}

/** Starts a sweep if an edit has changed the limits per key. */
export function applyKeyLimits(applying: ApplyContext, job: JobRow, before: Job): void {
  if (job.job.keyConcurrency === before.keyConcurrency && isSameJson(job.job.keyRate, before.keyRate)) return;
  sweepFrom(applying, job, statusRow(applying.state, job.uid).keysHead);
}

export function isTurnTimer(id: string): boolean {
  return partsOfRun(id)[1].startsWith(ID_PREFIX);
}

/** Handles a key's timer, and returns the ids of the runs that got a turn. The caller must start them. */
export function onTurnTimer(applying: ApplyContext, id: string): readonly string[] {
  const { state, loggedMs, events, work } = applying;
  const [uid, letterAndHash] = partsOfRun(id);
  let hash: string | null = letterAndHash.slice(ID_PREFIX.length);
  const { timerMs = null, isSweepNext } = state.get<SerialQueueRow>(keys.line(uid, hash)) ?? {};
  const job = jobRow(state, uid);
  if (timerMs === null || timerMs > loggedMs) {
    events.push({ type: 'later', id, atMs: timerMs });
    return [];
  }
  if (job === undefined) {
    deleteQueue(applying, uid, hash);
    return [];
  }
  const runs: string[] = [];
  do {
    const { isSweepNext: _next, timerMs: setMs, ...row }: SerialQueueRow = queueOf(state, job, hash).row;
    if (setMs !== undefined) removeTimer(applying, timerId(uid, hash), setMs);
    runs.push(...giveTurns(applying, { job, hash, row }));
    work.linedUp += 1;
    hash = isSweepNext === true ? (row.listed?.older ?? null) : null;
  } while (hash !== null && work.linedUp < TURNS_MAX);
  sweepFrom(applying, job, hash);
  return runs;
}

/** Removes the key of a deleted job's run. */
export function dropKey(applying: ApplyContext, { id, line }: RunRow): void {
  if (line !== undefined) deleteQueue(applying, partsOfRun(id)[0], hashKey(line));
}

function deleteQueue(applying: ApplyContext, uid: string, hash: string): void {
  const timerMs = applying.state.get<SerialQueueRow>(keys.line(uid, hash))?.timerMs;
  if (timerMs !== undefined) removeTimer(applying, timerId(uid, hash), timerMs);
  applying.state.delete(keys.line(uid, hash));
}

function giveTurns(applying: ApplyContext, queue: KeyQueue): readonly string[] {
  const { state, loggedMs, work } = applying;
  const { uid } = queue.job;
  const given: string[] = [];
  let { row } = queue;
  while (row.first !== undefined && nextTurnMs(state, { ...queue, row }, loggedMs) <= loggedMs) {
    if (given.length > 0 && work.linedUp >= TURNS_MAX) break;
    work.linedUp += 1;
    given.push(row.first);
    row = withTurns(unlinkRun(state, uid, row, row.first), [...turnsOf(row), row.first]);
  }
  storeQueue(applying, { ...queue, row });
  return given.map((own) => `${uid}-${own}`);
}

/** Stores a changed row with its timer and its links, or deletes it if the key has no runs and no recent starts. */
function storeQueue(applying: ApplyContext, queue: KeyQueue): void {
  const { state } = applying;
  const { job, hash } = queue;
  const { timerMs: beforeMs, ...row } = relinked(applying, queue);
  const timerMs = timerOf(applying, { job, hash, row }, beforeMs);
  if (beforeMs !== undefined && beforeMs !== timerMs) removeTimer(applying, timerId(job.uid, hash), beforeMs);
  if (timerMs !== undefined && beforeMs !== timerMs) addTimer(applying, timerId(job.uid, hash), timerMs);
  if (row.turn === undefined && row.first === undefined && timerMs === undefined)
    state.delete(keys.line(job.uid, hash));
  else state.put(keys.line(job.uid, hash), timerMs === undefined ? row : { ...row, timerMs });
}

function timerOf(
  { state, loggedMs }: ApplyContext,
  queue: KeyQueue,
  beforeMs = Number.POSITIVE_INFINITY,
): number | undefined {
  const { row } = queue;
  if (row.first !== undefined) {
    const atMs = row.isSweepNext === true ? loggedMs : nextTurnMs(state, queue, loggedMs);
    // An overdue timer keeps its time, so that a stream of new runs cannot put it off.
    return atMs <= loggedMs ? Math.min(atMs, beforeMs) : Number.isFinite(atMs) ? atMs : undefined;
  }
  const { rate } = limitsOfKey(queue.job.job, queue.hash);
  if (rate === null || row.turn !== undefined) return undefined;
  const emptyMs = freeAtMs({ rate, started: startsOf(row, rate, loggedMs) }, rate.count, loggedMs);
  return emptyMs > loggedMs ? emptyMs : undefined;
}

/** Adds the key to its job's list or removes it, depending on whether runs are behind it. */
function relinked(applying: ApplyContext, { job, hash, row }: KeyQueue): SerialQueueRow {
  const { state } = applying;
  const { listed, isSweepNext, ...unlisted } = row;
  if ((listed === undefined) === (row.first === undefined)) return row;
  if (listed === undefined) {
    const older = statusRow(state, job.uid).keysHead;
    patchLinks(state, job.uid, older, { newer: hash });
    patchStatus(state, job.uid, { keysHead: hash });
    return { ...row, listed: { newer: null, older } };
  }
  const { newer, older } = listed;
  patchLinks(state, job.uid, newer, { older });
  patchLinks(state, job.uid, older, { newer });
  if (newer === null) patchStatus(state, job.uid, { keysHead: older });
  if (isSweepNext === true) sweepFrom(applying, job, older);
  return unlisted;
}

function patchLinks(state: State, uid: string, hash: string | null, links: Partial<SerialQueueRow['listed']>): void {
  const row = hash === null ? undefined : state.get<SerialQueueRow>(keys.line(uid, hash));
  if (hash !== null && row?.listed !== undefined)
    state.put(keys.line(uid, hash), { ...row, listed: { ...row.listed, ...links } });
}

function sweepFrom(applying: ApplyContext, job: JobRow, hash: string | null): void {
  if (hash === null) return;
  storeQueue(applying, { job, hash, row: { ...queueOf(applying.state, job, hash).row, isSweepNext: true } });
}

function queueOf(state: State, job: JobRow, hash: string): KeyQueue {
  return { job, hash, row: state.get<SerialQueueRow>(keys.line(job.uid, hash)) ?? { type: 'line' } };
}

function timerId(uid: string, hash: string): string {
  return `${uid}-${ID_PREFIX}${hash}`;
}
