/** Processes of one measurement with the directory they write to; all of it is gone at its end, however it ends. */
import { type ChildProcess, type SpawnOptions, spawn } from 'node:child_process';
import { rmSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { MeasuredProcess } from './harness.ts';
import { processTree } from './processes.ts';

const STOP_MS_MAX = 15_000;

export interface Child {
  readonly name: string;
  readonly process: ChildProcess;
  readonly pid: number;
  readonly command: readonly string[];
  readonly options: SpawnOptions;
  readonly ended: Promise<void>;
  /** The last that it said on stderr. */
  words(): string;
}

export class ChildGroup {
  readonly directory: string;
  readonly #children = new Map<string, Child>();

  private constructor(directory: string) {
    this.directory = directory;
    process.once('exit', this.#endAtOnce);
  }

  static async open(): Promise<ChildGroup> {
    return new ChildGroup(await mkdtemp(join(tmpdir(), 'carillon-bench-')));
  }

  /** A child of the same name must have ended. */
  start(name: string, command: readonly string[], options: SpawnOptions = {}): Child {
    const [program = '', ...args] = command;
    const child = spawn(program, args, {
      env: childEnvironment(),
      stdio: ['ignore', 'ignore', 'pipe'],
      ...options,
    });
    const ended = new Promise<void>((resolve) => {
      child.once('error', () => resolve());
      child.once('exit', () => resolve());
    });
    const started = { name, process: child, pid: child.pid ?? 0, command, options, ended, words: lastWordsOf(child) };
    this.#children.set(name, started);
    return started;
  }

  /** `kill -9` to a child and to all that it started, as an init system leaves nothing of a service either. */
  kill(name: string): void {
    const { process: child, pid } = this.get(name);
    if (hasEnded(child)) return;
    for (const one of processTree(pid)) {
      try {
        process.kill(one.pid, 'SIGKILL');
      } catch {
        // It has ended by itself.
      }
    }
  }

  /** Lets it end by itself. */
  async stop(name: string): Promise<void> {
    const { process: child, ended } = this.get(name);
    child.kill('SIGTERM');
    await ended;
  }

  /** After a kill or a stop: the same command once more, so with the data that is there. */
  async restart(name: string): Promise<void> {
    const { ended, command, options } = this.get(name);
    await ended;
    this.start(name, command, options);
  }

  get(name: string): Child {
    const child = this.#children.get(name);
    if (child === undefined) throw new Error(`${name} was not started`);
    return child;
  }

  /** The process that has this name now: another one after a restart. */
  measured(name: string, url?: string): MeasuredProcess {
    const pidOf = () => this.get(name).pid;
    return {
      name,
      ...(url !== undefined && { url }),
      get pid() {
        return pidOf();
      },
    };
  }

  /** What they say, should one have ended that should not have. */
  words(): string {
    return [...this.#children.values()].map(({ name, words }) => `${name}: ${words().slice(-400)}`).join('\n');
  }

  get endedEarly(): string | undefined {
    return [...this.#children.values()].find(({ process: child }) => hasEnded(child))?.name;
  }

  /** The youngest first: what others need was started first. */
  async close(ask: (child: Child) => void = ({ process: child }) => void child.kill('SIGTERM')): Promise<void> {
    for (const child of [...this.#children.values()].reverse()) {
      // One that was halted hears nothing else.
      child.process.kill('SIGCONT');
      ask(child);
      const timer = setTimeout(() => this.kill(child.name), STOP_MS_MAX);
      await child.ended;
      clearTimeout(timer);
    }
    process.off('exit', this.#endAtOnce);
    await rm(this.directory, { recursive: true, force: true, maxRetries: 5 });
  }

  /** The bench was interrupted, or failed where nobody could close this. */
  readonly #endAtOnce = (): void => {
    for (const name of this.#children.keys()) this.kill(name);
    rmSync(this.directory, { recursive: true, force: true, maxRetries: 5 });
  };
}

/** Nodes inherit no settings, except the choice of their data format. */
export function childEnvironment(
  isFormat2: boolean = process.env['CARILLON_TEST_FORMAT_2'] !== '0',
): NodeJS.ProcessEnv {
  return { PATH: '/usr/bin:/bin', HOME: process.env['HOME'] ?? '', ...(!isFormat2 && { CARILLON_TEST_FORMAT_2: '0' }) };
}

function hasEnded({ exitCode, signalCode }: ChildProcess): boolean {
  return (exitCode ?? signalCode) !== null;
}

function lastWordsOf(child: ChildProcess): () => string {
  let text = '';
  child.stderr?.setEncoding('utf8').on('data', (chunk: string) => {
    text = (text + chunk).slice(-4_000);
  });
  return () => text;
}
