/** Supervises one shell run. Here the "leader" is the run's first process, which leads its process group. */

import type { Readable } from 'node:stream';
import type { Timer } from '../../base/clock.ts';
import { jobUsers } from '../../base/process/system-job-users.ts';
import { SystemClock } from '../../base/system-clock.ts';
import { Mask } from '../../base/text/mask.ts';
import { listedSuccess, withListedRetry } from '../../jobs/options/exit-code-lists.ts';
import { isShell, SIGPIPE_STATUS } from '../../jobs/options/shell-syntax.ts';
import type { WorkProgress } from '../../jobs/runs/progress.ts';
import { describeRedirect } from '../../jobs/runs/redirected-output.ts';
import { endingOf, failedEnding, MEMORY_STOP, PROCESS_STOP, type Stop, timeLimitStop } from '../endings.ts';
import type { Ending, OutputHolder } from '../executor.ts';
import type { ChildWork, Launcher, LaunchListener } from '../hosts/host-protocol.ts';
import { lookUpGid } from '../hosts/system-environment.ts';
import type { OutputBudget } from '../hosts/system-output-budget.ts';
import {
  holdsOutput,
  memoryBytesOf,
  type ProcessInfo,
  RunProcesses,
  readProcess,
  signal,
} from '../hosts/system-processes.ts';
import { ProgramMessages } from '../programs/program-messages.ts';
import { reportedEnd, reportedProgress } from '../report-text.ts';
import { diagnoseScript, notStartedText } from './system-exit-causes.ts';
import { drainingReaders, LateOutput } from './system-late-output.ts';
import { ReportFile } from './system-report-file.ts';
import { type OutputThrottle, RunOutput } from './system-run-output.ts';
import { discardOutput, makeService } from './system-services.ts';

export interface ChildRunOptions extends ChildWork {
  readonly launcher: Launcher;
  readonly throttle: OutputThrottle;
  readonly budget: OutputBudget;
  readonly listProcesses: () => readonly ProcessInfo[];
  /** Whether listing all processes just for this run is cheap enough. */
  readonly mayScanNow: () => boolean;
  /** The OOM kill count when the run started, and now. */
  readonly killsBefore: number;
  readonly kernelKills: () => number;
  readonly ended: (ending: Ending) => void;
}

/** KILL is repeated to catch processes that forked during a scan. Any survivors are abandoned and reported. */
const KILLS = 4;
const KILL_AGAIN_MS = 500;
/** How long a stop waits for the launcher to report a dead leader's exit before it terminates the whole run. */
const EXIT_REPORT_MS = 5_000;
/** A run that uses this multiple of a limit is killed without a grace period. */
const EXCESS = 2;
const REPORT_MS = 1_000;
/** How long to cache which process holds the output open; readers may ask many times a second. */
const HOLDER_MS = 1_000;

interface Exit {
  readonly exitCode: number | null;
  readonly signal: string | null;
}

/**
 * One run: a child process (the leader) and its descendants. Normally the run ends once the leader has exited and its
 * output has been read; remaining processes continue as services or are terminated, as the job specifies. A run that is
 * being stopped ends only when none of its processes is left.
 *
 *   launch ─► started ──────────► exited ─► late output ─► ended
 *                │                              └ endsBackground
 *                └ stop: TERM ─► grace ─► KILL ─► nobody left ─► ended
 */
