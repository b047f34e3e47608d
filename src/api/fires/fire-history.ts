/** The scheduled times and outcomes of a job or of a queue schedule, as `why` and the list of fires read them. */
import { runIdOf } from '../../jobs/ids.ts';
import { CAUSE } from '../../jobs/run.ts';
import type { ScheduleInContext } from '../../jobs/schedule/catch-up.ts';
import type { Timeline } from '../../jobs/schedule/timeline.ts';
import type { Schedules } from '../../scheduler/leader/planning/schedules.ts';
import { endMsOf } from '../../scheduler/state/limits/max-runs.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import type { FireRow, JobRow } from '../../scheduler/state/model/rows.ts';
import type { StatusRow } from '../../scheduler/state/model/status-row.ts';
import type { DiskReader } from '../state/disk-reader.ts';

export type RecordedFire = Omit<FireRow, 'type' | 'firstIndex' | 'latenessMs' | 'newer' | 'older'>;

export interface FireHistory extends Pick<JobRow, 'generation' | 'openedMs'> {
  /** The times without an outcome. */
  undecided(): Pick<StatusRow, 'cursorMs' | 'nextMs'> & { readonly timeline: Timeline };
  /** Yields the ranges that start at or before `untilMs`, newest first. */
  newest(untilMs: number): AsyncIterable<RecordedFire> | Iterable<RecordedFire>;
  timesOf(generation: number): ScheduleInContext;
  /** The ID of a time's run, if it is known. */
  runAt(scheduledMs: number): string | null;
}

export function historyOfJob(reader: DiskReader, schedules: Schedules, row: JobRow): FireHistory {
  const { uid, job, generation, openedMs } = row;
  return {
    generation,
    openedMs,
    undecided() {
      const status = reader.get(keys.status(uid)) as StatusRow;
      const timeline = { ...schedules.sourceOf(row, 0), disabled: false, expiresAtMs: endMsOf(job, status) };
      return { cursorMs: status.cursorMs, nextMs: status.nextMs, timeline };
    },
    newest: (untilMs) => newestFires(reader, uid, untilMs),
    timesOf: (one) => schedules.timesOf(reader, row, one),
    runAt: (scheduledMs) => runIdOf(uid, CAUSE.schedule, scheduledMs),
  };
}

const ROWS_PER_PAGE = 100;

export async function* newestFires(reader: DiskReader, uid: string, untilMs: number): AsyncIterable<FireRow> {
  const to = keys.fire(uid, Math.min(untilMs + 1, 999_999_999_999_999));
  for await (const rows of reader.pages(keys.fire(uid, 0), to, ROWS_PER_PAGE, true)) {
    for (const { key } of rows) {
      const fire = reader.get(key);
      if (fire?.type === 'fire') yield fire;
    }
  }
}
