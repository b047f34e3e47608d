import { partsOfRun } from '../../jobs/ids.ts';
import { CAUSE } from '../../jobs/run.ts';
import type { Work } from '../../jobs/runs/work-state.ts';
import { isSuperseded, workOfRun } from '../../scheduler/state/model/owed-work.ts';
import { runView } from '../../scheduler/state/model/reader.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import type { FireRow } from '../../scheduler/state/model/rows.ts';
import { hasEnded, type RunRow } from '../../scheduler/state/model/run-row.ts';
import type { IndexSource } from '../../scheduler/state/model/sorted-index.ts';
import type { RunView } from '../../scheduler/state/model/views.ts';

const RANGES_MAX = 100;

/** The view of a run which, if it did not succeed, says what has become of its work. */
export function withRepair(source: IndexSource, row: RunRow): RunView {
  if (!hasEnded(row) || row.phase === 'succeeded') return runView(row);
  const work = repairOf(source, row);
  return { ...runView(row), repair: work.run === row.id ? { state: work.state } : work };
}

/** Also finds a backfill stored before level 14, which only the schedule history records. */
export function repairOf(source: IndexSource, row: RunRow): Work {
  const work = workOfRun(source, row);
  if (work.state !== 'owed' || work.run !== row.id || row.cause !== CAUSE.schedule) return work;
  const fire = rangeWith(source, partsOfRun(row.id)[0], row.scheduledAtMs ?? 0);
  return isSuperseded(source, row, fire) ? { state: fire?.isMadeUp ? 'done' : 'in-progress' } : work;
}

/** A time that starts no range is found only in the newest ranges. */
export function rangeWith(source: IndexSource, uid: string, atMs: number): FireRow | undefined {
  const startingAt = (firstMs?: number | null): FireRow | undefined => source.get(keys.fire(uid, firstMs ?? 0));
  let fire = startingAt(atMs) ?? startingAt(source.get(keys.status(uid))?.fireHead);
  for (let left = RANGES_MAX; fire && fire.firstMs > atMs && left > 0; left -= 1) fire = startingAt(fire.older);
  return fire && fire.firstMs <= atMs && atMs <= fire.lastMs ? fire : undefined;
}