export class ChildRun implements LaunchListener {
  readonly launchedAtMs = performance.now();
  readonly #options: ChildRunOptions;
  readonly output: RunOutput;
  readonly #mask: Mask;
  readonly #messages: ProgramMessages | null;
  /** Null before the launch, and for programs that report through messages on stdout. */
  #report: ReportFile | null = null;
  #reportFromMs = 0;
  readonly #processes: RunProcesses;
  #openOutputs = new Set<Readable>();
  #stop: Stop | null = null;
  /** A stop that waits for the launcher to report the leader's start or exit. */
  #deferredStop: Stop | null = null;
  #graceMs = Number.POSITIVE_INFINITY;
  /** `performance.now()` at which the grace period ends; infinite until the first TERM. */
  #killAtMs = Number.POSITIVE_INFINITY;
  #isKilled = false;
  /** Processes alive at the last scan, once termination has started. */
  #survivors: readonly ProcessInfo[] = [];
  #exit: Exit | null = null;
  #late: LateOutput | null = null;
  #leftRunning = '';
  /** The run ends as soon as the output that is already in its pipes has been read. */
  #isDraining = false;
  #isOver = false;
  /** Reported by the launcher. Finding it out in Node costs two exceptions. */
  #isGroupEmpty = false;
  #holder: (OutputHolder & { readonly atMs: number }) | null = null;
  #limitTimer: Timer | null = null;
  #killTimer: NodeJS.Timeout | null = null;
  #exitTimer: NodeJS.Timeout | null = null;

