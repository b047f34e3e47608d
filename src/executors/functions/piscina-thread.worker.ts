/** Runs one function call at a time on a pool thread, and reports its output and memory usage on a heartbeat. */

import { Console } from 'node:console';
import { Writable } from 'node:stream';
import { format, inspect } from 'node:util';
import { getHeapStatistics } from 'node:v8';
import { parentPort } from 'node:worker_threads';
import { forwardLookups } from '../../base/dns/system-thread-lookups.ts';
import { stackOf } from '../../base/errors.ts';
import { losslessJson } from '../../base/json/lossless-json.ts';
import { progressOf, progressWarnings, type WorkProgress } from '../../jobs/runs/progress.ts';
import { attributesOf } from '../../jobs/runs/run-attributes.ts';
import { failWork, isAttemptFailure, snoozeWork, warningLines } from '../attempt-failure.ts';
import {
  GAUGE,
  MEMORY_EXIT_CODE,
  type ThreadCall,
  type ThreadOutput,
  type ThreadResult,
} from '../hosts/host-protocol.ts';
import { type KeptResult, keepRawResult, keepResult, NO_RESULT, RawJsonResult } from '../result-limits.ts';

forwardLookups();

const BEAT_MS = 50;
/** Output is flushed at this size or at the next heartbeat. */
const FLUSH_CHARACTERS = 16_384;
/** The first messages are unbuffered: a function that never yields has no heartbeats and would lose its output. */
const PROMPT_MESSAGES = 100;

/** Collects the output of this thread's current call. Output between calls is discarded. */
class ThreadSink {
  readonly #execution: string;
  #text = '';
  progress: WorkProgress | null = null;
  messages = 0;
  #warned: Set<string> | undefined;

  constructor(execution: string) {
    this.#execution = execution;
  }

