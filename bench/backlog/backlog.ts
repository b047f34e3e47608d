/** Measures the cost of one job's backlog to three servers and to other jobs. See `../README.md` for the method. */
import { cp, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Connection, connect } from '../../src/client/connect.ts';
import { noopJob, putJob } from '../bench-jobs.ts';
import { startCluster } from '../cluster.ts';
import type { Figure } from '../figure.ts';
import { firesOf } from '../fires.ts';
import { type BenchContext, pause, type SystemUnderTest, watchCosts } from '../harness.ts';
import { expectStatus, HttpConnection } from '../http-client.ts';
import { Latencies } from '../latencies.ts';
import { findLeader } from '../leader.ts';
import { anonymousBytes, type MeasuredProcess, peakResidentBytes } from '../processes.ts';
import { enqueue, filledCluster, SERVERS } from './fill.ts';
import { OtherJob, type Pace, whileDraining } from './load.ts';

const FULL_SPEED: Pace = { slots: 32, handlerMs: 0, runsPerRequest: 500 };
const SLOW_PACE: Pace = { slots: 8, handlerMs: 200, runsPerRequest: 4 };
/** CPU time per run is measured this many times longer than a latency, to include LevelDB's compactions. */
const DRAIN_FACTOR = 4;
const RUN_MANY_RUNS = 10;
export const EVERY_SECOND_JOB = 'every-second';
const START_MS_MAX = 600_000;
const PROBE_MS = 50;
const FAILOVER_MS_MAX = 30_000;
const AFTER_FAILOVER_MS = 5_000;

type Measurement = Omit<Figure, 'benchmark'> & {
  /** The measure to compare with the baseline. */
  readonly compared?: 'nodeCpuUs' | 'p50Ms';
};

export async function backlog(context: BenchContext): Promise<Figure[]> {
  const { scale, progress } = context;
  const scratch = await mkdtemp(join(tmpdir(), 'carillon-bench-backlog-'));
  try {
    const directoriesBySize = new Map<number, string>();
    for (const size of [0, ...scale.backlogs])
      directoriesBySize.set(size, await filledCluster(scale.preparedDirectory ?? scratch, size, progress));
    if (scale.isFillOnly) return [];
    const figures: Figure[] = [];
    let baseline: readonly Measurement[] | undefined;
    for (const [size, directory] of directoriesBySize) {
      const copy = join(scratch, 'copy');
      await cp(directory, copy, { recursive: true });
      const name = `${size.toLocaleString('en')} waiting`;
      const measurements = await measureCluster(context, copy, name);
      await rm(copy, { recursive: true, maxRetries: 5 });
      baseline ??= measurements;
      for (const [index, { label, measures, compared, ...note }] of measurements.entries()) {
        const ratio = compared && (measures[compared] ?? Number.NaN) / (baseline[index]?.measures[compared] ?? 0);
        const measuresWithRatio = { ...measures, ...(ratio === undefined ? {} : { ratio }) };
        figures.push({ benchmark: 'backlog', label: `${name}: ${label}`, measures: measuresWithRatio, ...note });
      }
    }
    return figures;
  } finally {
    await rm(scratch, { recursive: true, force: true, maxRetries: 5 });
  }
}

async function measureCluster(context: BenchContext, dataDirectory: string, name: string): Promise<Measurement[]> {
  const { scale, progress } = context;
  const step = (text: string): void => progress.step(`backlog: ${name}, ${text}`);
  step('start');
  const system = await startCluster({ servers: SERVERS, agents: 0, dataDirectory, startMsMax: START_MS_MAX });
  try {
    // Clients use a follower, which survives the failover.
    const leader = await findLeader(system);
    const url = system.urls.find((other) => other !== leader.url) ?? '';
    const carillon = await connect(url, { note: () => {} });
    const other = await OtherJob.open(carillon);
    await withConnection(url, (connection) => putJob(connection, noopJob(EVERY_SECOND_JOB, '* * * * * *')));
    const tickingSinceMs = Date.now();
    const drain = (seconds: number) => whileDraining(carillon, FULL_SPEED, () => pause(seconds * 1_000));

    step('warm-up');
    await drain(scale.warmUpSeconds);
    step('CPU time per run');
    const [costs, startedAtMs] = [watchCosts(system), performance.now()];
    const { runs } = await drain(scale.seconds * DRAIN_FACTOR);
    const cost = { perSecond: (1_000 * runs) / (performance.now() - startedAtMs), count: runs, ...costs(runs) };

    const { result } = await whileDraining(carillon, SLOW_PACE, async () => {
      step('latencies');
      const latencies = await measureLatencies(carillon, other, url, scale.seconds);
      step('failover');
      return [...latencies, ...(await measureFailover(system, other, url))];
    });
    const missed = await withConnection(url, (connection) => countMissed(connection, tickingSinceMs));
    await carillon.close();
    return [{ label: 'CPU time per run', measures: cost, compared: 'nodeCpuUs' }, ...result, missed];
  } finally {
    await system.close();
  }
}

