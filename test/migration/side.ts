/** One system in one scenario: a producer that evaluates the guide's code, and workers whose handlers follow a script. */
import { appendFile, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { ChildGroup } from '../../bench/child-group.ts';
import { onLines } from '../clients/lines.ts';
import { until } from '../helpers/dev-node.ts';

export const WAIT_MS_MAX = 180_000;

/** How to run a system, and how to ask it what the scenarios need to know. */
export interface System {
  readonly producer: readonly string[];
  readonly worker: readonly string[];
  readonly environment: Readonly<Record<string, string>>;
  /** Returns the state of a run. If it is waiting for a retry, ends that wait, and returns its length too. */
  advance(side: Side, id: string): Promise<Progress>;
  waiting(side: Side): Promise<number>;
}

export interface Progress {
  readonly state: 'active' | 'succeeded' | 'failed' | 'expired';
  readonly waitsMs?: readonly number[];
}

export class Side {
  readonly queue: string;
  /** The code spans of this system's cell in the guide. */
  readonly code: readonly string[];
  readonly #system: System;
  readonly #group: ChildGroup;
  readonly #replies: ((line: string) => void)[] = [];
  #environment: NodeJS.ProcessEnv = {};
  #workers = 0;

  constructor(system: System, group: ChildGroup, queue: string, code: readonly string[]) {
    this.#system = system;
    this.#group = group;
    this.queue = queue;
    this.code = code;
  }

  /** Declares the queue, with `options` for all its runs. */
  async open(options = ''): Promise<void> {
    const { directory } = this.#group;
    const { producer, environment } = this.#system;
    for (const file of ['attempts', 'expired', 'seen', 'script', 'waits']) await writeFile(join(directory, file), '');
    this.#environment = { ...process.env, ...environment, QUEUE: this.queue, FOLDER: directory, OPTIONS: options };
    const { process: child } = this.#group.start('producer', producer, { env: this.#environment, stdio: 'pipe' });
    if (child.stdout) onLines(child.stdout, (line) => this.#replies.shift()?.(line));
    child.once('close', () => {
      for (const reply of this.#replies) reply(JSON.stringify({ error: this.#group.get('producer').stderrTail() }));
    });
    await this.evaluate('1');
  }

  async evaluate<Value>(code: string): Promise<Value> {
    const line = await new Promise<string>((resolve) => {
      this.#replies.push(resolve);
      this.#group.get('producer').process.stdin?.write(`${JSON.stringify(code)}\n`);
    });
    const { value, error } = JSON.parse(line);
    if (error !== undefined) throw new Error(`${code}: ${error}`);
    return value;
  }

  /** Sets the code that each attempt with this payload executes. The last step is repeated. */
  async script(payload: string, ...steps: readonly string[]): Promise<void> {
    await appendFile(join(this.#group.directory, 'script'), `${JSON.stringify([payload, steps])}\n`);
  }

  /** Returns the run's ID. */
  enqueue(payload: string, options = ''): Promise<string> {
    return this.evaluate(`enqueue("${payload}", ${options})`);
  }

  work(): void {
    this.#workers += 1;
    this.start(`worker-${this.#workers}`, this.#system.worker);
  }

  start(name: string, command: readonly string[], environment: NodeJS.ProcessEnv = {}): void {
    this.#group.start(name, command, { cwd: this.#group.directory, env: { ...this.#environment, ...environment } });
  }

  /** Kills the worker with all its processes once this many attempts have started, and starts another. */
  async replaceWorker(attempts: number): Promise<void> {
    await this.untilAttempts(attempts);
    this.#group.kill(`worker-${this.#workers}`);
    this.work();
  }

  /** Waits for a run's end, and skips its backoffs. Returns them in seconds, except those that are shorter. */
  async finish(id: string): Promise<{ state: string; waits: number[] }> {
    const waits: number[] = [];
    const advance = async () => {
      const { state, waitsMs = [] } = await this.#system.advance(this, id);
      waits.push(...waitsMs.filter((ms) => ms >= 1_000).map((ms) => ms / 1_000));
      return state === 'active' ? undefined : state;
    };
    return { state: await this.until(`run ${id} has ended`, advance), waits };
  }

  waiting(): Promise<number> {
    return this.#system.waiting(this);
  }

  /** The payloads of all attempts so far. */
  attempts(): Promise<string[]> {
    return this.read('attempts');
  }

  untilAttempts(count: number): Promise<string[]> {
    return this.until(`${count} attempts have started`, async () => {
      const attempts = await this.attempts();
      return attempts.length >= count ? attempts : undefined;
    });
  }

  /** Reads a file of JSON lines that the handlers write. `seen` has the values that steps have passed to `see`. */
  async read<Value>(file: string): Promise<Value[]> {
    const lines = (await readFile(join(this.#group.directory, file), 'utf8')).split('\n');
    return lines.slice(0, -1).map((line) => JSON.parse(line));
  }

  until<Found>(what: string, probe: () => Promise<Found | undefined>): Promise<Found> {
    return until(what, probe, WAIT_MS_MAX).catch((error: Error) => {
      throw new Error(`${error.message}\n${this.#group.stderrTail()}`);
    });
  }
}
