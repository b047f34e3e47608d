/** Drives the starter, a small C program that starts jobs' processes. An "order" is a request sent to it. */

import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, openSync } from 'node:fs';
import { Readable } from 'node:stream';
import type { ChildCommand, LaunchListener } from '../hosts/host-protocol.ts';
import { openOutput } from '../hosts/system-pipes.ts';
import {
  executionOf,
  listProcesses,
  nameOfSignal,
  raiseOomScore,
  signal,
  withVariables,
} from '../hosts/system-processes.ts';

export interface StarterRun {
  readonly command: ChildCommand;
  readonly listener: LaunchListener;
  /** Directory, program, arguments and environment variables, each NUL-terminated. */
  readonly text: string;
  readonly variables: number;
}

export interface StarterOptions {
  readonly program: string;
  readonly args: readonly string[];
  readonly environment: Readonly<Record<string, string>>;
  /** Called for a run that the starter did not start. */
  readonly refused: (run: StarterRun) => void;
  /** Called when the starter is gone. `hasBegun` is true if it had been working. */
  readonly gone: (hasBegun: boolean) => void;
}

interface SubmittedRun extends StarterRun {
  /** The PID of the run's first process, or 0 until it is known. */
  pid: number;
  hasStarted: boolean;
  /** The raw status from `wait`. */
  status: number | null;
}

/** Must match `starter.c`. */
const TYPES = ['ready', 'ended', 'started', 'exited', 'refused'] as const;
const REPORT_BYTES = 20;
const ORDER_BYTES = 16;
const RETRY_MS = 100;

/** A running `starter.c` process. Sends it commands and passes its reports to the listeners. */
export class Starter {
  readonly #options: StarterOptions;
  readonly #process: ChildProcess;
  readonly #runs = new Map<number, SubmittedRun>();
  #lastRun = 0;
  #isReady = false;
  #isGone = false;
  #orders: Buffer[] = [];
  #rest: Buffer = Buffer.alloc(0);

