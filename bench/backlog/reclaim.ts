/** Measures how soon one server frees the disk space of a deleted backlog, and how another job fares meanwhile. */
import { randomBytes } from 'node:crypto';
import { mkdtemp, readdir, rm, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Connection, connect } from '../../src/client/connect.ts';
import { startCluster } from '../cluster.ts';
import { type Figure, type Target, target } from '../figure.ts';
import { type BenchContext, pause } from '../harness.ts';
import { Latencies } from '../latencies.ts';
import { BACKLOG_JOB } from './fill.ts';
import { OtherJob } from './load.ts';

const BACKLOG_BYTES = 1e9;
const PAYLOAD_BYTES = 10_000;
const RUNS_PER_REQUEST = 100;
const WAIT_MS_MAX = 150_000;
const POLL_MS = 250;
const FREED = 'deleting a 1 GB backlog until at most 100 MB are in use';

export const RECLAIM_TARGETS: readonly Target[] = [target('reclaim', FREED, 'maxMs', 'at most', 120_000)];

export async function reclaim({ progress }: BenchContext): Promise<Figure[]> {
  const dataDirectory = await mkdtemp(join(tmpdir(), 'carillon-bench-reclaim-'));
  const system = await startCluster({ servers: 1, agents: 0, dataDirectory });
  try {
    const carillon = await connect(system.urls[0] ?? '', { note: () => {} });
    progress.step('reclaim: fill');
    await fill(carillon);
    progress.step('reclaim: delete');
    return await measureDeletion(carillon, dataDirectory).finally(() => carillon.close());
  } finally {
    await system.close();
    await rm(dataDirectory, { recursive: true, force: true, maxRetries: 5 });
  }
}

async function fill(carillon: Connection): Promise<void> {
  await carillon.put({ name: BACKLOG_JOB, schedule: '@manually', executor: 'worker', max_backlog: 10_000_000 });
  for (let bytes = 0; bytes < BACKLOG_BYTES; bytes += RUNS_PER_REQUEST * PAYLOAD_BYTES) {
    // Random, so that LevelDB cannot compress it.
    const runs = Array.from({ length: RUNS_PER_REQUEST }, () => ({
      payload: randomBytes(0.75 * PAYLOAD_BYTES).toString('base64'),
    }));
    const response = await carillon.call('run-many', { name: BACKLOG_JOB, body: { runs } });
    if (response.runs.some(({ problem }) => problem !== undefined)) throw new Error('a run was rejected');
  }
}

async function measureDeletion(carillon: Connection, directory: string): Promise<Figure[]> {
  const other = await OtherJob.open(carillon);
  const latencies = new Latencies();
  const beforeBytes = await sizeOf(directory);
  const startMs = performance.now();
  await carillon.call('delete', { name: BACKLOG_JOB });
  let bytes = beforeBytes;
  while (bytes > BACKLOG_BYTES / 10 && performance.now() - startMs < WAIT_MS_MAX) {
    latencies.add(await other.timeStart(1, () => carillon.start(OtherJob.NAME, { payload: 1 })));
    await pause(POLL_MS);
    bytes = await sizeOf(directory);
  }
  const { p50Ms, p99Ms, maxMs } = latencies.measures();
  return [
    {
      benchmark: 'reclaim',
      label: FREED,
      measures: { maxMs: performance.now() - startMs, diskMegabytes: bytes / 1e6 },
      note: `${Math.round(beforeBytes / 1e6)} MB before, with the log`,
      isFailure: bytes > BACKLOG_BYTES / 10,
    },
    { benchmark: 'reclaim', label: "another job's start meanwhile", measures: { p50Ms, p99Ms, maxMs } },
  ];
}

async function sizeOf(directory: string): Promise<number> {
  let bytes = 0;
  // Files are deleted during the scan.
  for (const file of await readdir(directory, { recursive: true }))
    bytes += (await stat(join(directory, file)).catch(() => null))?.size ?? 0;
  return bytes;
}
