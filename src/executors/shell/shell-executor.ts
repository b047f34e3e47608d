/** Runs shell jobs and custom executors through the shell host, a child process that can outlive the node. */

import { dirname, resolve } from 'node:path';
import { jobUsers } from '../../base/process/system-job-users.ts';
import type { Log } from '../../base/telemetry.ts';
import { KEEP_OUTPUT_MAX } from '../../jobs/fields/run-fields.ts';
import { formatOptionErrors } from '../../jobs/options/format-errors.ts';
import { readShellOptions } from '../../jobs/options/shell-options.ts';
import type { AttemptSpec, Ending, OutputPart, OutputRange, ResumedRun } from '../executor.ts';
import type { ChildWork, KeptOutput } from '../hosts/host-protocol.ts';
import { replacementDirectory } from '../hosts/system-directory.ts';
import { attemptEnvironment, environmentForChildren, withoutUser } from '../hosts/system-environment.ts';
import { RunHost, type UserWorkOptions } from '../hosts/system-run-host.ts';
import { type Program, programWorkOf } from '../programs/system-programs.ts';
import { type DetachedHost, findDetachedHosts } from './system-detached-host.ts';
import { hasSocketOf } from './system-host-sockets.ts';
import { KeptOutputs } from './system-kept-outputs.ts';

/** The `starter.c` program, or Node's `spawn`, which costs more CPU time. */
export type LauncherName = 'starter' | 'spawn';

export interface ShellExecutorOptions extends UserWorkOptions {
  /** Custom executors, whose programs run like shell commands. Default: none. */
  readonly programs?: ReadonlyMap<string, Program>;
  /** Default: the starter, if it works on this machine. */
  readonly launcher?: LauncherName;
  /** Absolute working directory of shell jobs. Default: the node's. */
  readonly jobDirectory?: string;
  /** Directory for the sockets of hosts that outlive their node. Default: none. */
  readonly hostsFolder?: string;
  /** How long running jobs can outlive this node. Default 0. */
  readonly outlivedMs?: number;
  /** Directory for output that is too long for memory or has split streams. Default: none. */
  readonly outputDirectory?: string;
  /** No output is written to that directory while less than this is free. Default 0. */
  readonly minFreeBytes?: number;
}

export class ShellExecutor extends RunHost<ChildWork> {
  readonly #hostsFolder: string;
  readonly #log: Log;
  #detachedHosts: readonly DetachedHost[] = [];
  readonly #kept: KeptOutputs | null;
  /** Running attempts that are terminated and retried elsewhere unless the node returns within seconds. */
  readonly #leased = new Set<string>();

  constructor(options: ShellExecutorOptions) {
    const { hostsFolder = '', outlivedMs = 0 } = options;
    const outlives = outlivedMs > 0;
    const users = jobUsers();
    const passed = environmentForChildren(options.environment, options.inheritEnvironment);
    // With `job-user`, the host adds the variables of each job's user.
    const environment = users === null ? passed : withoutUser(passed);
    const kept = options.outputDirectory === undefined ? null : new KeptOutputs(options.outputDirectory);
    super({
      name: 'shell host',
      entry: new URL('./shell-host.worker.js', import.meta.url),
      args: [
        options.niceness ?? 0,
        options.launcher ?? 'starter',
        outlives ? hostsFolder : '',
        outlivedMs,
        // The host measures free space in the parent directory, which exists before any output is written.
        dirname(options.outputDirectory ?? ''),
        options.minFreeBytes ?? 0,
        JSON.stringify(users),
      ],
      execArgv: ['--max-old-space-size=96', '--max-semi-space-size=2'],
      environment,
      // The host keeps only bounded output in memory, and must not be killed while it has children.
      residentBytesMax: null,
      outlives,
      workOf: (spec) => {
        const program = options.programs?.get(spec.executor);
        const directory = kept?.directoryOf(spec.execution);
        if (program === undefined) return childWorkOf(spec, environment, directory, options.jobDirectory);
        return programWorkOf(spec, program, environment, keptOutputOf(spec, directory));
      },
      log: options.log,
    });
    this.#hostsFolder = hostsFolder;
    this.#log = options.log;
    this.#kept = kept;
  }

  override start(spec: AttemptSpec, ended: (ending: Ending) => void): void {
    const bytesMax = keptBytesOf(spec);
    if (spec.isTriedAgain === true) this.#leased.add(spec.execution);
    super.start(spec, (ending) => {
      this.#leased.delete(spec.execution);
      if (bytesMax > 0) this.#kept?.ended(spec.execution, Math.min(bytesMax, ending.outputBytes));
      ended(ending);
    });
  }

