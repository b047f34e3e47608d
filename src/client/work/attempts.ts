/** The state of a worker, which outlives its requests and streams: its attempts, their leases, and its `place`. */

import type { WrittenWorkerAnswer } from '../../api/workers/definitions.ts';
import type { Clock, Timer } from '../../base/clock.ts';
import type { Warn } from '../warnings.ts';
import { Attempt, type Launcher } from './attempt.ts';
import type { OpenCheckpoints } from './checkpoints.ts';
import type { Handler } from './handler.ts';
import type { AttemptSpec, Heartbeat, Identity } from './port.ts';
import { Reports } from './reports.ts';

/** `report` should be sent at once. `output` can wait for more. `end`: the worker has ended. */
export type Change = 'report' | 'output' | 'leave' | 'end';

/** How many finished attempts to remember at least, so that a late or duplicate response cannot start one twice. */
const KNOWN_MAX = 10_000;

export class Attempts {
  identity: Identity;
  place: string | null = null;
  isLeaving = false;
  hasEnded = false;
  /** Set by the active transport: polling or streaming. */
  onChange: (change: Change) => void = () => {};
  /** Called once for each queue that the worker cannot serve while it serves others. */
  onUnserved: (reason: string) => void = () => {};
  onException: ((text: string) => void) | undefined;
  onWarning: Warn | undefined;
  openCheckpoints: OpenCheckpoints | undefined;
  #unserved: readonly string[] = [];
  readonly #work: Handler | Launcher;
  readonly #clock: Clock;
  readonly #heartbeat: Heartbeat | undefined;
  /** Started or handed back, and not yet acknowledged. */
  readonly #active = new Map<string, Attempt>();
  /** Attempts with unreported output, progress or an end. */
  readonly #changed = new Set<Attempt>();
  #finished = new Set<string>();
  #finishedEarlier = new Set<string>();
  #highestFence = 0;
  /** When the latest request that renewed the lease was sent, and until when its response is valid. */
  #renewedMs = Number.NEGATIVE_INFINITY;
  #validUntilMs = Number.NEGATIVE_INFINITY;
  #leaseTimer: Timer | undefined;
  #leaseTimerMs = Number.POSITIVE_INFINITY;

  constructor(identity: Identity, work: Handler | Launcher, clock: Clock, heartbeat: Heartbeat | undefined) {
    this.identity = identity;
    this.#work = work;
    this.#clock = clock;
    this.#heartbeat = heartbeat;
  }

  get size(): number {
    return this.#active.size;
  }

  get hasChanges(): boolean {
    return this.#changed.size > 0;
  }

