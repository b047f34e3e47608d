/**
 * Start and stop calls to a worker thread, using comlink on a dedicated port. Plain comlink would hang if the thread
 * died and would drop error codes, so each call races against the thread's death and a deadline, and errors are passed
 * as values. It uses comlink's Node adapter, because a browser-style listener makes Node load `fetch`, at 10 MB per
 * thread.
 */
import type { MessagePort } from 'node:worker_threads';
import { expose, type Remote, wrap } from 'comlink';
import nodeEndpoint from 'comlink/dist/esm/node-adapter.mjs';
import type { Clock } from '../base/clock.ts';
import { CodedError, type ErrorCode, type ValidationError } from '../base/errors.ts';

export interface ThreadControls<Config> {
  start(config: Config): void | Promise<void>;
  stop(): void | Promise<void>;
}

/** The worker's side: answers control calls until the port closes. */
export function exposeThreadControls<Config>(controls: ThreadControls<Config>, port: MessagePort): void {
  const api: ControlApi<Config> = {
    start: (config) => outcomeOf(() => controls.start(config)),
    stop: () => outcomeOf(() => controls.stop()),
  };
  expose(api, nodeEndpoint(port));
}

/** The caller's side. Every call settles, with a value or a `CodedError`. */
export class ThreadControl<Config> {
  readonly #thread: string;
  readonly #clock: Clock;
  readonly #api: Remote<ControlApi<Config>>;
  readonly #rejectPending = new Set<(error: CodedError) => void>();
  #death: CodedError | undefined;

  constructor(options: { readonly thread: string; readonly clock: Clock; readonly port: MessagePort }) {
    this.#thread = options.thread;
    this.#clock = options.clock;
    this.#api = wrap<ControlApi<Config>>(nodeEndpoint(options.port));
  }

  start(config: Config, deadlineMs: number): Promise<void> {
    // comlink's types cannot tell that a plain config is passed unchanged.
    const api = this.#api as unknown as ControlApi<Config>;
    return this.#call('start', () => api.start(config), deadlineMs);
  }

  stop(deadlineMs: number): Promise<void> {
    return this.#call('stop', () => this.#api.stop(), deadlineMs);
  }

  /** Fails all pending and later calls with `thread-died`. */
  fail(reason: string): void {
    if (this.#death !== undefined) return;
    this.#death = new CodedError('thread-died', reason);
    for (const reject of [...this.#rejectPending]) reject(this.#death);
  }

  #call<Value>(name: string, call: () => Promise<ControlOutcome<Value>>, deadlineMs: number): Promise<Value> {
    if (this.#death !== undefined) return Promise.reject(this.#death);
    return new Promise<Value>((resolve, reject) => {
      const settle = () => {
        deadline.cancel();
        this.#rejectPending.delete(fail);
      };
      const fail = (error: unknown) => {
        settle();
        reject(error);
      };
      const deadline = this.#clock.after(deadlineMs, () => {
        fail(new CodedError('deadline', `thread ${this.#thread} did not ${name} within ${deadlineMs} ms`));
      });
      this.#rejectPending.add(fail);
      call().then((outcome) => {
        settle();
        if (outcome.type === 'ok') resolve(outcome.value);
        else reject(new CodedError(outcome.code, outcome.message, { faults: outcome.faults }));
      }, fail);
    });
  }
}

type ControlOutcome<Value> =
  | { readonly type: 'ok'; readonly value: Value }
  | {
      readonly type: 'failed';
      readonly code: ErrorCode;
      readonly message: string;
      readonly faults: readonly ValidationError[];
    };

interface ControlApi<Config> {
  start(config: Config): Promise<ControlOutcome<void>>;
  stop(): Promise<ControlOutcome<void>>;
}

async function outcomeOf<Value>(run: () => Value | Promise<Value>): Promise<ControlOutcome<Value>> {
  try {
    return { type: 'ok', value: await run() };
  } catch (error) {
    if (error instanceof CodedError) {
      return { type: 'failed', code: error.code, message: error.message, faults: error.faults };
    }
    return { type: 'failed', code: 'internal', message: String(error), faults: [] };
  }
}
