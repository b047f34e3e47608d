/** The child processes and temporary directory of one measurement. Both are cleaned up, even after a failure. */
import { type ChildProcess, type SpawnOptions, spawn } from 'node:child_process';
import { rmSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type MeasuredProcess, processTree } from './processes.ts';

const STOP_MS_MAX = 15_000;

export interface Child {
  readonly name: string;
  readonly process: ChildProcess;
  readonly pid: number;
  readonly command: readonly string[];
  readonly options: SpawnOptions;
  readonly ended: Promise<void>;
  /** The end of the process's stderr. */
  stderrTail(): string;
}

export class ChildGroup {
  readonly directory: string;
  readonly #children = new Map<string, Child>();

  private constructor(directory: string) {
    this.directory = directory;
    process.once('exit', this.#cleanUpOnExit);
  }

  static async open(): Promise<ChildGroup> {
    return new ChildGroup(await mkdtemp(join(tmpdir(), 'carillon-bench-')));
  }

  /** Any earlier child with the same name must have exited. */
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
    const started = {
      name,
      process: child,
      pid: child.pid ?? 0,
      command,
      options,
      ended,
      stderrTail: captureStderr(child),
    };
    this.#children.set(name, started);
    return started;
  }

  /** Sends SIGKILL to a child and its descendants, as an init system does to a service. */
  kill(name: string): void {
    const { process: child, pid } = this.get(name);
    if (hasEnded(child)) return;
    for (const member of processTree(pid)) {
      try {
        process.kill(member.pid, 'SIGKILL');
      } catch {
        // Already exited.
      }
    }
  }

  /** Shuts a child down gracefully. */
  async stop(name: string): Promise<void> {
    const { process: child, ended } = this.get(name);
    child.kill('SIGTERM');
    await ended;
  }

  /** Restarts a killed or stopped child with the same command and data. */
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

  /** Returns a handle whose `pid` stays current across restarts. */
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

  /** The end of each child's stderr, for error messages. */
  stderrTail(): string {
    return [...this.#children.values()]
      .map(({ name, stderrTail }) => `${name}: ${stderrTail().slice(-400)}`)
      .join('\n');
  }

  get exitedChild(): string | undefined {
    return [...this.#children.values()].find(({ process: child }) => hasEnded(child))?.name;
  }

  /** Stops the children in reverse start order, so that dependencies stop last. */
  async close(requestStop: (child: Child) => void = ({ process: child }) => void child.kill('SIGTERM')): Promise<void> {
    for (const child of [...this.#children.values()].reverse()) {
      // A frozen process must be resumed before it can handle a signal.
      child.process.kill('SIGCONT');
      requestStop(child);
      const timer = setTimeout(() => this.kill(child.name), STOP_MS_MAX);
      await child.ended;
      clearTimeout(timer);
    }
    process.off('exit', this.#cleanUpOnExit);
    await rm(this.directory, { recursive: true, force: true, maxRetries: 5 });
  }

  /** Cleans up if the benchmark exits without calling `close`. */
  readonly #cleanUpOnExit = (): void => {
    for (const name of this.#children.keys()) this.kill(name);
    rmSync(this.directory, { recursive: true, force: true, maxRetries: 5 });
  };
}

/** Nodes inherit no settings. */
export function childEnvironment(): NodeJS.ProcessEnv {
  return { PATH: '/usr/bin:/bin', HOME: process.env['HOME'] ?? '' };
}

function hasEnded({ exitCode, signalCode }: ChildProcess): boolean {
  return (exitCode ?? signalCode) !== null;
}

function captureStderr(child: ChildProcess): () => string {
  let text = '';
  child.stderr?.setEncoding('utf8').on('data', (chunk: string) => {
    text = (text + chunk).slice(-4_000);
  });
  return () => text;
}
