/**
 * Runs that have waited for a place for ten minutes. They wait on, and do not keep the next runs of their job from beginning: of those
 * that must not overlap, one that its schedule or its parent has made gives way to the next nominal time, and runs by hand, of a
 * backfill and of events, which nobody asks for again, are passed.
 */
import { isAskedFor } from '../../jobs/run.ts';
import { linkedRun, statusRow } from './applying.ts';
import { isAtLevel } from './feature-level.ts';
import { keys } from './row-keys.ts';
import type { RunRow, WaitRow } from './rows.ts';
import { LONG_WAIT_MS } from './start-by.ts';
import type { State } from './state.ts';

/** Rows that are looked at, of the newest open runs first: no server does anything else meanwhile. */
const ROWS_MAX = 1_000;
/** A run on more nodes does not wait as a whole once it has begun. */
const PARTS_MAX = 100;

/** Whether a run of the job is open that the next one must not meet. With more open runs than are looked at, one is. */
export function isAnyInTheWay(state: State, uid: string, isPassed: (run: RunRow) => boolean): boolean {
  let runs = 0;
  let next: string | null = null;
  for (const run of openRuns(state, uid)) {
    runs += 1;
    next = run.older;
    if (!isPassed(run) && !(isAskedFor(run.cause) && longWaits(state, run).length > 0)) return true;
  }
  // After a run id collision the count stays too high.
  return isAtLevel(state, 10) ? linkedRun(state, uid, next) !== null : runs < statusRow(state, uid).openRuns;
}

/** Those that have waited for long, the newest first. */
export function runsThatWaitLong(state: State, uid: string): readonly RunRow[] {
  return [...openRuns(state, uid)].filter((run) => longWaits(state, run).length > 0);
}

/** All that is left of a run, if all of it has waited for long; else nothing. */
export function longWaits(state: State, { id, state: runState, targets, openTargets }: RunRow): readonly WaitRow[] {
  const isLong = (wait: WaitRow | undefined): wait is WaitRow =>
    wait !== undefined && wait.fromMs + LONG_WAIT_MS <= state.meta.loggedMs;
  if (runState === 'pending') return [state.get<WaitRow>(keys.wait(id, null))].filter(isLong);
  if (targets > PARTS_MAX) return [];
  const waits: WaitRow[] = [];
  // Mostly the first part tells already that one goes on.
  for (let ordinal = 0; waits.length + targets - ordinal >= openTargets; ordinal += 1) {
    if (ordinal === targets) return waits;
    const wait = state.get<WaitRow>(keys.wait(id, ordinal));
    if (isLong(wait)) waits.push(wait);
  }
  return [];
}

/** The newest first, up to `ROWS_MAX` rows. A broken link (`linkedRun`) ends the list: the leader reads it outside `apply` too. */
export function* openRuns(state: State, uid: string): Iterable<RunRow> {
  let key = statusRow(state, uid).openHead;
  for (let looks = 0; key !== null && looks < ROWS_MAX; ) {
    const run: RunRow | undefined = state.get<RunRow>(keys.run(uid, key));
    if (run === undefined) return;
    key = run.older;
    looks += 1 + Math.min(run.targets, PARTS_MAX);
    yield run;
  }
}
