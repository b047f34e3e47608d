/** Reads a queue's schedules, and the history of one. */

import type { Schedules } from '../../scheduler/leader/planning/schedules.ts';
import type { ScheduleId } from '../../scheduler/state/model/key-parts.ts';
import { decodeRow } from '../../scheduler/state/model/row-bytes.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import type { JobRow } from '../../scheduler/state/model/rows.ts';
import { findRun } from '../../scheduler/state/model/run-lookup.ts';
import { scheduleSummary } from '../../scheduler/state/model/schedule-lookup.ts';
import { jobOfSchedule, type ScheduleRow } from '../../scheduler/state/model/schedule-rows.ts';
import { isUnstarted } from '../../scheduler/state/stores/schedule-history.ts';
import { endOfPrefix } from '../../store/storage.ts';
import type { FireHistory } from '../fires/fire-history.ts';
import type { DiskReader } from '../state/disk-reader.ts';

export interface ScheduleQuery {
  readonly key?: string | undefined;
  readonly type?: string | undefined;
  readonly prefix: string;
  readonly limit: number;
  /** The previous page's `next`, which locates the last schedule that it has read. */
  readonly cursor: string | null;
}

export interface SchedulePage {
  readonly items: readonly ScheduleRow[];
  readonly next: string | null;
  /** Of the whole queue. */
  readonly total: number;
}

const ROWS_PER_READ = 100;
/** A page ends early after this many bytes, so that it fits a NATS message. */
const PAGE_BYTES_MAX = 512 * 1024;

/** A page of one type ends after reading this many schedules or bytes, even if it is empty. */
export const ROWS_PER_STEP = 5_000;
export const BYTES_PER_STEP = 16 * 1024 * 1024;

/** In the order of the percent-encoded keys. */
export async function listSchedules(reader: DiskReader, uid: string, query: ScheduleQuery): Promise<SchedulePage> {
  const { key, type, prefix, limit, cursor } = query;
  const total = scheduleSummary(reader, uid)?.count ?? 0;
  if (key?.startsWith(prefix) === false) return { items: [], next: null, total };
  const first = keys.schedule(uid, key ?? prefix);
  const last = cursor === null ? undefined : readCursor(cursor);
  const after = last === undefined ? first : `${keys.schedule(uid, last.key, last.variant)}\0`;
  const [, from = first] = [first, after].sort();
  const to = key === undefined ? endOfPrefix(first) : endOfKey(uid, key);
  const items: ScheduleRow[] = [];
  let [bytes, readRows, readBytes, next] = [0, 0, 0, ''];
  for await (const rows of reader.pages(from, to, ROWS_PER_READ))
    for (const { value } of rows) {
      if (items.length >= limit || bytes >= PAGE_BYTES_MAX || readRows >= ROWS_PER_STEP || readBytes >= BYTES_PER_STEP)
        return { items, next, total };
      const row = decodeRow<ScheduleRow>(value);
      [readRows, readBytes, next] = [readRows + 1, readBytes + value.length, writeCursor(row)];
      if (type !== undefined && row.terms?.type !== type) continue;
      items.push(row);
      bytes += value.length;
    }
  return { items, next: null, total };
}

/** The row key that follows those of all schedules with this key. */
export function endOfKey(uid: string, key: string): string {
  return endOfPrefix(keys.schedule(uid, key, ''));
}

/** A cursor is the key itself, unless it needs a variant or could be mistaken for this form. */
const MARKED_CURSOR = /^~~(?:=(\S*))? (.*)$/s;

function writeCursor({ key, variant }: ScheduleId): string {
  if (variant !== undefined) return `~~=${variant} ${key}`;
  return MARKED_CURSOR.test(key) ? `~~ ${key}` : key;
}

function readCursor(cursor: string): ScheduleId {
  const [, variant, key = cursor] = MARKED_CURSOR.exec(cursor) ?? [];
  return { key, variant };
}

export function historyOfSchedule(
  reader: DiskReader,
  schedules: Schedules,
  queue: JobRow,
  row: ScheduleRow,
): FireHistory {
  const { generation, openedMs, cursorMs, nextMs, fires, earlier = [] } = row;
  const job = jobOfSchedule(queue.job.name, row);
  const timeline = schedules.sourceOf({ job, ...row }, 0);
  return {
    generation,
    openedMs,
    undecided: () => ({ cursorMs, nextMs, timeline }),
    *newest(untilMs) {
      const lastIndex = reader.get(keys.meta)?.appliedIndex ?? 0;
      for (const { run, ...fire } of fires.filter(({ firstMs }) => firstMs <= untilMs).reverse()) {
        const isOpen = fire.outcome === 'ran' && run !== undefined && isUnstarted(findRun(reader, run));
        yield { ...fire, outcome: isOpen ? 'open' : fire.outcome, lastIndex };
      }
    },
    timesOf(wanted) {
      const old = earlier.find((one) => one.generation === wanted);
      return old === undefined ? timeline : schedules.sourceOf({ ...old, job: { ...job, schedule: old.schedule } }, 0);
    },
    runAt: (scheduledMs) => fires.find(({ firstMs }) => firstMs === scheduledMs)?.run ?? null,
  };
}
