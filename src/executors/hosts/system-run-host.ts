/**
 * An executor that runs its attempts in a child process, the run host. The host starts on first use and restarts with
 * backoff if it dies. Every attempt ends exactly once, whatever happens to the process.
 *
 *  spec ─► batch per turn ─IPC─► host process ─IPC─► ended
 *                                     └ exits: its attempts fail with `run host died`
 */
import { type ChildProcess, fork } from 'node:child_process';
import { statSync, writeSync } from 'node:fs';
import type { Log } from '../../base/telemetry.ts';
import { failedEnding } from '../endings.ts';
import type { AttemptSpec, Ending, Executor, OutputPart, OutputRange } from '../executor.ts';
import type { FromHost, KeptUntil, ToDetachableHost, ToHost } from './host-protocol.ts';
import { replacementDirectory } from './system-directory.ts';
import { toMachineMs } from './system-host-channel.ts';
import { killOrphans, readProcess, signal } from './system-processes.ts';

export interface UserWorkOptions {
  /** The node's environment. Jobs inherit PATH, HOME, LANG and TZ, or everything with `inheritEnvironment`. */
  readonly environment: Readonly<Record<string, string | undefined>>;
  readonly inheritEnvironment: boolean;
  /** Niceness of jobs. Default 0. */
  readonly niceness?: number;
  readonly log: Log;
}

export interface RunHostOptions<Work> {
  readonly name: string;
  readonly entry: URL;
  /** Arguments for the entry module. The first is the niceness. */
  readonly args: readonly (string | number)[];
  readonly execArgv: readonly string[];
  readonly environment: Readonly<Record<string, string>>;
  /** Above this, the host is killed with all its work. Null if the work runs in child processes. */
  readonly residentBytesMax: number | null;
  /** Whether running work survives a restart of the node. Default: false. */
  readonly outlives?: boolean;
  /** The host runs as the job user, so it shares no descriptor with the node and cannot have processes killed. */
  readonly isUnprivileged?: boolean;
  /** Converts a spec to the host's work item, or returns an error message. */
  readonly workOf: (spec: AttemptSpec) => Work | string;
  readonly log: Log;
}

/**
 * A host ignores these signals before it accepts work, so one that died of them had started nothing. This happens when
 * Ctrl-C reaches a new host before it has left the terminal's process group.
 */
const STARTUP_SIGNALS: ReadonlySet<string> = new Set(['SIGINT', 'SIGTERM']);
/** Limit on active attempts, which pile up while a crashing host is in backoff. */
const WAITING_MAX = 10_000;
const PENDING_READS_MAX = 10_000;
const BACKOFF_MS = 250;
const BACKOFF_MS_MAX = 30_000;
/** A host that lives this long resets the backoff. */
const HEALTHY_MS = 60_000;
const WATCH_MS = 250;
const CLOSE_GRACE_MS = 10_000;

export class RunHost<Work extends object> implements Executor {
  readonly #options: RunHostOptions<Work>;
  /** Identifies the entry file at startup, to detect an in-place upgrade. */
  readonly #program: string;
  readonly #running = new Map<string, (ending: Ending) => void>();
  readonly #groups = new Map<string, number>();
  readonly #pendingReads = new Map<number, (part: OutputPart | null) => void>();
  #lastReadId = 0;
  #kept: KeptUntil | null = null;
  #process: ChildProcess | null = null;
  #startedAtMs = 0;
  #deathsInARow = 0;
  #backoffUntilMs = 0;
  #backoffTimer: NodeJS.Timeout | null = null;
  #outgoing: (ToHost<Work> | ToDetachableHost)[] = [];
  /** Messages sent to the current process before its first response. */
  #unanswered: (ToHost<Work> | ToDetachableHost)[] = [];
  #hasResponded = false;
  #deathReason = 'run host died';
  #isClosed = false;
  /** Resolves once the attempts of all dead hosts have ended. */
  #orphansEnded: Promise<void> = Promise.resolve();

  constructor(options: RunHostOptions<Work>) {
    this.#options = options;
    this.#program = identityOf(options.entry);
  }

  get pid(): number | undefined {
    return this.#process?.pid;
  }

