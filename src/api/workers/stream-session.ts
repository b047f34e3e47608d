/**
 * One worker's stream. Its lines carry only changes, so the session keeps the worker's full state and polls the worker
 * registry on its behalf. Hosting, forwarding and takeover therefore work as they do for a worker that polls itself.
 *
 *   request line ──► attempts ──► call, which replaces the open one ──► answer ──► what is new ──► response line
 *
 * Every call carries the `place` of the first line. A newer one would claim that the list of attempts is complete,
 * which only the worker knows: it may have moved to another stream. So a new `place` ends the stream instead.
 */
import type { Clock, Timer } from '../../base/clock.ts';
import { CodedError } from '../../base/errors.ts';
import type { WorkerAnswer, WorkerCall, WorkerEnd, WorkerRun } from '../../executors/workers/worker-call.ts';
import { RUNS_MAX } from './read-call.ts';

export interface StreamLine extends Pick<WorkerCall, 'runs' | 'isLeaving'> {
  readonly seq: number;
  readonly bytes: number;
}

export interface SessionOptions {
  readonly clock: Clock;
  readonly id: string;
  /** The first line. */
  readonly first: WorkerCall & StreamLine;
  readonly isLeader: boolean;
  /** Monotonic time at which the request arrived. */
  readonly openedMs: number;
  readonly call: (call: WorkerCall) => Promise<WorkerAnswer>;
  readonly abandon: (call: WorkerCall) => void;
  /** Rejects if the worker has no attempts and may no longer process any of its jobs. */
  readonly checkJobs: (hasAttempts: boolean) => Promise<void>;
  /** Returns false if the worker is not keeping up; `drained` must then follow. */
  readonly write: (seq: number, answer: WorkerAnswer) => boolean;
  /** Called once. `error` is null for a clean end. */
  readonly onEnd: (error: unknown) => void;
}

interface ReceivedLine extends StreamLine {
  readonly receivedMs: number;
}

/** With the time for the last call, this is below the server's request timeout of 30 s. */
const LIFETIME_MS = 20_000;
const TICK_MS = 1_000;
const TICKS_PER_JOB_CHECK = 5;
/** Longer than the interval of the worker's heartbeats, each of which replaces the open call. */
const WAIT_MS = 1_500;
/** An answer without tasks or stops is written only this long after the previous line. */
const QUIET_MS = 500;
/** Prevents a busy loop if calls are answered at once without news. */
const PAUSE_MS = 20;
const SILENT_MS_MAX = 5_000;
/** A server that cannot renew the lease for this long may be cut off, so the worker should try another. */
const UNLEASED_MS_MAX = 3_500;
const OPEN_CALLS_MAX = 8;
/** Bounds a call that is forwarded to another server. Only a single large result exceeds it. */
const CALL_BYTES_MAX = 600_000;
const QUEUED_BYTES_MAX = 32 * 1024 * 1024;
/** Added to the size of each queued line, so that tiny lines are bounded too. */
const LINE_OVERHEAD_BYTES = 200;

export class StreamSession {
  readonly #options: SessionOptions;
  /** The attempts that the worker has listed or was sent, until they are done. Output is never kept here. */
  readonly #runs = new Map<string, WorkerRun>();
  readonly #stopped = new Set<string>();
  /** Lines that no call has carried yet. */
  readonly #queue: ReceivedLine[] = [];
  #queuedBytes = 0;
  /** The newest line that a call has carried. */
  #applied: ReceivedLine;
  readonly #openCalls = new Set<WorkerCall>();
  /** A call was due while `OPEN_CALLS_MAX` were open, so the next answer must be followed by one. */
  #isCallDeferred = false;
  #lastCall: WorkerCall;
  #callCount = 0;
  /** No call may overtake this one: it is the first or the last, or it carries output. */
  #exclusive: WorkerCall | null = null;
  #newest: { readonly number: number; readonly seq: number; readonly answer: WorkerAnswer } | null = null;
  #done: string[] = [];
  #heardMs: number;
  #writtenMs = Number.NEGATIVE_INFINITY;
  #validUntilMs: number;
  #isLeaving = false;
  #isCongested = false;
  #state: 'open' | 'closing' | 'last-call' | 'ended' = 'open';
  #ticks = 0;
  #lastTick = Number.POSITIVE_INFINITY;
  #tickTimer: Timer;
  #pauseTimer: Timer | undefined;

  constructor(options: SessionOptions) {
    const { clock, first } = options;
    this.#options = options;
    this.#heardMs = clock.monotonic();
    this.#validUntilMs = this.#heardMs;
    this.#applied = { ...first, receivedMs: this.#heardMs };
    this.#lastCall = first;
    this.#tickTimer = clock.after(TICK_MS, () => this.#tick());
  }

