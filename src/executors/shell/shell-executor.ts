import { dirname, resolve } from 'node:path';
import type { Log } from '../../base/telemetry.ts';
import { faultsText } from '../../jobs/options/faults-text.ts';
import { readShellOptions } from '../../jobs/options/shell-options.ts';
import { KEEP_OUTPUT_MAX } from '../../jobs/run-fields.ts';
import type { Ending, OutputPart, PartWanted, ResumedRun, Task } from '../executor.ts';
import type { ChildWork, KeptOutput } from '../hosts/host-protocol.ts';
import { directoryInstead } from '../hosts/system-directory.ts';
import { environmentForChildren, taskEnvironment, withoutUser } from '../hosts/system-environment.ts';
import { RunHost, type UserWorkOptions } from '../hosts/system-run-host.ts';
import { type Program, programWorkOf } from '../programs/program-work.ts';
import { KeptOutputs } from './system-kept-outputs.ts';
import { findOlderHosts, type OlderHost } from './system-older-host.ts';

/** By the program of `starter.c`, through long-lived shells, by Node's own spawn: from cheap to dear. */
export type LauncherName = 'starter' | 'sh' | 'spawn';

export interface ShellExecutorOptions extends UserWorkOptions {
  /** Executors of users, whose programs run as commands do. Default: there are none. */
  readonly programs?: ReadonlyMap<string, Program>;
  /** How children are started. Default: the first of them that this machine has what it needs for. */
  readonly launcher?: LauncherName;
  /** Where hosts are found that have outlived their node. Default: none can be. */
  readonly hostsFolder?: string;
  /** How long what runs goes on when this node is gone. Default 0: it ends with it. */
  readonly outlivedMs?: number;
  /** For outputs of which more than the end is kept, or whose streams are told apart. Default: there are none. */
  readonly outputDirectory?: string;
  /** With less on the disk of that directory nothing is kept there. Default 0. */
  readonly minFreeBytes?: number;
}

/** Runs commands as child processes, through a run host of its own. */
export class ShellExecutor extends RunHost<ChildWork> {
  readonly #hostsFolder: string;
  readonly #log: Log;
  /** Those of earlier starts of this node: they take no new work. */
  #olderHosts: readonly OlderHost[] = [];
  readonly #kept: KeptOutputs | null;

  constructor(options: ShellExecutorOptions) {
    const { hostsFolder = '', outlivedMs = 0 } = options;
    const outlives = outlivedMs > 0;
    const environment = environmentForChildren(options.environment, options.inheritEnvironment);
    const kept = options.outputDirectory === undefined ? null : new KeptOutputs(options.outputDirectory);
    super({
      name: 'shell host',
      entry: new URL('./shell-host.worker.js', import.meta.url),
      args: [
        options.niceness ?? 0,
        options.launcher ?? 'starter',
        outlives ? hostsFolder : '',
        outlivedMs,
        // It is there before the first output is.
        dirname(options.outputDirectory ?? ''),
        options.minFreeBytes ?? 0,
      ],
      execArgv: ['--max-old-space-size=96', '--max-semi-space-size=2'],
      environment,
      // Its memory is output tails, which are bounded; it is never replaced while it has children.
      residentBytesMax: null,
      outlives,
      workOf: (task) => {
        const program = options.programs?.get(task.executor);
        const directory = kept?.directoryOf(task.execution);
        if (program === undefined) return childWorkOf(task, environment, directory);
        return programWorkOf(task, program, environment, keptOutputOf(task, directory));
      },
      log: options.log,
    });
    this.#hostsFolder = hostsFolder;
    this.#log = options.log;
    this.#kept = kept;
  }

  override start(task: Task, ended: (ending: Ending) => void): void {
    const bytesMax = keptBytesOf(task);
    super.start(task, (ending) => {
      if (bytesMax > 0) this.#kept?.ended(task.execution, Math.min(bytesMax, ending.outputBytes));
      ended(ending);
    });
  }

  async resume(): Promise<readonly ResumedRun[]> {
    if (this.#hostsFolder !== '') this.#olderHosts = await findOlderHosts(this.#hostsFolder, this.#log);
    const runs = this.#olderHosts.flatMap((host) => host.runs);
    void this.#kept?.takeOver(new Set(runs.map(({ execution }) => execution)));
    for (const { execution, ending } of runs) {
      void ending.then(({ outputBytes }) => this.#kept?.ended(execution, Math.min(outputBytes, KEEP_OUTPUT_MAX)));
    }
    return runs;
  }

  override cancel(execution: string, graceMs: number): void {
    const older = this.#olderHosts.find((host) => host.has(execution));
    if (older === undefined) super.cancel(execution, graceMs);
    else older.cancel(execution, graceMs);
  }

  override read(wanted: PartWanted, answer: (part: OutputPart | null) => void): void {
    const readKept = (part: OutputPart | null): void => {
      if (part !== null || this.#kept === null) answer(part);
      else
        void this.#kept.read(wanted).then(answer, () => {
          // Its files are damaged, or are just being removed.
          answer(null);
        });
    };
    const older = this.#olderHosts.find((host) => host.has(wanted.execution));
    if (older === undefined) super.read(wanted, readKept);
    else older.read(wanted, readKept);
  }

  override keptUntil(untilMs: number): void {
    super.keptUntil(untilMs);
    for (const host of this.#olderHosts) host.keptUntil(untilMs);
  }

  override stored(executions: readonly string[]): void {
    super.stored(executions);
    // Each passes over what it has not had.
    for (const host of this.#olderHosts) host.stored(executions);
  }

  override leave(): readonly string[] {
    return [...super.leave(), ...this.#olderHosts.flatMap((host) => host.leave())];
  }

  override async close(): Promise<void> {
    this.#kept?.close();
    await Promise.all([super.close(), ...this.#olderHosts.map((host) => host.close())]);
  }
}

/** In files, beside the end of the output that goes to the servers; 0: there are none. */
function keptBytesOf({ outputBytesMax, keepOutputBytes = outputBytesMax, isSplit = false }: Task): number {
  return isSplit || keepOutputBytes > outputBytesMax ? keepOutputBytes : 0;
}

function keptOutputOf(task: Task, directory: string | undefined): KeptOutput | null {
  const bytesMax = keptBytesOf(task);
  return bytesMax === 0 || directory === undefined ? null : { directory, bytesMax };
}

/** A text says what is wrong with the job's options. */
export function childWorkOf(
  task: Task,
  nodeEnvironment: Readonly<Record<string, string>>,
  outputDirectory?: string,
): ChildWork | string {
  const { execution, outputBytesMax, graceMs, isSplit = false } = task;
  const read = readShellOptions(task.config);
  if (read.type === 'faults') return faultsText('shell', read.faults, task.masked);
  const { options } = read;
  // What is left out here the launcher adds, once it has looked up the user.
  const inherited = options.user === '' ? nodeEnvironment : withoutUser(nodeEnvironment);
  const environment = { ...inherited, ...options.environment, ...taskEnvironment(task) };
  const instead = directoryInstead();
  const directory = instead === null ? options.directory : resolve(instead, options.directory);
  const { isTriedAgain = false, endsBackground = false, waitsForOutput = false } = task;
  const kept = keptOutputOf(task, outputDirectory);
  const command = { ...options, environment, directory, graceMs, isSplit };
  const masked = task.masked === undefined ? {} : { masked: task.masked };
  return { execution, outputBytesMax, kept, isTriedAgain, endsBackground, waitsForOutput, ...masked, command };
}
