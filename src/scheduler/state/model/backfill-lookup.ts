/** Looks up backfills and their remaining times. */

import { parseBackfillId } from '../../../jobs/ids.ts';
import {
  type BackfillListRow,
  type BackfillPartRow,
  type BackfillRow,
  hasTimesLeft,
  TIMES_PER_PART,
} from './backfill-rows.ts';
import { type KeyOfKind, keys } from './row-keys.ts';
import type { RowLookup } from './state-row.ts';

export function findBackfill(source: RowLookup, id: string): BackfillRow | undefined {
  return parseBackfillId(id) === undefined ? undefined : source.get(keys.backfill(id));
}

export function backfillsOf(source: RowLookup, uid: string): BackfillListRow {
  return source.get(keys.backfills(uid)) ?? { type: 'backfills', active: [], ended: [] };
}

export function activeBackfills(source: RowLookup, uid: string): readonly BackfillRow[] {
  return backfillsOf(source, uid).active.flatMap((id) => findBackfill(source, id) ?? []);
}

/** Yields the times that have yet to start, oldest first. */
export function* timesLeft(source: RowLookup, row: BackfillRow): Iterable<number> {
  if (!hasTimesLeft(row)) return;
  for (let at = row.started; at < row.total; at += TIMES_PER_PART - (at % TIMES_PER_PART))
    yield* source.get(keyOfPart(row.id, at))?.times.slice(at % TIMES_PER_PART) ?? [];
}

export function partsOf(source: RowLookup, { id, total }: BackfillRow): readonly BackfillPartRow[] {
  const count = Math.ceil(total / TIMES_PER_PART);
  return Array.from({ length: count }, (_, number) => source.get(keys.backfillPart(id, number)) ?? []).flat();
}

/** The key of the part that holds the time or result at `position`. */
export function keyOfPart(id: string, position: number): KeyOfKind<'backfillPart'> {
  return keys.backfillPart(id, Math.floor(position / TIMES_PER_PART));
}

/** Undefined unless the time has yet to start. A binary search of the parts. */
export function pendingPosition(source: RowLookup, row: BackfillRow, atMs: number): number | undefined {
  if (!hasTimesLeft(row) || atMs < row.firstMs || atMs > row.lastMs) return undefined;
  for (let [low, high] = [0, Math.floor((row.total - 1) / TIMES_PER_PART)]; low <= high;) {
    const middle = (low + high) >>> 1;
    const times = source.get(keys.backfillPart(row.id, middle))?.times ?? [];
    const position = middle * TIMES_PER_PART + times.indexOf(atMs);
    if (times.includes(atMs)) return position >= row.started ? position : undefined;
    if (atMs < (times[0] ?? 0)) high = middle - 1;
    else low = middle + 1;
  }
  return undefined;
}