  /** Takes the lines that arrived together, starting with the first line of the stream. */
  receive(lines: readonly StreamLine[]): void {
    // The worker resends what the last response line does not acknowledge.
    if (this.#state !== 'open') return;
    this.#heardMs = this.#options.clock.monotonic();
    for (const { seq, runs, isLeaving, bytes } of lines) {
      this.#queue.push({ seq, runs, isLeaving, bytes, receivedMs: this.#heardMs });
      this.#queuedBytes += bytes + LINE_OVERHEAD_BYTES;
    }
    if (this.#queuedBytes <= QUEUED_BYTES_MAX) return this.#call();
    this.fail(new CodedError('overloaded', 'the worker sends output faster than this server can pass it on'));
  }

  drained(): void {
    this.#isCongested = false;
    this.#call();
  }

  /** Ends the stream cleanly. The last call takes the place of the open one, so the worker does not count as away. */
  close(): void {
    if (this.#state !== 'open') return;
    this.#state = 'closing';
    this.#lastTick = this.#ticks + 3;
    this.#call();
  }

  /** Ends the stream at once. The worker is away until it calls again. */
  fail(error: unknown): void {
    if (this.#state === 'ended') return;
    const { id: _id, ...answered } = this.#lastCall;
    for (const call of this.#openCalls.size > 0 ? this.#openCalls : [answered]) this.#options.abandon(call);
    this.#end(error);
  }

  #end(error: unknown): void {
    this.#state = 'ended';
    this.#tickTimer.cancel();
    this.#pauseTimer?.cancel();
    this.#options.onEnd(error);
  }

  #tick(): void {
    const { clock, openedMs, checkJobs } = this.#options;
    const nowMs = clock.monotonic();
    this.#tickTimer = clock.after(TICK_MS, () => this.#tick());
    this.#ticks += 1;
    if (this.#ticks >= this.#lastTick || nowMs - this.#validUntilMs > UNLEASED_MS_MAX)
      return this.fail(new CodedError('no-leader', "this server cannot renew the worker's lease: try another server"));
    if (nowMs - this.#writtenMs >= TICK_MS && !this.#isCongested) this.#write([], []);
    if (nowMs - openedMs >= LIFETIME_MS || nowMs - this.#heardMs >= SILENT_MS_MAX) this.close();
    else if (this.#ticks % TICKS_PER_JOB_CHECK === 0)
      checkJobs(this.#runs.size > 0).catch((error: unknown) => this.fail(error));
  }

  #call(): void {
    if (this.#state === 'ended' || this.#exclusive !== null) return;
    this.#isCallDeferred = this.#openCalls.size >= OPEN_CALLS_MAX;
    if (this.#isCallDeferred || (this.#isCongested && this.#state === 'open')) return;
    const { clock, id, first, isLeader, call: send } = this.#options;
    this.#pauseTimer?.cancel();
    const { reports, bytes } = this.#takeLines();
    if (this.#runs.size > 2 * RUNS_MAX)
      return this.fail(new CodedError('invalid', `a worker can have at most ${2 * RUNS_MAX} attempts`));
    const { runs, isTruncated } = this.#listRuns(reports, CALL_BYTES_MAX - bytes);
    const { seq, receivedMs } = this.#applied;
    this.#callCount += 1;
    const number = this.#callCount;
    if (this.#state === 'closing' && this.#queue.length === 0) this.#state = 'last-call';
    const isExclusive = number === 1 || reports.size > 0 || this.#queue.length > 0 || this.#state !== 'open';
    const call: WorkerCall = {
      id: `${id}.${number}`,
      worker: first.worker,
      name: first.name,
      jobs: first.jobs,
      slots: first.slots,
      tags: first.tags,
      place: first.place,
      runs,
      waitMs: isExclusive ? 0 : WAIT_MS,
      isLeaving: this.#isLeaving,
      stream: {
        id,
        ageMs: clock.monotonic() - receivedMs,
        awaitsDone: isTruncated || this.#isLeaving,
        wantsMove: number === 1 && isLeader && !this.#isLeaving,
      },
    };
    if (isExclusive) this.#exclusive = call;
    this.#lastCall = call;
    this.#openCalls.add(call);
    send(call).then(
      (answer) => this.#onAnswer(call, number, seq, receivedMs, answer),
      (error: unknown) => this.fail(error),
    );
  }

  /** Applies as many queued lines as fit in one call, and returns their output and progress by attempt. */
  #takeLines(): { readonly reports: ReadonlyMap<string, WorkerRun>; readonly bytes: number } {
    const reports = new Map<string, WorkerRun>();
    let bytes = 0;
    let count = 0;
    for (const line of this.#queue) {
      if (bytes > 0 && bytes + line.bytes > CALL_BYTES_MAX) break;
      for (const run of line.runs) {
        const { execution, output, progress, end } = run;
        if (end !== null || !this.#runs.has(execution)) this.#runs.set(execution, listed(execution, end));
        if (end?.isUnstarted === true) this.#isLeaving = true;
        if (output === '' && progress === null) continue;
        const earlier = reports.get(execution) ?? listed(execution, null);
        reports.set(execution, { ...run, output: earlier.output + output, progress: progress ?? earlier.progress });
      }
      if (reports.size > 0) bytes += line.bytes;
      count += 1;
      this.#isLeaving ||= line.isLeaving;
      this.#queuedBytes -= line.bytes + LINE_OVERHEAD_BYTES;
      this.#applied = line;
    }
    this.#queue.splice(0, count);
    return { reports, bytes };
  }

  /** Lists all attempts. Ends are repeated until they are done; those that do not fit follow in later calls. */
  #listRuns(
    reports: ReadonlyMap<string, WorkerRun>,
    bytesMax: number,
  ): { readonly runs: readonly WorkerRun[]; readonly isTruncated: boolean } {
    const runs: WorkerRun[] = [];
    let bytes = 0;
    let isTruncated = false;
    for (const run of this.#runs.values()) {
      let { end } = run;
      if (end !== null) {
        const isFirst = bytes === 0 && reports.size === 0;
        // A character takes up to 3 bytes in a JSON text, and up to 6 as an escape.
        bytes += 100 + 3 * (end.result?.length ?? 0) + 6 * (end.error?.length ?? 0);
        if (bytes > bytesMax && !isFirst) end = null;
        isTruncated ||= end === null;
      }
      const report = reports.get(run.execution) ?? run;
      runs.push(report.end === end ? report : { ...report, end });
    }
    return { runs, isTruncated };
  }

  #onAnswer(call: WorkerCall, number: number, seq: number, receivedMs: number, answer: WorkerAnswer): void {
    if (this.#state === 'ended') return;
    const { clock } = this.#options;
    const nowMs = clock.monotonic();
    const isExclusive = this.#exclusive === call;
    this.#openCalls.delete(call);
    if (isExclusive) this.#exclusive = null;
    // An answer that was overtaken may offer attempts that are done by now.
    if (number < (this.#newest?.number ?? 0)) return this.#isCallDeferred ? this.#call() : undefined;
    const hasMoved = this.#newest !== null && this.#newest.answer.place !== answer.place;
    const isRenewal = this.#validUntilMs <= nowMs && receivedMs + answer.validMs > nowMs;
    if (this.#newest === null) this.#validUntilMs = nowMs;
    this.#newest = { number, seq, answer };
    if (answer.validMs > 0) this.#validUntilMs = Math.max(this.#validUntilMs, receivedMs + answer.validMs);

    const start = answer.start.filter(({ execution }) => !this.#runs.has(execution));
    for (const { execution } of start) this.#runs.set(execution, listed(execution, null));
    const stop = answer.stop.filter((one) => this.#runs.get(one)?.end === null && !this.#stopped.has(one));
    for (const execution of stop) this.#stopped.add(execution);
    for (const execution of answer.done) {
      if (this.#runs.delete(execution)) this.#done.push(execution);
      this.#stopped.delete(execution);
    }

    const isOver = (isExclusive && this.#state === 'last-call') || (call.isLeaving && this.#runs.size === 0);
    const hasNews = start.length + stop.length > 0 || (call.stream?.awaitsDone === true && answer.done.length > 0);
    if (hasNews || isOver || isRenewal || nowMs - this.#writtenMs >= QUIET_MS) this.#write(start, stop);
    if (isOver) return this.#end(null);
    if (hasMoved && this.#state === 'open') return this.close();
    if (isExclusive || this.#isCallDeferred) return this.#call();
    if (call !== this.#lastCall) return;
    if (hasNews || isRenewal) this.#call();
    else this.#pauseTimer = clock.after(PAUSE_MS, () => this.#call());
  }

  /** Does nothing before the first answer. */
  #write(start: WorkerAnswer['start'], stop: WorkerAnswer['stop']): void {
    if (this.#newest === null) return;
    const { seq, answer } = this.#newest;
    const done = this.#done;
    this.#done = [];
    this.#writtenMs = this.#options.clock.monotonic();
    if (!this.#options.write(seq, { place: answer.place, start, stop, done, validMs: answer.validMs }))
      this.#isCongested = true;
  }
}

function listed(execution: string, end: WorkerEnd | null): WorkerRun {
  return { execution, output: '', progress: null, end };
}
