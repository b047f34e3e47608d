/**
 * The time by which history is deleted. A boot with a wrong clock looks like downtime, and a deletion cannot be undone. So
 * retention stays at the start of a large gap until the cluster has run for an hour after it, unless disk space is low.
 * If the clock is corrected meanwhile, cluster time stands still, and so does that hour. Limits by count always apply.
 */
import { LARGE_JUMP_MS } from '../../../base/jump-guard.ts';
import type { TimeGap } from '../model/meta-fields.ts';
import type { ApplyContext } from './apply-context.ts';
import type { State } from './state.ts';

type Moment = Pick<ApplyContext, 'state' | 'loggedMs'>;

const HOLD_MS = 3_600_000;
/** Older gaps count as elapsed time, so a server that only ever runs for moments still deletes. */
const GAPS_MAX = 8;
/** A postponed timer fires this often, because low disk space can end the hold at any time. */
const RECHECK_MS = 60_000;

export function retentionTimeMs(moment: Moment): number {
  return retentionHeldAtMs(moment) ?? moment.loggedMs;
}

/** Returns undefined if retention follows cluster time. */
export function retentionHeldAtMs({ state: { meta }, loggedMs }: Moment): number | undefined {
  return meta.shortage === undefined ? meta.gaps?.find(([, untilMs]) => untilMs > loggedMs)?.[0] : undefined;
}

/** Returns when to set the timer for a deletion that is due at `dueMs`. */
export function retentionTimerMs(moment: Moment, dueMs: number): number {
  const isHeld = dueMs > (retentionHeldAtMs(moment) ?? dueMs);
  return Math.max(dueMs, moment.loggedMs + (isHeld ? RECHECK_MS : 0));
}

/** Call before logged time advances to `nowMs`. Several commands may carry the same gap, so only what is still ahead counts. */
export function recordGap(state: State, nowMs: number, gapMs: number): void {
  const { loggedMs, gaps = [] } = state.meta;
  const fromMs = Math.max(loggedMs, nowMs - gapMs);
  if (nowMs - fromMs <= LARGE_JUMP_MS) return;
  // Each earlier gap keeps the rest of its own hour.
  const earlier = gaps.flatMap(([atMs, untilMs]): TimeGap[] =>
    untilMs > fromMs ? [[atMs, nowMs + untilMs - fromMs]] : [],
  );
  state.meta = { ...state.meta, gaps: [...earlier, [fromMs, nowMs + HOLD_MS] as const].slice(-GAPS_MAX) };
}
