/** The supervisor's view of one child process. An attempt ends only when its handler has ended or the process is dead. */
import { type ChildProcess, fork } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import type { Timer } from '../../base/clock.ts';
import type { CodedError } from '../../base/errors.ts';
import { SystemClock } from '../../base/system-clock.ts';
import { type Attempt, endWith, handBack, type StopKind } from '../work/attempt.ts';
import type { AbortReason } from '../work/attempt-aborted-error.ts';
import { attemptEnded } from '../work/checkpoints.ts';
import type { AttemptSpec } from '../work/port.ts';
import type { CrashError, WorkerSettings } from './definition.ts';
import { killDescendants, MARKER_VARIABLE } from './descendants.ts';
import { forwardToWatcher, inspectorFlags } from './development.ts';
import { CHILD_FLAG, type FromChild, PULSE_MS, type ToChild } from './messages.ts';

export interface ProcessOptions {
  /** The paths of the command and of the application's module. */
  readonly entry: string;
  readonly module: string;
  /** The URL of a TypeScript loader. */
  readonly loader: string | undefined;
  /** Counts from 1, and is unique among live processes. It selects the debugger's port. */
  readonly number: number;
  readonly onCrash: (error: CrashError, spec: AttemptSpec) => void;
  readonly note: (text: string) => void;
  /** It has become ready or responsive, or an attempt has ended. */
  readonly onChange: () => void;
  readonly onExit: (why: string) => void;
}

interface Running {
  readonly attempt: Attempt;
  readonly spec: AttemptSpec;
  readonly killTimers: Timer[];
  stop?: StopKind;
}

const LOAD_MS = 120_000;
const EXIT_MS = 5_000;
/** Applies at shutdown, instead of the job's `grace`. */
const SHORT_GRACE_MS = 1_000;
const BLOCKED_MS = 3 * PULSE_MS;
const clock = new SystemClock();

export class HandlerProcess {
  state: 'loading' | 'ready' | 'exiting' = 'loading';
  /** Set once its module has loaded. */
  settings: WorkerSettings | undefined;
  startedRuns = 0;
  /** The highest resident set size after a run. */
  memoryBytes = 0;
  neededLoader: string | undefined;
  readonly number: number;
  readonly #marker = randomUUID();
  /** A process at a breakpoint looks blocked. */
  readonly #isInspected: boolean;
  readonly #options: ProcessOptions;
  readonly #child: ChildProcess;
  readonly #running = new Map<string, Running>();
  /** Counted in ticks, so that a suspended machine is not taken for a blocked process. */
  #silentMs = 0;
  readonly #ticker = setInterval(() => this.#tick(), PULSE_MS);
  #deadline = clock.after(LOAD_MS, () => this.kill(`it did not load within ${LOAD_MS / 1_000} s`));
  #killed: { readonly why: string; readonly hasCulprit: boolean } | undefined;

