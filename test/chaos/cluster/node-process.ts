/** A server or agent process, which keeps its name and directory across restarts. */
import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, openSync, readFileSync, writeSync } from 'node:fs';
import { userInfo } from 'node:os';
import { projectRoot } from '../../helpers/project-root.ts';
import { STORAGE_EXITS } from '../checks/guarantees.ts';
import { mainOf } from './build.ts';
import { until } from './wait.ts';

export interface NodeSpec {
  readonly name: string;
  readonly kind: 'server' | 'agent';
  /** 1, 2, … among its kind. */
  readonly number: number;
  readonly build: string;
  readonly directory: string;
  readonly logFile: string;
  /** The command prefix. */
  readonly prefix: readonly string[];
  readonly args: readonly string[];
  readonly environment: Readonly<Record<string, string>>;
  /** The HTTP base URL, or '' if there is none. */
  readonly url: string;
  /** Called on an exit that `kill` did not cause. */
  readonly onExit: (node: NodeProcess, handleExit: NodeExit) => void;
}

export interface NodeExit {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

const STORAGE_ERROR = /\bEIO\b|ENOSPC|IO error|No space left|bytes were written/;

export class NodeProcess {
  readonly spec: NodeSpec;
  /** The active fault. A node has at most one at a time. */
  fault: string | null = null;
  /** Set by a storage fault. From then on, this incarnation may exit because of a storage error. */
  mayFailStorage = false;
  /** The checkout that the next start uses. */
  build: string;
  #incarnations = 0;
  #child: ChildProcess | null = null;
  #ended: Promise<NodeExit> = Promise.resolve({ code: null, signal: null });
  #isKilled = false;

  constructor(spec: NodeSpec) {
    this.spec = spec;
    this.build = spec.build;
  }

  get name(): string {
    return this.spec.name;
  }

  /** The incarnation, such as `s1#3` after the third start. Client sessions are bound to it. */
  get incarnation(): string {
    return `${this.name}#${this.#incarnations}`;
  }

  get isUp(): boolean {
    return this.#child !== null;
  }

  get pid(): number {
    return this.#child?.pid ?? 0;
  }

  get ended(): Promise<NodeExit> {
    return this.#ended;
  }

  start(): void {
    if (this.#child !== null) throw new Error(`${this.name} is already running`);
    const { kind, directory, logFile, prefix, args, environment } = this.spec;
    this.#incarnations += 1;
    this.#isKilled = false;
    this.mayFailStorage = false;
    const log = openSync(logFile, 'a');
    writeSync(log, `--- ${this.incarnation} starts at ${new Date().toISOString()}\n`);
    const argv = [
      ...prefix,
      process.execPath,
      mainOf(this.build),
      kind,
      '--node-name',
      this.name,
      '--data-dir',
      directory,
      ...args,
      // Lets the teams' operators save commands. Earlier builds refuse their own user.
      ...(this.build === projectRoot() ? ['--job-user', userInfo().username] : []),
    ];
    const child = spawn(argv[0] ?? '', argv.slice(1), {
      env: { PATH: '/usr/sbin:/usr/bin:/sbin:/bin', HOME: process.env['HOME'] ?? '', ...environment },
      stdio: ['ignore', log, log],
    });
    closeSync(log);
    this.#child = child;
    const killOnExit = (): void => {
      child.kill('SIGKILL');
    };
    process.once('exit', killOnExit);
    this.#ended = new Promise((resolve) => {
      const handleExit = (exit: NodeExit): void => {
        process.off('exit', killOnExit);
        this.#child = null;
        resolve(exit);
        if (!this.#isKilled) this.spec.onExit(this, exit);
      };
      child.once('error', () => handleExit({ code: null, signal: null }));
      child.once('exit', (code, signal) => handleExit({ code, signal }));
    });
  }

  /** Whether a storage fault explains the exit. A diverged state has the same status, so the log must show the error. */
  hasFailedStorage({ code }: NodeExit): boolean {
    const log = readFileSync(this.spec.logFile, 'utf8').split(`--- ${this.incarnation} `).at(-1) ?? '';
    return this.mayFailStorage && STORAGE_EXITS.has(code) && STORAGE_ERROR.test(log);
  }

  signal(signal: 'SIGSTOP' | 'SIGCONT'): void {
    this.#child?.kill(signal);
  }

  /** Sends the signal and waits for the exit. */
  async kill(signal: 'SIGKILL' | 'SIGTERM' = 'SIGKILL'): Promise<void> {
    const child = this.#child;
    this.#isKilled = true;
    child?.kill(signal);
    if (signal === 'SIGTERM' && child !== null)
      await until(`${this.name} has shut down`, async () => this.#child !== child);
    else await this.#ended;
  }
}
