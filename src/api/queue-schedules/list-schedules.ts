/** Reads a queue's schedules, and the history of one. */

import type { Schedules } from '../../scheduler/leader/planning/schedules.ts';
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
  readonly prefix: string;
  readonly limit: number;
  /** The previous page's `next`, which is its last key. */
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

/** In the order of the percent-encoded keys. */
export async function listSchedules(reader: DiskReader, uid: string, query: ScheduleQuery): Promise<SchedulePage> {
  const total = scheduleSummary(reader, uid)?.count ?? 0;
  const first = keys.schedule(uid, query.prefix);
  const after = query.cursor === null ? first : `${keys.schedule(uid, query.cursor)}\0`;
  const [, from = first] = [first, after].sort();
  const items: ScheduleRow[] = [];
  let bytes = 0;
  for await (const rows of reader.pages(from, endOfPrefix(first), ROWS_PER_READ))
    for (const { value } of rows) {
      if (items.length >= query.limit || bytes >= PAGE_BYTES_MAX)
        return { items, next: items.at(-1)?.key ?? null, total };
      items.push(decodeRow<ScheduleRow>(value));
      bytes += value.length;
    }
  return { items, next: null, total };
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
