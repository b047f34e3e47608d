/**
 * The CPU cost of continuous backup, and the rate of its replay. Two nodes, one of which archives to a folder, process
 * the same queue load in short alternating rounds, so that the machine's noise affects both alike.
 */
import { execFile } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { readLog } from '../src/backup/archive/read-log.ts';
import { estimateReplayMs } from '../src/backup/archive/segment.ts';
import { chooseSpan, readSpans } from '../src/backup/archive/span.ts';
import { openStore } from '../src/backup/system-backup-location.ts';
import { connect } from '../src/client/connect.ts';
import { type Figure, type Target, target } from './figure.ts';
import { type BenchContext, type NodeProcess, pause } from './harness.ts';
import { carillon } from './node.ts';
import { anonymousBytes, treeCpuMs } from './processes.ts';

const BENCHMARK = 'archive';
const COST_LABEL = 'extra CPU time of archiving';
const ESTIMATE_LABEL = "replay time relative to the leader's estimate";
const LOAD_SECONDS = 75;
const RUNS_PER_ROUND = 500;
const PRODUCERS = 32;
/** Lets the first scheduled backup finish before the load, and the last segment after it. */
const SETTLE_MS = 7_000;

export const ARCHIVE_TARGETS: readonly Target[] = [
  target(BENCHMARK, COST_LABEL, 'sharePercent', 'at most', 5),
  // A base backup is due at an estimate of five minutes.
  target(BENCHMARK, ESTIMATE_LABEL, 'ratio', 'at most', 2),
];

type Result = Omit<Figure, 'benchmark'>;

export async function archive({ scale, progress, startNode }: BenchContext): Promise<Figure[]> {
  if (startNode === null) return [];
  const directory = await mkdtemp(join(tmpdir(), 'carillon-bench-archive-'));
  const nodes: NodeProcess[] = [];
  const closeNodes = (): Promise<unknown> => Promise.all(nodes.splice(0).map((node) => node.close()));
  try {
    nodes.push(await startNode({ args: ['--backup-dir', join(directory, 'plain')] }));
    nodes.push(await startNode({ args: ['--backup-dir', directory, '--backup-continuous'] }));
    progress.step('archive: load');
    const { runs, results } = await measureLoad(nodes, 1_000 * (scale.loadSeconds ?? LOAD_SECONDS));
    await closeNodes();
    progress.step('archive: replay');
    return [...results, ...(await measureReplay(directory, runs))].map((result) => ({
      benchmark: BENCHMARK,
      ...result,
    }));
  } finally {
    await closeNodes();
    await rm(directory, { recursive: true, force: true, maxRetries: 5 });
  }
}

async function measureLoad(
  nodes: readonly NodeProcess[],
  loadMs: number,
): Promise<{ runs: number; results: Result[] }> {
  const sides = await Promise.all(nodes.map(openQueue));
  const load = async (forMs: number): Promise<number> => {
    let runs = 0;
    for (const endMs = performance.now() + forMs; performance.now() < endMs; runs += RUNS_PER_ROUND)
      for (const side of sides) await side.round();
    return runs;
  };
  try {
    await pause(SETTLE_MS);
    const warmUp = await load(loadMs / 5);
    const before = nodes.map(({ pid }) => treeCpuMs(pid));
    const runs = await load(loadMs);
    const [off = 0, on = 0] = nodes.map(({ pid }, at) => (1_000 * (treeCpuMs(pid) - (before[at] ?? 0))) / runs);
    await pause(SETTLE_MS);
    const results = [
      { label: 'run, without archiving', measures: { count: runs, nodeCpuUs: off } },
      { label: 'run, with archiving', measures: { count: runs, nodeCpuUs: on } },
      { label: COST_LABEL, measures: { sharePercent: 100 * (on / off - 1) } },
    ];
    return { runs: warmUp + runs, results };
  } finally {
    await Promise.all(sides.map((side) => side.close()));
  }
}

async function openQueue({ urls }: NodeProcess): Promise<{ round(): Promise<unknown>; close(): Promise<unknown> }> {
  const client = await connect([...urls], { note: () => {} });
  const queue = await client.queue('mail');
  let [sent, handled, onDone] = [0, 0, (): void => {}];
  queue.work(
    async () => {
      if (++handled % RUNS_PER_ROUND === 0) onDone();
    },
    { slots: 100 },
  );
  const produce = async (until: number): Promise<void> => {
    while (sent < until) await queue.enqueue({ customer: sent++, template: 'order-confirmation' });
  };
  return {
    round() {
      const until = sent + RUNS_PER_ROUND;
      const done = new Promise<void>((resolve) => {
        onDone = resolve;
      });
      return Promise.all([done, ...Array.from({ length: PRODUCERS }, () => produce(until))]);
    },
    close: () => client.close(),
  };
}

async function measureReplay(place: string, runs: number): Promise<Result[]> {
  const { timeline, bases, lastIndex } = chooseSpan(await readSpans(openStore(place)), {});
  const baseIndex = bases.at(-1)?.index ?? 0;
  if (baseIndex > 100) throw new Error('a backup was taken during the load, so a replay would not cover all runs');
  let [estimateMs, storedBytes, peakBytes] = [0, 0, 0];
  for await (const entries of readLog(timeline, baseIndex, lastIndex))
    estimateMs += estimateReplayMs({
      entries: entries.length,
      bytes: entries.reduce((sum, { data }) => sum + data.length, 0),
    });
  for (const folder of await timeline.folders())
    for (const { bytes } of await timeline.segments(folder)) storedBytes += bytes;
  const [program = '', ...args] = carillon();
  const startedMs = performance.now();
  const replaying = promisify(execFile)(program, [...args, 'backup', 'show', place]);
  const sampler = setInterval(() => {
    peakBytes = Math.max(peakBytes, anonymousBytes(replaying.child.pid ?? 0));
  }, 100);
  await replaying.finally(() => clearInterval(sampler));
  const maxMs = performance.now() - startedMs;
  return [
    {
      label: 'replayed runs',
      measures: {
        perSecond: (1_000 * runs) / maxMs,
        maxMs,
        count: runs,
        megabytes: peakBytes / 1e6,
        writtenBytes: storedBytes / runs,
      },
    },
    { label: 'replayed entries', measures: { perSecond: (1_000 * (lastIndex - baseIndex)) / maxMs } },
    { label: ESTIMATE_LABEL, measures: { ratio: maxMs / estimateMs } },
  ];
}
