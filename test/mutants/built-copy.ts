/** A copy of the built project that runs one program at a time, with or without a mutant. Later builds do not affect it. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { applyChange, createCheckout, type SourceChange } from '../helpers/mutant-build.ts';

export interface RunOptions {
  readonly changes?: readonly SourceChange[];
  readonly env?: NodeJS.ProcessEnv;
  readonly timeoutMs?: number;
  readonly onOutput?: (text: string) => void;
}

export interface RunResult {
  readonly status: number | null | 'timeout';
  /** Both stdout and stderr. Anything beyond `OUTPUT_LENGTH_MAX` is dropped. */
  readonly output: string;
  readonly ms: number;
}

const OUTPUT_LENGTH_MAX = 2 ** 26;
/** The time between SIGTERM and SIGKILL, in which a chaos run cleans up. */
const GRACE_MS = 5_000;
const POLL_MS = 50;
/** An inherited test bundle would not contain the mutant. CI runs all unit tests, at least at the size `quick`. */
const TEST_ENV = { CARILLON_TEST_MAIN: undefined, CARILLON_TEST_SLOW: '1', CARILLON_TEST_SIZE: 'quick' };

export class BuiltCopy {
  readonly folder: string;
  readonly #portBlock: string;
  #stop: (() => Promise<void>) | undefined;
  #isClosed = false;

  /** Copies used in parallel need distinct numbers, from which tests derive their ports. */
  constructor(root: string, number: number) {
    this.#portBlock = String(process.pid + number);
    this.folder = join(root, '.build', 'mutants', `${process.pid}-${number}`);
    createCheckout(root, this.folder, copyFileSync);
  }

  /** Runs the tests whose titles start with one of `titles`, or else the whole file. The output is in TAP format. */
  runTests(file: string, titles: readonly string[], options: RunOptions): Promise<RunResult> {
    const patterns = titles.map((title) => `--test-name-pattern=^${title.replace(/[^\w ]/g, '\\$&')}`);
    const env = { ...TEST_ENV, CARILLON_TEST_GROUP: this.#portBlock, ...options.env };
    return this.run(['--test-reporter=tap', ...patterns, `dist/test/${file}.test.js`], { ...options, env });
  }

  /** Runs Node with the changes applied. Never settles if `close` interrupts it, so that no false kill is reported. */
  async run(args: readonly string[], { changes = [], ...options }: RunOptions): Promise<RunResult> {
    const pathOf = ({ file }: SourceChange): string => join(this.folder, 'dist/src', file);
    const originals = new Map(changes.map(pathOf).map((path) => [path, readFileSync(path)]));
    try {
      for (const change of changes)
        writeFileSync(pathOf(change), applyChange(readFileSync(pathOf(change), 'utf8'), change));
      const result = await this.#spawn(args, options);
      return this.#isClosed ? await new Promise(() => {}) : result;
    } finally {
      for (const [path, code] of originals) writeFileSync(path, code);
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#stop?.();
    rmSync(this.folder, { recursive: true, force: true });
  }

  async #spawn(args: readonly string[], { env, timeoutMs, onOutput }: RunOptions): Promise<RunResult> {
    const startMs = performance.now();
    const child = spawn(process.execPath, args, {
      cwd: this.folder,
      env: { ...process.env, ...env },
      stdio: ['ignore', 'pipe', 'pipe'],
      // Use a process group, so that the test's children can be killed with it.
      detached: true,
    });
    let output = '';
    for (const stream of [child.stdout, child.stderr])
      stream.setEncoding('utf8').on('data', (text: string) => {
        if (output.length < OUTPUT_LENGTH_MAX) output += text;
        onOutput?.(text);
      });
    let stopping: Promise<void> | undefined;
    this.#stop = () => (stopping ??= stopGroup(child));
    const timer = timeoutMs === undefined ? undefined : setTimeout(this.#stop, timeoutMs);
    await once(child, 'close').finally(() => clearTimeout(timer));
    const status = stopping === undefined ? child.exitCode : 'timeout';
    const ms = performance.now() - startMs;
    // A failed test may leave children behind.
    await this.#stop();
    return { status, output, ms };
  }
}

async function stopGroup({ pid, stdout, stderr }: ChildProcess): Promise<void> {
  try {
    process.kill(-Number(pid), 'SIGTERM');
    for (let waitedMs = 0; waitedMs < GRACE_MS; waitedMs += POLL_MS) {
      await sleep(POLL_MS);
      process.kill(-Number(pid), 0);
    }
    process.kill(-Number(pid), 'SIGKILL');
  } catch {
    // All processes of the group have exited.
  }
  // A detached descendant may still hold the pipes.
  for (const stream of [stdout, stderr]) stream?.destroy();
}
