/**
 * Checks the invariants of a backup's state (`scheduler/invariants`), and measures its rows. Rows and counters are kept
 * in temporary storage, so memory does not grow with the state.
 *
 *   backup ──converted, if in data format 1──► storage ──each row──► violations, counters and sizes
 */
import { checkRow } from '../../scheduler/invariants/check-row.ts';
import { Inspection, type Violation } from '../../scheduler/invariants/inspection.ts';
import { HASH_KEY } from '../../scheduler/state/core/overlay.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import type { Storage } from '../../store/storage.ts';
import type { BackupItem } from '../backup-format.ts';
import { loadRows } from './load-rows.ts';
import { cachedRows, pagesOf, StoredTotals } from './scratch.ts';
import { type Usage, UsageMeter } from './usage.ts';

export interface Verification extends Usage {
  /** False for a jobs-only backup, which has no indexes or runs to compare. */
  readonly isChecked: boolean;
  readonly violationCount: number;
  /** The first `VIOLATIONS_MAX`. */
  readonly violations: readonly Violation[];
}

export interface VerifyOptions {
  /** Opens an empty storage, which the caller closes and removes. */
  readonly openStorage: (name: string) => Promise<Storage>;
  /** How many of the largest jobs to report. */
  readonly jobsMax: number;
  /** How many counters stay in memory. */
  readonly countersMax?: number;
}

const VIOLATIONS_MAX = 100;
const COUNTERS_MAX = 10_000;

export async function verifyBackup(
  items: AsyncIterable<readonly BackupItem[]>,
  { openStorage, jobsMax, countersMax = COUNTERS_MAX }: VerifyOptions,
): Promise<Verification> {
  const violations: Violation[] = [];
  let violationCount = 0;
  const report = (violation: Violation): void => {
    violationCount += 1;
    if (violations.length < VIOLATIONS_MAX) violations.push(violation);
  };
  const rows = await openStorage('rows');
  const isChecked = !(await loadRows(items, rows, report)).isJobsOnly;
  const inspection = new Inspection(cachedRows(rows), report);
  const meter = new UsageMeter();
  const counters = new StoredTotals(inspection.counters, await openStorage('counters'));
  const sizes = new StoredTotals(meter.byJob, await openStorage('sizes'));
  if (rows.get(keys.meta) === undefined) report({ key: keys.meta, problem: 'is missing' });
  for await (const page of pagesOf(rows))
    for (const { key, value } of page) {
      if (key === HASH_KEY) continue;
      meter.add(key, value.length);
      if (isChecked) checkRow(inspection, key);
      if (inspection.counters.size > countersMax) await counters.spill();
      if (meter.byJob.size > countersMax) await sizes.spill();
    }
  for await (const [name, pair] of counters.all()) inspection.settle(name, pair);
  return { isChecked, violationCount, violations, ...(await meter.usage(sizes.all(), inspection, jobsMax)) };
}
