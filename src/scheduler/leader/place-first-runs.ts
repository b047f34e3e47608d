/** Chooses nodes for a list of new runs while slots are free, so that they start in the entry that creates them. */

import { startsLater, withEnqueueDefaults } from '../../jobs/runs/enqueue-options.ts';
import { statusRow, withPlacement } from '../state/core/apply-context.ts';
import { COMMAND_ITEMS_MAX, type Target } from '../state/model/command.ts';
import type { ManyRuns } from '../state/model/intent.ts';
import type { JobRow } from '../state/model/rows.ts';
import type { CompletionContext } from './completion-context.ts';

/** Returns the targets of a prefix of `runs`. The others join the job's queue, where `placing.ts` orders them. */
export function placeFirstRuns(
  { state, roster, random, schedules, nowMs }: CompletionContext,
  row: JobRow,
  runs: ManyRuns['runs'],
): readonly (readonly Target[])[] {
  // A new run must not overtake a waiting one, or one later in the list that has a higher priority.
  if (statusRow(state, row.uid).waitingRuns > 0) return [];
  const options = runs.map(({ terms }) => withEnqueueDefaults(row.job, terms));
  if (options.some(({ priority }) => priority !== options[0]?.priority)) return [];
  // Only placement reserves units of shared limits for older runs of other jobs.
  if (row.job.limits !== null || schedules.isBlackout(row, nowMs)) return [];
  const chosen: (readonly Target[])[] = [];
  const attemptsMax = Math.min(COMMAND_ITEMS_MAX, roster.placementsPerTurn);
  let attempts = 0;
  for (const [place, { change, scheduledAtMs }] of runs.entries()) {
    if (startsLater(options[place] ?? {}, nowMs) || scheduledAtMs !== undefined || attempts >= attemptsMax) break;
    const job = withPlacement(row.job, change, options[place]?.type);
    const placed = roster.place(job, state.meta.settings.defaultTargets, random);
    if (placed.type !== 'placed') break;
    roster.reserve(placed.targets);
    chosen.push(placed.targets);
    attempts += placed.targets.length;
  }
  // The caller reserves them for as long as the command is in flight.
  roster.release(chosen.flat());
  return chosen;
}
