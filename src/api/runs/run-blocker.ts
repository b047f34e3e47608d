/** Asks `blockerOf` about a run on disk, with what this server knows of the calendars and the live nodes. */
import { partsOfRun } from '../../jobs/ids.ts';
import type { LiveNode } from '../../jobs/job-check.ts';
import { shortageAmong } from '../../jobs/placement/live-shortage.ts';
import type { Blocker } from '../../jobs/runs/blockers.ts';
import type { Schedules } from '../../scheduler/leader/planning/schedules.ts';
import { jobOfRun } from '../../scheduler/state/core/apply-context.ts';
import type { StateSource } from '../../scheduler/state/model/reader.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import { blockerOf } from '../../scheduler/state/queue/blocker.ts';

export interface Surroundings {
  readonly schedules: Pick<Schedules, 'isBlackout'>;
  /** Null if this server does not know the live nodes yet. */
  readonly nodes: readonly LiveNode[] | null;
  readonly nowMs: number;
}

/** Returns null for a run that is gone or not waiting. A run on several nodes does not wait once it has started. */
export function readBlocker(
  source: StateSource,
  id: string,
  { schedules, nodes, nowMs }: Surroundings,
): Blocker | null {
  const [uid, key] = partsOfRun(id);
  const [row, run] = [source.get(keys.job(uid)), source.get(keys.run(uid, key))];
  const job = jobOfRun(source, id);
  if (row === undefined || run === undefined || job === undefined) return null;
  const { wait } = run;
  if (wait === undefined) return blockerOf(source, run, wait, { nowMs });
  const lack = (nodes === null ? run.lack : shortageAmong(nodes, job)) ?? { matching: 1, full: 1, drained: 0 };
  return blockerOf(source, run, wait, { nowMs, isBlackout: schedules.isBlackout(row, nowMs), lack });
}
