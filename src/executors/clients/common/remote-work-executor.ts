/** Runs containers and Kubernetes Jobs through a client thread, and removes them when their attempts end. */

import { withinTime } from '../../../base/clock.ts';
import { SystemClock } from '../../../base/system-clock.ts';
import { endingOf, MEMORY_STOP } from '../../endings.ts';
import type { AttemptSpec, Ending, Executor, OutputPart, OutputRange, ResumedRun } from '../../executor.ts';
import { Tail } from '../../tail.ts';

export interface RemoteWorkOptions {
  /** Runs the client, on a thread that may end before the remote work does. */
  readonly clients: Executor;
  readonly remove: (spec: AttemptSpec) => Promise<void>;
  /** Removes the remote resources left from before this node restarted. By default, later attempts do that. */
  readonly removeOld?: () => Promise<void>;
  /** The work continues while the node is down and can be resumed. By default it ends with the node. */
  readonly livesElsewhere?: boolean;
}

/** Suffix on an attempt's ID that tells the client only to remove its remote resources. */
export const REMOVAL = '-removal';

export function removeByClient(clients: Executor): RemoteWorkOptions['remove'] {
  return (spec) =>
    new Promise((resolve) => clients.start({ ...spec, execution: `${spec.execution}${REMOVAL}` }, () => resolve()));
}

/** Timeout for removal. Anything that remains is left until the node's next start. */
export const REMOVE_MS = 15_000;
const CLOCK = new SystemClock();

interface Running {
  readonly spec: AttemptSpec;
  readonly ended: (ending: Ending) => void;
}

const FOLLOWS_MAX = 3;

/** An executor for remote work that outlives its client. An attempt does not end until the work itself has. */
export class RemoteWorkExecutor implements Executor {
  readonly livesElsewhere: boolean;
  readonly #options: RemoteWorkOptions;
  readonly #running = new Map<string, Running>();
  /** Finished work whose remote resources are kept until the node has persisted the result. */
  readonly #unstored = new Map<string, AttemptSpec>();
  /** The node is stopping and leaves the remote work running. */
  #isLeaving = false;

  constructor(options: RemoteWorkOptions) {
    this.#options = options;
    this.livesElsewhere = options.livesElsewhere ?? false;
  }

  start(spec: AttemptSpec, ended: (ending: Ending) => void): void {
    this.#running.set(spec.execution, { spec, ended });
    this.#call(this.livesElsewhere ? { ...spec, livesElsewhere: true } : spec, CLOCK.now(), FOLLOWS_MAX);
  }

  /** During shutdown, the work keeps running and the next attempt takes it over. */
  cancel(execution: string, graceMs: number): void {
    if (!this.#isLeaving) return this.#options.clients.cancel(execution, graceMs);
    const tail = new Tail(Number.POSITIVE_INFINITY);
    tail.write(Buffer.from('carillon: the node is stopping; the next attempt will take over this work\n'));
    queueMicrotask(() => this.#end(execution, endingOf(tail, { outcome: 'cancelled', reason: '' })));
  }

  read(wanted: OutputRange, answer: (part: OutputPart | null) => void): void {
    const { clients } = this.#options;
    if (clients.read === undefined) answer(null);
    else clients.read(wanted, answer);
  }

  /** Resumes nothing itself. Cleans up in the background so that startup is not delayed. */
  async resume(): Promise<readonly ResumedRun[]> {
    this.#options.removeOld?.().catch(() => {});
    return [];
  }

  /** Detaches the attempts that would not be retried, so that the node resumes them after its restart. */
  leave(): readonly string[] {
    if (!this.livesElsewhere) return [];
    this.#isLeaving = true;
    const left = [...this.#running.values()].filter(({ spec }) => spec.isRetried !== true);
    for (const { spec } of left) this.#running.delete(spec.execution);
    return left.map(({ spec }) => spec.execution);
  }

  stored(executions: readonly string[]): void {
    for (const execution of executions) {
      const spec = this.#unstored.get(execution);
      this.#unstored.delete(execution);
      // If removal fails, the next attempt finds the Job, or Kubernetes deletes it once it has finished.
      if (spec !== undefined) this.#options.remove(spec).catch(() => {});
    }
  }

  close(): Promise<void> {
    this.#isLeaving ||= this.livesElsewhere;
    return this.#options.clients.close();
  }

  #call(spec: AttemptSpec, begunAtMs: number, follows: number): void {
    const { execution } = spec;
    this.#options.clients.start(spec, (ending) => {
      // The attempt was detached, and the node resumes it after its restart.
      if (!this.#running.has(execution)) return;
      if (this.livesElsewhere && !this.#isLeaving && follows > 0 && ending.reasonCode === 'host-failed')
        return this.#call({ begunAtMs, ...spec }, begunAtMs, follows - 1);
      // An exit code means that the work exited by itself, unless the client was killed for using too much memory.
      const hasEnded = ending.exitCode !== null && ending.reasonCode !== MEMORY_STOP.reasonCode;
      const isOver = ending.outcome === 'succeeded' || hasEnded;
      if (isOver && this.livesElsewhere) this.#unstored.set(execution, spec);
      if (isOver || this.#isLeaving) this.#end(execution, ending);
      else void this.#remove(spec).then(() => this.#end(execution, ending));
    });
  }

  #end(execution: string, ending: Ending): void {
    const running = this.#running.get(execution);
    this.#running.delete(execution);
    running?.ended(ending);
  }

  /** Always resolves within `REMOVE_MS`. Anything that could not be removed is found after the next restart. */
  async #remove(spec: AttemptSpec): Promise<void> {
    await withinTime(CLOCK, REMOVE_MS, this.#options.remove(spec)).catch(() => {});
  }
}
