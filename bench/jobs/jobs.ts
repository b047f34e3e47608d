/**
 * Measures the cost of 10,000, 150,000 and 1,000,000 stored jobs that are not due, on three servers and an agent:
 * a restart, memory, the idle leader's work, saving more jobs, a burst of 10,000 due jobs, and failover.
 */
import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { type BenchJob, noopJob } from '../bench-jobs.ts';
import { startCluster, untilClusterReady } from '../cluster.ts';
import type { Figure } from '../figure.ts';
import { putFile } from '../file.ts';
import { type BenchContext, pause, type SystemUnderTest, warmUp, watchCosts } from '../harness.ts';
import { findLeader } from '../leader.ts';
import { type MeasuredProcess, processTree, treeUsage } from '../processes.ts';
import { expectSuccess } from '../run-and-wait.ts';
import { writeManyJobs } from './many-jobs.ts';
import { TICK_JOB, timeRestart, ZONE_VERSION_MS } from './restart.ts';
import { type StateReads, TEMPORARY_SUFFIX } from './state-reads.ts';

const CLUSTER_SIZE = { servers: 3, agents: 1 };
const TEMPLATE_JOB = 'original';
const HOOK = fileURLToPath(new URL('./state-hook.js', import.meta.url));
const IDLE_ROWS_MAX = 500;
const IDLE_WINDOW_MS = 2_000;
const LOAD_MS_MAX = 180_000;
/** Covers two of the leader's sweeps. */
const IDLE_SECONDS = 10;
const FIRE_MS_MAX = 60_000;
const HOOK_FLUSH_MS = 600;
/** Leaves time to save the probe jobs before the leader is killed. */
const KILL_AFTER_MS = 10_000;
/** Interval between the probe jobs' scheduled times. */
const STEP_MS = 100;
const STEPS = 100;
/** The maximum delay that counts as on time. */
const ON_TIME_MS = 100;

export async function jobs(context: BenchContext): Promise<Figure[]> {
  const figures: Figure[] = [];
  for (const count of context.scale.jobCounts) figures.push(...(await measure(context, count)));
  return figures;
}

async function measure(context: BenchContext, count: number): Promise<Figure[]> {
  const { scale, progress } = context;
  const [stored, burstSize] = [count, scale.jobsAtOnce].map((jobs) => jobs.toLocaleString('en'));
  const figures: Figure[] = [];
  const report = (label: string, measures: Figure['measures']) => {
    progress.step(`jobs: ${stored} stored, ${label}`);
    figures.push({ benchmark: 'jobs', label: `${stored} jobs stored: ${label}`, measures });
  };
  const statsDirectory = await mkdtemp(join(tmpdir(), 'carillon-bench-reads-'));
  const system = await startCluster({
    ...CLUSTER_SIZE,
    runtimeFlags: ['--import', `file://${HOOK}?${encodeURIComponent(statsDirectory)}`],
    agentSettings: ['--slots', String(scale.jobsAtOnce)],
  });
  try {
    await putFile(system, [noopJob(TEMPLATE_JOB), TICK_JOB]);
    await pause(ZONE_VERSION_MS);
    const startedMs = await fill(context, system, count);
    for (const [label, maxMs] of await timeRestart(system.urls, startedMs)) report(label, { maxMs });
    await untilClusterReady(system.urls, CLUSTER_SIZE.servers + CLUSTER_SIZE.agents, () => system.children.exitedChild);
    await putFile(system, [{ ...TICK_JOB, schedule: '@manually' }]);
    await warmUp(context, system, (connection) => expectSuccess(connection, TEMPLATE_JOB));
    await untilIdle(system, statsDirectory);
    for (const { name, pid } of serversOf(system))
      report(`resident, ${name}`, { megabytes: (processTree(pid)[0]?.residentBytes ?? 0) / 1e6 });
    report('leader, per idle second', await measureIdleLeader(system, statsDirectory));

    const dueMs = 1_000 * Math.ceil(Date.now() / 1_000 + (scale.loadSeconds ?? scale.jobsPutSeconds));
    const burstJobs = jobsAt('together', new Array<number>(scale.jobsAtOnce).fill(dueMs));
    report(`${burstSize} more by job put FILE`, await putFile(system, burstJobs));
    if (Date.now() > dueMs) throw new Error('the jobs fell due before all were saved');
    report(
      `${burstSize} due at once, until the last has fired`,
      await measureBurst(system, statsDirectory, dueMs, burstJobs.length),
    );

    await untilIdle(system, statsDirectory);
    report('kill -9 of the leader until a job fires on time', await measureFailover(system, statsDirectory));
    return figures;
  } finally {
    await system.close();
    await rm(statsDirectory, { recursive: true, force: true, maxRetries: 5 });
  }
}

