/** The eager mode of a `FakeCluster`: a call runs what it has enqueued before it returns. */
import { AsyncLocalStorage } from 'node:async_hooks';
import type { HandlerOutcome } from './run-handler.ts';

const RUNS_MAX = 10_000;

/** Runs all attempts of a run. Returns the last outcome, or undefined if the run has no handler or is not pending. */
type Process<Run> = (run: Run) => Promise<HandlerOutcome | undefined>;

export class EagerCalls<Run> {
  /** A timer can outlive its handler with this store, and must then run its own enqueues. */
  readonly #current = new AsyncLocalStorage<{ readonly due: Run[]; isOpen: boolean } | undefined>();
  readonly #process: Process<Run>;

  constructor(process: Process<Run>) {
    this.#process = process;
  }

  /** Adds a run to the outermost call, if there is one. */
  add(run: Run): void {
    const call = this.#current.getStore();
    if (call?.isOpen) call.due.push(run);
  }

  /** For a request that several calls share, each of which adds its own run. */
  outside<Value>(work: () => Value): Value {
    return this.#current.run(undefined, work);
  }

  /** Processes the runs that `work` and their handlers add, also if a batch was refused in part. */
  async within<Value>(work: () => Promise<Value>, propagates: boolean): Promise<Value> {
    if (this.#current.getStore()?.isOpen) return work();
    const call = { due: [] as Run[], isOpen: true };
    const finish = async (): Promise<void> => {
      try {
        const failure = await this.#processAll(call.due);
        if (failure !== undefined && propagates) throw failure.thrown ?? new Error(failure.error);
      } finally {
        call.isOpen = false;
      }
    };
    return this.#current.run(call, async () => {
      try {
        return await work();
      } finally {
        await finish();
      }
    });
  }

  /** Returns the first failure. */
  async #processAll(due: readonly Run[]): Promise<HandlerOutcome | undefined> {
    const countMax = due.length + RUNS_MAX;
    let failure: HandlerOutcome | undefined;
    for (const run of due) {
      if (due.length > countMax)
        throw new Error(
          `handlers have enqueued ${RUNS_MAX} runs during one eager call: test a handler that enqueues itself with runHandler`,
        );
      const outcome = await this.#process(run);
      if (outcome?.state === 'failed') failure ??= outcome;
    }
    return failure;
  }
}
