/** The run hosts of all machines, and the executor that connects a node to its current and earlier hosts. */
import type { Clock } from '../../../src/base/clock.ts';
import type { AttemptSpec, Ending, Executor, ResumedRun } from '../../../src/executors/executor.ts';
import type { Incarnation } from './incarnation.ts';
import type { AttemptBehaviour } from './sim-executor.ts';
import { SimHost } from './sim-host.ts';
import type { SimNode } from './sim-node.ts';
import type { World } from './world.ts';

export interface HostedOptions {
  readonly node: SimNode;
  readonly incarnation: Incarnation;
  readonly onStart: (task: AttemptSpec) => AttemptBehaviour;
  /** Called when a promise settles, so that the simulator runs microtasks. */
  readonly onPromise: () => void;
}

export class SimHosts {
  readonly #world: World;
  readonly #hosts = new Map<SimNode, readonly SimHost[]>();

  constructor(worldClock: World) {
    this.#world = worldClock;
  }

  /** Attempts with a running process on any machine. */
  get alive(): readonly AttemptSpec[] {
    return [...this.#hosts.values()].flat().flatMap((host) => host.alive);
  }

  /** The executions that any host is running or retains a result for. */
  get kept(): readonly string[] {
    return [...this.#hosts.values()].flat().flatMap(({ runs }) => runs.all.map(({ run }) => run.execution));
  }

  executor(options: HostedOptions): Executor {
    const { node, onStart } = options;
    const { clock: worldClock, trace } = this.#world;
    const clock: Clock = {
      now: () => worldClock.now() + node.skewMs,
      monotonic: () => worldClock.monotonic() * node.rate,
      after: (delayMs, run) => worldClock.after(delayMs / node.rate, run),
    };
    const currentHost = new SimHost({ clock, onStart, trace: (what) => trace.add(node.name, `run host ${what}`) });
    const earlierHosts = (this.#hosts.get(node) ?? []).filter(({ runs }) => !runs.isEmpty);
    this.#hosts.set(node, [currentHost, ...earlierHosts]);
    return new HostedExecutor(currentHost, earlierHosts, options);
  }
}

class HostedExecutor implements Executor {
  readonly #currentHost: SimHost;
  /** The hosts of earlier incarnations, which accept no new work. */
  readonly #earlierHosts: readonly SimHost[];
  readonly #options: HostedOptions;
  readonly #resultCallbacks = new Map<string, (ending: Ending) => void>();
  #connected: readonly SimHost[] = [];

  constructor(currentHost: SimHost, earlierHosts: readonly SimHost[], options: HostedOptions) {
    this.#currentHost = currentHost;
    this.#earlierHosts = earlierHosts;
    this.#options = options;
    options.incarnation.onOver = () => this.leave();
  }

  resume(): Promise<readonly ResumedRun[]> {
    const { incarnation, onPromise } = this.#options;
    onPromise();
    // A node that was killed during startup may still get here.
    this.#connected = incarnation.isOver ? [] : [this.#currentHost, ...this.#earlierHosts];
    const retainedRuns = this.#connected.flatMap(({ runs }) => runs.all);
    for (const host of this.#connected) host.connect((execution, ending) => this.#deliver(execution, ending));
    const follow = (execution: string) =>
      new Promise<Ending>((onResult) => this.#resultCallbacks.set(execution, onResult));
    return Promise.resolve(retainedRuns.map(({ run }) => ({ ...run, ending: follow(run.execution) })));
  }

  start(task: AttemptSpec, onResult: (ending: Ending) => void): void {
    this.#resultCallbacks.set(task.execution, onResult);
    this.#currentHost.start(task);
  }

  cancel(execution: string, graceMs: number): void {
    for (const host of this.#connected) host.cancel(execution, graceMs);
  }

  keptUntil(untilMs: number): void {
    for (const host of this.#connected) host.keptUntil(untilMs);
  }

  stored(executions: readonly string[]): void {
    for (const { runs } of this.#connected) runs.stored(executions);
  }

  leave(): readonly string[] {
    const unfinishedAttempts = [...this.#resultCallbacks.keys()];
    this.#resultCallbacks.clear();
    for (const host of this.#connected) host.disconnect();
    this.#connected = [];
    return unfinishedAttempts;
  }

  close(): Promise<void> {
    return Promise.resolve();
  }

  /** Uses the node's clock, so the result is delayed by a pause and lost in a crash. */
  #deliver(execution: string, ending: Ending): void {
    const { incarnation, onPromise } = this.#options;
    incarnation.main.clock.after(0, () => {
      onPromise();
      this.#resultCallbacks.get(execution)?.(ending);
      this.#resultCallbacks.delete(execution);
    });
  }
}
