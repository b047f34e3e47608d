import { EventEmitter } from 'node:events';
import type { Timer } from '../../base/clock.ts';
import { SystemClock } from '../../base/system-clock.ts';
import { Mask } from '../../base/text/mask.ts';
import type { WorkProgress } from '../../jobs/runs/progress.ts';
import { blockedStop, endingOf, type Stop, timeLimitStop } from '../endings.ts';
import type { Ending } from '../executor.ts';
import { type FunctionCall, GAUGE, type ThreadResult } from '../hosts/host-protocol.ts';
import { Tail } from '../tail.ts';

/** Supports timeouts beyond the 24-day limit of Node's timers. */
const CLOCK = new SystemClock();

/** One function call on the piscina thread pool: its output, its limits, and the memory shared with its thread. */
export class RunningCall {
  readonly call: FunctionCall;
  readonly moduleUrl: string;
  /** `performance.now()` at submission to the pool; null while waiting for admission. */
  startedAtMs: number | null = null;
  readonly gauge = new SharedArrayBuffer(GAUGE.bytes);
  readonly #gauge = new Int32Array(this.gauge);
  readonly tail: Tail;
  readonly #mask: Mask;
  /** Emitting `abort` terminates the thread. Piscina accepts this in place of the costlier `AbortController`. */
  readonly signal = new EventEmitter();
  #stop: Stop | null = null;
  #timers: Timer[] = [];
  #messages = 0;
  #lastBeats = 0;
  #lastBeatAtMs = performance.now();
  #onMessages: (() => void) | null = null;

  constructor(call: FunctionCall, moduleUrl: string) {
    this.call = call;
    this.moduleUrl = moduleUrl;
    this.#mask = new Mask(call.masked ?? []);
    this.tail = new Tail(call.outputBytesMax, this.#mask);
  }

  get stopped(): Stop | null {
    return this.#stop;
  }

  get memoryBytes(): number {
    return Atomics.load(this.#gauge, GAUGE.memoryKib) * 1_024;
  }

  get hasBegun(): boolean {
    return Atomics.load(this.#gauge, GAUGE.beats) > 0;
  }

  /** Time since the thread was last seen to yield. */
  silentMs(): number {
    const beats = Atomics.load(this.#gauge, GAUGE.beats);
    if (beats !== this.#lastBeats) {
      this.#lastBeats = beats;
      this.#lastBeatAtMs = performance.now();
    }
    return performance.now() - this.#lastBeatAtMs;
  }

  start(): void {
    this.startedAtMs = performance.now();
    const { timeoutMs, graceMs, begunAtMs } = this.call;
    if (timeoutMs === null) return;
    const leftMs = begunAtMs === undefined ? timeoutMs : Math.max(0, begunAtMs + timeoutMs - CLOCK.now());
    this.#timers.push(CLOCK.after(leftMs, () => this.stop(timeLimitStop(timeoutMs), graceMs)));
  }

  /** Aborts the function's signal, and terminates its thread after the grace period. The first reason wins. */
  stop(stop: Stop, graceMs: number): void {
    this.#stop ??= stop;
    Atomics.store(this.#gauge, GAUGE.stop, 1);
    if (graceMs === 0) this.signal.emit('abort');
    else this.#timers.push(CLOCK.after(graceMs, () => this.signal.emit('abort')));
  }

  /** Terminates the thread without signalling the function. */
  drop(): void {
    this.#stop ??= { outcome: 'cancelled', reason: '' };
    this.signal.emit('abort');
  }

  write(text: string, progress?: WorkProgress): void {
    this.#messages += 1;
    if (progress !== undefined) this.tail.progress = { ...progress, text: this.#mask.text(progress.text) };
    this.tail.write(Buffer.from(text, 'utf8'));
    this.#onMessages?.();
  }

  /** Handles a return or throw, after waiting for output that is still in flight. */
  finish(result: ThreadResult, done: (ending: Ending) => void): void {
    const settle = (): void => {
      if (this.#messages < result.outputMessages) return;
      this.#onMessages = null;
      if (result.output !== '') this.tail.write(Buffer.from(result.output, 'utf8'));
      const { isSuccess, reason, reasonCode, exitCode = null, how, retryInMs } = result;
      const retry = retryInMs === undefined ? {} : { retryInMs };
      const excuse = how === 'snoozed' ? { excuse: 'snooze' as const } : {};
      const outcome = isSuccess ? 'succeeded' : how === 'lost' ? 'lost' : 'failed';
      const stop = how === 'held' && this.#stop?.outcome === 'timed-out' ? blockedStop(this.#stop, reason) : this.#stop;
      done(
        this.ending(
          stop ?? { outcome, reason, ...(reasonCode && { reasonCode }), exitCode, ...retry, ...excuse },
          result.result,
        ),
      );
    };
    this.#onMessages = settle;
    settle();
  }

  ending(
    end: Pick<Ending, 'outcome' | 'reason'> & Partial<Pick<Ending, 'reasonCode' | 'exitCode' | 'retryInMs' | 'excuse'>>,
    result: string | null = null,
  ): Ending {
    for (const timer of this.#timers) timer.cancel();
    this.#timers = [];
    return endingOf(this.tail.end(), { ...end, result: end.outcome === 'succeeded' ? result : null }, this.#mask);
  }
}
