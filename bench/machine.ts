/** Records the hardware, versions and date of a measurement, and probes disk latency. */
import { execFileSync } from 'node:child_process';
import { closeSync, fdatasyncSync, mkdtempSync, openSync, readFileSync, rmSync, writeSync } from 'node:fs';
import { cpus, loadavg, release, tmpdir, totalmem } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Latencies } from './latencies.ts';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));

export interface Machine {
  readonly cpu: string;
  readonly cores: number;
  readonly memoryGigabytes: number;
  readonly kernel: string;
  readonly node: string;
  readonly carillon: string;
  readonly commit: string;
  readonly date: string;
  /** The one-minute load average before the first benchmark. */
  readonly load: number;
}

export function describeMachine(): Machine {
  const cpuList = cpus();
  return {
    cpu: cpuList[0]?.model.trim() ?? 'unknown',
    cores: cpuList.length,
    memoryGigabytes: totalmem() / 2 ** 30,
    kernel: release(),
    node: process.version,
    carillon: versionOf(ROOT),
    commit: commitOf(),
    date: new Date().toISOString(),
    load: loadavg()[0] ?? 0,
  };
}

export interface SyncLatency {
  readonly perSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
}

/** Repeatedly appends and syncs 256 bytes, on the file system of the nodes' data directories. */
export function measureSync(milliseconds: number): SyncLatency {
  const directory = mkdtempSync(join(tmpdir(), 'carillon-sync-'));
  const file = openSync(join(directory, 'log'), 'a');
  const bytes = Buffer.alloc(256, 1);
  const latencies = new Latencies();
  const startedAtMs = performance.now();
  const endMs = startedAtMs + milliseconds;
  try {
    for (let nowMs = startedAtMs; nowMs < endMs;) {
      writeSync(file, bytes);
      fdatasyncSync(file);
      const previousMs = nowMs;
      nowMs = performance.now();
      latencies.add(nowMs - previousMs);
    }
  } finally {
    closeSync(file);
    rmSync(directory, { recursive: true, force: true });
  }
  const { p50Ms, p99Ms } = latencies.measures();
  return { perSecond: (1_000 * latencies.count) / (performance.now() - startedAtMs), p50Ms, p99Ms };
}

export function versionOf(checkout: string): string {
  const text = readFileSync(join(checkout, 'package.json'), 'utf8');
  return (JSON.parse(text) as { readonly version: string }).version;
}

/** Returns `unknown` outside a checkout, and flags uncommitted changes other than to results and pages. */
function commitOf(): string {
  const git = (...args: readonly string[]) =>
    execFileSync('git', ['-C', ROOT, ...args], { encoding: 'utf8', stdio: ['ignore', 'pipe', 'ignore'] }).trim();
  try {
    const commit = git('rev-parse', '--short=12', 'HEAD');
    const outputs = [':!bench/results', ':!bench/study/*.json', ':!*.md', ':!*.svg'];
    return git('status', '--porcelain', '--', ...outputs) === '' ? commit : `${commit} with changes`;
  } catch {
    return 'unknown';
  }
}
