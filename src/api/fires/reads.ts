/** Reads schedule outcomes ("fires"), and the counts for the timeline. */

import type { Schedules } from '../../scheduler/leader/planning/schedules.ts';
import { scheduleMisses, scheduleSummary } from '../../scheduler/state/model/schedule-lookup.ts';
import type { FireView, MissView, RunView } from '../../scheduler/state/model/views.ts';
import type { Page } from '../state/page.ts';
import { readLimit } from '../state/read-limit.ts';
import type { StoredState } from '../state/stored-state.ts';
import { listUpcoming, type UpcomingFilter } from '../upcoming/list-upcoming.ts';
import { countFinished, countStarts, type StartsRange } from './count-starts.ts';
import { type MissedRange, readMissed } from './missed-times.ts';
import { type FireRange, readFires, unplannedRuns } from './read-fires.ts';
import { readScheduledTime } from './scheduled-time.ts';

interface FiresPage extends Page<FireView> {
  readonly next: string | null;
  /** With `isFolding`, the unscheduled runs in the range. */
  readonly unplanned?: readonly RunView[];
}

/** Present if the job has queue schedules, which record their own outcomes. */
export interface KeyedSchedules {
  readonly keyed?: { readonly count: number; readonly misses: readonly MissView[] };
}

export function fireReads({ reader, jobIndex, stored, indexed, ofJob }: StoredState, schedules: Schedules) {
  const keyedOf = (uid: string): KeyedSchedules => {
    const count = scheduleSummary(reader, uid)?.count;
    return count === undefined ? {} : { keyed: { count, misses: scheduleMisses(reader, uid) } };
  };
  const limited = readLimit('lists of upcoming runs');
  return {
    list: (job: string, range: FireRange) =>
      ofJob(job, async (row): Promise<FiresPage> => {
        const { items, next } = await readFires(reader, schedules, row, range);
        const unplanned = range.isFolding === true ? await unplannedRuns(reader, row, range) : [];
        return { items, unplanned, next, total: items.length };
      }),
    /** If `atMs` is null, returns the latest scheduled time that has an outcome. */
    at: (job: string, atMs: number | null) =>
      ofJob(job, async (row) => ({ ...(await readScheduledTime(reader, schedules, row, atMs)), ...keyedOf(row.uid) })),
    /** Scheduled times that did not run and have not been backfilled. */
    missed: (job: string, range: MissedRange) =>
      ofJob(job, async (row) => ({ ...(await readMissed(reader, schedules, row, range)), ...keyedOf(row.uid) })),
    starts: (range: StartsRange, nowMs: number) =>
      indexed(async (index) => ({
        counts: await countStarts(reader, schedules, await jobIndex.entries(index), range, nowMs),
      })),
    /** Throws `overloaded`. */
    upcoming: (filter: UpcomingFilter) =>
      indexed((index) => limited(async () => listUpcoming(reader, schedules, await jobIndex.entries(index), filter))),
    ended: (range: StartsRange) => stored().then(() => countFinished(reader, range)),
  };
}