  /** The attempts whose process the host has reported as running. */
  protected get launched(): readonly string[] {
    return [...this.#groups.keys()];
  }

  start(spec: AttemptSpec, ended: (ending: Ending) => void): void {
    const work = this.#options.workOf(spec);
    if (typeof work === 'string') return this.#refuse(ended, 'bad configuration', work);
    if (this.#isClosed) return this.#refuse(ended, 'run host closed');
    if (this.#running.size >= WAITING_MAX) return this.#refuse(ended, 'run host overloaded');
    this.#running.set(spec.execution, ended);
    // Start each batch with the node's session deadline, so that the host has it before the work.
    if (this.#outgoing.length === 0 && this.#kept !== null) this.#send(this.#kept);
    this.#send({ type: 'work', work });
  }

  cancel(execution: string, graceMs: number): void {
    if (this.#running.has(execution)) this.#send({ type: 'cancel', execution, graceMs });
  }

  read(wanted: OutputRange, answer: (part: OutputPart | null) => void): void {
    if (!this.#running.has(wanted.execution) || this.#pendingReads.size >= PENDING_READS_MAX) return answer(null);
    const question = ++this.#lastReadId;
    this.#pendingReads.set(question, answer);
    this.#send({ type: 'read', question, wanted });
  }

  keptUntil(untilMs: number): void {
    this.#kept = { type: 'kept-until', untilMs: toMachineMs(untilMs) };
    if (this.#running.size > 0 && this.#process !== null) this.#send(this.#kept);
  }

  stored(executions: readonly string[]): void {
    if (this.#options.outlives === true && this.#process !== null) this.#send({ type: 'stored', executions });
  }

  /** Detaches running work and returns its attempts, whose endings are no longer reported. Call before `close`. */
  leave(): readonly string[] {
    const child = this.#process;
    if (this.#options.outlives !== true || child === null) return [];
    this.#flush();
    this.#isClosed = true;
    this.#process = null;
    const left = [...this.#running.keys()];
    this.#running.clear();
    this.#groups.clear();
    if (child.connected) child.disconnect();
    child.unref();
    return left;
  }

  /** Closes the channel, which makes the host terminate its work and exit. */
  async close(): Promise<void> {
    this.#isClosed = true;
    if (this.#backoffTimer !== null) clearTimeout(this.#backoffTimer);
    const child = this.#process;
    if (child === null) {
      this.#endAll('run host closed');
      return this.#orphansEnded;
    }
    this.#deathReason = 'run host closed';
    const exited = new Promise<void>((resolve) => child.once('exit', () => resolve()));
    const timer = setTimeout(() => child.kill('SIGKILL'), CLOSE_GRACE_MS);
    const disconnect = () => child.connected && child.disconnect();
    if (this.#options.outlives === true && child.connected)
      child.send([{ type: 'end' } satisfies ToDetachableHost], disconnect);
    else disconnect();
    await exited;
    clearTimeout(timer);
    await this.#orphansEnded;
  }

  #refuse(ended: (ending: Ending) => void, reason: string, text = ''): void {
    setImmediate(() => ended(failedEnding(reason, text)));
  }

  #send(message: ToHost<Work> | ToDetachableHost): void {
    this.#outgoing.push(message);
    if (this.#outgoing.length === 1) queueMicrotask(() => this.#flush());
  }

  #flush(): void {
    if (this.#outgoing.length === 0 || this.#isClosed) return;
    const child = this.#process ?? this.#startProcess();
    if (child === null) return;
    const list = this.#outgoing;
    this.#outgoing = [];
    if (!this.#hasResponded) this.#unanswered.push(...list);
    // A failed send means that the process is about to exit, which ends all its attempts.
    child.send(list, () => {});
  }

  #startProcess(): ChildProcess | null {
    const waitMs = this.#backoffUntilMs - performance.now();
    if (waitMs > 0) {
      this.#backoffTimer ??= setTimeout(() => {
        this.#backoffTimer = null;
        this.#flush();
      }, waitMs);
      return null;
    }
    this.#startedAtMs = performance.now();
    this.#deathReason = 'run host died';
    this.#hasResponded = false;
    let child: ChildProcess;
    try {
      child = this.#fork();
    } catch (error) {
      // For example, out of memory.
      this.#onGone(null, String(error));
      return null;
    }
    this.#process = child;
    child.on('message', (list) => this.#onMessages(list as readonly FromHost[]));
    child.on('error', (error) => this.#onGone(child, String(error)));
    child.on('exit', (code, signal) => this.#onGone(child, signal ?? `exit status ${code}`));
    // The fork failed (too many open files, for example): there is no channel, and `error` follows.
    if (child.pid === undefined) return null;
    if (this.#options.residentBytesMax !== null) this.#watch(child, this.#options.residentBytesMax);
    return child;
  }

  #fork(): ChildProcess {
    const { entry, args, execArgv, environment, outlives = false, isUnprivileged = false } = this.#options;
    if (identityOf(entry) !== this.#program) {
      this.#options.log.warn(
        'the program files of this node were replaced since it started: restart it, or jobs may fail',
      );
    }
    const directory = replacementDirectory();
    const child = fork(entry, args.map(String), {
      ...(directory === null ? {} : { cwd: directory }),
      execArgv: [...execArgv],
      env: environment,
      // In its own session, so that the kernel shares CPU between the node and user work rather than among all threads.
      detached: true,
      serialization: 'advanced',
      // A host that outlives the node must not keep its stderr open, or die when the reader closes it.
      stdio: ['ignore', 'ignore', outlives ? 'ignore' : isUnprivileged ? 'pipe' : 'inherit', 'ipc'],
    });
    child.stderr?.on('data', forwardErrors);
    return child;
  }

  #onMessages(list: readonly FromHost[]): void {
    this.#hasResponded = true;
    this.#unanswered = [];
    for (const message of list) {
      if (message.type === 'part') {
        this.#pendingReads.get(message.question)?.(message.part);
        this.#pendingReads.delete(message.question);
        continue;
      }
      const { execution } = message;
      const ended = this.#running.get(execution);
      if (ended === undefined) continue;
      if (message.type === 'leads-group') {
        if (this.#options.isUnprivileged !== true) this.#groups.set(execution, message.pid);
        continue;
      }
      this.#running.delete(execution);
      this.#groups.delete(execution);
      ended(message.ending);
    }
  }

  #onGone(child: ChildProcess | null, how: string): void {
    if (this.#process !== child) return;
    this.#process = null;
    const given = [...this.#unanswered, ...this.#outgoing];
    this.#unanswered = [];
    this.#outgoing = [];
    if (!this.#isClosed) {
      const uptimeMs = performance.now() - this.#startedAtMs;
      this.#deathsInARow = uptimeMs > HEALTHY_MS ? 1 : this.#deathsInARow + 1;
      const backoffMs = Math.min(BACKOFF_MS * 2 ** (this.#deathsInARow - 1), BACKOFF_MS_MAX);
      // Restart immediately after the first crash.
      this.#backoffUntilMs = this.#deathsInARow === 1 ? 0 : performance.now() + backoffMs;
      this.#options.log.warn(`${this.#options.name} is gone: ${this.#deathReason}`, {
        how,
        running: this.#running.size,
        deathsInARow: this.#deathsInARow,
      });
    }
    if (this.#isClosed || !STARTUP_SIGNALS.has(how)) return this.#endAll(this.#deathReason);
    this.#outgoing = given;
    this.#flush();
  }

  #endAll(reason: string): void {
    for (const answer of this.#pendingReads.values()) answer(null);
    this.#pendingReads.clear();
    // Nothing supervises these processes any more.
    for (const pid of this.#groups.values()) signal(-pid, 'SIGKILL');
    this.#groups.clear();
    // Also kill processes that have just started or have left their group.
    const nodePid = String(process.pid);
    const killed = killOrphans([...this.#running.keys()].map((execution) => ({ execution, nodePid })));
    const all = [...this.#running.values()];
    this.#running.clear();
    // A retry must not start while processes of the attempt are alive.
    this.#orphansEnded = Promise.all([killed, this.#orphansEnded]).then(() => {
      for (const ended of all) ended(failedEnding(reason, '', this.#isClosed ? 'other' : 'host-failed'));
    });
  }

  /** A last resort: hosts enforce their own memory limit earlier. */
  #watch(child: ChildProcess, residentBytesMax: number): void {
    const timer = setInterval(() => {
      const { residentBytes = 0 } = readProcess(child.pid ?? 0) ?? {};
      if (residentBytes <= residentBytesMax) return;
      this.#deathReason = 'run host replaced';
      child.kill('SIGKILL');
    }, WATCH_MS);
    timer.unref();
    child.on('exit', () => clearInterval(timer));
  }
}

function forwardErrors(bytes: Buffer): void {
  try {
    writeSync(2, bytes);
  } catch {
    // The node's stderr is closed or full.
  }
}

/** Returns a string that changes when the file is replaced; empty if the file is missing. */
function identityOf(file: URL): string {
  const stats = statSync(file, { throwIfNoEntry: false });
  return stats === undefined ? '' : `${stats.dev} ${stats.ino} ${stats.mtimeMs}`;
}
