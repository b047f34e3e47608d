/** Invariants of backfills: each runs its times once and in order, respects its limit, and cannot get stuck. */
import { keyOfPart } from '../state/model/backfill-lookup.ts';
import {
  type BackfillListRow,
  type BackfillPartRow,
  type BackfillRow,
  TIMES_PER_PART,
} from '../state/model/backfill-rows.ts';
import { keys } from '../state/model/row-keys.ts';
import { findWorkflow } from '../state/model/workflow-views.ts';
import { type Checks, type Inspection, owned } from './inspection.ts';
import { countInResponse } from './response-checks.ts';

export const BACKFILL_CHECKS = { backfills: checkList, backfill: checkBackfill, backfillPart: owned } satisfies Checks;

function checkList(inspection: Inspection, list: BackfillListRow): void {
  for (const name of ['active', 'ended'] as const)
    for (const id of list[name]) {
      const row = inspection.own(keys.backfill(id));
      if (row) inspection.expect((row.endedMs === null) === (name === 'active'), `wrongly lists ${id} as ${name}`);
    }
}

function checkBackfill(inspection: Inspection, row: BackfillRow): void {
  const { id, total, started, active, parallel, endedMs, timerMs, cancelled } = row;
  const isOver = active.length === 0 && (started === total || cancelled !== undefined);
  inspection.expectOwner();
  if (endedMs === null) countInResponse(inspection, row.request);
  inspection.expectTimer(id, timerMs);
  inspection.expect(active.length <= parallel, 'has more active runs than its limit');
  inspection.expect((endedMs !== null) === isOver, 'must end with its last run');
  inspection.expect(isOver || timerMs !== null || active.length > 0, 'is stuck: it has neither a run nor a timer');
  for (const { run, state, workflow = '' } of active) {
    const willGetResult =
      state === undefined
        ? inspection.need(keys.runById(run))?.finishedMs === undefined
        : timerMs !== null || findWorkflow(inspection, workflow)?.endedMs === null;
    inspection.expect(willGetResult, `will never get the result of run ${run}`);
  }
  checkTimes(inspection, row);
}

function checkTimes(
  inspection: Inspection,
  { id, total, started, active, counts, incomplete = 0, skipped = 0 }: BackfillRow,
): void {
  const parts: BackfillPartRow[] = [];
  for (let position = 0; position < total; position += TIMES_PER_PART) {
    const part = inspection.own(keyOfPart(id, position));
    if (part === undefined) return;
    parts.push(part);
  }
  const [times, results] = [parts.flatMap((part) => part.times), parts.flatMap((part) => part.results)];
  const runs = [...results, ...active].sort((left, right) => (left.run < right.run ? -1 : 1));
  const ran = new Set(runs.map(({ atMs }) => atMs));
  const expected = times.slice(0, started).filter((atMs) => ran.has(atMs));
  const isInOrder =
    runs.length + skipped === started && runs.every(({ atMs }, position) => atMs === expected[position]);
  inspection.expect(runs.filter((time) => time.skippedSteps).length === incomplete, 'miscounts its skipped steps');
  inspection.expect(isInOrder, 'has not run each time once and in order');
  inspection.expect(counts.succeeded + counts.failed + counts.waiting === results.length, 'miscounts its results');
}
