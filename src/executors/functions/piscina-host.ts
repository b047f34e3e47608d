import { EventEmitter } from 'node:events';
import { realpathSync, statSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { resolve, sep } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Worker } from 'node:worker_threads';
import { Piscina } from 'piscina';
import { messageOf, stackOf } from '../../base/errors.ts';
import { progressOf, type WorkProgress } from '../../jobs/runs/progress.ts';
import { failedEnding, MEMORY_STOP, NODE_STALLED_STOP } from '../endings.ts';
import type { Ending } from '../executor.ts';
import {
  type FromHost,
  type FunctionCall,
  MEMORY_EXIT_CODE,
  ORPHAN_GRACE_MS,
  type ThreadCall,
  type ThreadOutput,
  type ThreadResult,
  type ToHost,
} from '../hosts/host-protocol.ts';
import { NodeLease } from '../hosts/node-lease.ts';
import { leaveDeletedDirectory } from '../hosts/system-directory.ts';
import { machineMs } from '../hosts/system-host-channel.ts';
import { TailReaders } from '../system-tail-readers.ts';
import { Admission } from './admission.ts';
import { findCulprit } from './memory-culprit.ts';
import { RunningCall } from './piscina-call.ts';

export interface FunctionHostOptions {
  readonly directory: string;
  readonly threadsMax: number;
  /** Default memory limit per call. */
  readonly callBytesMax: number;
  /** Memory limit of the whole process. Above it, threads are terminated. */
  readonly residentBytesMax: number;
  /** A call fails if no thread can be started for this long. Default 10,000. */
  readonly threadlessMs?: number;
  readonly send: (message: FromHost) => void;
}

const WATCH_MS = 50;
/** After this long, a running call no longer keeps others from starting on an idle thread. */
const YOUNG_MS = 1;
/** Replaces `YOUNG_MS` if no thread is idle. Starting one takes this long, and a running call often ends sooner. */
const YOUNG_MS_BEFORE_THREAD = 40;
/** Pause after terminating a thread, so that its memory is released before the next is chosen. */
const CULPRIT_PAUSE_MS = 400;
/** Retry delay when threads die during startup, for example because of too many open files. */
const THREAD_PAUSE_MS = 500;
const THREADLESS_MS = 10_000;
const IDLE_MS = 30_000;
const MIB = 1024 * 1024;
/**
 * Node gives a thread that hits its heap limit 16 MiB more in which to stop. The survivors of one young-generation
 * collection must fit in that, or V8 aborts the whole process with all its calls.
 */
const YOUNG_GENERATION_MIB = 12;

/** Calls functions on a thread pool. Whatever a function does, its call ends exactly once and others continue. */
export class FunctionHost {
  readonly #options: FunctionHostOptions;
  readonly #modules: FunctionModules;
  readonly #pool: Piscina<ThreadCall | null, ThreadResult>;
  readonly #calls = new Map<string, RunningCall>();
  readonly #readers = new TailReaders((execution) => this.#calls.get(execution)?.tail);
  readonly #admission: Admission<RunningCall>;
  readonly #lease = new NodeLease();
  #ageTimer: NodeJS.Timeout | null = null;
  #watchTimer: NodeJS.Timeout | null = null;
  #culpritAtMs = 0;
  #threadAtMs = 0;
  #threadError = { text: '', atMs: Number.NEGATIVE_INFINITY };
  /** The pool's threads, plus terminated ones that have not exited yet. */
  readonly #threads = new Set<Worker>();