  constructor(options: StarterOptions) {
    this.#options = options;
    this.#process = spawn(options.program, options.args, {
      env: options.environment,
      detached: true,
      stdio: ['pipe', 'pipe', 'ignore'],
    });
    if (this.#process.pid !== undefined) raiseOomScore(this.#process.pid);
    this.#process.on('error', () => this.#onGone());
    this.#process.on('exit', () => this.#onGone());
    this.#process.stdin?.on('error', () => {});
    this.#process.stdout?.on('data', (bytes: Buffer) => this.#onReports(bytes));
  }

  run(run: StarterRun): void {
    this.#lastRun = (this.#lastRun + 1) >>> 0;
    this.#runs.set(this.#lastRun, { ...run, pid: 0, hasStarted: false, status: null });
    this.#order(this.#lastRun, run.text, run.command.words.length, run.variables);
  }

  close(): void {
    this.#process.stdin?.end();
  }

  #order(run: number, text: string, words: number, variables: number): void {
    const length = Buffer.byteLength(text);
    const order = Buffer.allocUnsafe(ORDER_BYTES + length);
    for (const [position, number] of [length, run, words, variables].entries())
      order.writeUInt32LE(number, 4 * position);
    order.write(text, ORDER_BYTES);
    this.#orders.push(order);
    if (this.#orders.length === 1) queueMicrotask(() => this.#flush());
  }

  /** Buffers commands until the starter reports ready, because it may not work on this machine. */
  #flush(): void {
    if (!this.#isReady || this.#orders.length === 0) return;
    this.#process.stdin?.write(Buffer.concat(this.#orders));
    this.#orders = [];
  }

  #onReports(bytes: Buffer): void {
    const all = this.#rest.length === 0 ? bytes : Buffer.concat([this.#rest, bytes]);
    let from = 0;
    while (all.length - from >= REPORT_BYTES) {
      const [length = 0, run = 0, type = 0, pid = 0, value = 0] = [0, 4, 8, 12, 16].map((position) =>
        all.readUInt32LE(from + position),
      );
      const end = from + REPORT_BYTES + length;
      if (end > all.length) break;
      this.#onReport({ run, type, pid, value, output: all.subarray(from + REPORT_BYTES, end) });
      from = end;
    }
    this.#rest = all.subarray(from);
  }

  #onReport(report: { run: number; type: number; pid: number; value: number; output: Buffer }): void {
    const { type, pid, value, output } = report;
    if (TYPES[type] === 'ready') return this.#onReady(value);
    const run = this.#runs.get(report.run);
    if (run === undefined) return;
    run.pid = pid;
    switch (TYPES[type]) {
      case 'started':
        return this.#onStarted(report.run, run, value);
      case 'exited':
        run.status = value;
        if (run.hasStarted) this.#end(report.run, run);
        return;
      case 'ended':
        run.status = value;
        if (run.listener.completed === undefined) run.listener.started(pid, [streamOf(output)]);
        else run.listener.completed(pid, output);
        return this.#end(report.run, run);
      default:
        this.#runs.delete(report.run);
        this.#options.refused(run);
    }
  }

  #onReady(file: number): void {
    try {
      closeSync(openSync(this.#pathOf(file), 'r'));
    } catch {
      // This system hides other processes' descriptors, so no output could be read.
      this.#process.kill('SIGKILL');
      return;
    }
    this.#isReady = true;
    this.#flush();
  }

  #onStarted(number: number, run: SubmittedRun, pipe: number): void {
    if (this.#runs.get(number) !== run) return;
    let output: Readable;
    try {
      output = openOutput(this.#pathOf(pipe));
    } catch {
      // Too many open files. The starter keeps the pipe open, and the child blocks once it is full.
      setTimeout(() => this.#onStarted(number, run, pipe), RETRY_MS);
      return;
    }
    this.#order(number, '', 0, 0);
    run.hasStarted = true;
    run.listener.started(run.pid, [output]);
    if (run.status !== null) this.#end(number, run);
  }

  #end(number: number, { listener, status }: SubmittedRun): void {
    this.#runs.delete(number);
    const signalNumber = (status ?? 0) & 127;
    if (signalNumber === 0) listener.exited((status ?? 0) >> 8, null);
    else listener.exited(null, nameOfSignal(signalNumber));
  }

  /** The children's exit statuses can no longer be collected, so kill them and report that. */
  #onGone(): void {
    if (this.#isGone) return;
    this.#isGone = true;
    const runs = [...this.#runs.values()];
    this.#runs.clear();
    this.#options.gone(this.#isReady);
    if (!this.#isReady) {
      for (const run of runs) this.#options.refused(run);
      return;
    }
    if (runs.length > 0) killAll(runs);
    for (const { listener, hasStarted } of runs) {
      if (hasStarted) listener.exited(null, 'SIGKILL');
      else listener.failed('shell: the program that starts processes has died');
    }
  }

  #pathOf(file: number): string {
    return `/proc/${this.#process.pid}/fd/${file}`;
  }
}

/** Includes children whose PID is not known yet and those that have left their group. */
function killAll(runs: readonly SubmittedRun[]): void {
  for (const { pid } of runs) if (pid !== 0) signal(-pid, 'SIGKILL');
  const nodePid = runs[0]?.command.environment['CARILLON_NODE_PID'] ?? '';
  const executions = new Set(runs.map(({ command }) => command.environment['CARILLON_EXECUTION']));
  for (const one of withVariables(listProcesses())) {
    const execution = executionOf(one, nodePid);
    if (execution !== undefined && executions.has(execution)) signal(one.pid, 'SIGKILL');
  }
}

function streamOf(bytes: Buffer): Readable {
  const stream = new Readable({ read: () => {} });
  if (bytes.length > 0) stream.push(bytes);
  stream.push(null);
  return stream;
}
