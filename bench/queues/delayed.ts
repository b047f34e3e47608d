/** Measures bulk enqueue throughput, restart time and memory with many delayed runs. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Figure } from '../figure.ts';
import { type BenchContext, pause, type SystemUnderTest, watchCosts } from '../harness.ts';
import { startNode } from '../node.ts';
import { memoryOf } from '../study/memory-parts.ts';
import { type Database, untilReady } from './databases.ts';
import { openClient } from './open-client.ts';
import { type Kind, nowMs, payloadOf } from './queue.ts';

/** Carillon limits a request body to 1 MiB. */
const RUNS_PER_CALL = 5_000;
const CALLERS = 4;
const SUBMIT_MS_MAX = 120_000;

export const DELAYED = {
  enqueue: 'bulk enqueue of delayed runs',
  restart: 'restart time',
  memory: 'memory after the restart',
} as const;

export interface DelayedSide {
  readonly name: string;
  readonly kind: Kind;
  /** Null for a Carillon node. */
  readonly start: (() => Promise<Database>) | null;
}

export async function measureDelayed({ scale, progress }: BenchContext, { name, kind, start }: DelayedSide) {
  const runs = scale.jobCounts.at(-1) ?? 0;
  const figures: Figure[] = [];
  const add = (label: string, measures: Figure['measures'], note?: string) =>
    figures.push({
      benchmark: 'delayed',
      label: `${name}: ${label}`,
      measures,
      ...(note === undefined ? {} : { note }),
    });
  const directory = await mkdtemp(join(tmpdir(), 'carillon-bench-'));
  const database = start === null ? null : await start();
  let system: SystemUnderTest = database ?? (await startNode({ directory }));
  try {
    progress.step(`delayed: ${runs} delayed runs, ${name}`);
    const { count, ...costs } = await submitDelayed(kind, system, runs);
    const hitTimeLimit = count < runs;
    add(DELAYED.enqueue, { count, ...costs }, hitTimeLimit ? 'stopped at the time limit' : undefined);
    const startedAtMs = nowMs();
    if (database === null) {
      await system.close();
      const node = await startNode({ directory });
      system = node;
      add(DELAYED.restart, { maxMs: node.firstResponseMs });
    } else add(DELAYED.restart, { maxMs: await restart(database) });
    progress.step(`delayed: ${name} restarted in ${Math.round(nowMs() - startedAtMs)} ms`);
    await pause(scale.idleSettleMs);
    const parts = system.processes.flatMap((process) => Object.values(memoryOf(process, [])));
    const bytes = parts.reduce((sum, part) => sum + part, 0);
    add(DELAYED.memory, { megabytes: bytes / 1e6 });
    return figures;
  } finally {
    await system.close();
    await rm(directory, { recursive: true, force: true, maxRetries: 5 });
  }
}

async function submitDelayed(kind: Kind, system: SystemUnderTest, runs: number) {
  const client = await openClient({ kind, urls: system.urls });
  const queue = await client.create('later');
  const costs = watchCosts(system);
  const startedAtMs = nowMs();
  const endMs = startedAtMs + SUBMIT_MS_MAX;
  let count = 0;
  const caller = async () => {
    while (count < runs && nowMs() < endMs) {
      const first = count;
      count += Math.min(RUNS_PER_CALL, runs - first);
      const payloads = Array.from({ length: count - first }, (_none, number) => payloadOf(first + number));
      await queue.submitMany(payloads, 'delayed');
    }
  };
  await Promise.all(Array.from({ length: CALLERS }, caller));
  const perSecond = (1_000 * count) / (nowMs() - startedAtMs);
  await client.close();
  return { count, perSecond, ...costs(count) };
}

async function restart({ children, urls, processes }: Database): Promise<number> {
  const { name = '' } = processes[0] ?? {};
  await children.stop(name);
  const startedAtMs = nowMs();
  await children.restart(name);
  await untilReady(children, urls[0] ?? '');
  return nowMs() - startedAtMs;
}