  async resume(): Promise<readonly ResumedRun[]> {
    if (this.#hostsFolder !== '') this.#detachedHosts = await findDetachedHosts(this.#hostsFolder, this.#log);
    const runs = this.#detachedHosts.flatMap((host) => host.runs);
    void this.#kept?.takeOver(new Set(runs.map(({ execution }) => execution)));
    for (const { execution, ending } of runs) {
      void ending.then(({ outputBytes }) => this.#kept?.ended(execution, Math.min(outputBytes, KEEP_OUTPUT_MAX)));
    }
    return runs;
  }

  override cancel(execution: string, graceMs: number): void {
    const detached = this.#detachedHosts.find((host) => host.has(execution));
    if (detached === undefined) super.cancel(execution, graceMs);
    else detached.cancel(execution, graceMs);
  }

  override read(wanted: OutputRange, answer: (part: OutputPart | null) => void): void {
    const readKept = (part: OutputPart | null): void => {
      if (part !== null || this.#kept === null) answer(part);
      else
        void this.#kept.read(wanted).then(answer, () => {
          // The files are corrupt or are being removed.
          answer(null);
        });
    };
    const detached = this.#detachedHosts.find((host) => host.has(wanted.execution));
    if (detached === undefined) super.read(wanted, readKept);
    else detached.read(wanted, readKept);
  }

  keptJobs(): readonly string[] {
    return this.#kept?.jobs ?? [];
  }

  deleteKept(uids: readonly string[]): void {
    this.#kept?.deleteJobs(uids);
  }

  override keptUntil(untilMs: number): void {
    super.keptUntil(untilMs);
    for (const host of this.#detachedHosts) host.keptUntil(untilMs);
  }

  override stored(executions: readonly string[]): void {
    super.stored(executions);
    // Each host ignores attempts it does not know.
    for (const host of this.#detachedHosts) host.stored(executions);
  }

  survivors(): readonly string[] {
    // Without a socket, the host ends its work together with the node.
    const own = this.pid !== undefined && hasSocketOf(this.#hostsFolder, this.pid) ? this.launched : [];
    const resumed = this.#detachedHosts.flatMap((host) => host.runs.map(({ execution }) => execution));
    return [...own, ...resumed].filter((execution) => !this.#leased.has(execution));
  }

  override leave(): readonly string[] {
    return [...super.leave(), ...this.#detachedHosts.flatMap((host) => host.leave())];
  }

  override async close(): Promise<void> {
    this.#kept?.close();
    await Promise.all([super.close(), ...this.#detachedHosts.map((host) => host.close())]);
  }
}

/** Bytes of output to keep in files, in addition to the tail sent to the servers. 0 means no files. */
function keptBytesOf({ outputBytesMax, keepOutputBytes = outputBytesMax, isSplit = false }: AttemptSpec): number {
  return isSplit || keepOutputBytes > outputBytesMax ? keepOutputBytes : 0;
}

function keptOutputOf(spec: AttemptSpec, directory: string | undefined): KeptOutput | null {
  const bytesMax = keptBytesOf(spec);
  return bytesMax === 0 || directory === undefined ? null : { directory, bytesMax };
}

/** Returns an error message if the job's options are invalid. */
export function childWorkOf(
  spec: AttemptSpec,
  nodeEnvironment: Readonly<Record<string, string>>,
  outputDirectory?: string,
  jobDirectory?: string,
): ChildWork | string {
  const { execution, outputBytesMax, graceMs, isSplit = false } = spec;
  const read = readShellOptions(spec.config);
  if (read.type === 'faults') return formatOptionErrors('shell', read.faults, spec.masked);
  const { options } = read;
  // The launcher adds the user's variables after looking up the user.
  const inherited = options.user === '' ? nodeEnvironment : withoutUser(nodeEnvironment);
  const environment = { ...inherited, ...options.environment, ...attemptEnvironment(spec) };
  const base = jobDirectory ?? replacementDirectory();
  const directory = base === null ? options.directory : resolve(base, options.directory);
  const { isTriedAgain = false, endsBackground = false, waitsForOutput = false } = spec;
  const kept = keptOutputOf(spec, outputDirectory);
  const command = { ...options, environment, directory, graceMs, isSplit };
  const masked = spec.masked === undefined ? {} : { masked: spec.masked };
  return { execution, outputBytesMax, kept, isTriedAgain, endsBackground, waitsForOutput, ...masked, command };
}
