import { Mask } from '../../base/mask.ts';
import type { Clock, Timer } from '../../base/time.ts';
import { REASON_CHARACTERS_MAX } from '../../jobs/execution.ts';
import { faultsText } from '../../jobs/options/faults-text.ts';
import { readWorkerOptions } from '../../jobs/options/function-options.ts';
import { endingOf, failedEnding, type Stop, timeLimitStop } from '../endings.ts';
import type { Ending, Executor, OutputPart, PartWanted, Task } from '../executor.ts';
import { keepWrittenResult, NO_RESULT } from '../result-limits.ts';
import { TailReaders } from '../system-tail-readers.ts';
import { Tail } from '../tail.ts';
import type { WorkerRun, WorkerTask } from './worker-call.ts';

interface RemoteRun {
  /** Null: it was begun while another server looked after its worker. */
  readonly task: WorkerTask | null;
  readonly isTriedAgain: boolean;
  readonly tail: Tail;
  readonly mask: Mask;
  readonly ended: (ending: Ending) => void;
  /** Why it is to end before its time; the first reason counts. */
  stop: Stop | null;
  readonly timers: Timer[];
}

/** What a run needs that goes on. */
export interface Resuming extends Pick<Task, 'execution' | 'graceMs' | 'outputBytesMax' | 'masked'> {
  readonly startedAtMs: number;
  /** Null: it has no time limit. */
  readonly timeoutMs: number | null;
}

const GONE: Pick<Ending, 'outcome' | 'reason'> = { outcome: 'lost', reason: 'its worker is gone' };
const FORGOTTEN: typeof GONE = { outcome: 'lost', reason: 'its worker has it no longer' };

/** The attempts of one worker: what it is to begin, what it has begun, and how that ends. */
export class RemoteRuns implements Executor {
  readonly #clock: Clock;
  /** There is something to tell the worker. */
  readonly #onNews: () => void;
  readonly #runs = new Map<string, RemoteRun>();
  readonly #readers = new TailReaders((execution) => this.#runs.get(execution)?.tail);
  /** No leader gives the worker up before; monotonic. */
  keptUntilMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, onNews: () => void) {
    this.#clock = clock;
    this.#onNews = onNews;
  }

  /** What the worker is to have begun. */
  get tasks(): readonly WorkerTask[] {
    return [...this.#runs.values()].flatMap(({ task, stop }) => (task === null || stop !== null ? [] : [task]));
  }

  get stopped(): readonly string[] {
    return [...this.#runs].flatMap(([execution, { stop }]) => (stop === null ? [] : [execution]));
  }

  /** Something runs that is begun anew elsewhere if nothing is heard of the worker. */
  get isTriedAgain(): boolean {
    return [...this.#runs.values()].some(({ isTriedAgain }) => isTriedAgain);
  }

  has(execution: string): boolean {
    return this.#runs.has(execution);
  }

  start(task: Task, ended: (ending: Ending) => void): void {
    const read = readWorkerOptions(task.config);
    if (read.type === 'faults') {
      const text = faultsText('worker', read.faults, task.masked);
      return queueMicrotask(() => ended(failedEnding('bad configuration', text)));
    }
    const { execution, run, job, attempt, fence, scheduledAtMs, parents = [], isTriedAgain = false } = task;
    const work = { execution, run, job, attempt, fence, scheduledAtMs, parents, isTriedAgain, ...read.options };
    const { timeoutMs } = read.options;
    this.#add({ ...task, startedAtMs: this.#clock.now(), timeoutMs }, { task: work, isTriedAgain }, ended);
    this.#onNews();
  }

  /** It has begun already. Perhaps it is tried again: only its worker knows, and ends it if answers stay away for as long as usual. */
  follow(resuming: Resuming): Promise<Ending> {
    return new Promise((resolve) => this.#add(resuming, { task: null, isTriedAgain: true }, resolve));
  }

  cancel(execution: string, graceMs: number): void {
    this.#stop(execution, { outcome: 'cancelled', reason: '' }, graceMs);
  }

  read(wanted: PartWanted, answer: (part: OutputPart | null) => void): void {
    this.#readers.read(wanted, answer);
  }

  keptUntil(untilMs: number): void {
    const isNew = this.keptUntilMs <= this.#clock.monotonic();
    this.keptUntilMs = untilMs;
    if (isNew) this.#onNews();
  }

  async close(): Promise<void> {
    this.loseAll();
  }

  /** What the worker says of one that it has. */
  hear({ execution, output, progress, end }: WorkerRun): void {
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
    const { note, ...kept } = result === null ? NO_RESULT : keepWrittenResult(result);
    if (note !== '') run.tail.write(Buffer.from(`\n${note}`));
    this.#end(execution, { outcome: 'succeeded', ...kept });
  }

  /** Ends the attempts from other servers that the worker has no longer: one of those has confirmed their end, and they hold slots here. */
  loseForgotten(named: readonly WorkerRun[]): void {
    for (const [execution, { task }] of this.#runs) {
      if (task === null && !named.some((run) => run.execution === execution)) this.#end(execution, FORGOTTEN);
    }
  }

  /** Nobody will say any more how they end. */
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

  /** The worker is told. What goes on after the grace counts as ended. */
  #stop(execution: string, stop: Stop, graceMs: number): void {
    const run = this.#runs.get(execution);
    if (run === undefined) return;
    run.stop ??= stop;
    run.timers.push(this.#clock.after(graceMs, () => this.#end(execution, stop)));
    this.#onNews();
  }

  #end(execution: string, end: Pick<Ending, 'outcome' | 'reason'> & Partial<Ending>): void {
    const run = this.#runs.get(execution);
    if (run === undefined) return;
    this.#runs.delete(execution);
    for (const timer of run.timers) timer.cancel();
    run.ended(endingOf(run.tail.end(), run.stop ?? end, run.mask));
  }
}
