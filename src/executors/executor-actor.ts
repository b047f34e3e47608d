/**
 * The executor actor runs on every node. It starts the attempts that the leader assigns, and resends each result until
 * a committed entry acknowledges it.
 *
 *   beacon, welcome ─► membership ─session, lease─► attempts ─how they ended─► outbox ─► leader, servers
 *   execute, cancel ───────────────────────────────────┘                            └ acknowledge ◄─┘
 *
 * Attempts start only if the leader has answered a message that this node sent within the lease period. That proves
 * that the leader has heard from the node and has not closed its session.
 */

import type { Actor, ActorContext, Reply } from '../actors/actor.ts';
import { unreachable } from '../base/errors.ts';
import { Attempts } from './attempts.ts';
import type { ExecutorActorOptions, ExecutorMessage, ExecutorReply } from './executor-message.ts';
import { type Load, Membership } from './membership.ts';
import { Outbox } from './results/outbox.ts';
import { WriteBehind } from './results/write-behind.ts';

const HEARTBEAT_MS = 1_000;

export function createExecutorActor(
  options: ExecutorActorOptions,
): (context: ActorContext<ExecutorMessage, ExecutorReply>) => Actor<ExecutorMessage, ExecutorReply> {
  return (context) => new ExecutorActor(options, context);
}

class ExecutorActor implements Actor<ExecutorMessage, ExecutorReply> {
  readonly #options: ExecutorActorOptions;
  readonly #context: ActorContext<ExecutorMessage, ExecutorReply>;
  readonly #membership: Membership;
  readonly #outbox: Outbox;
  readonly #attempts: Attempts;
  readonly #writes: WriteBehind;
  #isAnswered = false;
  #drainReplies: Reply<ExecutorReply>[] = [];

