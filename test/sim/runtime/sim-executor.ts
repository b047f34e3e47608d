import type { Clock } from '../../../src/base/clock.ts';
import type { AttemptSpec, Ending, Executor } from '../../../src/executors/executor.ts';

/** The simulated duration and result of an attempt. */
export interface AttemptBehaviour {
  readonly runMs: number;
  readonly outcome: 'succeeded' | 'failed' | 'timed-out';
  readonly outputBytes: number;
  /** Repeated to fill `outputBytes`. */
  readonly output?: string;
  readonly reason?: string;
  /** The attempt ignores SIGTERM and runs until SIGKILL. By default it exits halfway through its grace period. */
  readonly ignoresSigterm?: boolean;
}

export interface SimExecutorOptions {
  /** The clock of a node incarnation or a machine. Attempts die with it. */
  readonly clock: Clock;
  /** Records the start, and decides how the attempt behaves. */
  readonly onStart: (task: AttemptSpec) => AttemptBehaviour;
}

/** An executor whose attempts take virtual time and have no side effects. */
export class SimExecutor implements Executor {
  readonly #options: SimExecutorOptions;
  readonly #running = new Map<string, (result: Ending) => void>();
  readonly #ignoringSigterm = new Set<string>();

  constructor(options: SimExecutorOptions) {
    this.#options = options;
  }

  start(task: AttemptSpec, onResult: (result: Ending) => void): void {
    const {
      runMs,
      outcome,
      outputBytes,
      output: text = 'done\n',
      reason = '',
      ignoresSigterm = false,
    } = this.#options.onStart(task);
    if (ignoresSigterm) this.#ignoringSigterm.add(task.execution);
    const output = Buffer.alloc(outputBytes, text);
    this.#running.set(task.execution, onResult);
    this.#options.clock.after(runMs, () => {
      this.#end(task.execution, {
        ...DEFAULT_RESULT,
        outcome,
        reason,
        exitCode: outcome === 'succeeded' ? 0 : 1,
        output,
        outputBytes,
      });
    });
  }

  cancel(execution: string, graceMs: number): void {
    const [afterMs, signal] = this.#ignoringSigterm.has(execution) ? [graceMs, 'SIGKILL'] : [graceMs / 2, 'SIGTERM'];
    this.#options.clock.after(afterMs, () => {
      this.#end(execution, { ...DEFAULT_RESULT, outcome: 'cancelled', exitCode: null, signal });
    });
  }

  close(): Promise<void> {
    return Promise.resolve();
  }

  #end(execution: string, result: Ending): void {
    const onResult = this.#running.get(execution);
    this.#running.delete(execution);
    this.#ignoringSigterm.delete(execution);
    onResult?.(result);
  }
}

const DEFAULT_RESULT: Ending = {
  outcome: 'succeeded',
  reason: '',
  exitCode: 0,
  signal: null,
  result: null,
  output: new Uint8Array(0),
  outputBytes: 0,
};
