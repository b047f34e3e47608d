/**
 * Acts on the leader's orders for one worker, so that each attempt is offered to it in one lease only.
 *
 *   execute ──► known? session? deadline? ──► waiting ──slot, lease──► `RemoteAttempts` ──► result
 *                  └ refused                     └ refused, cancelled
 */
import type { Clock } from '../../base/clock.ts';
import type { Log } from '../../base/telemetry.ts';
import { contextOfAlike } from '../../executors/alike-order.ts';
import type { Ending } from '../../executors/executor.ts';
import type { AttemptOrder } from '../../executors/protocol.ts';
import {
  cancelledFinish,
  finishOfEnding,
  logEnd,
  refusedFinish,
  unrunnableFinish,
} from '../../executors/results/finishes.ts';
import type { SessionLease } from '../../executors/session-lease.ts';
import { type SpecOptions, specOfOrder } from '../../executors/spec-of-order.ts';
import { type Finish, mayHaveStarted, type RefusalReason } from '../../jobs/execution.ts';
import { silentSuccess } from '../../jobs/packed-finish.ts';
import type { RemoteAttempts, Resuming, SpecVariant, StartAttempt } from './remote-attempts.ts';
import type { ResultOwner, WorkerResults } from './worker-results.ts';

/** An attempt that the worker started in an earlier lease. */
export interface StartedAttempt extends Resuming {
  readonly job: string;
  readonly run: string;
}

export interface OrderServices {
  readonly options: SpecOptions & { readonly clock: Clock; readonly log: Log };
  readonly results: WorkerResults;
}

export interface OrderHolder extends ResultOwner {
  readonly slots: number;
  readonly session: SessionLease;
  readonly runs: RemoteAttempts;
  /** Returns why the worker takes no run of this job and type now, or null. */
  refusalOf(job: string, type: string | undefined): RefusalReason | null;
  onChange(): void;
}

/** One attempt. `full` is its own order in full, or the one that it is like. */
interface Order extends Pick<AttemptOrder, 'session' | 'startByMs' | 'job'>, SpecVariant {
  readonly full: AttemptOrder;
  readonly type: string | undefined;
  readonly sinceMs: number;
  /** The fence, for detecting duplicates. Null with a stored payload: such orders are paced, so others overtake them. */
  readonly sequence: number | null;
}

/** Maximum wait for a slot. Slots may be taken by work the leader no longer tracks, such as that of a deleted job. */
const SLOT_WAIT_MS = 2_000;
/** Further waiting attempts are refused. The leader asks again about further undecided ones. */
const QUEUE_MAX = 10_000;

export class WorkerOrders {
  readonly #services: OrderServices;
  readonly #holder: OrderHolder;
  readonly #waiting = new Map<string, Order>();
  /** Orders that can be answered only once the lease has a session, or the worker has listed all its attempts. */
  readonly #undecided = new Map<string, () => void>();
  #firstSession: number | null = null;
  /** The worker has listed every attempt that it started in earlier leases. */
  isFullyResumed = false;

  constructor(services: OrderServices, holder: OrderHolder) {
    this.#services = services;
    this.#holder = holder;
  }

  get waiting(): number {
    return this.#waiting.size;
  }

