/** Reads a period of a queue's stored history as equal intervals, including the idle ones. */

import { DAY_MS, HOUR_MS } from '../../base/time-units.ts';
import {
  type Activity,
  type ActivityRow,
  depthOf,
  HISTORY_MS,
  mergeActivity,
  NO_LATENCY,
  RESOLUTIONS,
  type Resolution,
  startOfInterval,
} from '../../scheduler/state/model/activity-rows.ts';
import type { RowSource } from '../../scheduler/state/model/reader.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import { NEW_STATUS } from '../../scheduler/state/model/status-row.ts';

/** The intervals that start in [sinceMs, untilMs). */
export interface ActivityPeriod {
  readonly sinceMs: number;
  readonly untilMs: number;
  readonly stepMs: number;
  readonly resolution: Resolution;
}

type Source = Pick<RowSource, 'get'>;

const STEPS_MS = [1, 2, 5, 10, 30, 60, 120, 180, 360, 720].map((minutes) => minutes * 60_000);
/** Enough for each period to be read at its finest stored resolution. */
const HISTORY_POINTS = HISTORY_MS / HOUR_MS;

/** Fits a period to what is stored, and chooses the shortest step that divides it into at most `points` parts. */
export function activityPeriod(fromMs: number, toMs: number, points: number, nowMs: number): ActivityPeriod {
  const sinceMs = Math.min(nowMs, Math.max(fromMs, nowMs - HISTORY_MS));
  const spanMs = Math.min(toMs, nowMs) - sinceMs;
  const finest = RESOLUTIONS.find(({ keptMs }) => sinceMs >= nowMs - keptMs) as Resolution;
  const stepMs = STEPS_MS.find((ms) => ms >= finest.stepMs && ms * points >= spanMs) ?? DAY_MS;
  const resolution = RESOLUTIONS.findLast((one) => one.stepMs <= stepMs) as Resolution;
  const alignedMs = startOfInterval(sinceMs, resolution.stepMs);
  // A period that ends now includes the current millisecond.
  return { sinceMs: alignedMs, untilMs: Math.max(alignedMs, toMs < nowMs ? toMs : nowMs + 1), stepMs, resolution };
}

/** Oldest first, from the queue's first activity. Each interval has its own start as its time. */
export function readActivity(
  source: Source,
  uid: string,
  { sinceMs, untilMs, stepMs, resolution }: ActivityPeriod,
): readonly Activity[] {
  const current = depthOf(source.get(keys.status(uid)) ?? NEW_STATUS);
  const row = source.get(keys.activity(uid));
  if (row === undefined) return [];
  const stored = storedIntervals(source, uid, row, resolution).filter(([firstMs]) => firstMs >= sinceMs);
  const intervals: Activity[] = [];
  for (let atMs = sinceMs; atMs < untilMs; atMs += stepMs) {
    const endMs = Math.min(atMs + stepMs, untilMs);
    const depth = stored[0]?.[1] ?? current;
    const later = stored.findIndex(([firstMs]) => firstMs >= endMs);
    const own = stored.splice(0, later === -1 ? stored.length : later);
    if (endMs > row.sinceMs)
      intervals.push(own.reduce(mergeActivity, [atMs, depth, depth, [0, 0, 0], NO_LATENCY, NO_LATENCY]));
  }
  return intervals;
}

/** The number of runs that have missed their own `start_within` since the interval that contains `sinceMs`. */
export function countExpired(source: Source, uid: string, sinceMs: number, nowMs: number): number {
  const intervals = readActivity(source, uid, activityPeriod(sinceMs, nowMs, HISTORY_POINTS, nowMs));
  return intervals.reduce((sum, [, , , [, , , expired = 0]]) => sum + expired, 0);
}

function storedIntervals(source: Source, uid: string, row: ActivityRow, resolution: Resolution): readonly Activity[] {
  const { stepMs, slots } = resolution;
  const open = row.open.slice(0, RESOLUTIONS.indexOf(resolution) + 1);
  const pages = Array.from({ length: slots }, (_, slot) => source.get(keys.activityPage(uid, stepMs, slot)));
  // An interval may have been closed since `row` was read.
  const closed = pages
    .flatMap((page) => page?.intervals ?? [])
    .filter(([firstMs]) => open.every(([openMs]) => firstMs < openMs));
  return [...closed, ...open].sort(([leftMs], [rightMs]) => leftMs - rightMs);
}
