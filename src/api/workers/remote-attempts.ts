/**
 * The attempts of one worker (an application that processes runs), tracked from its reports.
 *
 *   undelivered ──in a response──► delivered ──► the worker's result · lost, if the worker stays silent
 *        │  ▲                          │
 *        │  └──the response is not sent┘
 *        └──► refused, if the worker is away or leaving: the run is queued again without using up a retry
 */

import type { Clock, Timer } from '../../base/clock.ts';
import { definedFields } from '../../base/defined-fields.ts';
import { lruSet } from '../../base/lru-map.ts';
import { Mask } from '../../base/text/mask.ts';
import { warningLines } from '../../executors/attempt-failure.ts';
import { endingOf, failedEnding, type Stop, timeLimitStop } from '../../executors/endings.ts';
import type { AttemptSpec, Ending, OutputPart, OutputRange } from '../../executors/executor.ts';
import { NO_RESULT } from '../../executors/result-limits.ts';
import { contextOf, type RunContext } from '../../executors/run-context.ts';
import { TailReaders } from '../../executors/system-tail-readers.ts';
import { Tail } from '../../executors/tail.ts';
import { BLACKOUT, REASON_CHARACTERS_MAX, type RefusalReason, WORKER_TIMEOUT_MS } from '../../jobs/execution.ts';
import { traceparentOf } from '../../jobs/ids.ts';
import { formatOptionErrors } from '../../jobs/options/format-errors.ts';
import { attemptInputBytesMax, readWorkerOptions } from '../../jobs/options/function-options.ts';
import type { StallReport, StopReason, WorkerAttemptSpec, WorkerRun } from './worker-call.ts';

interface RemoteAttempt {
  /** Null if the attempt started while the worker was attached to another server. */
  readonly spec: WorkerAttemptSpec | null;
  readonly execution: string;
  readonly settings: AttemptSettings;
  readonly tail: Tail;
  readonly mask: Mask;
  readonly ended: (ending: Ending) => void;
  /** Why the attempt is being stopped. The first reason wins. */
  stop: Stop | null;
  readonly timers: Timer[];
  /** The requests whose responses carried it; `received` once it can no longer count as undelivered. */
  deliveries: readonly string[] | 'received';
  /** When the time limit passes, or null until it has started. Monotonic. */
  timesOutAtMs: number | null;
  /** The worker has sent output or progress, which only this server has. */
  hasReported: boolean;
  /** The worker had other attempts when it fell silent. */
  hadNeighbours: boolean;
  /** For a run with its own `start_within`: when it expires, and when the last response with its spec does. Monotonic. */
  offer?: { readonly untilMs: number; validUntilMs: number };
  /** The warnings in its output. Those before the end of an attempt have one of a few texts. */
  warned?: Set<string>;
}

export interface Resuming
  extends Pick<AttemptSpec, 'execution' | 'graceMs' | 'outputBytesMax' | 'masked' | 'leaseMs' | 'isSuspect'> {
  readonly startedAtMs: number;
  /** Null for no timeout. */
  readonly timeoutMs: number | null;
  /** The attempt is recorded as lost, but its success still counts because no other attempt has followed. */
  readonly isLate?: true;
}

type AttemptSettings = Omit<Resuming, 'execution' | 'startedAtMs'>;

/** The per-attempt fields of a shared spec. Without `input`, the spec's own applies. */
export interface SpecVariant extends Pick<AttemptSpec, 'execution' | 'run' | 'fence'> {
  readonly input?: string | undefined;
  /** The whole context of an attempt other than the spec's own. It inherits none of the spec's. */
  readonly context?: RunContext | undefined;
  readonly enqueuedMs?: number | undefined;
}

export type StartAttempt = (variant: SpecVariant, ended: (ending: Ending) => void) => void;

/** The IDs of the attempts that a worker has. */
export type KnownAttempts = Pick<ReadonlySet<string>, 'has'>;

type End = Pick<Ending, 'outcome' | 'reason'> & Partial<Ending>;

