/** The values of a run that selectors compare and counts group by, so that the two always agree. */

import { partsOfRun } from '../../jobs/ids.ts';
import { isProblem } from '../../jobs/run.ts';
import { unescapeKey } from '../../jobs/runs/repeat-key.ts';
import { ATTRIBUTE_NAMES, mapAttributes } from '../../jobs/runs/run-attributes.ts';
import { isInPeriod, matchesEitherKey } from '../../jobs/runs/run-matching.ts';
import { errorGroupOf } from '../../scheduler/state/failures/error-groups.ts';
import type { FailureRow } from '../../scheduler/state/model/failure-rows.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import type { AttemptRow } from '../../scheduler/state/model/rows.ts';
import { attemptOf } from '../../scheduler/state/model/run-lookup.ts';
import { hasEnded, type RunRow, stateOf } from '../../scheduler/state/model/run-row.ts';
import type { IndexSource } from '../../scheduler/state/model/sorted-index.ts';
import type { RowLookup } from '../../scheduler/state/model/state-row.ts';
import { repairOf } from './repair-view.ts';
import type { RunSelector } from './selector.ts';

/** Masks the secrets that the caller may not read. */
export interface Visibility {
  readonly payload: (row: RunRow) => string | undefined;
  readonly header: (name: string, value: string) => string;
  readonly result: (json: string) => string;
}

/** The fields that a selector compares for equality, without reading further rows. */
export const ROW_VALUES = {
  ...mapAttributes((_attribute, name) => (row: RunRow) => row.options?.[name]),
  key: keyOf,
  concurrency_key: (row: RunRow) => row.line,
  schedule_key: (row: RunRow) => row.schedule,
  batch: (row: RunRow) => row.batch,
} as const;

const ROW_FIELDS = ['key', 'concurrency_key', 'schedule_key', 'batch'] as const;

/** Tests all fields but the text and those of the job. Those that read further rows come last. */
export function matchesRun(source: IndexSource, row: RunRow, selector: RunSelector, visible: Visibility): boolean {
  const { run, states, phases, due, eitherKey, header, node, group } = selector;
  return (
    row.isDeleted === undefined &&
    (run === undefined || row.id === run) &&
    (states === undefined || states.includes(stateOf(row))) &&
    (phases === undefined || phases.includes(row.phase)) &&
    matchesPeriod(row, selector) &&
    (due === undefined || isInPeriod(dueMsOf(row), due)) &&
    ATTRIBUTE_NAMES.every((name) => selector[name]?.includes(row.options?.[name] ?? '') !== false) &&
    ROW_FIELDS.every((field) => selector[field] === undefined || selector[field] === ROW_VALUES[field](row)) &&
    matchesEitherKey(eitherKey, row.key, row.line) &&
    (header === undefined || headerOf(row, header[0], visible) === header[1]) &&
    (node === undefined || attemptsOf(source, row).some(({ nodeName }) => nodeName === node)) &&
    (group === undefined || errorGroupIdOf(source, row) === group) &&
    (selector.owedOnly?.includes(row.phase) !== true || isOwed(source, row))
  );
}

function matchesPeriod(row: RunRow, { periodOf, sinceMs = -Infinity, untilMs = Infinity }: RunSelector): boolean {
  const toMs = periodOf === undefined ? timeOf(row) : (row.finishedMs ?? Infinity);
  return toMs >= sinceMs && (periodOf === 'overlap' ? row.createdMs : toMs) <= untilMs;
}

/** Only the latest run of a unit of work is its open failure. */
export function isOwed(source: IndexSource, row: RunRow): boolean {
  if ((row.retriedAs ?? row.supersededBy) !== undefined) return false;
  const { state, run } = repairOf(source, row);
  return run === row.id && (state === 'owed' || keptFailureOf(source, row) !== undefined);
}

export function timeOf({ finishedMs, createdMs }: RunRow): number {
  return finishedMs ?? createdMs;
}

/** The end of the run's backoff or delay. A run without either is due when it is created. */
export function dueMsOf(row: RunRow): number {
  return row.phase === 'retrying' ? row.wait.fromMs : (row.beginsMs ?? row.linedUpMs ?? row.createdMs);
}

export function keyOf({ key }: RunRow): string | undefined {
  return key && unescapeKey(key);
}

/** `name` must be in lower case. */
export function headerOf({ options }: RunRow, name: string, visible: Visibility): string | undefined {
  const headers = options?.headers;
  for (const own in headers) if (own.toLowerCase() === name) return visible.header(own, headers[own] as string);
  return undefined;
}

export function attemptsOf(source: RowLookup, row: RunRow): readonly AttemptRow[] {
  const attempts: AttemptRow[] = [];
  for (let ordinal = 0; ordinal < row.targets; ordinal += 1)
    for (let number = 1; number <= row.attempts; number += 1) {
      const attempt = attemptOf(source, row, ordinal, number);
      if (attempt === undefined) break;
      attempts.push(attempt);
    }
  return attempts;
}

/** Undefined unless the run waits to be retried or discarded. */
export function keptFailureOf(source: RowLookup, { id, failure }: RunRow): FailureRow | undefined {
  const row = failure === undefined ? undefined : source.get(keys.failure(partsOfRun(id)[0], failure));
  return row?.isPurged === true ? undefined : row;
}

/** Failed and missed runs have an error group, and so do kept failures and runs between attempts. */
export function errorGroupIdOf(source: RowLookup, row: RunRow): string | undefined {
  const isBetweenAttempts = row.phase === 'retrying' || (row.phase === 'waiting' && row.hasStarted === true);
  if (!(hasEnded(row) ? isProblem(row.phase) : isBetweenAttempts)) return keptFailureOf(source, row)?.group;
  // The stored group is coarser if the job has very many.
  return keptFailureOf(source, row)?.group ?? errorGroupOf(source, row).group;
}
