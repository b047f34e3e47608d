import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after } from 'node:test';
import type { AttemptSpec, Ending } from '../../../src/executors/executor.ts';
import type { LauncherName, ShellExecutor } from '../../../src/executors/shell/shell-executor.ts';
import type { Json } from '../../../src/jobs/job.ts';
import { newShell, run, taskOf } from '../running.ts';

/** A shell executor and scratch directory for one test file. Uses real processes. */
export class ShellWorld {
  readonly shell: ShellExecutor;
  readonly directory = mkdtempSync(join(tmpdir(), 'carillon-shell-'));
  #fifos = 0;

  constructor(launcher: LauncherName = 'starter') {
    this.shell = newShell({ launcher });
    after(async () => {
      await this.shell.close();
      rmSync(this.directory, { recursive: true });
    });
  }

  run(command: string, config: Readonly<Record<string, Json>> = {}): Promise<Ending> {
    return run(this.shell, taskOf(shellConfig(command, config)));
  }

  /** Lets a command time out. Machine speed varies, so it retries with twice the timeout until `hasProgressed`. */
  async runUntilTimeout(command: string, hasProgressed: (result: Ending) => boolean): Promise<Ending> {
    for (let limitMs = 200; ; limitMs *= 2) {
      const result = await this.run(command, { timeout: `${limitMs}ms` });
      if (hasProgressed(result) || limitMs > 10_000) return result;
    }
  }

  async fifo(): Promise<string> {
    this.#fifos += 1;
    const fifo = join(this.directory, `fifo-${this.#fifos}`);
    await this.run(`mkfifo ${fifo}`);
    return fifo;
  }

  /** Starts a command, and waits until it signals readiness by writing a word to the given FIFO. */
  async start(
    command: (fifo: string) => string,
    config: Readonly<Record<string, Json>> = {},
    shell = this.shell,
  ): Promise<{ task: AttemptSpec; ended: Promise<Ending>; word: string }> {
    const fifo = await this.fifo();
    const task = taskOf(shellConfig(command(fifo), config));
    const ended = run(shell, task);
    const word = Buffer.from((await this.run(`cat ${fifo}`)).output)
      .toString()
      .trim();
    return { task, ended, word };
  }
}

export function shellConfig(
  command: string,
  config: Readonly<Record<string, Json>> = {},
): Readonly<Record<string, Json>> {
  return { command, shell: 'true', ...config };
}

/** Resolves once a process has exited or is a zombie: a kill is not instantaneous. */
export async function waitForExit(pid: number): Promise<void> {
  assert.ok(pid > 0);
  while (isAlive(pid)) await new Promise((resolve) => setImmediate(resolve));
}

export function isAlive(pid: number): boolean {
  try {
    return !/\) [ZX] /.test(readFileSync(`/proc/${pid}/stat`, 'latin1'));
  } catch {
    return false;
  }
}
