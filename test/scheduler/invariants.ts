/**
 * Runs the product's invariants (`src/scheduler/invariants`), and compares fire rows with their schedules, which takes the
 * time zone data that planned them. A fire row records the outcome of a range of scheduled times. A generation is the
 * period between two edits of a job.
 */
import assert from 'node:assert/strict';
import { uidFromKey } from '../../src/jobs/ids.ts';
import { countInstants } from '../../src/jobs/schedule/next.ts';
import type { ScheduledJob } from '../../src/jobs/schedule/schedule-settings.ts';
import { checkRow } from '../../src/scheduler/invariants/check-row.ts';
import { Inspection, type Violation } from '../../src/scheduler/invariants/inspection.ts';
import { hashRow } from '../../src/scheduler/state/core/row-hash.ts';
import { encodeRow } from '../../src/scheduler/state/model/row-bytes.ts';
import { keys } from '../../src/scheduler/state/model/row-keys.ts';
import type { FireRow } from '../../src/scheduler/state/model/rows.ts';
import type { StateRow } from '../../src/scheduler/state/model/state-row.ts';
import type { StatusRow } from '../../src/scheduler/state/model/status-row.ts';
import { type Machine, makeJob } from './machine.ts';

/** Checks the invariants that must hold after every entry, and throws if any is violated. */
export function checkState(machine: Machine): void {
  const rows = machine.rows();
  checkHash(machine, rows);
  checkRows(rows.set(keys.meta, machine.state.meta));
  for (const row of rows.values()) if (row.type === 'job') checkFireHistory(machine, row.uid);
}

/** `rows` includes `meta`. */
export function checkRows(rows: ReadonlyMap<string, StateRow>): void {
  const lines = violationsIn(rows).map(({ key, problem }) => `${key} ${problem}`);
  if (lines.length > 0) assert.fail(lines.slice(0, 10).join('\n'));
}

export function violationsIn(rows: ReadonlyMap<string, StateRow>): Violation[] {
  const violations: Violation[] = [];
  const inspection = new Inspection(
    (key) => rows.get(key),
    (violation) => violations.push(violation),
  );
  for (const key of rows.keys()) checkRow(inspection, key);
  for (const [name, pair] of inspection.counters) inspection.settle(name, pair);
  return violations;
}

function checkHash(machine: Machine, rows: ReadonlyMap<string, StateRow>): void {
  let sum = 0;
  for (const [key, row] of rows) sum = (sum + hashRow(key, encodeRow(row))) >>> 0;
  assert.equal(machine.state.rowHash(), sum, 'the row hash is the sum over all rows');
}

/** Fire rows are merged and complete: each scheduled time is in exactly one row. */
function checkFireHistory(machine: Machine, uid: string): void {
  const fires = machine.fires(uid);
  const status = machine.status(uid);
  fires.forEach((row, position) => {
    const next = fires[position + 1];
    const hasSameOutcome =
      next?.outcome === row.outcome && next.reason === row.reason && next.generation === row.generation;
    const mustStaySeparate = next?.isMadeUp !== row.isMadeUp || next?.fills !== undefined || row.fills !== undefined;
    assert.equal(
      hasSameOutcome && !mustStaySeparate && row.outcome !== 'open',
      false,
      'adjacent rows with the same outcome are merged',
    );
  });
  const byGeneration = groupByGeneration(fires);
  for (const [generation, fires] of byGeneration) checkGeneration(machine, uid, generation, fires, status);
}

function groupByGeneration(fires: readonly FireRow[]): Map<number, FireRow[]> {
  const groups = new Map<number, FireRow[]>();
  for (const row of fires) groups.set(row.generation, [...(groups.get(row.generation) ?? []), row]);
  return groups;
}

function checkGeneration(machine: Machine, uid: string, generation: number, fires: FireRow[], status: StatusRow): void {
  const first = fires[0] as FireRow;
  const last = fires.at(-1) as FireRow;
  // Parent triggers cannot be checked against a schedule.
  if (fires.some(({ isTrigger }) => isTrigger === true)) return;
  const source = sourceOf(machine, uid, generation);
  const untilMs = generation === status.generation ? status.cursorMs : last.lastMs;
  if (hasLostCalendar(machine, source)) return;
  const { schedule, context } = machine.schedules.sourceOf(source, 0);
  const scheduled = countInstants(schedule, context, first.firstMs - 1, untilMs);
  const total = fires.reduce((sum, row) => sum + row.count, 0);
  assert.deepEqual(
    { count: total, firstMs: first.firstMs, lastMs: last.lastMs },
    scheduled,
    `generation ${generation} of ${uid} matches its schedule`,
  );
}

/** Times that a calendar has moved cannot be recomputed once that version of the calendar is gone. */
function hasLostCalendar({ state }: Machine, { exceptions }: ScheduledJob): boolean {
  if (exceptions?.movesTo === undefined) return false;
  return Object.entries(exceptions.calendars ?? {}).some(([name, version]) => {
    const newest = state.get(keys.record('calendar', name))?.value;
    return ![newest, ...(newest?.earlier ?? [])].some((retained) => retained?.version === version);
  });
}

function sourceOf(machine: Machine, uid: string, generation: number): ScheduledJob {
  const job = machine.job(uid);
  if (generation === job.generation) return job;
  const pastGeneration = machine.state.get(keys.generation(uid, generation));
  assert.ok(pastGeneration !== undefined, `generation ${generation} of ${uid} is kept while its fires are`);
  return { ...pastGeneration, job: makeJob({ schedule: pastGeneration.schedule }) };
}

/** Rows that belong to a job, by its uid. */
export function rowsOf(machine: Machine, uid: string): string[] {
  return [...machine.rows().keys()].filter((key) =>
    key.split('/').some((part) => part === uid || part.startsWith(`${uid}-`) || uidFromKey(part) === uid),
  );
}