  some(isMatch: (attempt: Attempt) => boolean): boolean {
    for (const attempt of this.#active.values()) if (isMatch(attempt)) return true;
    return false;
  }

  executions(): readonly string[] {
    return [...this.#active.keys()];
  }

  /** Lists all attempts, and repeats the ends that are not acknowledged. */
  reportAll(endsMax?: number): Reports {
    return this.#report(this.#active.values(), new Reports(endsMax));
  }

  reportChanges(): Reports {
    return this.#report(this.#changed, new Reports());
  }

  /** Acts on the response to a request sent at `sentMs`. Returns false if it expired before all its specs started. */
  apply(answer: WrittenWorkerAnswer, sentMs: number): boolean {
    const { place, start, stop, done, valid_ms: validMs } = answer;
    this.place = place;
    if (start.length === 0) this.#noteUnserved(answer.unserved ?? []);
    for (const execution of done) this.#forget(execution);
    for (const { fence } of start) if (fence > this.#highestFence) this.#highestFence = fence;
    this.#heartbeat?.update(this.identity, place, this.size + start.length > 0, this.#highestFence);
    for (const execution of stop) this.#active.get(execution)?.abort(answer.stop_reasons?.[execution] ?? 'cancelled');
    this.#renew(sentMs, validMs);
    for (const spec of start) {
      const { execution } = spec;
      if (this.#active.has(execution) || this.#finished.has(execution) || this.#finishedEarlier.has(execution))
        continue;
      if (this.isLeaving) this.#add(spec).handBack('unstarted');
      // Check for each attempt, because the previous handler may have blocked the event loop.
      else if (this.#clock.monotonic() < sentMs + validMs) this.#start(spec);
      else return false;
    }
    return true;
  }

  setSlots(slots: number): void {
    if (slots === this.identity.slots || this.isLeaving) return;
    this.identity = { ...this.identity, slots };
    this.onChange('report');
  }

  leave(): void {
    if (this.isLeaving) return;
    this.isLeaving = true;
    this.onChange('leave');
  }

  handBackRunning(): void {
    for (const attempt of this.#active.values()) attempt.interrupt();
  }

  endInterruptions(): void {
    for (const attempt of this.#active.values()) attempt.endInterruption();
  }

  /** For when the lease cannot be renewed any more. */
  expireAll(): void {
    for (const attempt of this.#active.values()) attempt.expire();
  }

  end(): void {
    this.isLeaving = true;
    this.hasEnded = true;
    this.#leaseTimer?.cancel();
    this.#heartbeat?.stop();
    const attempts = [...this.#active.values()];
    this.#active.clear();
    this.#changed.clear();
    for (const attempt of attempts) attempt.abandon();
    this.onChange('end');
  }

  #noteUnserved(reasons: readonly string[]): void {
    for (const reason of reasons) if (!this.#unserved.includes(reason)) this.onUnserved(reason);
    this.#unserved = reasons;
  }

  #report(attempts: Iterable<Attempt>, reports: Reports): Reports {
    for (const attempt of attempts) {
      if (reports.add(attempt)) this.#changed.delete(attempt);
      else this.#changed.add(attempt);
    }
    return reports;
  }

  #add(spec: AttemptSpec): Attempt {
    const attempt = new Attempt(spec, this.#onAttemptChange, this.onWarning, this.openCheckpoints);
    this.#active.set(spec.execution, attempt);
    return attempt;
  }

  #start(spec: AttemptSpec): void {
    const attempt = this.#add(spec);
    if (attempt.isRetriedIfLost) this.#watchLease(attempt);
    if (typeof this.#work === 'function') void attempt.run(this.#work, spec, this.onException);
    else this.#work.launch(attempt, spec);
  }

  readonly #onAttemptChange = (attempt: Attempt): void => {
    if (!this.#active.has(attempt.execution)) return;
    this.#changed.add(attempt);
    this.onChange(attempt.end === null ? 'output' : 'report');
  };

  #forget(execution: string): void {
    const attempt = this.#active.get(execution);
    if (attempt === undefined) return;
    this.#active.delete(execution);
    this.#changed.delete(attempt);
    if (this.#finished.add(execution).size < KNOWN_MAX) return;
    this.#finishedEarlier = this.#finished;
    this.#finished = new Set();
  }

  #renew(sentMs: number, validMs: number): void {
    if (validMs <= 0) return;
    this.#renewedMs = Math.max(this.#renewedMs, sentMs);
    this.#validUntilMs = Math.max(this.#validUntilMs, sentMs + validMs);
  }

  #expiryMsOf({ leaseMs }: Attempt): number {
    return Math.max(this.#validUntilMs, this.#renewedMs + leaseMs);
  }

  /** A renewal does not move the timer. It fires too early instead, and is set again. */
  #watchLease(attempt: Attempt): void {
    const expiryMs = this.#expiryMsOf(attempt);
    if (expiryMs >= this.#leaseTimerMs) return;
    this.#leaseTimer?.cancel();
    this.#leaseTimerMs = expiryMs;
    this.#leaseTimer = this.#clock.after(Math.max(0, expiryMs - this.#clock.monotonic()), () => this.#checkLeases());
  }

  #checkLeases(): void {
    const nowMs = Math.max(this.#clock.monotonic(), this.#leaseTimerMs);
    const renewal = this.#heartbeat?.lastRenewal() ?? null;
    if (renewal !== null) this.#renew(nowMs - renewal.ageMs, renewal.validMs);
    this.#leaseTimerMs = Number.POSITIVE_INFINITY;
    for (const attempt of this.#active.values()) {
      if (!attempt.isRetriedIfLost || attempt.hasExpired || attempt.end !== null) continue;
      if (this.#expiryMsOf(attempt) <= nowMs) attempt.expire();
      else this.#watchLease(attempt);
    }
  }
}
