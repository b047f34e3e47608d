/**
 * Tracks the attempts assigned to this node, from the leader's `execute` message until they finish. `execution` is the
 * ID of one attempt, and a boot is one lifetime of the node process.
 *
 *   execute ─► known? session? startBy? room? ─► waiting ─slot, lease─► running ─► ended
 *                 └ refused, lost                   └ refused, cancelled
 *
 * An attempt starts at most once, even if messages are duplicated or reordered: every one received in this boot is
 * tracked here or by the outbox, which delivers results. One assigned to a session of an earlier boot may already have
 * run, so it is reported as lost (docs/internals/decisions/0029). Session IDs only grow, so the first session of this
 * boot separates the two cases.
 */
import type { ActorContext } from '../actors/actor.ts';
import { BLACKOUT, mayHaveStarted, NODE_STOPPED, type RefusalReason } from '../jobs/execution.ts';
import { EXPOSED_REASON } from '../jobs/exposure.ts';
import { NODE_STALLED_STOP } from './endings.ts';
import type { Ending, Executor, OutputPart } from './executor.ts';
import type { ExecutorActorOptions, ExecutorMessage, ExecutorReply } from './executor-message.ts';
import type { Membership } from './membership.ts';
import { type AttemptOrder, type Finish, type PartRequest, partResponse } from './protocol.ts';
import {
  cancelledFinish,
  finishOfEnding,
  logEnd,
  lostFinish,
  refusedFinish,
  unrunnableFinish,
} from './results/finishes.ts';
import { finishKey, putStartRecord, startRecordKey } from './results/node-store.ts';
import type { Outbox } from './results/outbox.ts';
import type { WriteBehind } from './results/write-behind.ts';
import { specOfOrder } from './spec-of-order.ts';

export interface AttemptsOptions extends ExecutorActorOptions {
  readonly context: ActorContext<ExecutorMessage, ExecutorReply>;
  readonly membership: Membership;
  readonly outbox: Outbox;
  readonly writes: WriteBehind;
}

interface Waiting {
  readonly item: AttemptOrder;
  readonly executor: Executor;
  /** Monotonic time at which `execute` arrived. */
  readonly sinceMs: number;
}

interface Running extends Pick<Waiting, 'executor'> {
  readonly item: Pick<AttemptOrder, 'job' | 'run' | 'graceMs' | 'isTriedAgain'>;
  readonly startedAtMs: number;
}

/** Maximum wait for a slot. Slots may be taken by work the leader no longer tracks, such as that of a deleted job. */
const SLOT_WAIT_MS = 2_000;
const QUEUE_MAX = 10_000;

export class Attempts {
  readonly #options: AttemptsOptions;
  readonly #context: ActorContext<ExecutorMessage, ExecutorReply>;
  readonly #waiting = new Map<string, Waiting>();
  readonly #running = new Map<string, Running>();
  /** Running attempts that are being terminated because their job is in a blackout. */
  readonly #blackedOut = new Set<string>();
  readonly #unstored: UnstoredResults;
  /** The first session of this boot; null until a leader has confirmed one. */
  #firstSession: number | null = null;
  #deferred: (() => void)[] = [];
  /** True once the node is shutting down and has cancelled its running attempts. */
  #isShuttingDown = false;
  /** Detached attempts: they continue without this node, which can no longer report their outcome. */
  readonly #detached = new Set<string>();