  constructor(options: ChildRunOptions) {
    this.#options = options;
    this.#processes = new RunProcesses(options.execution, this.nodePid);
    this.#mask = new Mask(options.masked ?? []);
    this.output = new RunOutput({ ...options, mask: this.#mask });
    this.#messages = options.hasMessages
      ? new ProgramMessages(
          (bytes) => this.output.write(bytes),
          (progress) => this.#setProgress(progress),
        )
      : null;
  }

  get pid(): number | null {
    return this.#processes.leader;
  }

  /** The node's PID as set in the run's environment. */
  get nodePid(): string {
    return this.#options.command.environment['CARILLON_NODE_PID'] ?? '';
  }

  get isTriedAgain(): boolean {
    return this.#options.isTriedAgain;
  }

  get graceMs(): number {
    return this.#options.command.graceMs;
  }

  launch(): void {
    const { command, launcher, hasMessages } = this.#options;
    if (hasMessages) return launcher.launch(command, this);
    const launchWith = (gid: number | undefined): void => {
      this.#report = new ReportFile(gid);
      const environment = { ...command.environment, CARILLON_REPORT: this.#report.path };
      launcher.launch({ ...command, environment }, this);
    };
    if (command.user === '') return launchWith(jobUsers()?.jobUser.gid);
    // The launcher reports a user that cannot be looked up.
    void lookUpGid(command.user).then(launchWith, () => launchWith(undefined));
  }

  /** Sends TERM to all processes, then KILL after the grace period. The first reason and the earliest deadline win. */
  stop(stop: Stop, graceMs = this.#options.command.graceMs): void {
    if (this.#isOver) return;
    this.#graceMs = Math.min(this.#graceMs, graceMs);
    // Wait for the launcher's report: the run may have finished, and its background processes must then survive.
    if (this.#exit === null && !this.#isTerminating && !this.#processes.isLeaderRunning) {
      this.#deferredStop ??= stop;
      if (this.pid !== null) this.#exitTimer ??= setTimeout(() => this.#terminate(stop), EXIT_REPORT_MS);
      return;
    }
    // The work ended with the leader, so only processes still reading its output are stopped.
    if (this.#exit !== null && !this.#isTerminating) this.#settle(this.#options.listProcesses(), true);
    this.#terminate(stop);
  }

  #terminate(stop: Stop): void {
    if (this.#isOver || this.#isDraining) return;
    if (!this.#isTerminating) this.#stop ??= this.#deferredStop ?? stop;
    this.#beginTermination(this.#graceMs);
  }

  #retryDeferredStop(): void {
    if (this.#deferredStop !== null) this.stop(this.#deferredStop, this.#graceMs);
  }

  #beginTermination(graceMs: number): void {
    this.#graceMs = Math.min(this.#graceMs, graceMs);
    const killAtMs = performance.now() + this.#graceMs;
    // Repeated requests must not postpone the KILL.
    if (this.#killAtMs <= killAtMs) return;
    if (this.#killAtMs === Number.POSITIVE_INFINITY) this.#sendTerm();
    this.#killAtMs = killAtMs;
    if (this.#killTimer !== null) clearTimeout(this.#killTimer);
    this.#killTimer = setTimeout(() => this.#kill(), this.#graceMs);
  }

  /** Enforces the run's limits and tracks processes that a signal to the group does not reach. */
  check(processes: readonly ProcessInfo[]): void {
    if (this.#exit !== null && !this.#isTerminating) this.#settle(processes);
    if (this.pid === null || this.#isOver) return;
    this.#pollProgress();
    const members = this.#processes.membersIn(processes);
    const { processesMax, memoryBytesMax } = this.#options.command;
    this.#limit(members.length, processesMax, PROCESS_STOP);
    if (memoryBytesMax !== null) this.#limit(memoryBytesOf(members, memoryBytesMax), memoryBytesMax, MEMORY_STOP);
    if (!this.#isTerminating) return;
    this.#survivors = this.#processes.allIn(processes);
    // Keep killing, in case processes fork faster than they die.
    if (this.#isKilled) for (const { pid } of this.#survivors) signal(pid, 'SIGKILL');
    if (this.#survivors.length === 0 && this.#openOutputs.size === 0 && this.#exit !== null) this.#end(this.#exit);
  }

  /** The process that holds the output open. Undefined before the leader's exit and after the run's end. */
  waitsFor(): OutputHolder | undefined {
    if (this.#exit === null || this.#isOver || this.#openOutputs.size === 0) return undefined;
    const nowMs = performance.now();
    if (this.#holder === null || nowMs - this.#holder.atMs > HOLDER_MS) {
      const all = this.#processes.allIn(this.#options.listProcesses());
      const found = all.find(({ pid }) => holdsOutput(pid));
      this.#holder = { atMs: nowMs, name: found?.name ?? '', pid: found?.pid ?? null };
    }
    const { name, pid } = this.#holder;
    return { name, pid };
  }

  started(pid: number, outputs: readonly Readable[]): void {
    this.#processes.leader = pid;
    this.#openOutputs = new Set(outputs);
    for (const [index, output] of outputs.entries()) {
      const messages = index === 0 ? this.#messages : null;
      const isNamed = this.#options.command.isSplit && this.#messages === null;
      const stream = isNamed ? (index === 0 ? 'out' : 'err') : 'both';
      const write = (bytes: Uint8Array) =>
        messages === null ? this.output.write(bytes, stream) : messages.take(bytes);
      this.#options.throttle.attach(output, write, () => {
        this.#openOutputs.delete(output);
        this.#endIfOver();
      });
    }
    const { timeoutMs } = this.#options.command;
    if (timeoutMs !== null) this.#limitTimer = CLOCK.after(timeoutMs, () => this.stop(timeLimitStop(timeoutMs)));
    this.#retryDeferredStop();
  }

  completed(pid: number, output: Uint8Array): void {
    this.#processes.leader = pid;
    this.#isGroupEmpty = true;
    if (this.#messages === null) this.output.write(output);
    else this.#messages.take(output);
  }

  failed(text: string): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#options.ended(failedEnding('not started', this.#mask.text(text)));
  }

  exited(exitCode: number | null, signalName: string | null): void {
    this.#exit ??= { exitCode, signal: signalName };
    this.#processes.hasLeaderEnded = true;
    this.#late ??= new LateOutput();
    if (this.#exitTimer !== null) clearTimeout(this.#exitTimer);
    this.#endIfOver();
    this.#retryDeferredStop();
  }

  #pollProgress(): void {
    const nowMs = performance.now();
    if (this.#report === null || nowMs < this.#reportFromMs) return;
    this.#reportFromMs = nowMs + REPORT_MS;
    const progress = reportedProgress(this.#report.poll() ?? {});
    if (progress !== null) this.#setProgress(progress);
  }

  #setProgress(progress: WorkProgress): void {
    this.output.tail.progress = { ...progress, text: this.#mask.text(progress.text) };
  }

  get #isTerminating(): boolean {
    return this.#killAtMs !== Number.POSITIVE_INFINITY;
  }

  #limit(value: number, max: number, stop: Stop): void {
    if (value > max) this.stop(stop, value > EXCESS * max ? 0 : undefined);
  }

  /** Sends TERM only once, so that cleanup processes started afterwards can finish. */
  #sendTerm(): void {
    const all = this.#processes.allIn(this.#options.listProcesses());
    if (this.#exit !== null) {
      const how = describeExit(this.#exit.exitCode, this.#exit.signal);
      const holders = namesOf(all.filter(({ pid }) => holdsOutput(pid)));
      if (this.#stop === null) this.#note(`ended with the first process of the run: ${namesOf(all)}`);
      else this.#note(`${how}, but its output was still held open by ${holders || 'another process'}`);
    }
    if (this.#graceMs > 0) this.#processes.signal('SIGTERM', all);
  }

  #kill(left = KILLS): void {
    if (left === 0) return this.#giveUp();
    this.#isKilled = true;
    this.#processes.signal('SIGKILL');
    this.check(this.#options.listProcesses());
    if (!this.#isOver) this.#killTimer = setTimeout(() => this.#kill(left - 1), KILL_AGAIN_MS);
  }

  #giveUp(): void {
    const who = namesOf(this.#survivors) || 'a process that cannot be found and holds the output open';
    this.#note(`left behind, still running after KILL: ${who}`);
    this.#end(this.#exit ?? { exitCode: null, signal: 'SIGKILL' });
  }

  #note(text: string): void {
    this.output.write(Buffer.from(`\ncarillon: ${text}\n`));
  }

  #endIfOver(): void {
    if (this.#isOver || this.#isDraining || this.#exit === null || this.#openOutputs.size > 0) return;
    const { endsBackground, listProcesses, mayScanNow } = this.#options;
    if (this.#isTerminating) {
      // Usually no process is left, so do not wait for the next periodic scan.
      if (mayScanNow()) this.check(listProcesses());
    } else if (endsBackground || (!this.#isGroupEmpty && this.#processes.hasGroup)) this.#settle(listProcesses());
    else this.#end(this.#exit);
  }

  /** After the leader exits, ends the run unless output is expected. `isInHurry` waits only for readers like `tee`. */
  #settle(processes: readonly ProcessInfo[], isInHurry = false): void {
    const exit = this.#exit;
    if (this.#isOver || this.#isDraining || exit === null) return;
    if (this.#options.waitsForOutput && this.#openOutputs.size > 0) return;
    const left = this.#processes.allIn(processes);
    const isAll =
      this.#openOutputs.size === 0 ||
      (isInHurry ? drainingReaders(left).length === 0 : this.#late?.isOver(left, this.output.totalBytes));
    if (!isAll) return;
    if (this.#options.endsBackground && left.length > 0) return this.#beginTermination(this.graceMs);
    if (this.#openOutputs.size === 0) return this.#leave(left, exit);
    this.#isDraining = true;
    void this.#options.throttle.drain([...this.#openOutputs]).then(() => this.#leave(left, exit));
  }

  #leave(left: readonly ProcessInfo[], exit: Exit): void {
    for (const one of left) makeService(one);
    // The list may be older than the end of the output.
    this.#leftRunning = namesOf(left.filter(({ pid }) => readProcess(pid)?.isExiting === false));
    // A pipe that has reached its end stays in the set until it is closed.
    const held = [...this.#openOutputs].filter((output) => output.readable);
    if (held.length > 0) {
      this.#note(
        `left running, and what it prints from now on is lost: ${this.#leftRunning || 'a process that cannot be found'}`,
      );
      for (const output of held) discardOutput(output);
    } else if (this.#leftRunning !== '' && exit.exitCode !== 0) this.#note(`left running: ${this.#leftRunning}`);
    this.#end(exit);
  }

  #end({ exitCode, signal: signalName }: Exit): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#limitTimer?.cancel();
    if (this.#killTimer !== null) clearTimeout(this.#killTimer);
    for (const output of this.#openOutputs) output.destroy();
    const { words, directory } = this.#options.command;
    const isSilent = this.output.tail.totalBytes === 0;
    if (exitCode === 126 || exitCode === 127) {
      const explanation =
        diagnoseScript(words, directory) ?? notStartedText(exitCode, this.#options.command, this.output.end().read());
      this.output.write(Buffer.from(`carillon: ${explanation}\n`));
    }
    if (exitCode === SIGPIPE_STATUS && this.#options.command.allowsSigpipe === true) this.#note(SIGPIPE_ADVICE);
    const { kernelKills, killsBefore } = this.#options;
    const isKilled = exitCode === 137 || signalName === 'SIGKILL';
    if (isKilled && this.#stop === null && kernelKills() > killsBefore) this.#stop = OUT_OF_MEMORY;
    const listed = listedSuccess(this.#options.command, exitCode);
    const hasSucceeded = this.#stop === null && (exitCode === 0 || listed !== '');
    const outcome = hasSucceeded ? 'succeeded' : 'failed';
    const reason = hasSucceeded
      ? [listed, this.#leftRunning && `left running: ${this.#leftRunning}`].filter(Boolean).join('; ')
      : describeExit(exitCode, signalName) + (isSilent && signalName === null ? this.#redirectNote() : '');
    const reported = this.#messages?.end(hasSucceeded) ?? this.#reported(hasSucceeded);
    const code = hasSucceeded || reported.reason ? {} : { reasonCode: 'exit-status' as const };
    const how = { outcome, ...code, ...reported, reason: reported.reason || reason } as const;
    const end = {
      exitCode,
      signal: signalName,
      ...(this.#stop ?? withListedRetry(how, this.#options.command, exitCode)),
    };
    const ending = endingOf(this.output.end(), end, this.#mask);
    this.output.close(() => this.#options.ended(ending));
  }

  #redirectNote(): string {
    const { words, interpreter } = this.#options.command;
    if (interpreter !== null && !isShell(interpreter)) return '';
    // Mask first, because a part of a secret would not be recognised.
    return describeRedirect(words.map((word) => this.#mask.text(word)));
  }

  #reported(hasSucceeded: boolean): Partial<Ending> {
    const report = this.#report?.take() ?? {};
    const progress = hasSucceeded ? null : reportedProgress(report);
    if (progress !== null) this.#setProgress(progress);
    const { reported, note } = reportedEnd(report, hasSucceeded);
    if (note !== '') this.output.write(Buffer.from(note));
    return reported;
  }
}

const OUT_OF_MEMORY: Stop = {
  outcome: 'failed',
  reason: 'out of memory: the kernel ended a process',
  reasonCode: 'memory-limit',
};
const NAMES_MAX = 5;
/** Supports timeouts beyond the 24-day limit of Node's timers. */
const CLOCK = new SystemClock();

function namesOf(processes: readonly ProcessInfo[]): string {
  const names = processes.slice(0, NAMES_MAX).map(({ pid, name }) => `${name} (process ${pid})`);
  const others = processes.length - names.length;
  return [...names, ...(others > 0 ? [`${others} more`] : [])].join(', ');
}

const SIGPIPE_ADVICE =
  'status 141 is SIGPIPE: if a program stopped reading its pipe early on purpose, set pipefail to false';

function describeExit(exitCode: number | null, signalName: string | null): string {
  return signalName === null ? `exit status ${exitCode}` : `signal ${signalName}`;
}