  resume(attempt: StartedAttempt): void {
    this.#holder.runs.follow(attempt, (ending) =>
      this.#onEnded({ ...attempt, sequence: 0 }, attempt.startedAtMs, ending),
    );
  }

  onNewSession(session: number): void {
    this.#firstSession ??= session;
    this.#holder.runs.refuseUndelivered();
    this.#decide();
  }

  onFullyResumed(): void {
    this.isFullyResumed = true;
    this.#decide();
  }

  execute(full: AttemptOrder, sinceMs: number): void {
    const { session, job, alike = [] } = full;
    const sequence = full.payload === undefined ? full.fence : null;
    const { execution, run, fence, startByMs, type } = full;
    this.#accept({ execution, run, fence, sequence, type, startByMs, session, job, full, sinceMs });
    for (const order of alike) {
      const [execution, fence, startByMs, input, , enqueuedMs] = order;
      const context = contextOfAlike(order);
      this.#accept({
        execution,
        run: execution.slice(0, execution.lastIndexOf('-', execution.lastIndexOf('-') - 1)),
        fence,
        sequence: sequence === null ? null : fence,
        type: context?.type,
        startByMs,
        session,
        job,
        full,
        sinceMs,
        input,
        enqueuedMs,
        context,
      });
    }
  }

  /** Handles an attempt that the leader believes the worker has. */
  reconcile(order: Pick<AttemptOrder, 'execution' | 'session'>): void {
    if (!this.#isUnstarted(order, () => this.reconcile(order))) return;
    this.#report(refusedFinish(order.execution, 'never-started', this.#wallMs), null);
  }

  /** The leader sends `reconcile` too, which covers an order that has not arrived. */
  cancel(execution: string, graceMs: number, isBlackout: boolean): void {
    const order = this.#waiting.get(execution);
    if (order === undefined) this.#holder.runs.cancel(execution, graceMs, isBlackout);
    else if (isBlackout) this.#refuse(order, 'blackout');
    else this.#report(cancelledFinish(execution, this.#wallMs), order.sequence);
  }

  /** Starts waiting attempts while slots are free and the lease is valid, and refuses those that cannot wait. */
  startDue(nowMs: number): void {
    if (this.#waiting.size === 0) return;
    const { session, runs, slots } = this.#holder;
    const wallMs = this.#wallMs;
    const clusterMs = session.clusterMs(nowMs) ?? wallMs;
    const prepared = new Map<AttemptOrder, StartAttempt | string>();
    // Slots are reserved for an attempt whose payload is being unpacked, and for those behind it.
    let reserved = 0;
    for (const order of this.#waiting.values()) {
      const refusal = this.#holder.refusalOf(order.job, order.type);
      if (order.session !== session.session) this.#refuse(order, 'session');
      else if (clusterMs > order.startByMs) this.#refuse(order, 'start-by');
      // The job has changed its executor since the attempt was assigned.
      else if (order.full.executor !== 'worker') this.#refuse(order, 'no-executor');
      else if (refusal !== null) this.#refuse(order, refusal);
      else if (runs.size >= slots && nowMs - order.sinceMs >= SLOT_WAIT_MS) this.#refuse(order, 'no-slot');
      else if (runs.size + reserved >= slots || !session.mayStart(nowMs)) continue;
      else if (this.#preparePayload(order.full) && reserved === 0) this.#start(order, prepared, wallMs, clusterMs);
      else reserved += 1;
    }
  }

  #accept(order: Order): void {
    const { results } = this.#services;
    if (!this.#isUnstarted(order, () => this.#accept(order))) return;
    if (order.session !== this.#holder.session.session || results.mayHaveEnded(order.execution, order.sequence))
      this.#refuse(order, 'undelivered');
    else if (!results.makeRoom()) this.#refuse(order, 'outbox-full');
    else if (this.#waiting.size >= QUEUE_MAX) this.#refuse(order, 'no-slot');
    else this.#waiting.set(order.execution, order);
  }

  /** Whether the attempt is certainly not running. If that is not known yet, `again` is called later. */
  #isUnstarted({ execution, session }: Pick<AttemptOrder, 'execution' | 'session'>, again: () => void): boolean {
    const isKnown = this.#holder.runs.has(execution) || this.#waiting.has(execution);
    if (isKnown || this.#services.results.ownerOf(execution) !== undefined) return false;
    if (this.#firstSession !== null && (session >= this.#firstSession || this.isFullyResumed)) return true;
    if (this.#undecided.size < QUEUE_MAX) this.#undecided.set(execution, again);
    return false;
  }

  #decide(): void {
    const undecided = [...this.#undecided.values()];
    this.#undecided.clear();
    for (const again of undecided) again();
  }

  #preparePayload({ payload }: AttemptOrder): boolean {
    if (payload === undefined) return true;
    return this.#services.options.unpacker?.prepare(payload, () => this.#holder.onChange()) ?? true;
  }

  #start(
    order: Order,
    prepared: Map<AttemptOrder, StartAttempt | string>,
    startedAtMs: number,
    clusterMs: number,
  ): void {
    const { execution, full } = order;
    const start = prepared.get(full) ?? this.#prepare(full);
    prepared.set(full, start);
    this.#waiting.delete(execution);
    if (typeof start === 'string') this.#onFinished(order, unrunnableFinish(execution, start, startedAtMs));
    else start(order, (ending) => this.#onEnded(order, startedAtMs, ending));
    if (full.expires === true) this.#holder.runs.offerWithin(execution, order.startByMs - clusterMs);
  }

  #prepare(order: AttemptOrder): StartAttempt | string {
    const spec = specOfOrder(order, this.#services.options);
    return typeof spec === 'string' ? spec : this.#holder.runs.prepare(spec);
  }

  #onEnded(attempt: Attempt, startedAtMs: number, ending: Ending): void {
    const { outcome, reason, outputBytes, result } = ending;
    if (outcome === 'succeeded' && reason === '' && outputBytes === 0)
      return this.#onFinished(attempt, silentSuccess(attempt.execution, startedAtMs, this.#wallMs, result));
    const times = { startedAtMs: mayHaveStarted(ending.outcome) ? startedAtMs : null, finishedAtMs: this.#wallMs };
    this.#onFinished(attempt, finishOfEnding(attempt.execution, ending, times), ending.output);
  }

  #onFinished({ job, run, sequence }: Attempt, finish: Finish, output?: Uint8Array): void {
    logEnd(this.#services.options.log, finish, job, run);
    this.#report(finish, sequence, output);
  }

  #refuse({ execution, sequence }: Order, reason: RefusalReason): void {
    this.#report(refusedFinish(execution, reason, this.#wallMs), sequence);
  }

  #report(finish: Finish, fence: number | null, output?: Uint8Array): void {
    this.#waiting.delete(finish.execution);
    this.#services.results.add(this.#holder, finish, fence, output);
    this.#holder.onChange();
  }

  get #wallMs(): number {
    return this.#services.options.clock.now();
  }
}

type Attempt = Pick<Order, 'execution' | 'job' | 'run' | 'sequence'>;
