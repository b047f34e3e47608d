/** The runs that a job-running child process remembers, so that it can report them after its node restarts. */
import { NODE_STALLED_STOP } from '../endings.ts';
import type { Ending } from '../executor.ts';

export interface RetainedRun<Run> {
  readonly run: Run;
  /** How the run ended, or null while it is running. Retained until the node has persisted it. */
  readonly ending: Ending | null;
}

/** Limit on total retained output. Beyond it, only the last `LAST_BYTES` of each output are kept. */
const KEPT_BYTES_MAX = 32 * 1024 * 1024;
const LAST_BYTES = 4 * 1024;

export class RetainedRuns<Run extends { readonly execution: string }> {
  readonly #kept = new Map<string, RetainedRun<Run>>();
  #keptBytes = 0;

  get isEmpty(): boolean {
    return this.#kept.size === 0;
  }

  get all(): readonly RetainedRun<Run>[] {
    return [...this.#kept.values()];
  }

  given(run: Run): void {
    this.#kept.set(run.execution, { run, ending: null });
  }

  /** `hasNode`: a node is connected, though it may be stalled and never read this ending. */
  ended(execution: string, ending: Ending, hasNode: boolean): 'kept' | 'forgotten' | 'unknown' {
    const run = this.#kept.get(execution)?.run;
    if (run === undefined) return 'unknown';
    // The attempt is being retried elsewhere, and the restarted node will report it as lost.
    if (!hasNode && ending.reasonCode === NODE_STALLED_STOP.reasonCode) {
      this.#forget(execution);
      return 'forgotten';
    }
    const isFull = this.#keptBytes + ending.output.length > KEPT_BYTES_MAX;
    const kept = isFull ? { ...ending, output: ending.output.slice(-LAST_BYTES) } : ending;
    this.#kept.set(execution, { run, ending: withResultOffHeap(kept) });
    this.#keptBytes += kept.output.length;
    return 'kept';
  }

  stored(executions: readonly string[]): void {
    for (const execution of executions) this.#forget(execution);
  }

  #forget(execution: string): void {
    this.#keptBytes -= this.#kept.get(execution)?.ending?.output.length ?? 0;
    this.#kept.delete(execution);
  }
}

/** Every slot may hold a large result, and the host's heap is small. */
function withResultOffHeap(ending: Ending): Ending {
  if (ending.result === null) return ending;
  const bytes = Buffer.from(ending.result);
  return {
    ...ending,
    get result(): string {
      return bytes.toString();
    },
  };
}
