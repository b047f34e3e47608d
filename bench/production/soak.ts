/** Three servers under a constant load and recurring faults. Throughput, memory, disk usage and open files must level off. */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { startCluster } from '../cluster.ts';
import { type Figure, failureFigure, type Target, target } from '../figure.ts';
import { type BenchContext, discard, pause } from '../harness.ts';
import { Latencies } from '../latencies.ts';
import { anonymousBytes, openFiles, residentBytes } from '../processes.ts';
import { CRON_SETTINGS, startCronJob } from './cron-job.ts';
import { VERDICT } from './ledger.ts';
import { Servers } from './servers.ts';
import { Traffic } from './traffic.ts';

const WORKLOAD = { seconds: 1_800, rate: 500, payloadBytes: 500, queues: 1, applications: 20, slots: 32, workMs: 100 };
const FAULTS = ['kill', 'freeze', 'roll'] as const;
const INTERVAL_SECONDS = 60;
const OUTAGE_MS_MAX = 5_000;
const STEP_MS_MAX = 180_000;
const SAMPLE_MS = 1_000;
const TREND = 'last third relative to the middle third';

/** Of the largest server. Memory and disk usage are in MB. */
type Sample = Readonly<Record<(typeof SIZES)[number], number>>;
type Interval = Sample & { readonly throughput: number };

const SIZES = ['resident memory', 'anonymous memory', 'disk usage', 'open files'] as const;

export const SOAK_TARGETS: readonly Target[] = [
  target('soak', VERDICT, 'count', 'at most', 0),
  target('soak', `throughput, ${TREND}`, 'ratio', 'at least', 0.95),
  ...SIZES.map((size) => target('soak', `${size}, ${TREND}`, 'ratio', 'at most', 1.1)),
];

export async function soak({ scale, progress }: BenchContext): Promise<Figure[]> {
  const benchmark = 'soak';
  const figures: Figure[] = [];
  const report = (figure: Omit<Figure, 'benchmark'>): void => {
    figures.push({ ...figure, benchmark });
    progress.result({ ...figure, benchmark });
  };
  const [seconds, rate] = [scale.loadSeconds ?? WORKLOAD.seconds, scale.loadRate ?? WORKLOAD.rate];
  const count = 3 * Math.ceil(seconds / INTERVAL_SECONDS / 3);
  const intervalMs = (1_000 * seconds) / count;
  progress.step(`soak: ${rate} runs per second for ${seconds} s`);
  const cluster = await startCluster({ servers: 3, agents: 0, serverSettings: CRON_SETTINGS });
  const servers = new Servers(cluster);
  const traffic = new Traffic({ kind: 'carillon', urls: cluster.urls }, { ...WORKLOAD, rate });
  const failed = (label: string) => (error: unknown) => report(failureFigure(benchmark, label, error));
  const intervals: Interval[] = [];
  let readCron: Awaited<ReturnType<typeof startCronJob>> | undefined;
  try {
    await traffic.connect(scale.keptResults);
    readCron = await startCronJob(servers);
    const startedAtMs = performance.now();
    void traffic.produce();
    for (let number = 1; number <= count; number += 1) {
      const [fromMs, finished] = [performance.now(), traffic.ledger.finished];
      const [sizes, fault] = await Promise.all([
        meanSizes(servers, cluster.children.directory, fromMs + intervalMs),
        withTimeout(injectFault(servers, number - 1, Math.min(OUTAGE_MS_MAX, intervalMs / 4))),
      ]);
      const throughput = (1_000 * (traffic.ledger.finished - finished)) / (performance.now() - fromMs);
      intervals.push({ ...sizes, throughput });
      const { p50Ms, p99Ms, maxMs } = traffic.starts.measures();
      traffic.starts = new Latencies();
      report({
        label: `until ${Math.round((performance.now() - startedAtMs) / 1_000)} s, ${fault}`,
        measures: {
          perSecond: throughput,
          p50Ms,
          p99Ms,
          maxMs,
          megabytes: sizes['resident memory'],
          diskMegabytes: sizes['disk usage'],
        },
        note: `${Math.round(sizes['anonymous memory'])} MB anonymous; ${Math.round(sizes['open files'])} open files; ${traffic.ledger.verdict().note}`,
      });
    }
  } catch (error) {
    failed('aborted')(error);
  }
  for (const key of intervals.length < 3 ? [] : (['throughput', ...SIZES] as const))
    report({ label: `${key}, ${TREND}`, measures: { ratio: trend(intervals.map((interval) => interval[key])) } });
  // A step that fails or hangs must not cost the results of the others.
  const finalSteps: Readonly<Record<string, () => Promise<unknown>>> = {
    'finishing the runs': () => traffic.finish(),
    'counting the runs': async () => report(traffic.ledger.verdict()),
    'reading the memory': async () =>
      report({ label: 'peak resident memory', measures: { megabytes: servers.peakMegabytes() } }),
    'reading the cron job': async () => readCron?.().then(report),
    'stopping the load': () => traffic.close(),
    'stopping the servers': () => discard(cluster),
  };
  for (const [label, step] of Object.entries(finalSteps)) await withTimeout(step()).catch(failed(label));
  return figures;
}

