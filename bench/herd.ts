/** Measures a thundering herd: many jobs that repeatedly fall due at the same instant. */
import { type BenchJob, echoJob, noopJob, putJobs } from './bench-jobs.ts';
import type { Figure } from './figure.ts';
import { firesOf } from './fires.ts';
import { type BenchContext, connectTo, pause, type SystemUnderTest, watchCosts } from './harness.ts';
import { callJson, type HttpConnection } from './http-client.ts';
import { Latencies } from './latencies.ts';
import { allProcesses, anonymousBytes, processTree } from './processes.ts';

interface Execution {
  readonly scheduled_at: string | null;
  readonly started_at: string;
  readonly finished_at: string;
  readonly success: boolean;
}

const CONNECTIONS = 8;
const SAMPLE_MS = 200;
const SETTLE_MS_MAX = 30_000;
/** Jobs due every five seconds. */
const STEADY_JOBS = 400;
/** Extends the one-minute herd to half an hour. */
const STEADY_FACTOR = 30;

export function herd(context: BenchContext): Promise<Figure[]> {
  return measureHerd(context, { benchmark: 'herd', jobKind: 'no-op function', jobOf: noopJob });
}

/** Like `herd`, but each run spawns a process. */
export function shellHerd(context: BenchContext): Promise<Figure[]> {
  return measureHerd(context, { benchmark: 'shell-herd', jobKind: 'shell echo', jobOf: echoJob });
}

/** Measures memory under sustained load: 80 shell runs per second, by default for half an hour. */
export function steady(context: BenchContext): Promise<Figure[]> {
  const { herdSeconds } = context.scale;
  const scale = { ...context.scale, herdJobs: STEADY_JOBS, herdSeconds: STEADY_FACTOR * herdSeconds };
  return measureHerd({ ...context, scale }, { benchmark: 'steady', jobKind: 'shell echo', jobOf: echoJob });
}

interface Herd {
  readonly benchmark: string;
  readonly jobKind: string;
  readonly jobOf: (name: string, schedule: string) => BenchJob;
}

async function measureHerd(context: BenchContext, { benchmark, jobKind, jobOf }: Herd): Promise<Figure[]> {
  const { scale, progress } = context;
  const { herdJobs, herdEverySeconds, herdSeconds } = scale;
  const system = await context.open();
  let connections = connectTo(system, CONNECTIONS);
  /** Servers close a connection that has been idle for a minute. */
  const reconnect = () => {
    for (const connection of connections) connection.close();
    connections = connectTo(system, CONNECTIONS);
  };
  try {
    progress.step(`herd: creating ${herdJobs} jobs`);
    const schedule = herdEverySeconds === 1 ? '* * * * * *' : `*/${herdEverySeconds} * * * * *`;
    await putJobs(connections, herdJobs, (number) => jobOf(nameOf(number), schedule));
    const everyMs = 1_000 * herdEverySeconds;
    // Skip the first bursts, until the run host has started and the code is warm.
    const warmUpRounds = Math.max(2, Math.ceil((scale.warmUpSeconds * 1_000) / everyMs));
    const firstMs = everyMs * (Math.floor(Date.now() / everyMs) + warmUpRounds);
    const bursts = Math.max(1, Math.round(herdSeconds / herdEverySeconds));
    const lastMs = firstMs + (bursts - 1) * everyMs;
    progress.step(`herd: ${herdJobs} jobs, ${bursts} bursts`);
    await pause(firstMs - everyMs / 2 - Date.now());
    reconnect();
    const termBefore = await termOf(connections[0]);
    const costs = watchCosts(system);
    const memory = watchMemory(system);
    // Stop halfway between two bursts, so that the next one does not affect the readings.
    while (Date.now() < lastMs + everyMs / 2) {
      progress.detail(`${Math.max(0, Math.ceil((lastMs - Date.now()) / 1_000))} s to go`);
      await pause(Math.min(SAMPLE_MS, everyMs / 4));
    }
    const cpuCosts = costs(herdJobs * bursts);
    const peaks = memory();
    reconnect();
    const elections = (await termOf(connections[0])) - termBefore;
    progress.step('herd: reading the outcomes');
    await settle(connections[0], herdJobs, lastMs);
    const totals = await readOutcomes(connections, herdJobs, firstMs, lastMs);
    const expected = herdJobs * bursts;
    const note = `${expected} scheduled times: ${totals.ran} ran, ${totals.open} open, ${totals.skipped} skipped, ${totals.missed} missed, ${expected - totals.ran - totals.open - totals.skipped - totals.missed} without an outcome; ${totals.failed} runs failed; ${elections} elections`;
    const successRate = { sharePercent: (100 * (totals.ran - totals.failed)) / expected, count: expected };
    return [
      {
        benchmark,
        label: `${jobKind}, scheduled time to start`,
        measures: { ...totals.lateness.measures(), ...successRate, ...cpuCosts },
        note,
      },
      {
        benchmark,
        label: "scheduled time until a burst's last run has finished",
        measures: { ...totals.drain.measures(), count: totals.drain.count },
        note: `${herdJobs} runs per burst`,
      },
      ...peaks.map(({ label, bytes }) => ({ benchmark, label, measures: { megabytes: bytes / 1e6 } })),
    ];
  } finally {
    for (const connection of connections) connection.close();
    await system.close();
  }
}

