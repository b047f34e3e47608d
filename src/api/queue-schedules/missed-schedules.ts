/**
 * Finds the times that a queue's schedules did not run. The list and the backfill share one scan, so a backfill runs
 * exactly what the list shows. Each step reads a bounded number of rows, and returns the key at which to continue.
 */

import type { MissedKind } from '../../jobs/fire.ts';
import { hasExpiry } from '../../jobs/runs/enqueue-options.ts';
import type { ScheduleInContext } from '../../jobs/schedule/catch-up.ts';
import { countInstants, nextInstant } from '../../jobs/schedule/next.ts';
import { offsetAt } from '../../jobs/schedule/time/zone.ts';
import type { Timeline } from '../../jobs/schedule/timeline.ts';
import { decodeRow } from '../../scheduler/state/model/row-bytes.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import { idOfSchedule } from '../../scheduler/state/model/schedule-lookup.ts';
import type { BackfillSchedules, BackfillSlice } from '../../scheduler/state/model/schedule-misses.ts';
import type { ScheduleFire, ScheduleRow } from '../../scheduler/state/model/schedule-rows.ts';
import { weightOf } from '../../scheduler/state/stores/schedule-store.ts';
import { endOfPrefix } from '../../store/storage.ts';
import { allowedPeriods, countTimes } from '../fires/allowed-periods.ts';
import { kindOf, type MissedRange } from '../fires/missed-times.ts';
import type { DiskReader } from '../state/disk-reader.ts';
import { BYTES_PER_STEP, endOfKey, ROWS_PER_STEP } from './list-schedules.ts';

export interface MissedSelector extends Omit<MissedRange, 'timesMax'> {
  readonly key: string | undefined;
  readonly type?: string | undefined;
  /** The first key to read. */
  readonly cursor: string | undefined;
  /** Called if a selected time is one that `as_scheduled` would omit. */
  readonly onExcluded?: () => void;
}

export interface ScheduleSource {
  readonly reader: DiskReader;
  readonly uid: string;
  timesOf(row: ScheduleRow, generation: number): ScheduleInContext;
  timelineOf(row: ScheduleRow): Timeline;
}

export interface MissedPage {
  readonly items: readonly (ScheduleFire & { readonly key: string; readonly type?: string })[];
  readonly next: string | null;
  readonly others: Readonly<Record<MissedKind | 'earlier' | 'dropped', number>>;
}

const ROWS_PER_READ = 100;
/** In runs with small payloads. */
const WORK_PER_ENTRY = 100;

/** A page has all ranges of its last key, so it may exceed `limit`. */
export async function listMissed(source: ScheduleSource, selector: MissedSelector, limit: number): Promise<MissedPage> {
  const { fromMs, toMs, also } = selector;
  const items: MissedPage['items'][number][] = [];
  const others = { paused: 0, restored: 0, skipped: 0, earlier: 0, dropped: 0 };
  const next = await scan(source, selector, (row, isNewKey) => {
    if (isNewKey && items.length >= limit) return false;
    const type = row.terms?.type;
    if ((row.droppedUntilMs ?? 0) >= fromMs) others.dropped += row.droppedMisses ?? 0;
    for (const fire of row.fires.toReversed()) {
      const kind = kindOf(fire);
      if (kind === undefined) continue;
      if (kind === 'missed') others.earlier += partOf(source, row, fire, 0, fromMs - 1)?.count ?? 0;
      const part = partOf(source, row, fire, fromMs, toMs);
      if (part === undefined) continue;
      if (kind === 'missed' || also.includes(kind))
        items.push(
          ...selectedParts(source, row, part, selector)
            .map((one) => ({ key: row.key, ...(type && { type }), ...one }))
            .reverse(),
        );
      else others[kind] += part.count;
    }
    return true;
  });
  return { items, next, others };
}