const GONE: End = { outcome: 'lost', reason: 'its worker is gone', reasonCode: 'work-lost' };
const FORGOTTEN: End = { outcome: 'lost', reason: 'its worker has it no longer', reasonCode: 'work-lost' };
const STALLED: End = { outcome: 'lost', reason: 'its worker has stalled', reasonCode: 'work-lost' };
const UNDELIVERED: End = {
  outcome: 'refused',
  reason: 'undelivered' satisfies RefusalReason,
  reasonCode: 'undelivered',
};
/** An attempt that was in more responses than this counts as received. */
const DELIVERIES_MAX = 8;
/** More than one poll can list. */
const SENT_STOPS_MAX = 4_000;
/** Time for a worker to kill a handler after its grace period, and to report that. */
const KILL_MS = 5_000;
const BLACKOUT_STOP: Stop = { outcome: 'timed-out', reason: BLACKOUT, reasonCode: BLACKOUT };
const NO_SECRETS = new Mask([]);

export class RemoteAttempts {
  readonly #clock: Clock;
  readonly #onChange: () => void;
  readonly #kills: boolean;
  readonly #attempts = new Map<string, RemoteAttempt>();
  #readers: TailReaders | undefined;
  /** The attempts that a poll's response has asked the worker to stop. */
  #sentStops: Map<string, true> | undefined;
  /** Outlives the attempts, because a worker may read a stop only after the grace period. */
  #stopReasons: Map<string, StopReason> | undefined;
  /** Grows whenever `mustStop` may have become true for an attempt. */
  stops = 0;

  constructor(clock: Clock, onChange: () => void, kills = false) {
    this.#kills = kills;
    this.#clock = clock;
    this.#onChange = onChange;
  }

