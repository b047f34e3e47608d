/** Finds runs through the scan and the run list, and compares both with a read of every run. */
import assert from 'node:assert/strict';
import { listRuns, type RunFilter } from '../../../src/api/runs/list-runs.ts';
import { matchesRun, type Visibility } from '../../../src/api/runs/run-fields.ts';
import type { ScanCursor } from '../../../src/api/runs/scan-cursor.ts';
import { readRunsQuery } from '../../../src/api/selection/list-by-time.ts';
import { readSelector } from '../../../src/api/selection/scan.ts';
import { type Match, type ScanQuery, ScanStep } from '../../../src/api/selection/scan-step.ts';
import type { DiskReader } from '../../../src/api/state/disk-reader.ts';
import { RUN_PHASES } from '../../../src/jobs/run.ts';
import { UTC } from '../../../src/jobs/schedule/time/zone.ts';
import { decodeRow } from '../../../src/scheduler/state/model/row-bytes.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import type { JobRow } from '../../../src/scheduler/state/model/rows.ts';
import type { RunRow } from '../../../src/scheduler/state/model/run-row.ts';

const CLOCK = { nowMs: 0, zone: UTC };
const visible: Visibility = { payload: () => undefined, header: (_name, value) => value, result: (json) => json };

interface ScanOptions extends Pick<ScanQuery, 'order'> {
  readonly limit?: number;
  /** A step has 10 ms. */
  readonly monotonic?: () => number;
}

/** Returns the IDs that each step finds. */
export async function scanSteps(
  reader: DiskReader,
  rows: readonly JobRow[],
  phase: string,
  { limit = 100, order = 'newest', monotonic = () => 0 }: ScanOptions = {},
): Promise<string[][]> {
  const sources = { reader, clock: { monotonic }, readOutput: async () => undefined };
  const jobs = rows.map(({ uid, job }) => ({ ...job, uid }));
  const query = { selector: readSelector({ phase }, CLOCK), visible, nowMs: 0, timeoutMs: 10, order };
  const steps: string[][] = [];
  for (let cursor: ScanCursor | null = null; steps.length === 0 || cursor !== null;) {
    const ids: string[] = [];
    const visit = ({ row }: Match): boolean => ids.push(row.id) < limit;
    const step: ScanStep = new ScanStep(sources, { ...query, cursor, visit });
    cursor = (await step.run(jobs)).next;
    steps.push(ids);
  }
  return steps;
}

export function failureFilter(job: string): RunFilter {
  return readRunsQuery({ query: { job, state: 'failed,partially-failed,missed,cancelled' } }, CLOCK);
}

/** Checks all jobs, and returns the number of matches that it has compared. */
export async function compareWithFullReads(reader: DiskReader): Promise<number> {
  const jobs: JobRow[] = [];
  await reader.each('job', (row) => jobs.push(row));
  let matches = 0;
  for (const job of jobs) {
    const rows = await reader.page(keys.run(job.uid, ''), keys.run(job.uid, '~'), 100_000);
    const runs = rows.map(({ value }) => decodeRow<RunRow>(value));
    // Only a range has the deleted runs that a purge has yet to reach.
    if (reader.get(keys.purge(job.uid)) === undefined) matches += await compareScans(reader, job, runs);
    const middleMs = runs[runs.length >> 1]?.finishedMs ?? undefined;
    const filter = failureFilter(job.job.name);
    for (const period of [{}, { sinceMs: middleMs }, { untilMs: middleMs }])
      await compareLists(reader, { ...filter, selector: { ...filter.selector, ...period }, limit: 7 });
  }
  return matches;
}

async function compareScans(reader: DiskReader, job: JobRow, runs: readonly RunRow[]): Promise<number> {
  let matches = 0;
  for (const phase of [
    'owed',
    'failed',
    'cancelled,missed',
    'owed,active',
    'failed,retrying',
    'owed,waiting,delayed',
    'owed,running',
  ]) {
    const selector = readSelector({ phase }, CLOCK);
    const expected = runs.filter((run) => matchesRun(reader, run, selector, visible)).map(({ id }) => id);
    assert.deepEqual((await scanSteps(reader, [job], phase, { order: 'oldest' })).flat(), expected);
    assert.deepEqual((await scanSteps(reader, [job], phase, { limit: 7 })).flat(), expected.toReversed());
    matches += expected.length;
  }
  return matches;
}

/** A list that also asks for successes reads every run. */
async function compareLists(reader: DiskReader, filter: RunFilter): Promise<void> {
  const states = ['succeeded' as const, ...(filter.selector.states ?? [])];
  const phases = RUN_PHASES.filter((phase) => phase !== 'succeeded');
  const full = await listRuns(reader, { ...filter, selector: { ...filter.selector, states, phases } });
  const page = await listRuns(reader, filter);
  assert.deepEqual([page?.items, page?.next], [full?.items, full?.next]);
  if (page?.next) await compareLists(reader, { ...filter, cursor: page.next });
}
