/** Sends commands to a driver (a program that wraps a client library), and collects its events. README.md specifies the protocol. */
import assert from 'node:assert/strict';
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { until } from '../helpers/dev-node.ts';
import type { DriverProgram } from './driver-programs.ts';
import { onLines } from './lines.ts';

export interface DriverError {
  readonly code: string;
  readonly message: string;
  readonly state?: string;
}

export interface Outcome {
  readonly value?: unknown;
  readonly error?: DriverError;
}

export interface DriverEvent {
  readonly event: 'started' | 'saved' | 'aborted' | 'caught' | 'warning' | 'ended';
  readonly queue?: string;
  readonly run?: string;
  readonly attempt?: number;
  readonly omitted?: boolean;
  readonly reason?: string;
  readonly type?: string;
  readonly checkpoint?: unknown;
  readonly retries_used?: number | null;
  readonly enqueued_ms?: number | null;
  readonly message?: string;
  readonly error?: DriverError | null;
}

type Fields = Readonly<Record<string, unknown>>;

/** Only a hang takes this long, even on a busy machine. */
export const WAIT_MS_MAX = 90_000;
const LOG_CHARACTERS_MAX = 3_000;

export class Driver {
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #events: DriverEvent[] = [];
  readonly #pending = new Map<number, (outcome: Outcome) => void>();
  #lastId = 0;
  #log = '';
  /** The exit status or signal; undefined while it is running. */
  #exit: number | string | undefined;

  constructor({ command: [program, ...args], environment }: DriverProgram, urls: readonly string[], token = '') {
    const connection = { CARILLON_URL: urls.join(','), ...(token === '' ? {} : { CARILLON_TOKEN: token }) };
    this.#child = spawn(program, args, { env: { ...environment, ...connection } });
    this.#child.on('error', (error) => this.#appendLog(`${error.message}\n`));
    this.#child.on('close', (code, signal) => {
      this.#exit = code ?? signal ?? 'unknown';
    });
    this.#child.stdin.on('error', (error) => this.#appendLog(`${error.message}\n`));
    this.#child.stderr.setEncoding('utf8').on('data', (text: string) => this.#appendLog(text));
    onLines(this.#child.stdout, (line) => this.#read(line));
  }

  /** Sends a command, and resolves to its value or its error. */
  try(op: string, fields: Fields = {}): Promise<Outcome> {
    this.#lastId += 1;
    const id = this.#lastId;
    let outcome: Outcome | undefined;
    this.#pending.set(id, (response) => {
      outcome = response;
    });
    this.#child.stdin.write(`${JSON.stringify({ id, op, ...fields })}\n`);
    return markHandled(this.#until(`the response to ${op}`, () => outcome));
  }

  /** Sends a command that must succeed. */
  call(op: string, fields: Fields = {}): Promise<unknown> {
    return markHandled(
      this.try(op, fields).then(({ value, error }) => {
        if (error !== undefined) throw new Error(`${op} failed: ${JSON.stringify(error)}`);
        return value ?? null;
      }),
    );
  }

  enqueue(queue: string, payload: unknown, options: Fields = {}): Promise<string> {
    return this.call('enqueue', { queue, run: { payload, ...options } }) as Promise<string>;
  }

  /** Enqueues the payloads with concurrent calls, which must all succeed. */
  async enqueueEach(queue: string, payloads: readonly unknown[]): Promise<string[]> {
    const runs = payloads.map((payload) => ({ payload }));
    const outcomes = (await this.call('enqueue_each', { queue, runs })) as Outcome[];
    const errors = outcomes.flatMap(({ error }) => error ?? []);
    assert.deepEqual(errors, []);
    assert.equal(outcomes.length, runs.length);
    return outcomes.map(({ value }) => value as string);
  }

  result(queue: string, run: string): Promise<unknown> {
    return this.call('result', { queue, run });
  }

  /** Enqueues a run and waits for its result. */
  async run(queue: string, payload: unknown): Promise<unknown> {
    return this.result(queue, await this.enqueue(queue, payload));
  }

  /** The events so far that have these fields. */
  events(fields: DriverEvent): DriverEvent[] {
    const expectedFields = Object.entries(fields) as [keyof DriverEvent, unknown][];
    return this.#events.filter((event) => expectedFields.every(([name, value]) => event[name] === value));
  }

  untilEvent(fields: DriverEvent, count = 1): Promise<DriverEvent> {
    return this.#until(`${count} of ${JSON.stringify(fields)}`, () => this.events(fields)[count - 1]);
  }

  /** Closes stdin. The driver must then exit by itself, which shows that the library leaks no handles. */
  async finish(): Promise<void> {
    this.#child.stdin.end();
    assert.equal(await until('the driver exits', async () => this.#exit, WAIT_MS_MAX), 0, 'exit status of the driver');
  }

  kill(): void {
    this.#child.kill('SIGKILL');
  }

  /** The tail of stderr, including warnings. */
  get log(): string {
    return this.#log;
  }

  #until<Found>(description: string, probe: () => Found | undefined): Promise<Found> {
    const probeAlive = async () => {
      const found = probe();
      if (found === undefined && this.#exit !== undefined)
        throw new Error(`the driver exited with ${this.#exit} while the test waited for ${description}`);
      return found;
    };
    return until(description, probeAlive, WAIT_MS_MAX);
  }

  #read(line: string): void {
    let message: Outcome & DriverEvent & { readonly id?: number };
    try {
      message = JSON.parse(line);
    } catch {
      this.#appendLog(`not JSON: ${line}\n`);
      return;
    }
    if (message.id === undefined) this.#events.push(message);
    else this.#pending.get(message.id)?.(message);
    if (message.event === 'warning' || message.event === 'ended') this.#appendLog(`${line}\n`);
  }

  #appendLog(text: string): void {
    this.#log = (this.#log + text).slice(-LOG_CHARACTERS_MAX);
  }
}

/** A scenario may await a command later. If it fails before that, the command's rejection must not fail other tests. */
export function markHandled<Value>(promise: Promise<Value>): Promise<Value> {
  promise.catch(() => {});
  return promise;
}
