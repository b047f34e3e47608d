/** A server or agent process, which keeps its name and directory across restarts. */
import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, openSync, writeSync } from 'node:fs';
import { STORAGE_EXITS } from '../checks/guarantees.ts';
import { MAIN } from '../paths.ts';

export interface NodeSpec {
  readonly name: string;
  readonly kind: 'server' | 'agent';
  /** 1, 2, … among its kind. */
  readonly number: number;
  readonly directory: string;
  readonly logFile: string;
  /** The command prefix. */
  readonly prefix: readonly string[];
  readonly args: readonly string[];
  readonly environment: Readonly<Record<string, string>>;
  /** The HTTP base URL, or '' if there is none. */
  readonly url: string;
  /** Called on an unexpected exit. */
  readonly onExit: (node: NodeProcess, handleExit: NodeExit) => void;
}

export interface NodeExit {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

export class NodeProcess {
  readonly spec: NodeSpec;
  /** The active fault. A node has at most one at a time. */
  fault: string | null = null;
  /** Set during a storage fault, when the exit statuses in `STORAGE_EXITS` are expected. */
  mayFailStorage = false;
  #incarnations = 0;
  #child: ChildProcess | null = null;
  #ended: Promise<NodeExit> = Promise.resolve({ code: null, signal: null });
  #isKilled = false;

  constructor(spec: NodeSpec) {
    this.spec = spec;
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
    const log = openSync(logFile, 'a');
    writeSync(log, `--- ${this.incarnation} starts at ${new Date().toISOString()}\n`);
    const argv = [...prefix, process.execPath, MAIN, kind, '--node-name', this.name, '--data-dir', directory, ...args];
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
        const isExpected = this.#isKilled || (this.mayFailStorage && STORAGE_EXITS.has(exit.code ?? exit.signal));
        if (!isExpected) this.spec.onExit(this, exit);
      };
      child.once('error', () => handleExit({ code: null, signal: null }));
      child.once('exit', (code, signal) => handleExit({ code, signal }));
    });
  }

  signal(signal: 'SIGSTOP' | 'SIGCONT'): void {
    this.#child?.kill(signal);
  }

  /** Sends SIGKILL and waits for the exit. */
  async kill(): Promise<void> {
    this.#isKilled = true;
    this.#child?.kill('SIGKILL');
    await this.#ended;
  }
}
