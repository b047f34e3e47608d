/** Keeps a number of child processes running, distributes attempts among them, and recycles them. */
import { type Attempt, endWith, handBack, type Launcher } from '../work/attempt.ts';
import type { AttemptSpec } from '../work/port.ts';
import type { WorkerSettings } from './definition.ts';
import { HandlerProcess, type ProcessOptions } from './handler-process.ts';

export interface PoolOptions extends Pick<ProcessOptions, 'entry' | 'module' | 'note' | 'onCrash'> {
  readonly runsMax: number;
  readonly memoryBytesMax: number;
  /** A process could not load the module. The caller must then call `drain`. */
  readonly onLoadFailure: (why: string) => void;
}

/** A process that dies before its first run may be in a crash loop. */
const RESTART_MS = 1_000;

export class ProcessPool implements Launcher {
  readonly #options: PoolOptions;
  /** Beyond the wanted number, these include at most one spent process per slot, and those that are exiting. */
  readonly #processes = new Set<HandlerProcess>();
  /** Attempts for which no process is available yet: at most one per slot. */
  readonly #waiting = new Map<Attempt, AttemptSpec>();
  #wanted = 0;
  #loader: string | undefined;
  #slotsPerProcess = 1;
  #isDraining = false;
  #restartTimer: NodeJS.Timeout | undefined;
  #onChange = (): void => {};

  constructor(options: PoolOptions) {
    this.#options = options;
  }

  /** Returns the module's settings once this many processes are ready, or undefined if the pool is draining. */
  async grow(processes: number, slots: number): Promise<WorkerSettings | undefined> {
    const loaded = (): WorkerSettings[] => [...this.#processes].flatMap(({ settings }) => settings ?? []);
    this.#wanted = processes;
    this.#slotsPerProcess = Math.ceil(slots / processes);
    this.#balance();
    while (!this.#isDraining && loaded().length < processes) await this.#changed();
    return this.#isDraining ? undefined : loaded()[0];
  }

  launch(attempt: Attempt, spec: AttemptSpec): void {
    attempt.onStop = (why) => {
      this.#waiting.delete(attempt);
      attempt.update({ end: why === 'stop' ? endWith({ error: 'stopped before it started' }) : handBack(why) });
    };
    this.#waiting.set(attempt, spec);
    this.#balance();
  }

  /** Starts nothing more. Each process exits after its last attempt. */
  drain(): void {
    this.#isDraining = true;
    this.#balance();
  }

  /** Stops the remaining attempts, and waits until all processes are dead. */
  async close(): Promise<void> {
    this.drain();
    for (const one of this.#processes) if (one.size > 0) one.kill('the worker has stopped');
    while (this.#processes.size > 0) await this.#changed();
  }

  #changed(): Promise<void> {
    return new Promise((resolve) => {
      this.#onChange = resolve;
    });
  }

  #balance(): void {
    for (const [attempt, spec] of this.#waiting) {
      const target = this.#emptiest();
      if (this.#isDraining) attempt.handBack('unstarted');
      else if (target === undefined) break;
      else target.start(attempt, spec);
      this.#waiting.delete(attempt);
    }
    let missing = this.#isDraining || this.#restartTimer !== undefined ? 0 : this.#wanted;
    for (const one of this.#processes) {
      if (one.size === 0 && (this.#isDraining || this.#isSpent(one))) one.exit();
      // A spent process is replaced as soon as it leaves a slot unused.
      else if (!this.#isSpent(one) || one.size >= this.#slotsPerProcess) missing -= 1;
    }
    for (; missing > 0; missing -= 1) this.#spawn();
    this.#onChange();
  }

  /** Only shared processes stand in for one that is unavailable. */
  #emptiest(): HandlerProcess | undefined {
    let best: HandlerProcess | undefined;
    for (const one of this.#processes)
      if ((best === undefined || one.size < best.size) && one.isAvailable && !this.#isSpent(one)) best = one;
    return best?.size === 0 || this.#slotsPerProcess > 1 ? best : undefined;
  }

  #isSpent({ startedRuns, memoryBytes }: HandlerProcess): boolean {
    return startedRuns >= this.#options.runsMax || memoryBytes > this.#options.memoryBytesMax;
  }

  #spawn(): void {
    const taken = new Set([...this.#processes].map(({ number }) => number));
    let number = 1;
    while (taken.has(number)) number += 1;
    const child: HandlerProcess = new HandlerProcess({
      ...this.#options,
      number,
      loader: this.#loader,
      onChange: () => this.#balance(),
      onExit: (why) => this.#onExit(child, why),
    });
    this.#processes.add(child);
  }

  #onExit(child: HandlerProcess, why: string): void {
    this.#processes.delete(child);
    if (child.neededLoader !== undefined) {
      this.#loader = child.neededLoader;
      return this.#balance();
    }
    if (child.settings === undefined && !this.#isDraining) this.#options.onLoadFailure(why);
    if (child.startedRuns === 0)
      this.#restartTimer ??= setTimeout(() => {
        this.#restartTimer = undefined;
        this.#balance();
      }, RESTART_MS);
    this.#balance();
  }
}