  constructor(options: AttemptsOptions) {
    this.#options = options;
    this.#context = options.context;
    this.#unstored = new UnstoredResults(options.writes);
    for (const { executor, execution, startedAtMs, ending, ...item } of options.resumed ?? []) {
      const { job, run } = item;
      this.#context.log.info('execution resumed: it survived the restart of this node', {
        job,
        run,
        execution,
      });
      this.#running.set(execution, { item, executor, startedAtMs });
      ending.then((how) => this.#context.self.send({ type: 'ended', execution, ending: how }));
    }
  }

  get hasLeftWork(): boolean {
    return this.#detached.size > 0;
  }

  get size(): number {
    return this.#waiting.size + this.#running.size;
  }

  get slotsUsed(): number {
    return this.#running.size;
  }

  /** True if a running attempt would be retried elsewhere should this node become unreachable. */
  get isTriedAgain(): boolean {
    return [...this.#running.values()].some(({ item: order }) => order.isTriedAgain === true);
  }

  get running(): readonly string[] {
    return [...this.#running.keys()];
  }

  /** Handles a new session from the leader. Waiting attempts of older sessions are refused. */
  welcomed(session: number): void {
    this.#firstSession ??= session;
    const deferred = this.#deferred;
    this.#deferred = [];
    for (const take of deferred) take();
    this.refuseWaiting('session', (order) => order.session !== session);
  }

  /** Queues an attempt. It starts no earlier than the next `startDue`. */
  execute(order: AttemptOrder): void {
    const { outbox, executors } = this.#options;
    const { execution, session } = order;
    if (this.#isAlreadyHandled(execution, session, () => this.execute(order))) return;
    const refusal = this.#refusal(order);
    if (refusal !== null) return outbox.owe(refusedFinish(execution, refusal, this.#context.clock.now()));
    const executor = executors.get(order.executor);
    // The job has changed its executor since the attempt was assigned, so the run needs another node.
    if (executor === undefined) return this.#refuse(execution, 'no-executor');
    if (order.isByOperator && this.#options.isExposed) return this.#fail(order, EXPOSED_REASON);
    this.#waiting.set(execution, { item: order, executor, sinceMs: this.#context.clock.monotonic() });
  }

  cancel(execution: string, graceMs: number, isBlackout = false): void {
    const running = this.#running.get(execution);
    if (isBlackout) {
      if (running !== undefined) this.#blackedOut.add(execution);
      else if (this.#waiting.has(execution)) return this.#refuse(execution, 'blackout');
      else return;
    }
    if (running !== undefined) return running.executor.cancel(execution, graceMs);
    if (!this.#waiting.delete(execution)) return this.#options.outbox.cancelUnknown(execution);
    this.#options.outbox.owe(cancelledFinish(execution, this.#context.clock.now()));
  }

  /** Answers a server's request for a range of output. */
  read({ server, question, ...wanted }: PartRequest): void {
    const answer = (part: OutputPart | null): void => {
      this.#options.toServer(server, partResponse({ question }, part));
    };
    const running = this.#running.get(wanted.execution)?.executor;
    // For a finished attempt, try every executor: only the one that ran it knows it.
    const executors = running === undefined ? [...new Set(this.#options.executors.values())] : [running];
    const askNext = (): void => {
      const executor = executors.shift();
      if (executor === undefined) answer(null);
      else if (executor.read === undefined) askNext();
      else executor.read(wanted, (part) => (part === null ? askNext() : answer(part)));
    };
    askNext();
  }

  /** Handles an attempt that the leader believes this node has. */
  reconcile(execution: string, session: number): void {
    if (this.#isAlreadyHandled(execution, session, () => this.reconcile(execution, session))) return;
    // Its `execute` was lost or belongs to a closed session. A delayed `execute` must not start it.
    this.#context.log.debug('reconcile: never started here', { execution, session });
    this.#options.outbox.owe(refusedFinish(execution, 'never-started', this.#context.clock.now()));
  }

  /** Starts waiting attempts in order, while slots are free and the lease is valid. */
  startDue(): void {
    const { membership, slots } = this.#options;
    const { mayStart } = membership;
    // Slots are reserved for an attempt whose payload is being unpacked, and for those behind it.
    let reserved = 0;
    for (const [execution, waiting] of this.#waiting) {
      if (this.#isTooLate(waiting.item)) this.#refuse(execution, 'start-by');
      else if (!mayStart || this.#running.size + reserved >= slots) return;
      else if (this.#preparePayload(waiting.item) && reserved === 0) this.#start(waiting);
      else reserved += 1;
    }
  }

  /** Call periodically. Refuses queued attempts past their start deadline or their maximum wait for a slot. */
  refuseOverdue(): void {
    const fromMs = this.#context.clock.monotonic() - SLOT_WAIT_MS;
    const isFull = this.#running.size >= this.#options.slots;
    for (const [execution, { item: order, sinceMs }] of this.#waiting) {
      if (this.#isTooLate(order)) this.#refuse(execution, 'start-by');
      else if (isFull && sinceMs <= fromMs) this.#refuse(execution, 'no-slot');
    }
  }

  refuseWaiting(reason: RefusalReason, matches: (order: AttemptOrder) => boolean): void {
    for (const [execution, { item: order }] of this.#waiting) if (matches(order)) this.#refuse(execution, reason);
  }

  /**
   * Detaches the attempts that can outlive the node and returns their number. They have not finished, so the node must
   * not report itself idle. After the restart it resumes them, or reports them as lost.
   */
  leaveRunning(): number {
    const { executors } = this.#options;
    const left = [...executors.values()].flatMap((executor) => executor.leave?.() ?? []);
    for (const execution of left) {
      this.#running.delete(execution);
      this.#detached.add(execution);
    }
    if (left.length > 0) {
      this.#context.log.info('leaving executions running: this node resumes them if it is restarted soon', {
        executions: left.length,
      });
    }
    return left.length;
  }

  /** Sends TERM to all running attempts, and KILL after their grace periods. Returns the longest grace period in ms. */
  endRunning(): number {
    this.#isShuttingDown = true;
    let longestMs = 0;
    for (const [execution, { item: order, executor }] of this.#running) {
      executor.cancel(execution, order.graceMs);
      longestMs = Math.max(longestMs, order.graceMs);
    }
    return longestMs;
  }

  ended(execution: string, ending: Ending): void {
    const running = this.#running.get(execution);
    if (running === undefined) throw new Error(`executor ended ${execution}, which was not running`);
    this.#running.delete(execution);
    const { item: order, startedAtMs, executor } = running;
    const times = {
      startedAtMs: mayHaveStarted(ending.outcome) ? startedAtMs : null,
      finishedAtMs: this.#context.clock.now(),
    };
    const ended = finishOfEnding(execution, ending, times);
    // The node itself cancelled the attempt. It reports `lost`, and the leader decides the outcome by the reason code.
    const isLost =
      ending.outcome === 'cancelled' && (this.#isShuttingDown || ended.reasonCode === NODE_STALLED_STOP.reasonCode);
    const why = this.#isShuttingDown ? ({ reason: NODE_STOPPED, reasonCode: NODE_STOPPED } as const) : {};
    const isBlackout = this.#blackedOut.delete(execution) && ending.outcome === 'cancelled';
    const finish: Finish = isBlackout
      ? { ...ended, outcome: 'timed-out', reason: BLACKOUT, reasonCode: BLACKOUT }
      : isLost
        ? { ...ended, outcome: 'lost', ...why }
        : ended;
    logEnd(this.#context.log, finish, order.job, order.run);
    this.#options.writes.undo(startRecordKey(execution));
    this.#options.outbox.owe(finish, ending.output);
    this.#unstored.add(execution, executor);
    this.startDue();
  }

  /** Call after each disk write, and periodically. */
  releaseStored(): void {
    this.#unstored.release();
  }

  /**
   * Returns true if the attempt must not start because it has, or may have, started already. Reports its outcome to
   * the leader if known; reports nothing while it is waiting, running or detached. Before the first session of this
   * boot, sessions of earlier boots cannot be recognised, so `again` is deferred until then. If too many calls are
   * deferred, the rest are dropped and the leader resends them.
   */
  #isAlreadyHandled(execution: string, session: number, again: () => void): boolean {
    const { outbox } = this.#options;
    if (this.#running.has(execution) || this.#waiting.has(execution) || this.#detached.has(execution)) return true;
    if (outbox.resendOutcome(execution)) return true;
    if (this.#firstSession === null) {
      if (this.#deferred.length < QUEUE_MAX) this.#deferred.push(again);
      return true;
    }
    if (session >= this.#firstSession) return false;
    this.#context.log.info('execution lost: it may have run before this node was restarted', { execution });
    outbox.owe(lostFinish({ execution, startedAtMs: null }, 'node-restarted', this.#context.clock.now()));
    return true;
  }

  /** Returns the reason to refuse the attempt outright, or null to queue it. */
  #refusal(order: AttemptOrder): RefusalReason | null {
    const { membership, outbox, slots, queueMax = QUEUE_MAX } = this.#options;
    if (order.session !== membership.session) return 'session';
    if (this.#isTooLate(order)) return 'start-by';
    if (membership.isDraining) return 'draining';
    if (!membership.hasDiskSpace) return 'storage-low';
    if (!outbox.makeRoom()) return 'outbox-full';
    return this.size < slots + queueMax ? null : 'no-slot';
  }

  #isTooLate({ startByMs }: AttemptOrder): boolean {
    return this.#options.membership.clusterMs > startByMs;
  }

  #preparePayload({ payload }: AttemptOrder): boolean {
    if (payload === undefined) return true;
    return this.#options.unpacker?.prepare(payload, () => this.#context.self.send({ type: 'unpacked' })) ?? true;
  }

  #start({ item: order, executor }: Waiting): void {
    const { execution, fence, job, run } = order;
    const startedAtMs = this.#context.clock.now();
    this.#waiting.delete(execution);
    const spec = specOfOrder(order, this.#options);
    if (typeof spec === 'string') return this.#fail(order, spec);
    this.#running.set(execution, { item: order, executor, startedAtMs });
    const elsewhere = executor.livesElsewhere === true ? { item: order } : {};
    this.#options.writes.put(putStartRecord({ execution, fence, startedAtMs, job, run, ...elsewhere }));
    executor.start(spec, (ending) => this.#context.self.send({ type: 'ended', execution, ending }));
  }

  /** Fails an attempt that cannot run on this node at all. */
  #fail({ execution, job, run }: AttemptOrder, reason: string): void {
    const finish = unrunnableFinish(execution, reason, this.#context.clock.now());
    logEnd(this.#context.log, finish, job, run);
    this.#options.outbox.owe(finish);
  }

  #refuse(execution: string, reason: RefusalReason): void {
    this.#waiting.delete(execution);
    this.#options.outbox.owe(refusedFinish(execution, reason, this.#context.clock.now()));
  }
}

/** Tracks results that executors retain in case the node restarts, and releases them once persisted or committed. */
class UnstoredResults {
  readonly #writes: WriteBehind;
  readonly #keptBy = new Map<string, Executor>();

  constructor(writes: WriteBehind) {
    this.#writes = writes;
  }

  add(execution: string, executor: Executor): void {
    if (executor.stored !== undefined) this.#keptBy.set(execution, executor);
  }

  /** Call after each write, and also periodically, because a result that commits quickly is never written. */
  release(): void {
    const stored = new Map<Executor, string[]>();
    for (const [execution, executor] of this.#keptBy) {
      if (this.#writes.isPending(finishKey(execution))) continue;
      this.#keptBy.delete(execution);
      stored.set(executor, [...(stored.get(executor) ?? []), execution]);
    }
    for (const [executor, executions] of stored) executor.stored?.(executions);
  }
}