/** Stops the servers, writes the jobs into their state, and restarts them. Returns the time of the restart. */
async function fill({ progress }: BenchContext, system: SystemUnderTest, count: number): Promise<number> {
  const { children } = system;
  if (children === undefined) throw new Error('cannot stop an external cluster');
  const names = serversOf(system).map(({ name }) => name);
  await Promise.all(names.map((name) => children.stop(name)));
  progress.step(`jobs: writing ${count}`);
  await writeManyJobs(
    names.map((name) => join(children.directory, name)),
    TEMPLATE_JOB,
    count,
  );
  progress.step('jobs: restarting the servers');
  const startedMs = Date.now();
  await Promise.all(names.map((name) => children.restart(name)));
  return startedMs;
}

function serversOf({ processes }: SystemUnderTest): readonly MeasuredProcess[] {
  return processes.filter(({ url }) => url !== undefined);
}

/** Waits until row reads subside. */
async function untilIdle(system: SystemUnderTest, statsDirectory: string): Promise<void> {
  const endMs = performance.now() + LOAD_MS_MAX;
  const rowsRead = async () => {
    const all = await Promise.all(serversOf(system).map((server) => readsOf(statsDirectory, server)));
    return all.reduce((sum, { rows }) => sum + rows, 0);
  };
  for (let before = -IDLE_ROWS_MAX; performance.now() < endMs; await pause(IDLE_WINDOW_MS)) {
    const now = await rowsRead();
    if (now - before < IDLE_ROWS_MAX) return;
    before = now;
  }
  throw new Error('the servers did not become idle');
}

async function measureIdleLeader(system: SystemUnderTest, statsDirectory: string) {
  const leader = await findLeader(system);
  const before = { ...treeUsage(leader.pid), rows: (await readsOf(statsDirectory, leader)).rows };
  await pause(IDLE_SECONDS * 1_000);
  const after = { ...treeUsage(leader.pid), rows: (await readsOf(statsDirectory, leader)).rows };
  const perSecond = (measure: keyof typeof before) => (after[measure] - before[measure]) / IDLE_SECONDS;
  return { nodeCpuUs: 1_000 * perSecond('cpuMs'), rowsRead: perSecond('rows'), readBytes: perSecond('readBytes') };
}

async function readsOf(directory: string, { pid }: Pick<MeasuredProcess, 'pid'>): Promise<StateReads> {
  const files = (await readdir(directory)).filter(
    (name) => name.startsWith(`${pid}-`) && !name.endsWith(TEMPORARY_SUFFIX),
  );
  const threads = await Promise.all(
    files.map(async (name) => JSON.parse(await readFile(join(directory, name), 'utf8')) as StateReads),
  );
  return {
    rows: threads.reduce((sum, { rows }) => sum + rows, 0),
    fires: threads.flatMap(({ fires }) => fires),
  };
}

function jobsAt(name: string, times: readonly number[]): readonly BenchJob[] {
  return times.map((atMs, number) => noopJob(`${name}-${number}`, `@at ${new Date(atMs).toISOString()}`));
}

async function measureBurst(system: SystemUnderTest, statsDirectory: string, dueMs: number, count: number) {
  const leader = await findLeader(system);
  await pause(dueMs - Date.now());
  const costs = watchCosts({ ...system, processes: [leader] });
  for (;;) {
    await pause(HOOK_FLUSH_MS);
    const fires = (await readsOf(statsDirectory, leader)).fires.filter(([scheduledMs]) => scheduledMs === dueMs);
    const fired = fires.reduce((sum, [, jobs]) => sum + jobs, 0);
    if (fired < count && Date.now() < dueMs + FIRE_MS_MAX) continue;
    if (fired < count) throw new Error(`${fired} of ${count} jobs have fired within a minute`);
    const lastMs = Math.max(...fires.map(([, , appliedMs]) => appliedMs));
    return { maxMs: lastMs - dueMs, count, ...costs(count) };
  }
}

async function measureFailover(system: SystemUnderTest, statsDirectory: string): Promise<Figure['measures']> {
  const killMs = Date.now() + KILL_AFTER_MS;
  const times = Array.from({ length: STEPS }, (_none, step) => killMs + (step + 1) * STEP_MS);
  await putFile(system, jobsAt('after-loss', times));
  const leader = await findLeader(system);
  const others = serversOf(system).filter((server) => server !== leader);
  await pause(killMs - Date.now());
  system.children?.kill(leader.name);
  await pause(STEPS * STEP_MS + HOOK_FLUSH_MS);
  const fires = (await Promise.all(others.map((server) => readsOf(statsDirectory, server)))).flatMap(
    (read) => read.fires,
  );
  const onTime = fires.filter(
    ([scheduledMs, , appliedMs]) => scheduledMs > killMs && appliedMs - scheduledMs <= ON_TIME_MS,
  );
  if (onTime.length === 0) throw new Error('no job fired on time after the leader was killed');
  return { maxMs: Math.min(...onTime.map(([scheduledMs]) => scheduledMs)) - killMs };
}