  constructor(options: FunctionHostOptions) {
    this.#options = options;
    this.#modules = new FunctionModules(options.directory);
    this.#admission = new Admission({ runningMax: options.threadsMax, youngMax: availableParallelism() });
    this.#pool = new Piscina({
      filename: new URL('./piscina-thread.worker.js', import.meta.url).href,
      name: 'run',
      minThreads: 1,
      maxThreads: options.threadsMax,
      idleTimeout: IDLE_MS,
      // An idle thread blocks in `Atomics.wait`, so work that a function left behind is paused until the next call.
      atomics: 'sync',
      recordTiming: false,
      resourceLimits: {
        maxOldGenerationSizeMb: Math.ceil(options.callBytesMax / MIB),
        maxYoungGenerationSizeMb: YOUNG_GENERATION_MIB,
      },
    });
    this.#pool.on('message', (message: unknown) => {
      if (isOutput(message)) this.#calls.get(message.execution)?.write(message.text, progressIn(message));
    });
    // A thread failed during startup or between calls. No running call is affected, but some may be waiting for it.
    this.#pool.on('error', (error: unknown) => {
      this.#threadError = { text: messageOf(error), atMs: performance.now() };
    });
  }

  receive(message: ToHost<FunctionCall>): void {
    if (message.type === 'work') return this.#take(message.work);
    if (message.type === 'cancel') return this.#cancel(message.execution, message.graceMs);
    if (message.type === 'kept-until') return this.#lease.heard(message.untilMs, machineMs());
    const { question, wanted } = message;
    this.#readers.read(wanted, (part) => this.#options.send({ type: 'part', question, part }));
  }

  get runCount(): number {
    return this.#calls.size;
  }

  stopAll(): void {
    for (const [execution, running] of [...this.#calls]) {
      // The work itself is remote, and the node resumes following it after a restart.
      if (running.call.livesElsewhere === true && running.startedAtMs !== null) running.drop();
      else this.#cancel(execution, ORPHAN_GRACE_MS);
    }
  }

  #take(call: FunctionCall): void {
    const { execution } = call;
    leaveDeletedDirectory();
    const module = this.#modules.find(call.module);
    if (module.type === 'fault') {
      this.#options.send({ type: 'ended', execution, ending: failedEnding('bad configuration', module.text) });
      return;
    }
    const running = new RunningCall(call, module.url);
    this.#calls.set(execution, running);
    this.#admission.add(running);
    this.#startAdmitted();
  }

  #cancel(execution: string, graceMs: number): void {
    const stop = { outcome: 'cancelled', reason: '' } as const;
    const running = this.#calls.get(execution);
    if (running === undefined) return;
    if (running.startedAtMs === null) this.#end(running, running.ending(stop));
    else running.stop(stop, graceMs);
  }

  #startAdmitted(): void {
    for (let next = this.#admission.take(); next !== undefined; next = this.#admission.take()) this.#start(next);
    if (!this.#admission.isHeldByYoung || this.#ageTimer !== null) return;
    const hasFreeThread = this.#pool.threads.length > this.#admission.running;
    this.#ageTimer = setTimeout(
      () => {
        this.#ageTimer = null;
        this.#admission.age();
        this.#startAdmitted();
      },
      hasFreeThread ? YOUNG_MS : YOUNG_MS_BEFORE_THREAD,
    );
  }

  #start(running: RunningCall): void {
    const { call, moduleUrl, gauge, signal } = running;
    const end = (ending: Ending): void => {
      this.#end(running, ending);
      this.#startAdmitted();
    };
    running.start();
    const memoryBytesMax = call.memoryBytesMax ?? this.#options.callBytesMax;
    this.#pool.run({ ...call, moduleUrl, memoryBytesMax, gauge }, { signal }).then(
      (result) => running.finish(result, end),
      (error: unknown) => end(endingOfThread(running, error)),
    );
    this.#watchTimer ??= setTimeout(() => this.#watch(), WATCH_MS);
  }

  #end(running: RunningCall, ending: Ending): void {
    const { execution } = running.call;
    this.#admission.remove(running);
    this.#calls.delete(execution);
    this.#options.send({ type: 'ended', execution, ending });
  }

  /** Polls memory usage, because a thread's heap limit does not cover buffers. */
  #watch(): void {
    this.#watchTimer = null;
    if (this.#calls.size === 0) return;
    this.#watchTimer = setTimeout(() => this.#watch(), WATCH_MS);
    this.#startMissingThread();
    const graceMs = this.#lease.graceMs(machineMs());
    const suspects = [];
    for (const running of this.#calls.values()) {
      if (running.startedAtMs === null) continue;
      const { isTriedAgain = false, livesElsewhere = false } = running.call;
      if (graceMs !== undefined && isTriedAgain && !livesElsewhere) running.stop(NODE_STALLED_STOP, graceMs);
      const limitBytes = running.call.memoryBytesMax ?? this.#options.callBytesMax;
      if (running.memoryBytes > limitBytes) running.stop(MEMORY_STOP, 0);
      else suspects.push({ running, memoryBytes: running.memoryBytes, silentMs: running.silentMs() });
    }
    const isOneEnding = this.#isThreadEnding();
    const excessBytes = residentBytes() - this.#options.residentBytesMax;
    if (excessBytes <= 0 || isOneEnding || performance.now() - this.#culpritAtMs < CULPRIT_PAUSE_MS) return;
    this.#culpritAtMs = performance.now();
    findCulprit(suspects, excessBytes)?.running.stop(MEMORY_STOP, 0);
  }

  /**
   * If a thread dies during startup, its call stays queued, because piscina starts another thread only for a new call.
   * Submitting a dummy call and aborting it immediately triggers that.
   */
  #startMissingThread(): void {
    const { queueSize, threads, maxThreads } = this.#pool;
    if (queueSize === 0 || threads.length === maxThreads) return;
    if (performance.now() - this.#threadAtMs < THREAD_PAUSE_MS) return;
    this.#threadAtMs = performance.now();
    leaveDeletedDirectory();
    this.#failThreadless();
    const signal = new EventEmitter();
    this.#pool.run(null, { signal }).catch(() => {});
    signal.emit('abort');
  }

  #failThreadless(): void {
    const { text, atMs } = this.#threadError;
    const untilMs = performance.now() - (this.#options.threadlessMs ?? THREADLESS_MS);
    for (const running of this.#calls.values()) {
      const { startedAtMs, hasBegun } = running;
      if (startedAtMs === null || hasBegun || startedAtMs > untilMs || atMs < startedAtMs) continue;
      running.write(`function: no thread could be started for it: ${text}\n`);
      running.stop({ outcome: 'failed', reason: 'no thread' }, 0);
    }
  }

  /** A terminating thread's memory must not be blamed on other calls. Native code can delay its exit for seconds. */
  #isThreadEnding(): boolean {
    const { threads } = this.#pool;
    for (const thread of threads) {
      if (this.#threads.has(thread)) continue;
      this.#threads.add(thread);
      thread.once('exit', () => this.#threads.delete(thread));
    }
    return this.#threads.size > threads.length;
  }
}

/** Returns 0 on failure: Node reads the value from a file, and functions may have used up all descriptors. */
function residentBytes(): number {
  try {
    return process.memoryUsage.rss();
  } catch {
    return 0;
  }
}

/** Functions can post arbitrary messages to the same port. */
function isOutput(message: unknown): message is ThreadOutput {
  const { execution, text } = (message ?? {}) as Partial<ThreadOutput>;
  return typeof execution === 'string' && typeof text === 'string';
}

/** Validates the progress, which a function may have posted itself. */
function progressIn({ progress }: ThreadOutput): WorkProgress | undefined {
  return progress === undefined ? undefined : progressOf(progress?.percent, progress?.text);
}

function endingOfThread(running: RunningCall, error: unknown): Ending {
  if (running.stopped !== null) return running.ending(running.stopped);
  const text = messageOf(error);
  const code = error instanceof Error && 'code' in error ? error.code : '';
  // The function called `process.exit()` to signal success.
  if (text.endsWith('exited with code: 0')) return running.ending({ outcome: 'succeeded', reason: '' });
  if (code === 'ERR_WORKER_OUT_OF_MEMORY' || text.endsWith(`exited with code: ${MEMORY_EXIT_CODE}`)) {
    return running.ending(MEMORY_STOP);
  }
  running.write(`function: its thread failed: ${stackOf(error)}\n`);
  return running.ending({ outcome: 'failed', reason: 'thread failed', reasonCode: 'host-failed' });
}

export type FoundModule =
  { readonly type: 'module'; readonly url: string } | { readonly type: 'fault'; readonly text: string };

/** Cache lifetime of a lookup, which every call needs. */
const CACHE_MS = 1_000;
const CACHE_SIZE_MAX = 1_000;

/** Resolves the modules of function jobs, confined to one directory after following symlinks. */
class FunctionModules {
  readonly #directory: string;
  readonly #found = new Map<string, { readonly module: FoundModule; readonly atMs: number }>();

  constructor(directory: string) {
    this.#directory = directory;
  }

  find(name: string): FoundModule {
    const nowMs = performance.now();
    const known = this.#found.get(name);
    if (known !== undefined && nowMs - known.atMs < CACHE_MS) return known.module;
    if (this.#found.size >= CACHE_SIZE_MAX) this.#found.clear();
    const module = this.#resolve(name);
    this.#found.set(name, { module, atMs: nowMs });
    return module;
  }

  #resolve(name: string): FoundModule {
    if (name === '') return moduleError('function: module is missing');
    let directory: string;
    try {
      directory = realpathSync(this.#directory);
    } catch {
      return moduleError(`function: the functions directory ${this.#directory} does not exist`);
    }
    try {
      const file = realpathSync(resolve(directory, name));
      if (!file.startsWith(directory + sep))
        return moduleError(`function: module ${name} is outside the functions directory`);
      const stats = statSync(file);
      if (!stats.isFile()) return moduleError(`function: module ${name} is not a file`);
      // Threads cache modules by URL, so an edited file needs a new one.
      return { type: 'module', url: `${pathToFileURL(file).href}?modified=${stats.mtimeMs}` };
    } catch {
      return moduleError(`function: there is no module ${name} in the functions directory`);
    }
  }
}

function moduleError(text: string): FoundModule {
  return { type: 'fault', text };
}
