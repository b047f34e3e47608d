import { workOfRun } from '../../scheduler/state/model/owed-work.ts';
import { runView } from '../../scheduler/state/model/reader.ts';
import { hasEnded, type RunRow } from '../../scheduler/state/model/run-row.ts';
import type { IndexSource } from '../../scheduler/state/model/sorted-index.ts';
import type { RunView } from '../../scheduler/state/model/views.ts';

/** The view of a run which, if it did not succeed, says what has become of its work. */
export function withRepair(source: IndexSource, row: RunRow): RunView {
  if (!hasEnded(row) || row.phase === 'succeeded') return runView(row);
  const work = workOfRun(source, row);
  return { ...runView(row), repair: work.run === row.id ? { state: work.state } : work };
}
