/**
 * Lends a node's executors to the frozen server, and then passes them to the next server with their running attempts.
 * That server resumes them like attempts that have survived a restart.
 */
import type { Clock, Timer } from '../base/clock.ts';
import type { Ending, Executor, ResumedRun } from '../executors/executor.ts';

/** Run hosts terminate leased attempts if their node is silent, so this must keep up with its heartbeats. */
const KEEP_ALIVE_MS = 500;

export class SharedExecutors {
  readonly #byName: readonly (readonly [name: string, executor: SharedExecutor])[];
  readonly #all = new Map<Executor, SharedExecutor>();

  constructor(executors: ReadonlyMap<string, Executor>, clock: Clock) {
    this.#byName = [...executors].map(([name, executor]) => {
      const shared = this.#all.get(executor) ?? new SharedExecutor(executor, clock);
      this.#all.set(executor, shared);
      return [name, shared];
    });
  }

  get forFrozenServer(): ReadonlyMap<string, Executor> {
    return new Map(this.#byName.map(([name, { first }]) => [name, first]));
  }

  get forNextServer(): ReadonlyMap<string, Executor> {
    return new Map(this.#byName.map(([name, { second }]) => [name, second]));
  }

  /** From now on, results go to the next server. */
  detach(): void {
    for (const shared of this.#all.values()) shared.detach();
  }
}

class SharedExecutor {
  readonly first: Executor;
  readonly second: Executor;
  readonly #executor: Executor;
  readonly #clock: Clock;
  /** The attempts whose results the first server has not received. */
  readonly #running = new Map<string, ResumedRun>();
  #keptUntilMs = Number.NEGATIVE_INFINITY;
  #keepAlive: Timer | undefined;
  #isDetached = false;

  constructor(executor: Executor, clock: Clock) {
    this.#executor = executor;
    this.#clock = clock;
    this.first = overriding(executor, {
      start: (task, ended) => {
        const { execution, run, job, graceMs, isTriedAgain, begunAtMs: startedAtMs = clock.now() } = task;
        const ending = new Promise<Ending>((resolve) => executor.start(task, resolve));
        this.#track(
          { execution, run, job, graceMs, startedAtMs, ending, ...(isTriedAgain && { isTriedAgain }) },
          ended,
        );
      },
      resume: async () => {
        const runs = (await executor.resume?.()) ?? [];
        return runs.map((run) => ({ ...run, ending: new Promise((resolve) => this.#track(run, resolve)) }));
      },
      keptUntil: (untilMs) => {
        this.#keptUntilMs = untilMs;
        executor.keptUntil?.(untilMs);
      },
      close: () => (this.#isDetached ? Promise.resolve() : executor.close()),
    });
    this.second = overriding(executor, {
      resume: async () => {
        this.#keepAlive?.cancel();
        const runs = [...this.#running.values()];
        this.#running.clear();
        return runs;
      },
    });
  }

  detach(): void {
    this.#isDetached = true;
    this.#reportAlive();
  }

  #track(run: ResumedRun, ended: (ending: Ending) => void): void {
    this.#running.set(run.execution, run);
    void run.ending.then((ending) => {
      if (this.#isDetached) return;
      this.#running.delete(run.execution);
      ended(ending);
    });
  }

  #reportAlive(): void {
    this.#executor.keptUntil?.(this.#keptUntilMs);
    this.#keepAlive = this.#clock.after(KEEP_ALIVE_MS, () => this.#reportAlive());
  }
}

/** Returns a view of the executor in which some methods are replaced. */
function overriding(executor: Executor, methods: Partial<Executor>): Executor {
  return new Proxy(executor, {
    get(target, name: keyof Executor) {
      const own = target[name];
      return methods[name] ?? (typeof own === 'function' ? own.bind(target) : own);
    },
  });
}
