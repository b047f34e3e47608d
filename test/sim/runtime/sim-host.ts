/**
 * A run host: the process that runs a node's jobs under `--survive-restarts`, and keeps running while its node is
 * paused or down. Production code decides when to terminate work (`NodeLease`) and drop results (`RetainedRuns`); only
 * child processes and the timer are simulated.
 */
import type { Clock } from '../../../src/base/clock.ts';
import { NODE_STALLED_STOP, type Stop } from '../../../src/executors/endings.ts';
import type { AttemptSpec, Ending, ResumedRun } from '../../../src/executors/executor.ts';
import { NodeLease } from '../../../src/executors/hosts/node-lease.ts';
import { RetainedRuns } from '../../../src/executors/hosts/retained-runs.ts';
import { type AttemptBehaviour, SimExecutor } from './sim-executor.ts';

export interface SimHostOptions {
  /** The machine's clock, shared by the host and all incarnations of its node. */
  readonly clock: Clock;
  readonly onStart: (task: AttemptSpec) => AttemptBehaviour;
  readonly trace: (message: string) => void;
}

type ResultListener = (execution: string, ending: Ending) => void;

/** The shell host's interval for checking its lease. */
const POLL_MS = 100;

export class SimHost {
  readonly runs = new RetainedRuns<Omit<ResumedRun, 'ending'>>();
  readonly #options: SimHostOptions;
  readonly #lease = new NodeLease();
  readonly #children: SimExecutor;
  readonly #runningTasks = new Map<string, AttemptSpec>();
  readonly #stops = new Map<string, Stop>();
  /** Null while no node is connected. */
  #deliver: ResultListener | null = null;

  constructor(options: SimHostOptions) {
    this.#options = options;
    this.#children = new SimExecutor(options);
  }

  get alive(): readonly AttemptSpec[] {
    return [...this.#runningTasks.values()];
  }

  /** Connects a node, which receives the retained results and all future ones. */
  connect(deliver: ResultListener): void {
    this.#deliver = deliver;
    for (const { run, ending } of this.runs.all) if (ending !== null) deliver(run.execution, ending);
  }

  disconnect(): void {
    if (this.#deliver === null) return;
    this.#deliver = null;
    this.#lease.left(this.#options.clock.monotonic());
  }

  start(task: AttemptSpec): void {
    const { execution, run, job, graceMs } = task;
    this.runs.given({ execution, run, job, graceMs, startedAtMs: this.#options.clock.now() });
    this.#runningTasks.set(execution, task);
    this.#children.start(task, (ending) => this.#ended(execution, { ...ending, ...this.#stops.get(execution) }));
    if (task.isTriedAgain === true) this.#checkLease(task);
  }

  cancel(execution: string, graceMs: number): void {
    this.#children.cancel(execution, graceMs);
  }

  keptUntil(untilMs: number): void {
    this.#lease.heard(untilMs, this.#options.clock.monotonic());
  }

  #checkLease(task: AttemptSpec): void {
    const { clock, trace } = this.#options;
    clock.after(POLL_MS, () => {
      if (!this.#runningTasks.has(task.execution)) return;
      const graceMs = this.#lease.graceMs(clock.monotonic());
      if (graceMs === undefined) return this.#checkLease(task);
      trace(`terminating ${task.execution}: the lease is expiring`);
      this.#stops.set(task.execution, NODE_STALLED_STOP);
      this.cancel(task.execution, Math.min(task.graceMs, graceMs));
    });
  }

  #ended(execution: string, ending: Ending): void {
    this.#options.trace(`${execution} finished: ${ending.outcome}`);
    this.#runningTasks.delete(execution);
    this.#stops.delete(execution);
    this.runs.ended(execution, ending, this.#deliver !== null);
    this.#deliver?.(execution, ending);
  }
}