function nameOf(number: number): string {
  return `bench-herd-${number}`;
}

async function termOf(connection: HttpConnection | undefined): Promise<number> {
  if (connection === undefined) throw new Error('no connection');
  const { body } = await connection.call('GET', '/metrics');
  return Number(/^carillon_raft_term\S* ([0-9]+)$/m.exec(body.toString('utf8'))?.[1] ?? 0);
}

/** Waits until the last burst has an outcome for a sample of the jobs. */
async function settle(connection: HttpConnection | undefined, jobs: number, lastMs: number): Promise<void> {
  if (connection === undefined) throw new Error('no connection');
  const endMs = performance.now() + SETTLE_MS_MAX;
  for (let job = jobs - 1; job >= 0 && performance.now() < endMs;) {
    const fires = await firesOf(connection, nameOf(job), lastMs, lastMs);
    if (fires.length > 0 && fires.every(({ outcome }) => outcome !== 'open')) job -= Math.max(1, Math.floor(jobs / 20));
    else await pause(SAMPLE_MS);
  }
}

async function readOutcomes(connections: readonly HttpConnection[], jobs: number, firstMs: number, lastMs: number) {
  const totals = {
    ran: 0,
    open: 0,
    skipped: 0,
    missed: 0,
    failed: 0,
    lateness: new Latencies(),
    drain: new Latencies(),
  };
  const lastEndMs = new Map<number, number>();
  let next = 0;
  const readJobs = async (connection: HttpConnection) => {
    while (next < jobs) {
      const name = nameOf(next++);
      for (const { outcome, count = 1 } of await firesOf(connection, name, firstMs, lastMs)) totals[outcome] += count;
      const executions = await callJson(connection, {
        method: 'GET',
        path: `/v1/jobs/${name}/executions?output_size_limit=0`,
        status: 200,
      });
      for (const execution of executions as readonly Execution[]) {
        const scheduledMs = Date.parse(execution.scheduled_at ?? '');
        if (!(scheduledMs >= firstMs && scheduledMs <= lastMs)) continue;
        if (!execution.success) totals.failed += 1;
        totals.lateness.add(Math.max(0, Date.parse(execution.started_at) - scheduledMs));
        const tookMs = Date.parse(execution.finished_at) - scheduledMs;
        lastEndMs.set(scheduledMs, Math.max(lastEndMs.get(scheduledMs) ?? 0, tookMs));
      }
    }
  };
  await Promise.all(connections.map(readJobs));
  for (const tookMs of lastEndMs.values()) totals.drain.add(tookMs);
  return totals;
}

/** Samples the peak memory of each node, and of its run hosts combined. */
function watchMemory(system: SystemUnderTest): () => readonly { readonly label: string; readonly bytes: number }[] {
  const peaks = system.processes.map(({ name, pid }) => ({ name, pid, bytes: 0, anonymous: 0, hostBytes: 0 }));
  const sample = () => {
    const all = allProcesses();
    for (const peak of peaks) {
      const [node, ...others] = processTree(peak.pid, all);
      const hostBytes = others.reduce((sum, { residentBytes }) => sum + residentBytes, 0);
      peak.bytes = Math.max(peak.bytes, node?.residentBytes ?? 0);
      peak.anonymous = Math.max(peak.anonymous, anonymousBytes(peak.pid));
      peak.hostBytes = Math.max(peak.hostBytes, hostBytes);
    }
  };
  sample();
  const timer = setInterval(sample, SAMPLE_MS);
  return () => {
    clearInterval(timer);
    sample();
    return peaks.flatMap(({ name, bytes, anonymous, hostBytes }) => [
      { label: `peak resident, ${name}`, bytes },
      { label: `peak anonymous, ${name}`, bytes: anonymous },
      ...(hostBytes === 0 ? [] : [{ label: `peak resident, run hosts of ${name}`, bytes: hostBytes }]),
    ]);
  };
}
