/** Handles services: processes that outlive their run, and so get the system's normal priority back. */

import { spawn } from 'node:child_process';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { getPriority, setPriority } from 'node:os';
import type { Readable } from 'node:stream';
import { asOwnerOf } from '../../base/process/system-job-users.ts';
import {
  executionOf,
  JOB_OOM_SCORE,
  listProcesses,
  type ProcessInfo,
  withVariables,
} from '../hosts/system-processes.ts';

/** Scans are batched because listing all processes takes several milliseconds. */
const SCAN_DELAY_MS = 1_000;

/** Finds services after runs end. Daemons leave the run's session, so only a scan of all processes finds them. */
export class Services {
  readonly #isRunning: (execution: string) => boolean;
  #nodePid = '';
  #timer: NodeJS.Timeout | null = null;
  /** PIDs handled by the last scan. */
  #known: ReadonlySet<number> = new Set();

  constructor(isRunning: (execution: string) => boolean) {
    this.#isRunning = isRunning;
  }

  scheduleScan(nodePid: string): void {
    this.#nodePid = nodePid;
    this.#timer ??= setTimeout(() => this.scan(), SCAN_DELAY_MS).unref();
  }

  scan(): void {
    if (this.#timer === null) return;
    clearTimeout(this.#timer);
    this.#timer = null;
    const processes = listProcesses();
    withVariables(processes.filter(({ pid }) => !this.#known.has(pid)));
    const known = new Set<number>();
    for (const one of processes) {
      const execution = this.#known.has(one.pid) ? undefined : executionOf(one, this.#nodePid);
      if (execution !== undefined && this.#isRunning(execution)) continue;
      known.add(one.pid);
      if (execution !== undefined) makeService(one);
    }
    this.#known = known;
  }
}

/** Resets a process's OOM score and niceness to the system defaults, unless the job changed them itself. */
export function makeService({ pid }: ProcessInfo): void {
  try {
    const score = `/proc/${pid}/oom_score_adj`;
    if (Number(readFileSync(score, 'latin1')) === JOB_OOM_SCORE) asOwnerOf(score, () => writeFileSync(score, '0'));
    // On Linux, niceness is per thread.
    const jobNice = getPriority();
    for (const thread of jobNice > 0 ? readdirSync(`/proc/${pid}/task`).map(Number) : []) {
      if (getPriority(thread) === jobNice) setPriority(thread, 0);
    }
  } catch {
    // The process has exited, or the node lacks permission.
  }
}

/**
 * Hands a service's output pipe to a detached `cat`, because the service would get SIGPIPE without a reader. `cat`
 * exits when the last writer does, independently of this process.
 */
export function discardOutput(output: Readable): void {
  output.pause();
  const reader = spawn('cat', [], { cwd: '/', detached: true, stdio: [output, 'ignore', 'ignore'] });
  // If `cat` cannot be started, the service is on its own.
  reader.on('error', () => {});
  reader.unref();
  output.destroy();
}
