/** Restarts a node with many runs, and measures the delay of a job that is due every second until the scrub has finished. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fill } from './backlog/fill.ts';
import { noopJob, putJob } from './bench-jobs.ts';
import { type Figure, type Target, target } from './figure.ts';
import { type BenchContext, type NodeProcess, pause } from './harness.ts';
import { HttpConnection } from './http-client.ts';
import { EVERY_SECOND_JOB, LATENESS_LABEL, MISSED_LABEL, measureScheduleDelay } from './search.ts';

const BENCHMARK = 'scrub';
const SCRUB_MS_MAX = 3_600_000;
/** Lets the last run finish. */
const SETTLE_MS = 2_000;

export const SCRUB_TARGETS: readonly Target[] = [
  target(BENCHMARK, LATENESS_LABEL, 'maxMs', 'at most', 100),
  target(BENCHMARK, MISSED_LABEL, 'count', 'at most', 0),
];

export async function scrub({ scale, progress, startNode }: BenchContext): Promise<Figure[]> {
  if (startNode === null) return [];
  const directory = await mkdtemp(join(tmpdir(), 'carillon-bench-scrub-'));
  try {
    const empty = await startNode({ directory });
    await fill(empty.urls[0] ?? '', scale.searchedRuns, progress).finally(() => empty.close());
    progress.step(`scrub: ${scale.searchedRuns} runs`);
    const node = await startNode({ directory });
    const results = await measure(node).finally(() => node.close());
    return results.map((result) => ({ benchmark: BENCHMARK, ...result }));
  } finally {
    await rm(directory, { recursive: true, force: true, maxRetries: 5 });
  }
}

async function measure({ urls: [url = ''], firstResponseMs }: NodeProcess): Promise<Omit<Figure, 'benchmark'>[]> {
  let connection = new HttpConnection(url);
  try {
    await putJob(connection, { ...noopJob(EVERY_SECOND_JOB, '* * * * * *'), keep_runs: SCRUB_MS_MAX / 1_000 });
    // A scrub outlasts the server's keep-alive timeout.
    connection.close();
    const scrubMs = await untilScrubbed(url);
    connection = new HttpConnection(url);
    const toMs = 1_000 * Math.floor(Date.now() / 1_000);
    await pause(SETTLE_MS);
    return [
      { label: 'start', measures: { maxMs: firstResponseMs } },
      { label: 'scrub', measures: { maxMs: scrubMs } },
      ...(await measureScheduleDelay(connection, toMs - 1_000 * Math.ceil(scrubMs / 1_000), toMs)),
    ];
  } finally {
    connection.close();
  }
}

/** Returns the scrub's duration. Polls between the scheduled times, so as not to delay them. */
async function untilScrubbed(url: string): Promise<number> {
  for (const endMs = performance.now() + SCRUB_MS_MAX; performance.now() < endMs;) {
    await pause(1_500 - (Date.now() % 1_000));
    const metrics = await (await fetch(`${url}/metrics`)).text();
    if (/^carillon_state_scrubs_total\{.*"intact".* [1-9]/m.test(metrics))
      return 1_000 * Number(/^carillon_state_scrub_seconds\S* (.+)/m.exec(metrics)?.[1]);
  }
  throw new Error('the scrub did not finish');
}