function withTimeout<Result>(step: Promise<Result>): Promise<Result> {
  const timeout = delay(STEP_MS_MAX, new Error(`no result within ${STEP_MS_MAX / 1_000} s`), { ref: false });
  return Promise.race([step, timeout.then((error) => Promise.reject(error))]);
}

/** The mean of the last third, divided by that of the middle third. In the first third, retention is still filling. */
export function trend(values: readonly number[]): number {
  const third = Math.floor(values.length / 3);
  return mean(values.slice(-third)) / mean(values.slice(-2 * third, -third));
}

/** Never restarts the first server, because that would hide a memory leak. Returns a description. */
async function injectFault(servers: Servers, number: number, outageMs: number): Promise<string> {
  await pause(outageMs);
  const [fault, leader, others] = [FAULTS[number % FAULTS.length], await servers.leader(), servers.all.slice(1)];
  if (fault === 'roll') {
    await servers.roll(others);
    return 'rolling restart';
  }
  if (fault === 'freeze') {
    servers.freeze(leader);
    await pause(outageMs);
    servers.thaw(leader);
    return 'leader frozen';
  }
  const [victim = leader] = others.includes(leader) ? [leader] : others;
  servers.kill(victim);
  await pause(outageMs);
  await servers.restart(victim);
  return victim === leader ? 'leader killed' : 'follower killed';
}

async function meanSizes({ all }: Servers, directory: string, untilMs: number): Promise<Sample> {
  const [resident, anonymous, disk, files]: [number[], number[], number[], number[]] = [[], [], [], []];
  do {
    resident.push(Math.max(...all.map(({ pid }) => residentBytes(pid))));
    anonymous.push(Math.max(...all.map(({ pid }) => anonymousBytes(pid))));
    files.push(Math.max(...all.map(({ pid }) => openFiles(pid))));
    disk.push(await largestBytes(all.map(({ name }) => join(directory, name))));
    await pause(Math.max(0, Math.min(SAMPLE_MS, untilMs - performance.now())));
  } while (performance.now() < untilMs);
  return {
    'resident memory': mean(resident) / 1e6,
    'anonymous memory': mean(anonymous) / 1e6,
    'disk usage': mean(disk) / 1e6,
    'open files': mean(files),
  };
}

function largestBytes(directories: readonly string[]): Promise<number> {
  return new Promise((resolve) => {
    // `du` fails if a file is deleted meanwhile, but still prints the totals.
    execFile('du', ['-sk', ...directories], (_error, output) => {
      const lines = output.trim().split('\n');
      resolve(1_024 * Math.max(...lines.map((line) => Number.parseInt(line, 10))));
    });
  });
}

function mean(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / values.length;
}
