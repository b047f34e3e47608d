import type { Executor } from '../executor.ts';
import { finishKey } from './node-store.ts';
import type { WriteBehind } from './write-behind.ts';

/** Tracks results that executors retain in case the node restarts, and releases them once persisted or committed. */
export class UnstoredResults {
  readonly #writes: WriteBehind;
  readonly #keptBy = new Map<string, Executor>();

  constructor(writes: WriteBehind) {
    this.#writes = writes;
  }

  add(execution: string, executor: Executor): void {
    if (executor.stored !== undefined) this.#keptBy.set(execution, executor);
  }

  /** Call after each write, and also periodically, because a result that commits quickly is never written. */
  release(): void {
    const stored = new Map<Executor, string[]>();
    for (const [execution, executor] of this.#keptBy) {
      if (this.#writes.peek(finishKey(execution)) !== undefined) continue;
      this.#keptBy.delete(execution);
      stored.set(executor, [...(stored.get(executor) ?? []), execution]);
    }
    for (const [executor, executions] of stored) executor.stored?.(executions);
  }
}