async function measureLatencies(
  carillon: Connection,
  other: OtherJob,
  url: string,
  seconds: number,
): Promise<Measurement[]> {
  const repeat = async (label: string, timeOnce: () => Promise<number>): Promise<Measurement> => {
    // The first third is a warm-up.
    for (const endMs = performance.now() + seconds * 500; performance.now() < endMs;) await timeOnce();
    const latencies = new Latencies();
    for (const endMs = performance.now() + seconds * 1_000; performance.now() < endMs;) latencies.add(await timeOnce());
    const { p50Ms, p99Ms, maxMs } = latencies.measures();
    return { label, measures: { p50Ms, p99Ms, maxMs, count: latencies.count }, compared: 'p50Ms' };
  };
  return [
    await repeat("another job's start", () => other.timeStart(1, () => carillon.start(OtherJob.NAME, { payload: 1 }))),
    await repeat("another job's start by run-many", () =>
      other.timeStart(RUN_MANY_RUNS, () => enqueue(carillon, OtherJob.NAME, RUN_MANY_RUNS)),
    ),
    await withConnection(url, (connection) => repeat('job list', () => timeJobList(connection))),
  ];
}

async function timeJobList(connection: HttpConnection): Promise<number> {
  const startedAtMs = performance.now();
  for (const path of ['/v1/jobs', '/v1/runs?state=running'])
    expectStatus(await connection.call('GET', path), 200, path);
  return performance.now() - startedAtMs;
}

/** Also reports memory, since the leader's must be read before the kill and its successor's after it. */
async function measureFailover(system: SystemUnderTest, other: OtherJob, url: string): Promise<Measurement[]> {
  const leader = await findLeader(system);
  if (leader.url === url) throw new Error('the leader has changed during the measurement');
  const leaderMemory = memoryOf(leader);
  const maxMs = await other.timeStart(1, () => {
    system.children?.kill(leader.name);
    return enqueueUntilAccepted(url);
  });
  await pause(AFTER_FAILOVER_MS);
  const servers = system.processes.filter((server) => server.url !== undefined);
  return [
    { label: "kill -9 of the leader to another job's start", measures: { maxMs } },
    ...servers.map((server) => (server === leader ? leaderMemory : memoryOf(server))),
  ];
}

/** Requests overlap, so that the result does not depend on a client's timeout or backoff. */
async function enqueueUntilAccepted(url: string): Promise<void> {
  let isAccepted = false;
  const probe = async (connection: HttpConnection): Promise<void> => {
    const { status } = await connection.call('POST', `/v1/jobs/${OtherJob.NAME}/run?wait=false`);
    isAccepted ||= status === 202;
  };
  for (const endMs = performance.now() + FAILOVER_MS_MAX; !isAccepted; await pause(PROBE_MS)) {
    if (performance.now() > endMs) throw new Error('no run was accepted after the leader was killed');
    withConnection(url, probe).catch(() => {});
  }
}

function memoryOf({ name, pid }: MeasuredProcess): Measurement {
  const note = `${Math.round(anonymousBytes(pid) / 1e6)} MB without mapped files at the end`;
  return { label: `peak resident, ${name}`, measures: { megabytes: peakResidentBytes(pid) / 1e6 }, note };
}

export async function countMissed(connection: HttpConnection, sinceMs: number): Promise<Measurement> {
  const [first, last] = [Math.ceil(sinceMs / 1_000), Math.floor(Date.now() / 1_000) - 2];
  const fires = await firesOf(connection, EVERY_SECOND_JOB, first * 1_000, last * 1_000);
  const started = fires.filter(({ outcome }) => outcome === 'ran' || outcome === 'open');
  const due = last - first + 1;
  const count = due - started.reduce((sum, fire) => sum + (fire.count ?? 1), 0);
  return { label: 'missed times of a job due every second', measures: { count }, note: `of ${due}` };
}

export async function withConnection<Result>(
  url: string,
  use: (connection: HttpConnection) => Promise<Result>,
): Promise<Result> {
  const connection = new HttpConnection(url);
  return use(connection).finally(() => connection.close());
}
