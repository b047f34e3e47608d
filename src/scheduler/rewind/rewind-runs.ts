/** Brings runs back from the false future. `run-store.ts` moves their index entries and timers. */
import { isDeepStrictEqual } from 'node:util';
import { partsOfRun } from '../../jobs/ids.ts';
import { CAUSE } from '../../jobs/run.ts';
import type { Writing } from '../state/core/apply-context.ts';
import { deleteRun, storeTargetWait } from '../state/core/run-store.ts';
import type { Mutable, State } from '../state/core/state.ts';
import { keepPhase } from '../state/core/transitions.ts';
import { keys } from '../state/model/row-keys.ts';
import { NEVER_MS } from '../state/model/rows.ts';
import { historyText, parseHistoryEntry } from '../state/model/run-history.ts';
import { hasEnded, isBackoff, isFannedOut, type RunRow, type Wait } from '../state/model/run-row.ts';
import { timeOfUnit } from '../state/model/unit-index.ts';
import type { FalseFuture } from './false-future.ts';

export function rewindRun(writing: Writing, future: FalseFuture, before: RunRow): void {
  // Its hash may be sealed in the history.
  if (hasEnded(before) && before.finishedMs <= future.nowMs) return;
  const run = rewoundRun(future, before);
  const targets = isFannedOut(before) ? before.targets : 0;
  const waits = Array.from({ length: targets }, (_, ordinal) => writing.state.get(keys.wait(before.id, ordinal)));
  if (targets === 0 && isDeepStrictEqual(run, before)) return;
  for (const [ordinal, wait] of waits.entries()) if (wait) storeTargetWait(writing, before, ordinal, undefined);
  if (run.id !== before.id) deleteRun(writing, before.id);
  keepPhase(writing, run);
  for (const [ordinal, wait] of waits.entries())
    if (wait)
      storeTargetWait(
        writing,
        run,
        ordinal,
        rewoundWait(future, wait, rewindFailure(writing.state, future, before, wait)),
      );
}

/** Returns when a target's previous attempt ended. That time moves with the wait, so that no repeat moves it twice. */
function rewindFailure(state: State, { nowMs }: FalseFuture, run: RunRow, wait: Wait): number | null | undefined {
  if (!wait.ordinal || wait.attempt < 2) return run.attempt?.finishedMs;
  const key = keys.execution(...partsOfRun(run.id), wait.ordinal, wait.attempt - 1);
  const row = state.get(key);
  if (row !== undefined && (row.finishedMs ?? 0) > nowMs) state.put(key, { ...row, finishedMs: nowMs });
  return row?.finishedMs;
}

/** Unseals the entry of a run that `rewindRun` changes. */
export function rewindHistoryEntry(state: State, future: FalseFuture, uid: string, text: string): void {
  const { number, run, seal } = parseHistoryEntry(text);
  if (future.renamed(run) === run && (seal?.finishedMs ?? 0) <= future.nowMs) return;
  state.index(keys.history(uid)).delete(text);
  state.index(keys.history(uid)).add(historyText({ number, run: future.renamed(run) }));
}

function rewoundRun(future: FalseFuture, before: RunRow): RunRow {
  const { nowMs } = future;
  const { createdMs, beginsMs, startByMs, triggeredMs = 0, wait } = before;
  const run: Mutable<RunRow> = future.rewound(before);
  if (run.id !== before.id) Object.assign(run, { cause: CAUSE.hand, scheduledAtMs: null });
  // Its outcome has left the job's schedule history.
  if (triggeredMs > nowMs) delete run.triggeredMs;
  // A time that came early runs again.
  const isPast = (unit: string): boolean => timeOfUnit(unit) <= nowMs;
  if (run.unit !== undefined && !isPast(run.unit)) delete run.unit;
  if (run.aliases !== undefined) run.aliases = run.aliases.filter(isPast);
  if (beginsMs !== undefined)
    run.beginsMs =
      run.phase === 'delayed' ? future.deadline(beginsMs, delayStartMs(before)) : Math.min(beginsMs, nowMs);
  // A restored delayed run counts its expiry from its due time, which may be in the real future.
  if (run.beginsMs !== undefined && run.phase === 'delayed' && before.expiryFromMs === beginsMs)
    run.expiryFromMs = run.beginsMs;
  if (startByMs !== undefined)
    run.startByMs = earlier(startByMs, (beginsMs ?? createdMs) - (run.beginsMs ?? run.createdMs));
  if (wait !== undefined) run.wait = rewoundWait(future, wait, before.attempt?.finishedMs);
  return run;
}

/** Returns 0 if the start time may be a date that a user chose, which must not move. */
function delayStartMs({ delayFromMs, cause, schedule, key, createdMs }: RunRow): number {
  const isJitterOrGathering = cause === CAUSE.schedule || schedule !== undefined || key === '';
  return delayFromMs ?? (isJitterOrGathering ? createdMs : 0);
}

/** A backoff that began in the false future keeps its remaining time. A start deadline moves with its wait. */
function rewoundWait(future: FalseFuture, wait: Wait, failedMs: number | null | undefined): Wait {
  const fromMs = isBackoff(wait)
    ? future.deadline(wait.fromMs, failedMs ?? wait.fromMs)
    : Math.min(wait.fromMs, future.nowMs);
  const byMs = wait.fromMs - fromMs;
  const ends =
    wait.endMs === undefined
      ? { untilMs: earlier(wait.untilMs, byMs) }
      : { untilMs: future.deadline(wait.untilMs), endMs: earlier(wait.endMs, byMs) };
  return { ...future.rewound(wait), fromMs, ...ends };
}

function earlier(atMs: number, byMs: number): number {
  return atMs >= NEVER_MS ? atMs : atMs - byMs;
}
