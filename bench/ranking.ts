/** Ranks many jobs that each have a year of statistics, and checks that the server stays responsive meanwhile. */

import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { JobRanking } from '../src/api/statistics/schemas.ts';
import { DAY_MS } from '../src/base/time-units.ts';
import { type DayStatistics, dayOf } from '../src/jobs/statistics.ts';
import { encodeRow } from '../src/scheduler/state/model/row-bytes.ts';
import { keys } from '../src/scheduler/state/model/row-keys.ts';
import { encodeDays, pageOf, storedDay } from '../src/scheduler/state/model/statistics-rows.ts';
import { busyDays } from '../test/helpers/year-of-statistics.ts';
import { echoJob, putJob } from './bench-jobs.ts';
import { type Figure, type Target, target } from './figure.ts';
import { type BenchContext, type NodeProcess, pause, watchCosts } from './harness.ts';
import { callJson, HttpConnection } from './http-client.ts';
import { type ClonePast, writeManyJobs } from './jobs/many-jobs.ts';
import { startNode } from './node.ts';

const BENCHMARK = 'ranking';
const ORIGINAL = 'bench-original';
const DAYS = 365;
const REPEATS = 3;
const PROBE_GAP_MS = 2;
const STALL_LABEL = 'a liveness probe during the rankings';
/** The CLI's page size. */
const QUERIES = {
  'a year, by success rate': 'since=364d&_end=1000',
  'half a year, by change': 'since=181d&_sort=change&_end=1000',
  '30 days, by duration': 'since=30d&_sort=duration&_end=1000',
};

export const RANKING_TARGETS: readonly Target[] = [
  ...Object.keys(QUERIES).map((label) => target(BENCHMARK, label, 'maxMs', 'at most', 2_000)),
  target(BENCHMARK, STALL_LABEL, 'maxMs', 'at most', 100),
];

export async function ranking({ scale, progress }: BenchContext): Promise<Figure[]> {
  const directory = await mkdtemp(join(tmpdir(), 'carillon-bench-ranking-'));
  try {
    progress.step(`ranking: writing ${scale.listJobs} jobs with ${DAYS} days each`);
    await withNode(directory, (connection) => putJob(connection, echoJob(ORIGINAL)));
    await writeManyJobs([directory], ORIGINAL, scale.listJobs, yearOf);
    progress.step('ranking: measuring');
    return await withNode(directory, (...node) => measure(scale.listJobs, ...node));
  } finally {
    await rm(directory, { recursive: true, force: true, maxRetries: 5 });
  }
}

async function withNode<Result>(
  directory: string,
  use: (first: HttpConnection, second: HttpConnection, node: NodeProcess) => Promise<Result>,
): Promise<Result> {
  const node = await startNode({ directory });
  const [url = ''] = node.urls;
  const connections = [new HttpConnection(url), new HttpConnection(url)] as const;
  try {
    return await use(...connections, node);
  } finally {
    for (const connection of connections) connection.close();
    await node.close();
  }
}

function yearOf(uid: string, number: number): ClonePast {
  const days = busyDays(dayOf(Date.now()), DAYS, number);
  const openDay = storedDay(days.pop() as DayStatistics);
  const pages = [...new Set(days.map(({ day }) => pageOf(day)))];
  const textOf = (page: number): string =>
    encodeDays(
      page,
      days.filter(({ day }) => pageOf(day) === page),
    );
  const begin = { atMs: (days[0]?.day ?? 0) * DAY_MS, reason: 'created' } as const;
  return {
    status: { openDay, statisticsPages: pages, restoredStatistics: begin },
    rows: pages.map((page) => ({
      key: keys.statistics(uid, page),
      value: encodeRow({ type: 'statistics', days: textOf(page) }),
    })),
  };
}

async function measure(
  jobs: number,
  connection: HttpConnection,
  probe: HttpConnection,
  node: NodeProcess,
): Promise<Figure[]> {
  // Waits for the job index, which a server loads when it starts.
  await callJson(connection, { method: 'GET', path: '/v1/jobs?q=none', status: 200 });
  const figures: Figure[] = [];
  let probeMs = 0;
  for (const [label, query] of Object.entries(QUERIES)) {
    const costs = watchCosts(node);
    let maxMs = 0;
    for (let round = 0; round < REPEATS; round += 1) {
      let isRanking = true;
      const ranked = timeRanking(connection, query, jobs).finally(() => {
        isRanking = false;
      });
      const [tookMs, longestMs] = await Promise.all([ranked, longestProbeMs(probe, () => isRanking)]);
      [maxMs, probeMs] = [Math.max(maxMs, tookMs), Math.max(probeMs, longestMs)];
    }
    const measures = { maxMs, count: REPEATS, ...costs(REPEATS) };
    figures.push({ benchmark: BENCHMARK, label, measures, note: `${jobs} jobs` });
  }
  return [...figures, { benchmark: BENCHMARK, label: STALL_LABEL, measures: { maxMs: probeMs } }];
}

async function timeRanking(connection: HttpConnection, query: string, jobs: number): Promise<number> {
  const startedMs = performance.now();
  const path = `/v1/stats/jobs?${query}`;
  const { total, items } = (await callJson(connection, { method: 'GET', path, status: 200 })) as JobRanking;
  const tookMs = performance.now() - startedMs;
  if (total !== jobs + 1 || !items[0]?.runs) throw new Error(`${path}: expected ${jobs} jobs with statistics`);
  return tookMs;
}

async function longestProbeMs(connection: HttpConnection, isWanted: () => boolean): Promise<number> {
  let longestMs = 0;
  while (isWanted()) {
    const startedMs = performance.now();
    await connection.call('GET', '/livez');
    longestMs = Math.max(longestMs, performance.now() - startedMs);
    await pause(PROBE_GAP_MS);
  }
  return longestMs;
}