  /** What to offer a worker that has the attempts `known`. A suspect waits until the suspects before it have ended. */
  specsExcept(known: KnownAttempts): readonly WorkerAttemptSpec[] {
    const specs: WorkerAttemptSpec[] = [];
    let hasSuspect = false;
    for (const attempt of this.#attempts.values()) {
      const { spec, stop, settings } = attempt;
      const mustWait = hasSuspect && settings.isSuspect === true;
      hasSuspect ||= settings.isSuspect === true;
      if (spec !== null && stop === null && !mustWait && !known.has(spec.execution) && !this.#withdraw(attempt))
        specs.push(spec);
    }
    return specs;
  }

  /** Whether the worker should stop the attempt. The cluster considers attempts that are unknown here to be finished. */
  mustStop(execution: string): boolean {
    const attempt = this.#attempts.get(execution);
    return attempt === undefined || attempt.stop !== null || attempt.settings.isLate === true;
  }

  /** Why the worker must stop each of these attempts. Those that this server has not stopped are lost. */
  reasonsFor(executions: readonly string[]): Readonly<Record<string, StopReason>> {
    return Object.fromEntries(executions.map((one) => [one, this.#stopReasons?.get(one) ?? 'lease-expired']));
  }

  /** Records that a poll's response carries these stops. Returns true if any of them is new. */
  noteStops(executions: readonly string[]): boolean {
    const unsent = executions.filter((execution) => this.#sentStops?.has(execution) !== true);
    for (const execution of unsent) {
      this.#sentStops ??= new Map();
      lruSet(this.#sentStops, execution, true, SENT_STOPS_MAX);
    }
    return unsent.length > 0;
  }

  /** Whether another server could resume the attempts `known` without losing their output or delaying others. */
  canMove(known: KnownAttempts): boolean {
    return [...this.#attempts].every(
      ([execution, attempt]) =>
        !attempt.hasReported && attempt.stop === null && (known.has(execution) || !isDelivered(attempt)),
    );
  }

  /** True if a running attempt would be retried elsewhere should the worker become unreachable. */
  get isTriedAgain(): boolean {
    for (const { spec } of this.#attempts.values()) if (spec?.isTriedAgain ?? true) return true;
    return false;
  }

  get size(): number {
    return this.#attempts.size;
  }

  has(execution: string): boolean {
    return this.#attempts.has(execution);
  }

  /** Reads a spec's options once, for all attempts that are like it. */
  prepare(spec: AttemptSpec): StartAttempt {
    const read = readWorkerOptions(spec.config, attemptInputBytesMax(spec));
    if (read.type === 'faults') {
      const text = formatOptionErrors('worker', read.faults, spec.masked);
      return (_variant, ended) => ended(failedEnding('bad configuration', text));
    }
    const { job, attempt, scheduledAtMs, parents = [], isTriedAgain = false, leaseMs = null } = spec;
    const { checkpoint, retries, isLastAttempt, retriesUsed } = spec;
    const { timeoutMs } = read.options;
    const graceMs = this.#kills ? spec.graceMs : undefined;
    const shared = definedFields({ checkpoint, retries, isLastAttempt, retriesUsed, graceMs });
    const settings = { ...spec, timeoutMs };
    return (variant, ended) => {
      const { execution, run, fence, input = spec.input ?? read.options.input, enqueuedMs = spec.enqueuedMs } = variant;
      const work = {
        execution,
        run,
        job,
        attempt,
        fence,
        scheduledAtMs,
        parents,
        isTriedAgain,
        input,
        timeoutMs,
        leaseMs,
        ...(enqueuedMs !== undefined && { enqueuedMs }),
      };
      const isOwn = execution === spec.execution;
      // The attempts that are like the spec have no headers, so each has a trace of its own.
      const trace = isOwn || spec.traceparent === undefined ? null : { traceparent: traceparentOf(execution) };
      this.#add(
        execution,
        settings,
        Object.assign(work, shared, isOwn ? contextOf(spec) : variant.context, trace),
        ended,
      );
    };
  }

  /**
   * Tracks an attempt that is already running. The worker may stop it when responses cease, so it counts for
   * `isTriedAgain`.
   */
  follow(resuming: Resuming, ended: (ending: Ending) => void): void {
    const { execution, startedAtMs, graceMs, isLate } = resuming;
    const attempt = this.#add(execution, resuming, null, ended);
    if (isLate === true) attempt.timers.push(this.#clock.after(graceMs, () => this.#end(execution, GONE)));
    else this.#limitTime(attempt, this.#clock.now() - startedAtMs);
  }

  /** Records that the response to a request carries these attempts. Their time limits start now. */
  delivered(specs: readonly WorkerAttemptSpec[], request: string | undefined): void {
    for (const { execution } of specs) {
      const attempt = this.#attempts.get(execution);
      if (attempt === undefined || attempt.deliveries === 'received') continue;
      if (request === undefined || attempt.deliveries.length >= DELIVERIES_MAX) attempt.deliveries = 'received';
      else attempt.deliveries = [...attempt.deliveries, request];
      // Twice the validity, so that a request that was sent in the meantime has arrived.
      if (attempt.offer !== undefined) attempt.offer.validUntilMs = this.#clock.monotonic() + 2 * WORKER_TIMEOUT_MS;
      this.#limitTime(attempt);
    }
  }

  /** Records that the response to a request was not sent after all. */
  notDelivered(request: string, executions: Iterable<string> = this.#attempts.keys()): void {
    for (const execution of executions) {
      const attempt = this.#attempts.get(execution);
      if (attempt !== undefined && attempt.deliveries !== 'received')
        attempt.deliveries = attempt.deliveries.filter((one) => one !== request);
    }
  }

  /** Refuses the attempts that were in no response. Newest first, since each returns to the front of its queue. */
  refuseUndelivered(exceptJobs: readonly string[] = []): void {
    for (const [execution, attempt] of [...this.#attempts].toReversed())
      if (!isDelivered(attempt) && !exceptJobs.includes(attempt.spec?.job ?? '')) this.#end(execution, UNDELIVERED);
  }

  /** After this time, the attempt is offered no more. */
  offerWithin(execution: string, withinMs: number): void {
    const attempt = this.#attempts.get(execution);
    if (attempt !== undefined) attempt.offer = { untilMs: this.#clock.monotonic() + withinMs, validUntilMs: 0 };
  }

  /** Returns true if the attempt must not be offered. Refuses it once no earlier response can start it. */
  #withdraw(attempt: RemoteAttempt): boolean {
    const { execution, offer, deliveries } = attempt;
    if (offer === undefined || deliveries === 'received') return false;
    const nowMs = this.#clock.monotonic();
    if (nowMs <= offer.untilMs) return false;
    if (!isDelivered(attempt) || nowMs > offer.validUntilMs) this.#finish(execution, attempt, UNDELIVERED);
    return true;
  }

  /** Refuses the attempts that a stalled worker has not read, and loses the others if it hands them back. */
  reclaim({ fence, handsBack }: StallReport): void {
    for (const [execution, attempt] of [...this.#attempts].toReversed())
      if (attempt.spec !== null && attempt.spec.fence > fence) this.#finish(execution, attempt, UNDELIVERED);
    const end: End = this.#attempts.size > 1 ? { ...STALLED, excuse: 'shared-loss' } : STALLED;
    if (handsBack) for (const execution of this.#attempts.keys()) this.#end(execution, end);
  }

  cancel(execution: string, graceMs: number, isBlackout = false): void {
    this.#stop(execution, isBlackout ? BLACKOUT_STOP : { outcome: 'cancelled', reason: '' }, graceMs);
  }

  read(wanted: OutputRange, answer: (part: OutputPart | null) => void): void {
    this.#readers ??= new TailReaders((execution) => this.#attempts.get(execution)?.tail);
    this.#readers.read(wanted, answer);
  }

  /** Forgets all attempts without ending them, because another lease may resume them. */
  discard(): void {
    for (const { timers } of this.#attempts.values()) for (const timer of timers) timer.cancel();
    this.#attempts.clear();
  }

  /** Applies the worker's report about one attempt. */
  applyReport({ execution, output, progress, warnings, end }: WorkerRun): void {
    const attempt = this.#attempts.get(execution);
    if (attempt === undefined) return;
    if (end?.isUnstarted === true) return this.#finish(execution, attempt, UNDELIVERED);
    attempt.deliveries = 'received';
    attempt.hasReported ||= output !== '' || progress !== null;
    if (output !== '') attempt.tail.write(Buffer.from(output));
    if (warnings !== undefined) writeWarnings(attempt, warnings);
    if (progress !== null) attempt.tail.progress = { ...progress, text: attempt.mask.text(progress.text) };
    if (end === null) return;
    const { result, omitted = NO_RESULT, error, retryInMs, isExact, excuse } = end;
    if (error !== null) {
      // A worker with its own deadline can report the resulting error before the overdue timer has fired here.
      const isOverdue = attempt.timesOutAtMs !== null && this.#clock.monotonic() >= attempt.timesOutAtMs;
      if (isOverdue && attempt.settings.timeoutMs !== null) attempt.stop ??= timeLimitStop(attempt.settings.timeoutMs);
      const retry = definedFields({ retryInMs, isExact, excuse });
      const outcome = excuse === 'shared-loss' ? 'lost' : 'failed';
      const reasonCode = outcome === 'lost' ? 'work-lost' : excuse === 'snooze' ? 'snoozed' : 'other';
      return this.#end(execution, { outcome, reason: error.slice(0, REASON_CHARACTERS_MAX), reasonCode, ...retry });
    }
    const kept = result === null ? omitted : { ...NO_RESULT, result };
    if (kept.note !== '') attempt.tail.write(Buffer.from(`\n${kept.note}`));
    this.#end(execution, { outcome: 'succeeded', result: kept.result, reason: kept.reason });
  }

  /** Ends resumed attempts that the worker no longer lists. Another server took their results; this frees the slots. */
  loseForgotten(known: KnownAttempts): void {
    for (const { spec, execution } of this.#attempts.values())
      if (spec === null && !known.has(execution)) this.#end(execution, FORGOTTEN);
  }

  /** Ends the attempts whose leases have expired as lost, and returns true if there were any. */
  loseExpired(silentMs: number): boolean {
    const delivered = [...this.#attempts].filter(([, attempt]) => isDelivered(attempt));
    for (const [execution, attempt] of delivered) {
      attempt.hadNeighbours ||= delivered.length > 1;
      if (silentMs <= (attempt.settings.leaseMs ?? WORKER_TIMEOUT_MS)) continue;
      this.#end(execution, attempt.hadNeighbours ? { ...GONE, excuse: 'shared-loss' } : GONE);
    }
    return delivered.some(([execution]) => !this.#attempts.has(execution));
  }

  #add(
    execution: string,
    settings: AttemptSettings,
    spec: WorkerAttemptSpec | null,
    ended: RemoteAttempt['ended'],
  ): RemoteAttempt {
    const mask = settings.masked?.length ? new Mask(settings.masked) : NO_SECRETS;
    const attempt: RemoteAttempt = {
      spec,
      execution,
      settings,
      tail: new Tail(settings.outputBytesMax, mask),
      mask,
      ended,
      stop: null,
      timers: [],
      deliveries: spec === null ? 'received' : [],
      timesOutAtMs: null,
      hasReported: false,
      hadNeighbours: false,
    };
    this.#attempts.set(execution, attempt);
    return attempt;
  }

  #limitTime(attempt: RemoteAttempt, elapsedMs = 0): void {
    const { execution } = attempt;
    const { timeoutMs, graceMs } = attempt.settings;
    if (timeoutMs === null || attempt.timesOutAtMs !== null) return;
    const leftMs = Math.max(0, timeoutMs - elapsedMs);
    attempt.timesOutAtMs = this.#clock.monotonic() + leftMs;
    attempt.timers.push(this.#clock.after(leftMs, () => this.#stop(execution, timeLimitStop(timeoutMs), graceMs)));
  }

  /** Asks the worker to stop the attempt. After the grace period it counts as ended regardless. */
  #stop(execution: string, stop: Stop, graceMs: number): void {
    const attempt = this.#attempts.get(execution);
    if (attempt === undefined) return;
    if (!isDelivered(attempt)) return this.#end(execution, UNDELIVERED);
    attempt.stop ??= stop;
    this.#stopReasons ??= new Map();
    lruSet(
      this.#stopReasons,
      execution,
      attempt.stop.outcome === 'timed-out' ? 'timeout' : 'cancelled',
      SENT_STOPS_MAX,
    );
    this.stops += 1;
    attempt.timers.push(this.#clock.after(this.#kills ? graceMs + KILL_MS : graceMs, () => this.#end(execution, stop)));
    this.#onChange();
  }

  #end(execution: string, end: End): void {
    const attempt = this.#attempts.get(execution);
    if (attempt !== undefined)
      this.#finish(execution, attempt, isDelivered(attempt) ? (attempt.stop ?? end) : UNDELIVERED);
  }

  #finish(execution: string, attempt: RemoteAttempt, end: End): void {
    this.#attempts.delete(execution);
    if (end.outcome === 'lost') this.stops += 1;
    for (const timer of attempt.timers) timer.cancel();
    attempt.ended(endingOf(attempt.tail.end(), end, attempt.mask));
  }
}

function writeWarnings(attempt: RemoteAttempt, warnings: readonly string[]): void {
  attempt.warned ??= new Set();
  for (const warning of warnings) {
    if (attempt.warned.has(warning)) continue;
    attempt.warned.add(warning);
    attempt.tail.write(Buffer.from(`${attempt.tail.isMidLine ? '\n' : ''}${warningLines([warning])}`));
  }
}

/** Whether the worker may have started the attempt. */
function isDelivered({ deliveries }: RemoteAttempt): boolean {
  return deliveries === 'received' || deliveries.length > 0;
}