  write(text: string): void {
    this.#text += text;
    if (this.#text.length >= FLUSH_CHARACTERS || this.messages < PROMPT_MESSAGES) this.flush();
  }

  /** Writes each warning once. */
  warn(warnings: readonly string[]): void {
    for (const warning of warnings) {
      this.#warned ??= new Set();
      if (!this.#warned.has(warning)) this.write(warningLines([warning]));
      this.#warned.add(warning);
    }
  }

  flush(): void {
    const { progress } = this;
    if (this.#text === '' && progress === null) return;
    this.messages += 1;
    this.progress = null;
    const reported = progress === null ? {} : { progress };
    parentPort?.postMessage({ execution: this.#execution, text: this.take(), ...reported } satisfies ThreadOutput);
  }

  take(): string {
    const text = this.#text;
    this.#text = '';
    return text;
  }
}

/** Creates the signal on demand: most functions never use it, and it costs as much as a short call. */
class LazyAbort {
  readonly #gauge: Int32Array;
  #controller: AbortController | null = null;
  #isAborted = false;

  constructor(gauge: Int32Array) {
    this.#gauge = gauge;
  }

  get signal(): AbortSignal {
    this.#controller ??= new AbortController();
    if (this.#isAborted) this.#controller.abort();
    return this.#controller.signal;
  }

  /** Aborts the signal if the host has requested a stop, and returns whether it has. */
  poll(): boolean {
    if (!this.#isAborted && Atomics.load(this.#gauge, GAUGE.stop) === 1) {
      this.#isAborted = true;
      this.#controller?.abort();
    }
    return this.#isAborted;
  }
}

type Module = Readonly<Record<string, unknown>>;

/** A lookup here is many times faster than `import` of an already loaded module. */
const modules = new Map<string, Module>();
const MODULES_MAX = 1_000;

async function load(url: string): Promise<Module> {
  const module = (await import(url)) as Module;
  if (modules.size >= MODULES_MAX) modules.clear();
  modules.set(url, module);
  return module;
}

// Functions share this port. If one closed it, all later output would be lost while the host waits for it.
if (parentPort !== null) parentPort.close = () => {};

let sink: ThreadSink | null = null;
// A function may end its thread with `process.exit()`.
process.on('exit', () => sink?.flush());

const toSink = new Writable({
  decodeStrings: false,
  write(chunk: string | Buffer, _encoding, done) {
    sink?.write(String(chunk));
    done();
  },
});
globalThis.console = new Console({ stdout: toSink, stderr: toSink });
process.stdout.write = toSink.write.bind(toSink) as typeof process.stdout.write;
process.stderr.write = toSink.write.bind(toSink) as typeof process.stderr.write;

/** The entry point for piscina. Errors thrown by the function are returned, not thrown. */
export async function run(call: ThreadCall): Promise<ThreadResult> {
  const callSink = new ThreadSink(call.execution);
  sink = callSink;
  const gauge = new Int32Array(call.gauge);
  Atomics.add(gauge, GAUGE.beats, 1);
  const controller = new LazyAbort(gauge);
  const beat = setInterval(() => {
    Atomics.add(gauge, GAUGE.beats, 1);
    Atomics.store(gauge, GAUGE.memoryKib, memoryBytes() / 1_024);
    callSink.flush();
    controller.poll();
  }, BEAT_MS);
  try {
    const outcome = await callFunction(call, controller, callSink);
    // Exit if the thread is over the limit at all, so that the next call does not inherit the memory.
    if (memoryBytes() > call.memoryBytesMax) process.exit(MEMORY_EXIT_CODE);
    // An unsuccessful attempt keeps its last progress.
    if (callSink.progress !== null) callSink.flush();
    return { ...outcome, output: callSink.take(), outputMessages: callSink.messages };
  } finally {
    clearInterval(beat);
    if (sink === callSink) sink = null;
  }
}

const NOT_EXACT = 'exact is ignored: only workers support it, so retry is the minimum delay';

type Outcome = Pick<ThreadResult, 'isSuccess' | 'result' | 'reason' | 'reasonCode' | 'exitCode' | 'how' | 'retryInMs'>;

async function callFunction(call: ThreadCall, abort: LazyAbort, callSink: ThreadSink): Promise<Outcome> {
  const { run, job, execution, attempt, fence, traceparent, parents = [], workflow, batch } = call;
  try {
    const module = modules.get(call.moduleUrl) ?? (await load(call.moduleUrl));
    const target = module[call.exportName];
    if (typeof target !== 'function') {
      throw new Error(`function: module ${call.module} exports no function named ${call.exportName}`);
    }
    // Do not call a function that was already stopped: it would never see the abort event.
    if (abort.poll()) return { isSuccess: false, result: null, reason: 'stopped before it began' };
    const input: unknown = call.input === '' ? undefined : JSON.parse(call.input);
    const log = (...values: readonly unknown[]): void => callSink.write(`${format(...values)}\n`);
    const value: unknown = await target(input, {
      get signal() {
        return abort.signal;
      },
      log,
      fail: failWork,
      snooze: snoozeWork,
      /** The latest value is sent with the next heartbeat. */
      progress(percent: number, text?: string) {
        callSink.progress = progressOf(percent, text);
        callSink.warn(progressWarnings(percent, text));
      },
      run,
      job,
      execution,
      attempt,
      fence,
      traceparent,
      parents: parents.map((parent) => ({ ...parent, result: JSON.parse(parent.result ?? 'null') as unknown })),
      workflow,
      batch,
      event: call.event,
      headers: call.headers,
      schedule_key: call.scheduleKey,
      ...attributesOf(call),
      // The raw input, which preserves numbers that JSON.parse rounds.
      inputText: call.input,
    });
    const { note, why: _why, ...kept } = keptOf(value);
    callSink.write(note);
    return { isSuccess: true, ...kept };
  } catch (error) {
    if (isAttemptFailure(error)) {
      if (error.message !== '') callSink.write(`${error.message}\n`);
      const { reason, reasonCode, exitCode, how, retryInMs, isExact, warnings = [] } = error;
      callSink.warn(isExact ? [...warnings, NOT_EXACT] : warnings);
      return {
        isSuccess: false,
        result: null,
        reason,
        reasonCode,
        exitCode,
        how,
        ...(retryInMs === undefined ? {} : { retryInMs }),
      };
    }
    callSink.write(`${error instanceof Error ? stackOf(error) : inspect(error)}\n`);
    return { isSuccess: false, result: null, reason: 'error' };
  }
}

function memoryBytes(): number {
  const { total_heap_size: heapBytes, external_memory: externalBytes } = getHeapStatistics();
  return heapBytes + externalBytes;
}

function keptOf(value: unknown): KeptResult {
  if (value === undefined) return NO_RESULT;
  return value instanceof RawJsonResult ? keepRawResult(value.text) : keepResult(() => losslessJson(value, 'result'));
}
