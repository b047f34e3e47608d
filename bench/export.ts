/** Exports many runs with the command line, while a job is due every second. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { BACKLOG_JOB, fill } from './backlog/fill.ts';
import { noopJob, putJob } from './bench-jobs.ts';
import { type Figure, type Target, target } from './figure.ts';
import { type BenchContext, type NodeProcess, pause } from './harness.ts';
import { HttpConnection } from './http-client.ts';
import { carillon } from './node.ts';
import { allProcesses, anonymousBytes, treeCpuMs } from './processes.ts';
import type { Progress } from './progress.ts';
import { EVERY_SECOND_JOB, MISSED_LABEL, measureScheduleDelay } from './search.ts';

const BENCHMARK = 'export';
const FORMATS = ['csv', 'jsonl'];
const SIDES = ['server', 'command'] as const;
const TENANTS = 10;
const SETTLE_MS = 3_000;
const SAMPLE_MS = 10;
const NEWLINE = 0x0a;

const memoryLabel = (format: string, side: string): string => `${format}: memory added to the ${side}`;

export const EXPORT_TARGETS: readonly Target[] = [
  ...FORMATS.flatMap((format) =>
    SIDES.map((side) => target(BENCHMARK, memoryLabel(format, side), 'megabytes', 'at most', 100)),
  ),
  target(BENCHMARK, MISSED_LABEL, 'count', 'at most', 0),
];

interface Sample extends Record<(typeof SIDES)[number], number> {
  lines: number;
}

export async function exportRuns({ scale, progress, startNode }: BenchContext): Promise<Figure[]> {
  if (startNode === null) return [];
  const directory = await mkdtemp(join(tmpdir(), 'carillon-export-'));
  try {
    // A restart follows, because the export could otherwise reuse the memory that the fill has left behind.
    const node = await startNode({ directory });
    await fill(node.urls[0] ?? '', scale.searchedRuns, progress, TENANTS).finally(() => node.close());
    return await measureExports(await startNode({ directory }), scale.searchedRuns, progress);
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}

async function measureExports(node: NodeProcess, runs: number, progress: Progress): Promise<Figure[]> {
  const [url = ''] = node.urls;
  // The lateness of a run that retention has dropped is unknown, so it would count as missed.
  const everySecond = { ...noopJob(EVERY_SECOND_JOB, '* * * * * *'), keep_runs: 10_000 };
  try {
    await connected(url, (connection) => putJob(connection, everySecond));
    await pause(SETTLE_MS);
    const { command } = await sampleExport(url, node.pid, ['--format', 'csv', '--limit', '1']);
    const before = { command, server: anonymousBytes(node.pid) };
    const results: Omit<Figure, 'benchmark'>[] = [];
    const fromMs = 1_000 * Math.floor(Date.now() / 1_000);
    for (const format of FORMATS) {
      progress.step(`export: ${runs} runs as ${format}`);
      const [startedMs, nodeCpuMs, ownCpuMs] = [performance.now(), treeCpuMs(node.pid), reapedCpuMs()];
      const peak = await sampleExport(url, node.pid, ['--format', format]);
      const maxMs = performance.now() - startedMs;
      if (peak.lines !== runs + Number(format === 'csv'))
        throw new Error(`${format}: ${peak.lines} lines for ${runs} runs`);
      const nodeCpuUs = (1_000 * (treeCpuMs(node.pid) - nodeCpuMs)) / runs;
      const clientCpuUs = (1_000 * (reapedCpuMs() - ownCpuMs)) / runs;
      results.push({
        label: format,
        measures: { perSecond: (1_000 * runs) / maxMs, maxMs, count: runs, nodeCpuUs, clientCpuUs },
      });
      for (const side of SIDES) {
        const measures = { megabytes: Math.max(0, peak[side] - before[side]) / 1e6 };
        results.push({
          label: memoryLabel(format, side),
          measures,
          note: `in addition to ${Math.round(before[side] / 1e6)} MB`,
        });
      }
    }
    const toMs = 1_000 * Math.ceil(Date.now() / 1_000);
    await pause(SETTLE_MS);
    results.push(...(await connected(url, (connection) => measureScheduleDelay(connection, fromMs, toMs))));
    return results.map((result) => ({ benchmark: BENCHMARK, ...result }));
  } finally {
    await node.close();
  }
}

/** Includes the commands that have exited. */
function reapedCpuMs(): number {
  return allProcesses().get(process.pid)?.cpuMs ?? 0;
}

/** The server would close a connection that stayed idle during an export. */
function connected<Result>(url: string, use: (connection: HttpConnection) => Promise<Result>): Promise<Result> {
  const connection = new HttpConnection(url);
  return use(connection).finally(() => connection.close());
}

/** Returns the number of lines, and the peak anonymous memory of both processes in bytes. */
async function sampleExport(url: string, serverPid: number, flags: readonly string[]): Promise<Sample> {
  const [program = '', ...args] = [
    ...carillon(),
    'run',
    'list',
    '--url',
    url,
    '--job',
    BACKLOG_JOB,
    '--payloads',
    ...flags,
  ];
  const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'pipe'] });
  const peak: Sample = { lines: 0, server: 0, command: 0 };
  let lastMessage = '';
  child.stderr.on('data', (bytes: Buffer) => {
    lastMessage = bytes.toString();
  });
  child.stdout.on('data', (bytes: Buffer) => {
    for (let at = bytes.indexOf(NEWLINE); at !== -1; at = bytes.indexOf(NEWLINE, at + 1)) peak.lines += 1;
  });
  const sampler = setInterval(() => {
    peak.server = Math.max(peak.server, anonymousBytes(serverPid));
    peak.command = Math.max(peak.command, anonymousBytes(child.pid ?? 0));
  }, SAMPLE_MS);
  const [code] = await once(child, 'close').finally(() => clearInterval(sampler));
  if (code !== 0) throw new Error(`the export exited with status ${code}: ${lastMessage}`);
  return peak;
}