  constructor(options: ProcessOptions) {
    this.#options = options;
    this.number = options.number;
    const inspector = inspectorFlags(options.number);
    this.#isInspected = inspector.length > 0;
    if (this.#isInspected) this.#deadline.cancel();
    // In its own process group, so that the programs that a handler has started are killed with it.
    this.#child = fork(options.entry, [CHILD_FLAG, String(process.pid), options.module], {
      detached: process.platform !== 'win32',
      env: { ...process.env, [MARKER_VARIABLE]: this.#marker },
      execArgv: [
        ...process.execArgv,
        ...inspector,
        ...(options.loader === undefined ? [] : ['--import', options.loader]),
      ],
      serialization: 'advanced',
      stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
    })
      .on('message', (message) => this.#receive(message as FromChild | null))
      .on('message', forwardToWatcher)
      .on('error', (error) => this.kill(error.message))
      .on('exit', (status) => {
        // After an orderly exit, a program that is still detached is meant to continue.
        if (this.#killed === undefined && (this.state !== 'exiting' || status !== 0)) this.#killDescendants();
        this.#killGroup();
      })
      .on('close', (status, signal) =>
        this.#onClose(signal === null ? `exited with status ${status}` : `was killed by ${signal}`),
      );
  }

  get size(): number {
    return this.#running.size;
  }

  /** False while it is blocked or may have to be killed. */
  get isAvailable(): boolean {
    for (const { stop } of this.#running.values()) if (stop !== undefined) return false;
    return this.state === 'ready' && this.#child.connected && this.#silentMs < BLOCKED_MS;
  }

  start(attempt: Attempt, spec: AttemptSpec): void {
    const running: Running = { attempt, spec, killTimers: [] };
    this.startedRuns += 1;
    this.#running.set(spec.execution, running);
    attempt.onStop = (why, reason) => this.#stop(running, why, reason);
    this.#send({ carillon: 'start', spec });
  }

  /** Call when it has no attempts. */
  exit(): void {
    if (this.state === 'loading') this.kill('it is no longer needed');
    if (this.state === 'exiting') return;
    this.state = 'exiting';
    this.#deadline = clock.after(EXIT_MS, () => this.kill(`it did not exit within ${EXIT_MS / 1_000} s`));
    this.#send({ carillon: 'exit' });
  }

  kill(why: string, hasCulprit = false): void {
    this.state = 'exiting';
    if (this.#killed !== undefined) return;
    this.#killed = { why, hasCulprit };
    if (this.#isReaped) return;
    this.#killDescendants();
    this.#killGroup();
  }

  #stop(running: Running, why: StopKind, reason: AbortReason): void {
    const { execution, grace_ms: graceMs = SHORT_GRACE_MS } = running.spec;
    // Each poll repeats a stop.
    if (running.stop === why || (running.stop !== undefined && why === 'stop')) return;
    running.stop = why;
    // The retry may start elsewhere at any moment.
    if (why === 'lease-expired') return this.kill('a lease has expired', true);
    const kill = (): void => this.kill('a handler did not stop in time', true);
    running.killTimers.push(clock.after(why === 'stop' ? graceMs : SHORT_GRACE_MS, kill));
    this.#send({ carillon: 'abort', execution, reason, isHandedBack: why !== 'stop' });
  }

  #tick(): void {
    if (this.state !== 'ready') return;
    this.#silentMs += PULSE_MS;
    // Nothing is lost by killing an idle process, and no run's timeout would do it.
    const stallMs =
      this.settings?.stallMs ?? (this.size === 0 && !this.#isInspected ? EXIT_MS : Number.POSITIVE_INFINITY);
    if (this.#silentMs >= stallMs + BLOCKED_MS) this.kill('its event loop was blocked');
  }

  #receive(message: FromChild | null): void {
    if (message?.carillon === 'update') return this.#onUpdate(message);
    if (message?.carillon === 'flush') return this.#onFlush(message);
    if (message?.carillon === 'needs-loader') this.neededLoader = message.loader;
    if (message?.carillon === 'ready' && this.state === 'loading') {
      this.state = 'ready';
      this.settings = message.settings;
      this.#deadline.cancel();
      this.#options.onChange();
    } else if (message?.carillon === 'pulse') {
      const wasBlocked = this.#silentMs >= BLOCKED_MS;
      this.#silentMs = 0;
      if (wasBlocked) this.#options.onChange();
    }
  }

  #onUpdate(update: Extract<FromChild, { readonly carillon: 'update' }>): void {
    const running = this.#running.get(update.execution);
    if (running === undefined) return;
    running.attempt.update({ ...update, end: null });
    if (!update.end) return;
    this.#silentMs = 0;
    this.memoryBytes = Math.max(this.memoryBytes, update.memoryBytes);
    this.#end(running, update.end);
    this.#options.onChange();
  }

  #onFlush({ execution, request, checkpoint }: Extract<FromChild, { readonly carillon: 'flush' }>): void {
    const checkpoints = this.#running.get(execution)?.attempt.checkpoints;
    if (checkpoint !== undefined) checkpoints?.stage(checkpoint);
    (checkpoints?.flush() ?? Promise.reject(attemptEnded())).then(
      () => this.#send({ carillon: 'flushed', request }),
      ({ code, message, reason }: CodedError) =>
        this.#send({ carillon: 'flushed', request, error: { code, message, reason } }),
    );
  }

  #onClose(how: string): void {
    clearInterval(this.#ticker);
    this.#deadline.cancel();
    const why = this.#killed === undefined ? how : `was killed because ${this.#killed.why}`;
    const isPlanned = this.state === 'exiting' && this.#killed === undefined;
    if (!isPlanned && this.settings !== undefined) this.#options.note(`process ${this.#child.pid} ${why}`);
    const failure = endWith({ error: `its process ${why}` });
    // If any of several attempts may be the cause, the cluster treats this as a shared loss and isolates the culprit.
    const bystander = this.#killed?.hasCulprit
      ? handBack('shutdown')
      : this.size > 1
        ? handBack('lease-expired')
        : failure;
    for (const running of this.#running.values()) {
      running.attempt.update({ output: `carillon: the process ${why}\n` });
      this.#end(running, running.stop === undefined ? bystander : failure);
      if (running.stop === undefined && this.#killed?.hasCulprit) continue;
      const code: CrashError['code'] = this.#killed === undefined ? 'process-crashed' : 'process-killed';
      this.#options.onCrash(Object.assign(new Error(`the handler's process ${why}`), { code }), running.spec);
    }
    this.#options.onExit(why);
  }

  #end({ attempt, stop = 'stop', killTimers }: Running, end: string): void {
    this.#running.delete(attempt.execution);
    for (const timer of killTimers) timer.cancel();
    attempt.update({ end: stop === 'stop' ? end : handBack(stop) });
  }

  /** A failed write means that the process is dead, which `close` reports. */
  #send(message: ToChild): void {
    this.#child.send(message, () => {});
  }

  /** Its ID may then belong to another process. */
  get #isReaped(): boolean {
    return this.#child.exitCode !== null || this.#child.signalCode !== null;
  }

  #killDescendants(): void {
    const { pid } = this.#child;
    if (pid === undefined) return;
    const report = killDescendants(`${MARKER_VARIABLE}=${this.#marker}`, pid, this.#isReaped);
    if (report !== undefined) this.#options.note(report);
  }

  #killGroup(): void {
    const { pid } = this.#child;
    try {
      if (pid !== undefined) process.kill(-pid, 'SIGKILL');
    } catch {
      // The group is empty, or the system has none.
      this.#child.kill('SIGKILL');
    }
  }
}
