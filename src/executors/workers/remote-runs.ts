/** The executor for one worker (an external program that polls for work): tracks attempts from its reports. */

import type { Clock, Timer } from '../../base/clock.ts';
import { Mask } from '../../base/text/mask.ts';
import { REASON_CHARACTERS_MAX } from '../../jobs/execution.ts';
import { formatOptionErrors } from '../../jobs/options/format-errors.ts';
import { readWorkerOptions } from '../../jobs/options/function-options.ts';
import { endingOf, failedEnding, type Stop, timeLimitStop } from '../endings.ts';
import type { Ending, Executor, OutputPart, OutputRange, Task } from '../executor.ts';
import { keepRawResult, NO_RESULT } from '../result-limits.ts';
import { TailReaders } from '../system-tail-readers.ts';
import { Tail } from '../tail.ts';
import type { WorkerRun, WorkerTask } from './worker-call.ts';

interface RemoteRun {
  /** Null if the attempt started while the worker was attached to another server. */
  readonly task: WorkerTask | null;
  readonly isTriedAgain: boolean;
  readonly tail: Tail;
  readonly mask: Mask;
  readonly ended: (ending: Ending) => void;
  /** Why the attempt is being stopped. The first reason wins. */
  stop: Stop | null;
  readonly timers: Timer[];
}

export interface Resuming extends Pick<Task, 'execution' | 'graceMs' | 'outputBytesMax' | 'masked'> {
  readonly startedAtMs: number;
  /** Null for no timeout. */
  readonly timeoutMs: number | null;
}

const GONE: Pick<Ending, 'outcome' | 'reason'> = { outcome: 'lost', reason: 'its worker is gone' };
const FORGOTTEN: typeof GONE = { outcome: 'lost', reason: 'its worker has it no longer' };

export class RemoteRuns implements Executor {
  readonly #clock: Clock;
  readonly #onChange: () => void;
  readonly #runs = new Map<string, RemoteRun>();
  readonly #readers = new TailReaders((execution) => this.#runs.get(execution)?.tail);
  /** Monotonic time before which no leader expires the worker's session. */
  keptUntilMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, onChange: () => void) {
    this.#clock = clock;
    this.#onChange = onChange;
  }

  get tasks(): readonly WorkerTask[] {
    return [...this.#runs.values()].flatMap(({ task, stop }) => (task === null || stop !== null ? [] : [task]));
  }

  get stopped(): readonly string[] {
    return [...this.#runs].flatMap(([execution, { stop }]) => (stop === null ? [] : [execution]));
  }

  /** True if a running attempt would be retried elsewhere should the worker become unreachable. */
  get isTriedAgain(): boolean {
    return [...this.#runs.values()].some(({ isTriedAgain }) => isTriedAgain);
  }

  has(execution: string): boolean {
    return this.#runs.has(execution);
  }

  start(task: Task, ended: (ending: Ending) => void): void {
    const read = readWorkerOptions(task.config);
    if (read.type === 'faults') {
      const text = formatOptionErrors('worker', read.faults, task.masked);
      return queueMicrotask(() => ended(failedEnding('bad configuration', text)));
    }
    const { execution, run, job, attempt, fence, scheduledAtMs, parents = [], isTriedAgain = false } = task;
    const work = { execution, run, job, attempt, fence, scheduledAtMs, parents, isTriedAgain, ...read.options };
    const { timeoutMs } = read.options;
    this.#add({ ...task, startedAtMs: this.#clock.now(), timeoutMs }, { task: work, isTriedAgain }, ended);
    this.#onChange();
  }

  /**
   * Tracks an attempt that is already running. Only the worker knows whether it would be retried elsewhere, and it
   * stops such an attempt when responses cease, so assume that it would.
   */
  follow(resuming: Resuming): Promise<Ending> {
    return new Promise((resolve) => this.#add(resuming, { task: null, isTriedAgain: true }, resolve));
  }

  cancel(execution: string, graceMs: number): void {
    this.#stop(execution, { outcome: 'cancelled', reason: '' }, graceMs);
  }

  read(wanted: OutputRange, answer: (part: OutputPart | null) => void): void {
    this.#readers.read(wanted, answer);
  }

  keptUntil(untilMs: number): void {
    const isNew = this.keptUntilMs <= this.#clock.monotonic();
    this.keptUntilMs = untilMs;
    if (isNew) this.#onChange();
  }

  async close(): Promise<void> {
    this.loseAll();
  }

  /** Applies the worker's report about one attempt. */
  applyReport({ execution, output, progress, end }: WorkerRun): void {
    const run = this.#runs.get(execution);
    if (run === undefined) return;
    if (output !== '') run.tail.write(Buffer.from(output));
    if (progress !== null) run.tail.progress = { ...progress, text: run.mask.text(progress.text) };
    if (end === null) return;
    const { result, error, retryInMs } = end;
    if (error !== null) {
      const retry = retryInMs === undefined ? {} : { retryInMs };
      return this.#end(execution, { outcome: 'failed', reason: error.slice(0, REASON_CHARACTERS_MAX), ...retry });
    }
    const { note, ...kept } = result === null ? NO_RESULT : keepRawResult(result);
    if (note !== '') run.tail.write(Buffer.from(`\n${note}`));
    this.#end(execution, { outcome: 'succeeded', ...kept });
  }

  /** Ends resumed attempts that the worker no longer lists. Another server took their results; this frees the slots. */
  loseForgotten(named: readonly WorkerRun[]): void {
    for (const [execution, { task }] of this.#runs) {
      if (task === null && !named.some((run) => run.execution === execution)) this.#end(execution, FORGOTTEN);
    }
  }

  /** Ends all attempts as lost because the worker is gone. */
  loseAll(): void {
    for (const execution of [...this.#runs.keys()]) this.#end(execution, GONE);
  }

  #add(
    { execution, graceMs, outputBytesMax, masked = [], startedAtMs, timeoutMs }: Resuming,
    rest: Pick<RemoteRun, 'task' | 'isTriedAgain'>,
    ended: RemoteRun['ended'],
  ): void {
    const mask = new Mask(masked);
    const run = { ...rest, tail: new Tail(outputBytesMax, mask), mask, ended, stop: null, timers: [] as Timer[] };
    this.#runs.set(execution, run);
    if (timeoutMs === null) return;
    const leftMs = Math.max(0, startedAtMs + timeoutMs - this.#clock.now());
    run.timers.push(this.#clock.after(leftMs, () => this.#stop(execution, timeLimitStop(timeoutMs), graceMs)));
  }

  /** Asks the worker to stop the attempt. After the grace period it counts as ended regardless. */
  #stop(execution: string, stop: Stop, graceMs: number): void {
    const run = this.#runs.get(execution);
    if (run === undefined) return;
    run.stop ??= stop;
    run.timers.push(this.#clock.after(graceMs, () => this.#end(execution, stop)));
    this.#onChange();
  }

  #end(execution: string, end: Pick<Ending, 'outcome' | 'reason'> & Partial<Ending>): void {
    const run = this.#runs.get(execution);
    if (run === undefined) return;
    this.#runs.delete(execution);
    for (const timer of run.timers) timer.cancel();
    run.ended(endingOf(run.tail.end(), run.stop ?? end, run.mask));
  }
}
