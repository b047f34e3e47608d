/** Searches through many runs, and counts and cancels one tenant's runs, while a job is due every second. */

import { BACKLOG_JOB, fill } from './backlog/fill.ts';
import { noopJob, putJob } from './bench-jobs.ts';
import { type Figure, type Target, target } from './figure.ts';
import { firesOf } from './fires.ts';
import { type BenchContext, pause } from './harness.ts';
import { callJson, HttpConnection } from './http-client.ts';

const BENCHMARK = 'search';
export const EVERY_SECOND_JOB = 'bench-every-second';
const FIRST_PROGRESS_LABEL = 'time to the first progress';
const GAP_LABEL = 'longest gap in the progress';
export const MISSED_LABEL = 'missed times of a job due every second';
export const LATENESS_LABEL = 'its lateness';
const LATE_LABEL = 'its starts more than 1 s late';
/** Lets the function host start before the search, and the last runs finish after it. */
const SETTLE_MS = 3_000;
const TENANTS = 10;
const TENANT = { job: BACKLOG_JOB, header: 'tenant=0' };

export const SEARCH_TARGETS: readonly Target[] = [
  ...[FIRST_PROGRESS_LABEL, GAP_LABEL].map((label) => target(BENCHMARK, label, 'maxMs', 'at most', 1_000)),
  ...[MISSED_LABEL, LATE_LABEL].map((label) => target(BENCHMARK, label, 'count', 'at most', 0)),
];

interface Scan {
  readonly label: string;
  readonly method: 'GET' | 'POST';
  readonly path: string;
  readonly query: Readonly<Record<string, string>>;
  readonly expected: number;
}

interface Step {
  readonly items?: readonly unknown[];
  readonly count?: number;
  readonly changed?: number;
  readonly next: string | null;
}

type Result = Omit<Figure, 'benchmark'>;

export async function search({ scale, progress, open }: BenchContext): Promise<Figure[]> {
  const system = await open();
  const [url = ''] = system.urls;
  let connection: HttpConnection | undefined;
  try {
    await fill(url, scale.searchedRuns, progress, TENANTS);
    connection = new HttpConnection(url);
    await putJob(connection, noopJob(EVERY_SECOND_JOB, '* * * * * *'));
    await pause(SETTLE_MS);
    progress.step(`search: ${scale.searchedRuns} runs`);
    const fromMs = 1_000 * Math.floor(Date.now() / 1_000);
    const results = await timeScans(connection, scale.searchedRuns);
    const toMs = 1_000 * Math.ceil(Date.now() / 1_000);
    await pause(SETTLE_MS);
    return [...results, ...(await measureScheduleDelay(connection, fromMs, toMs))].map((result) => ({
      benchmark: BENCHMARK,
      ...result,
    }));
  } finally {
    connection?.close();
    await system.close();
  }
}

async function timeScans(connection: HttpConnection, runs: number): Promise<readonly Result[]> {
  const expected = Math.ceil(runs / TENANTS);
  const count = { method: 'GET', path: '/v1/runs/count' } as const;
  const scans: readonly Scan[] = [
    { label: 'text search', method: 'GET', path: '/v1/search', query: { text: '"customer": 0' }, expected: 1 },
    { label: "count a tenant's runs", ...count, query: TENANT, expected },
    { label: "cancel a tenant's runs", method: 'POST', path: '/v1/runs/cancel', query: TENANT, expected },
    {
      label: 'count the remaining runs',
      ...count,
      query: { job: BACKLOG_JOB, phase: 'waiting' },
      expected: runs - expected,
    },
  ];
  const results: Result[] = [];
  const stepsMs: number[][] = [];
  for (const scan of scans) {
    const timesMs = await timeSteps(connection, scan);
    const measures = { maxMs: timesMs.reduce((sum, ms) => sum + ms), count: scan.expected };
    results.push({ label: scan.label, measures, note: `requests: ${timesMs.length}` });
    stepsMs.push(timesMs);
  }
  return [
    { label: FIRST_PROGRESS_LABEL, measures: { maxMs: Math.max(...stepsMs.map(([firstMs = 0]) => firstMs)) } },
    { label: GAP_LABEL, measures: { maxMs: Math.max(...stepsMs.flat()) } },
    ...results,
  ];
}

/** Follows a scan to its end, and returns the duration of each request. */
async function timeSteps(
  connection: HttpConnection,
  { label, method, path, query, expected }: Scan,
): Promise<number[]> {
  const timesMs: number[] = [];
  let found = 0;
  let step: Step | undefined;
  while (step?.next !== null) {
    const parameters = new URLSearchParams({ ...query, ...(step && { cursor: step.next }) });
    const requestedMs = performance.now();
    step = (await callJson(connection, { method, path: `${path}?${parameters}`, status: 200 })) as Step;
    timesMs.push(performance.now() - requestedMs);
    found += step.changed ?? step.count ?? step.items?.length ?? 0;
  }
  if (found !== expected) throw new Error(`${label}: expected ${expected} runs, got ${found}`);
  return timesMs;
}

/** A scheduled time that has not run counts as missed, whatever its outcome. */
export async function measureScheduleDelay(
  connection: HttpConnection,
  fromMs: number,
  toMs: number,
): Promise<readonly Result[]> {
  const due = 1 + (toMs - fromMs) / 1_000;
  const latenessMs = (await firesOf(connection, EVERY_SECOND_JOB, fromMs, toMs)).flatMap(
    (fire) => fire.lateness_ms ?? [],
  );
  return [
    { label: MISSED_LABEL, measures: { count: due - latenessMs.length }, note: `of ${due}` },
    { label: LATE_LABEL, measures: { count: latenessMs.filter((ms) => ms > 1_000).length } },
    { label: LATENESS_LABEL, measures: { maxMs: Math.max(0, ...latenessMs) } },
  ];
}
