/**
 * Runs a client command in the test's own process, which costs a fraction of starting a new one.
 *
 * Streams and timers are replaced only in the command's async context, so the test report and test servers keep the real
 * ones. The environment and the exit code belong to the whole process, so concurrent calls run in turn.
 */
import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { Readable, Writable } from 'node:stream';
import timers from 'node:timers/promises';
import { runCommand } from '../../src/cli/run-command.ts';

export interface CommandResult {
  readonly code: number | null;
  readonly out: string;
  readonly error: string;
}

export interface CommandOptions {
  /** Whether stdout is a terminal. */
  readonly isTerminal?: boolean;
  /** The whole environment, apart from `PATH` and `HOME`. */
  readonly env?: NodeJS.ProcessEnv;
  /** Standard input. */
  readonly input?: string;
  /** Skips sleeps of up to a second. Only skipped sleeps advance `performance.now()`. */
  readonly skipsPauses?: boolean;
}

const PAUSE_MS_MAX = 1_000;
const inCommand = new AsyncLocalStorage<true>();
let previousCommand: Promise<unknown> = Promise.resolve();

export async function runInProcess(args: readonly string[], options: CommandOptions): Promise<CommandResult> {
  assert(!['dev', 'server', 'agent'].includes(args[0] ?? ''), 'a node needs its own process: use startNode');
  const result = previousCommand.then(() => run(args, options));
  previousCommand = Promise.allSettled([result]);
  // The caller needs its own promise: `after()` follows the promise chain to find its test, and `result` leads to an earlier one.
  return await result;
}

async function run(
  args: readonly string[],
  { env, isTerminal, input = '', skipsPauses = false }: CommandOptions,
): Promise<CommandResult> {
  const [stdout, stderr] = [new Output(), new Output()];
  const { exitCode } = process;
  const restores = [
    replaceEnvironment({ PATH: process.env['PATH'], HOME: process.env['HOME'], ...env }),
    replaceProperty(process, 'argv', [process.execPath, 'carillon', ...args]),
    replaceProperty(process, 'stdout', Object.assign(stdout, { isTTY: isTerminal })),
    replaceProperty(process, 'stderr', stderr),
    replaceFunction(process, 'exit', (code: number) => {
      process.exitCode = code;
      throw new Exit();
    }),
    ...replaceInput(input),
    ...replaceTimers(skipsPauses),
    ...(['SIGINT', 'SIGTERM', 'SIGHUP'] as const).map(saveListeners),
  ];
  syncBuiltinESMExports();
  process.exitCode = 0;
  try {
    await inCommand.run(true, runCommand, '0.1.0').catch((error: unknown) => {
      if (!(error instanceof Exit)) throw error;
    });
    return { code: process.exitCode, out: stdout.text(), error: stderr.text() };
  } finally {
    process.exitCode = exitCode;
    for (const restore of restores) restore();
    syncBuiltinESMExports();
    inCommand.disable();
  }
}

/** Unwinds the command in place of `process.exit`. */
class Exit extends Error {}

class Output extends Writable {
  readonly #chunks: Buffer[] = [];

  override _write(chunk: Buffer, _encoding: string, done: () => void): void {
    this.#chunks.push(chunk);
    done();
  }

  text(): string {
    return Buffer.concat(this.#chunks).toString();
  }
}

type Restore = () => void;

/** Edits the real environment, because `Date`, `Intl` and `os.homedir()` would not see a copy. */
function replaceEnvironment(env: NodeJS.ProcessEnv): Restore {
  const saved = { ...process.env };
  for (const name of Object.keys({ ...saved, ...env })) {
    if (env[name] === undefined) delete process.env[name];
    else process.env[name] = env[name];
  }
  return () => replaceEnvironment(saved);
}

/** As with a pipe, the input can be read only once. */
function replaceInput(input: string): Restore[] {
  const stdin = new Readable();
  stdin.push(input);
  stdin.push(null);
  const { readSync } = fs;
  return [
    replaceProperty(process, 'stdin', stdin),
    replaceFunction(fs, 'readSync', (descriptor: number, buffer: Buffer, ...rest: []) => {
      if (descriptor !== 0) return readSync(descriptor, buffer, ...rest);
      const bytes: Buffer | null = stdin.read(Math.min(buffer.length, stdin.readableLength));
      return bytes?.copy(buffer) ?? 0;
    }),
  ];
}

/** Timers end with the command, as they would with its process. */
function replaceTimers(skipsPauses: boolean): Restore[] {
  const [realSetTimeout, realSleep] = [setTimeout, timers.setTimeout];
  const startedTimers: NodeJS.Timeout[] = [];
  let nowMs = 0;
  const shorten = (delayMs: number): number => {
    if (!skipsPauses || delayMs > PAUSE_MS_MAX) return delayMs;
    nowMs += delayMs;
    return 0;
  };
  return [
    replaceFunction(globalThis, 'setTimeout', (callback: () => void, delayMs = 0, ...rest: []) => {
      const timer = realSetTimeout(callback, shorten(delayMs), ...rest);
      startedTimers.push(timer);
      return timer;
    }),
    replaceFunction(timers, 'setTimeout', (delayMs: number, ...rest: []) => realSleep(shorten(delayMs), ...rest)),
    ...(skipsPauses ? [replaceFunction(Object.getPrototypeOf(performance), 'now', () => nowMs)] : []),
    () => startedTimers.forEach(clearTimeout),
  ];
}

function saveListeners(signal: NodeJS.Signals): Restore {
  const saved = process.listeners(signal);
  return () => {
    for (const listener of process.listeners(signal)) if (!saved.includes(listener)) process.off(signal, listener);
  };
}

function replaceProperty(target: object, name: string, replacement: unknown): Restore {
  const original = Object.getOwnPropertyDescriptor(target, name) ?? assert.fail(name);
  const get = (): unknown => (inCommand.getStore() ? replacement : (original.get?.call(target) ?? original.value));
  Object.defineProperty(target, name, { get });
  return () => Object.defineProperty(target, name, original);
}

/** Checks the context at each call, because named imports are shared by all callers. */
function replaceFunction(target: object, name: string, replacement: (...args: never[]) => unknown): Restore {
  const original = Reflect.get(target, name);
  Reflect.set(target, name, function (this: unknown, ...args: unknown[]) {
    return Reflect.apply(inCommand.getStore() ? replacement : original, this, args);
  });
  return () => Reflect.set(target, name, original);
}
