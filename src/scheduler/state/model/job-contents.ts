/** Counts the runs and queue schedules that deleting a job would remove. */

import { scheduleSummary } from './schedule-lookup.ts';
import type { RowLookup } from './state-row.ts';
import type { StatusRow } from './status-row.ts';
import type { JobContents } from './views.ts';

export function jobContents(source: RowLookup, uid: string, status: StatusRow): JobContents {
  return {
    activeRuns: status.openRuns + status.delayedRuns,
    finishedRuns: status.finishedNext - status.finishedFirst + status.failedNext - status.failedFirst,
    keptFailures: status.failedRuns,
    schedules: scheduleSummary(source, uid)?.count ?? 0,
  };
}