  constructor(options: ExecutorActorOptions, context: ActorContext<ExecutorMessage, ExecutorReply>) {
    this.#options = options;
    this.#context = context;
    this.#membership = new Membership(options, context, () => this.#isIdle);
    this.#writes = new WriteBehind(options, context);
    const shared = { ...options, context, writes: this.#writes };
    this.#outbox = new Outbox({ ...shared, leader: () => this.#membership.leader });
    this.#attempts = new Attempts({ ...shared, membership: this.#membership, outbox: this.#outbox });
    this.#outbox.takeOver(options.stored);
    this.#updateMetrics();
    this.#scheduleTick();
  }

  receive(message: ExecutorMessage, reply: Reply<ExecutorReply>): void {
    switch (message.type) {
      case 'for-worker':
      case 'leases-renewed':
        return this.#options.toWorkers?.(message);
      case 'beacon':
        this.#options.toWorkers?.(message);
        return this.#onBeacon(message.leader, message.term);
      case 'welcome':
        return this.#onWelcome(message);
      case 'refused-upgrade-this-node':
        return this.#membership.refused();
      case 'left':
        return this.#membership.left(message);
      case 'execute':
        for (const order of message.items) this.#attempts.execute(order);
        return this.#attempts.startDue();
      case 'cancel':
        for (const execution of message.executions)
          this.#attempts.cancel(execution, message.graceMs, message.isBlackout);
        return;
      case 'reconcile':
        for (const { execution, session } of message.executions) this.#attempts.reconcile(execution, session);
        return;
      case 'acknowledge':
        this.#options.toWorkers?.(message);
        return this.#outbox.acknowledge(message.executions);
      case 'output-stored':
        this.#options.toWorkers?.(message);
        return this.#outbox.stored(message.execution, message.server);
      case 'jobs-deleted':
        for (const executor of new Set(this.#options.executors.values())) executor.deleteKept?.(message.uids);
        return;
      case 'part-wanted':
        return this.#attempts.read(message);
      case 'ended':
        this.#attempts.ended(message.execution, message.ending);
        return this.#answerDrain();
      case 'unpacked':
        return this.#attempts.startDue();
      case 'send':
        return this.#outbox.send();
      case 'write':
        return this.#writes.turn();
      case 'written':
        return this.#onWritten(message.error);
      case 'tick':
        return this.#onTick();
      case 'drain':
        return this.#onDrain(reply);
      case 'leave-running':
        return reply({ type: 'left-running', count: this.#attempts.leaveRunning(), running: this.#attempts.size });
      case 'end-running':
        return reply({ type: 'ending', graceMs: this.#attempts.endRunning() });
      case 'leave':
        return this.#membership.leave(reply);
      case 'leave-again':
        return this.#membership.leaveAgain();
      case 'inspect':
        return reply(this.#state());
      default:
        return unreachable(message);
    }
  }

  #onBeacon(leader: string, term: number): void {
    if (this.#membership.onBeacon(leader, term) === 'new-leader') this.#outbox.sendAllAgain();
  }

  #onWelcome(message: Extract<ExecutorMessage, { type: 'welcome' }>): void {
    const status = this.#membership.welcome(message);
    if (status === 'new-session') this.#attempts.welcomed(message.session);
    if (status === 'old') return;
    this.#isAnswered = true;
    this.#forwardLease();
    this.#attempts.startDue();
  }

  #forwardLease(): void {
    const { keptUntilMs } = this.#membership;
    for (const executor of new Set(this.#options.executors.values())) executor.keptUntil?.(keptUntilMs);
  }

  #onWritten(error: Error | null): void {
    // The supervisor stops the process: a node that cannot persist results must not continue.
    if (error !== null) throw error;
    this.#writes.written();
    this.#attempts.releaseStored();
    this.#answerDrain();
  }

  /** The last argument lets the timer fire a little late, so that it can share a wake-up with the leader's beacon. */
  #scheduleTick(): void {
    this.#context.after(HEARTBEAT_MS, { type: 'tick' }, HEARTBEAT_MS / 10);
  }

  #onTick(): void {
    this.#scheduleTick();
    this.#outbox.tidy();
    this.#writes.retryPostponed();
    this.#answerDrain();
    this.#attempts.releaseStored();
    this.#membership.pollDiskSpace();
    if (!this.#membership.hasDiskSpace) this.#attempts.refuseWaiting('storage-low', () => true);
    this.#membership.beat(this.#load);
    // If the leader answered, `#onWelcome` has already passed on the lease.
    if (!this.#isAnswered) this.#forwardLease();
    this.#isAnswered = false;
    this.#attempts.refuseOverdue();
    this.#outbox.send();
    this.#attempts.startDue();
    this.#updateMetrics();
  }

  #onDrain(reply: Reply<ExecutorReply>): void {
    this.#membership.drain(this.#load);
    this.#drainReplies.push(reply);
    this.#attempts.refuseWaiting('draining', () => true);
    this.#answerDrain();
  }

  #answerDrain(): void {
    if (!this.#membership.isDraining || this.#attempts.size > 0) return;
    // All results that fit on the disk must be durable first; `written` and `tick` call this method again.
    this.#writes.flush();
    if (!this.#writes.isIdle) return;
    for (const reply of this.#drainReplies) reply({ type: 'drained' });
    this.#drainReplies = [];
  }

  get #isIdle(): boolean {
    return this.#attempts.size === 0 && !this.#attempts.hasLeftWork && this.#outbox.owed === 0;
  }

  get #load(): Load {
    const { size: held, isTriedAgain } = this.#attempts;
    return { held, outbox: this.#outbox.size, isTriedAgain };
  }

  #state(): ExecutorReply {
    return {
      type: 'state',
      leader: this.#membership.leader,
      session: this.#membership.session,
      mayStart: this.#membership.mayStart,
      waiting: this.#attempts.size - this.#attempts.slotsUsed,
      running: this.#attempts.running,
      outbox: this.#outbox.size,
      owed: this.#outbox.owed,
    };
  }

  #updateMetrics(): void {
    const { metrics } = this.#context;
    const { slotsUsed } = this.#attempts;
    metrics.gauge('carillon_slots', slotsUsed, { state: 'used' });
    metrics.gauge('carillon_slots', this.#options.slots - slotsUsed, { state: 'free' });
    metrics.gauge('carillon_outbox_entries', this.#outbox.size);
  }
}