/** Plans one log entry, with each schedule's times oldest first. */
export async function planBackfill(
  source: ScheduleSource,
  selector: MissedSelector,
): Promise<Pick<BackfillSchedules, 'slices' | 'next'>> {
  const { fromMs, toMs, also } = selector;
  const slices: BackfillSlice[] = [];
  let work = 0;
  const next = await scan(source, selector, (row) => {
    for (const fire of row.fires) {
      const kind = kindOf(fire);
      const whole = kind && (kind === 'missed' || also.includes(kind)) && partOf(source, row, fire, fromMs, toMs);
      const [part, another] = whole ? selectedParts(source, row, whole, selector) : [];
      if (!part) continue;
      if (work >= WORK_PER_ENTRY) return false;
      const { generation, firstMs, lastMs, count } = fire;
      const { schedule, context } = source.timesOf(row, generation);
      const times: [number, number][] = [];
      let nextMs: number | null = part.firstMs;
      for (; nextMs !== null && nextMs <= part.lastMs && work < WORK_PER_ENTRY; work += weightOf(row)) {
        times.push([nextMs, offsetAt(context.zone, nextMs)]);
        // New time zone data may have moved the times, but the range keeps its ends.
        nextMs = nextMs === lastMs ? null : Math.min(lastMs, nextInstant(schedule, context, nextMs) ?? lastMs);
      }
      const head = partOf(source, row, fire, firstMs, part.firstMs - 1);
      const before = head && { lastMs: head.lastMs, count: head.count };
      slices.push({ ...idOfSchedule(row), range: { generation, firstMs, lastMs, count }, before, times, nextMs });
      // The entry splits the range, so its next part is planned afterwards.
      if (another !== undefined || (nextMs !== null && nextMs <= part.lastMs)) return false;
    }
    return true;
  });
  return { slices, next };
}

/** Returns the key of the first row that `visit` has not finished, or null at the end. A step starts with all of a key's types. */
async function scan(
  { reader, uid }: ScheduleSource,
  { key, type, cursor = '' }: MissedSelector,
  visit: (row: ScheduleRow, isNewKey: boolean) => boolean,
): Promise<string | null> {
  const from = keys.schedule(uid, key ?? cursor);
  const to = key === undefined ? endOfPrefix(keys.schedule(uid, '')) : endOfKey(uid, key);
  let [rows, bytes] = [0, 0];
  let lastKey: string | undefined;
  for await (const page of reader.pages(from, to, ROWS_PER_READ))
    for (const { value } of page) {
      const row = decodeRow<ScheduleRow>(value);
      const isNewKey = row.key !== lastKey;
      if (isNewKey && (rows >= ROWS_PER_STEP || bytes >= BYTES_PER_STEP)) return row.key;
      if (type === undefined || row.terms?.type === type) {
        // With a type, each key has one selected row.
        if (!visit(row, isNewKey || type !== undefined)) return row.key;
      }
      lastKey = row.key;
      rows += 1;
      bytes += value.length;
    }
  return null;
}

function selectedParts(
  source: ScheduleSource,
  row: ScheduleRow,
  fire: ScheduleFire,
  { isAsScheduled, onExcluded }: MissedSelector,
): readonly ScheduleFire[] {
  // A time whose run expired has the same reason as one after the end of the schedule, but is not excluded by it.
  const periods: ReturnType<typeof allowedPeriods> =
    fire.reason === 'expired' && hasExpiry(row.terms)
      ? [[fire.firstMs, source.timelineOf(row).expiresAtMs ?? fire.lastMs]]
      : allowedPeriods(fire, () => source.timelineOf(row));
  const allowed = periods.flatMap((ends) => partOf(source, row, fire, ...ends) ?? []);
  if (isAsScheduled) return allowed;
  if (countTimes(allowed) < fire.count) onExcluded?.();
  return [fire];
}

function partOf(
  source: ScheduleSource,
  row: ScheduleRow,
  fire: ScheduleFire,
  fromMs: number,
  toMs: number,
): ScheduleFire | undefined {
  if (fire.lastMs < fromMs || toMs < fire.firstMs) return undefined;
  if (fromMs <= fire.firstMs && fire.lastMs <= toMs) return fire;
  const { schedule, context } = source.timesOf(row, fire.generation);
  const [afterMs, untilMs] = [Math.max(fromMs, fire.firstMs) - 1, Math.min(toMs, fire.lastMs)];
  const { count, firstMs, lastMs } = countInstants(schedule, context, afterMs, untilMs);
  return firstMs === null || lastMs === null ? undefined : { ...fire, firstMs, lastMs, count };
}
