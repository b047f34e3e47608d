/**
 * The dispatcher sends committed assignments to the nodes and proposes their results:
 *
 *   assigned ──► execute ──► node          hello, heartbeat ──► sessions, liveness
 *   finished ◄── finish  ◄── node          (silent for lease + margin ──► close-session ──► lost)
 *        └────► acknowledge ──► node
 *
 * It runs inside the leader's scheduler actor (`scheduler-actor.ts`), reads the leader's cache and proposes through the
 * leader. The scheduler decides what starts and when; the executors run it. Messages can be lost, so a periodic review
 * resends them.
 */
import type { AskOutcome } from '../actors/actor.ts';
import type { Log } from '../base/telemetry.ts';
import type { Clock } from '../base/time.ts';
import type { FromNode, ToNode } from '../executors/protocol.ts';
import { refusedFinish } from '../executors/results/finishes.ts';
import type { RaftAnswer } from '../raft/raft-protocol.ts';
import { isAppended } from '../scheduler/leader/calls.ts';
import type { ClusterTime } from '../scheduler/leader/cluster-time.ts';
import type { Dispatching, Leader } from '../scheduler/leader/leader.ts';
import { triggersLeft } from '../scheduler/state/children-left.ts';
import type { StateEvent } from '../scheduler/state/event.ts';
import type { State } from '../scheduler/state/state.ts';
import { READ_INDEX_MS } from '../scheduler/storage/state-actor.ts';
import { abandonedFinish } from './abandoned.ts';
import { add, chunks, EXECUTES_PER_MESSAGE, TakenFinishes } from './batches.ts';
import { ConfirmedLead } from './confirmed-lead.ts';
import { Orders, Outgoing, rowsOf } from './orders.ts';
import { raiseLevel } from './raise-level.ts';
import { openNames, Sessions } from './sessions.ts';
import { Shortages } from './shortages.ts';

export interface DispatcherOptions {
  readonly node: string;
  readonly state: State;
  readonly time: ClusterTime;
  readonly clock: Clock;
  readonly log: Log;
  readonly leader: Leader;
  /** Best-effort delivery. For `onUnheard`, see `Transport`. */
  readonly toNode: (node: string, message: ToNode, onUnheard?: () => void) => void;
  readonly toAllNodes: (message: ToNode) => void;
  /** Returns the server ids, or null while a membership change is uncommitted. */
  readonly servers: () => readonly string[] | null;
  readonly voters: () => readonly string[];
  readonly leaseMs: number;
  readonly marginMs: number;
}

const BEAT_MS = 500;
/** Timer slack that lets the beat share a wakeup with a Raft tick. */
const BEAT_LOOSE_MS = 60;
/** Nodes are idle until a new leader's beacon arrives, so it is sent on this many beats, then on every other one. */
const CALLING_BEATS = 4;
/** Delay of the review after a session opens or closes, so that simultaneous changes share one. */
const REVIEW_MS = 20;
/** Base interval of the exponential backoff for resending orders. */
const REPEAT_MS = 5_000;
/** Backpressure: with this many child triggers pending, results wait here and then on their nodes. */
const TRIGGERS_LEFT_MAX = 100;
/** How long results may be deferred in favour of a burst of due jobs, and how often that is rechecked. */
const RESULTS_HELD_MS = 1_000;
const RESULTS_AGAIN_MS = 10;

export class Dispatcher implements Dispatching<FromNode> {
  readonly #options: DispatcherOptions;
  readonly #leader: Leader;
  readonly #sessions: Sessions;
  readonly #shortages: Shortages;
  readonly #confirmedLead: ConfirmedLead;
  readonly #orders = new Orders();
  readonly #outgoing: Outgoing;
  readonly #finishes = new TakenFinishes();
  #isFlushing = false;
  #hasFreedSlots = false;
  /** Monotonic time since which results have been deferred, or null if they are not. */
  #heldSinceMs: number | null = null;
  #isHolding = false;
  /** False until the leader's cache is loaded, and while a review is scheduled. */
  #mayReview = false;
  /** Beats since this server became the leader. */
  #beats = 0;

  constructor(options: DispatcherOptions) {
    this.#options = options;
    this.#leader = options.leader;
    const { clock, log, leaseMs, marginMs } = options;
    this.#confirmedLead = new ConfirmedLead(clock, marginMs);
    this.#outgoing = new Outgoing({ ...options, orders: this.#orders });
    this.#sessions = new Sessions({
      ...options,
      downMs: leaseMs + marginMs,
      isServer: (node) => options.servers()?.includes(node) ?? true,
      mayGrant: () => this.#confirmedLead.mayGrant,
      keptMs: () => this.#confirmedLead.keptMs(leaseMs + marginMs),
      propose: (command) => this.#leader.propose(command),
    });
    const nameOf = (node: string) => this.#sessions.row(node)?.name;
    this.#shortages = new Shortages({ clock, log, voters: options.voters, nameOf });
  }

  awake(): void {
    if (this.#sessions.awake()) this.#options.time.stoodStill();
  }

  restart(isLeading: boolean): void {
    this.#orders.clear();
    this.#outgoing.clear();
    this.#finishes.clear();
    this.#sessions.restart();
    this.#shortages.restart();
    this.#options.time.restart();
    this.#isFlushing = false;
    this.#heldSinceMs = null;
    this.#isHolding = false;
    this.#mayReview = false;
    if (!isLeading) return;
    this.#confirmedLead.begin();
    this.#beats = 0;
    this.#beat();
  }

  get isLeftToNext(): boolean {
    return this.#sessions.isStopping && this.#leader.picture.roster.isDeserted;
  }

  hear(event: StateEvent): void {
    switch (event.type) {
      case 'assigned':
        if (event.term === this.#leader.term) this.#orders.assigned(event.execution);
        this.#outgoing.execute(event.node, event.execution);
        return this.#flushSoon();
      case 'stopped':
        this.#outgoing.cancel(event.node, event.execution);
        return this.#flushSoon();
      case 'finished':
      case 'late-finish': {
        this.#orders.ended(event.execution);
        const node = this.#finishes.applied(event.execution);
        if (node === null) return;
        this.#outgoing.acknowledge(node, event.execution);
        return this.#flushSoon();
      }
      case 'finish-deferred':
        // Send no acknowledgement, so that the node resends the finish.
        return void this.#finishes.applied(event.execution);
      case 'children-started':
        return this.#flushSoon();
      case 'session-opened':
        this.#sessions.opened(event);
        raiseLevel(this.#options, this.#sessions, this.#leader);
        this.#see(event.node);
        return this.#reviewSoon();
      case 'session-closed':
        this.#sessions.closed(event);
        this.#see(event.node);
        return this.#reviewSoon();
      case 'node-changed':
        return this.#see(event.node);
      case 'node-forgotten':
        return this.#sessions.forgotten(event);
      default:
        return;
    }
  }

  take(message: FromNode): void {
    const { node } = message;
    switch (message.type) {
      case 'hello':
      case 'heartbeat':
        this.#options.time.heard(node, message.wallMs);
        this.#shortages.hear(node, message.shortage);
        if (message.type === 'hello') this.#sessions.hello(message);
        else {
          this.#sessions.heartbeat(message);
          if (message.held !== undefined) this.#leader.picture.roster.hearHeld(node, message.boot, message.held);
        }
        return this.#see(node);
      case 'leave':
        this.#sessions.leave(message);
        return this.#see(node);
      case 'finish':
        this.#sessions.heard(node);
        for (const finish of message.finishes) {
          this.#finishes.take(node, finish);
          this.#leader.picture.roster.closed(node, finish.execution);
        }
        this.#hasFreedSlots = true;
        return this.#flushSoon();
    }
  }

  #see(node: string): void {
    if (this.#isNews(node)) this.#leader.lookSoon();
  }

  /** Polls the liveness of all nodes, since a node that goes silent triggers no event. */
  #seeAll(): void {
    const changed = this.#leader.picture.roster.rows.filter(({ node }) => this.#isNews(node));
    if (changed.length > 0) this.#leader.fillSlots();
  }

  /** Updates a node's liveness in the leader's cache. Returns true if it changed. */
  #isNews(node: string): boolean {
    const row = this.#sessions.row(node);
    if (row === undefined) return false;
    const more = { isAwaited: this.#sessions.isAwaited(row), isFull: this.#sessions.isFull(row) };
    return this.#leader.picture.roster.setLive(node, this.#sessions.isLive(row), more);
  }

  #flushSoon(): void {
    if (this.#isFlushing) return;
    this.#isFlushing = true;
    this.#leader.inTurn(() => this.#flush())();
  }

  #flush(): void {
    this.#isFlushing = false;
    this.#outgoing.send((node, executions) => this.#leader.inTurn(() => this.#takeBack(node, executions)));
    // Refill freed slots now, so that the new assignments share a log batch with the finishes that freed them.
    if (this.#hasFreedSlots) this.#leader.fillSlots();
    this.#hasFreedSlots = false;
    if (triggersLeft(this.#options.state) >= TRIGGERS_LEFT_MAX || this.#holdsResults()) return;
    for (const finishes of this.#finishes.toPropose()) {
      this.#leader.propose({ type: 'finish', nowMs: this.#leader.nowMs, finishes }, (outcome) => {
        if (!isAppended(outcome)) this.#finishes.notAppended(finishes);
      });
    }
  }

  /** Whether to defer results because due jobs with free slots are still unplanned. Starting those takes precedence. */
  #holdsResults(): boolean {
    const { picture, nowMs } = this.#leader;
    const monotonicMs = this.#options.clock.monotonic();
    const isCrowded = picture.due.nextMs <= nowMs && picture.roster.freeSlots > 0;
    this.#heldSinceMs = isCrowded ? (this.#heldSinceMs ?? monotonicMs) : null;
    if (this.#heldSinceMs === null || monotonicMs - this.#heldSinceMs >= RESULTS_HELD_MS) return false;
    if (!this.#isHolding) {
      this.#isHolding = true;
      this.#leader.after(RESULTS_AGAIN_MS, () => {
        this.#isHolding = false;
        this.#flushSoon();
      });
    }
    return true;
  }

  /** Handles an order that reached no subscriber: executions that certainly did not start can be reassigned. */
  #takeBack(node: string, executions: readonly string[]): void {
    this.#sessions.unreachable(node);
    this.#see(node);
    for (const execution of this.#orders.undelivered(executions)) this.#refuse(execution);
    this.#flushSoon();
  }

  #refuse(execution: string): void {
    this.#finishes.take(null, refusedFinish(execution, 'node-gone', this.#leader.nowMs));
  }

  #beat(): void {
    const askedMs = this.#options.clock.monotonic();
    const isConfirmed = this.#confirmedLead.mayGrant;
    this.#leader.askRaft(isConfirmed ? { type: 'read', isPatient: true } : { type: 'read' }, READ_INDEX_MS, (outcome) =>
      this.#confirmed(askedMs, outcome),
    );
    this.#beats += 1;
    if (isConfirmed && (this.#beats <= CALLING_BEATS || this.#beats % 2 === 0)) this.#callNodes();
    this.#options.time.report();
    this.#noteShortage();
    this.#seeAll();
    // A confirmation is valid for the margin. The next must arrive before then, or heartbeats go unanswered.
    this.#leader.after(Math.min(BEAT_MS, this.#options.marginMs / 2), () => this.#beat(), BEAT_LOOSE_MS);
  }

  #noteShortage(): void {
    const { shortage: noted = null } = this.#options.state.meta;
    this.#shortages.report(noted);
    const changed = this.#shortages.update(noted);
    if (changed === undefined) return;
    this.#leader.propose({ type: 'note-shortage', nowMs: this.#leader.nowMs, shortage: changed });
  }

  #confirmed(askedMs: number, outcome: AskOutcome<RaftAnswer>): void {
    const { node } = this.#options;
    const isSure = outcome.type === 'answer' && outcome.answer.type === 'read' && outcome.answer.leader === node;
    if (!isSure) return;
    const isNews = !this.#confirmedLead.mayGrant;
    this.#confirmedLead.confirm(askedMs);
    if (isNews) this.#callNodes();
  }

  /** Broadcasts the beacon. Requires a recent quorum confirmation, since a deposed leader may not know it yet. */
  #callNodes(): void {
    const { node, toAllNodes } = this.#options;
    toAllNodes({ type: 'beacon', leader: node, term: this.#leader.term });
  }

  /** Transfers leadership if this server's disk is nearly full. If that fails, the next review tries again. */
  #spareLeader(): void {
    const { node, log } = this.#options;
    const heir = this.#shortages.successorOf(node);
    if (heir === undefined) return;
    log.warn('disk nearly full: transferring leadership to a server with free space', {
      peer: this.#sessions.row(heir)?.name ?? heir,
    });
    this.#leader.askRaft({ type: 'transfer', to: heir }, READ_INDEX_MS, () => {});
  }

  #reviewSoon(): void {
    if (!this.#mayReview) return;
    this.#mayReview = false;
    this.#leader.after(REVIEW_MS, () => this.review(false));
  }

  /** The periodic check: closes the sessions of silent nodes and resends messages that may have been lost. */
  review(isFirst: boolean): void {
    const { roster, open } = this.#leader.picture;
    this.#mayReview = true;
    raiseLevel(this.#options, this.#sessions, this.#leader);
    this.#spareLeader();
    const nodes = roster.rows;
    this.#sessions.closeSilent(nodes);
    this.#sessions.forgetGone(nodes, new Set([...open.values()].map(({ node }) => node)));
    this.#orders.keep(open);
    this.#repeatOpen(isFirst);
    this.#seeAll();
    this.#flushSoon();
  }

  /** Resends orders for active executions, and finishes those that were abandoned with a session. */
  #repeatOpen(isFirst: boolean): void {
    const { state, toNode } = this.#options;
    const { picture, nowMs } = this.#leader;
    const present = openNames(picture.roster.rows);
    const reconcile = new Map<string, { execution: string; session: number }[]>();
    for (const [execution, row] of picture.open) {
      const node = picture.roster.row(row.node);
      const abandoned = abandonedFinish(state, { execution, session: row.session, node, present }, nowMs);
      const rows = rowsOf(state, execution);
      if (this.#orders.isUndelivered(execution)) this.#refuse(execution);
      else if (abandoned !== null) this.#finishes.take(null, abandoned);
      else if (node?.isOpen !== true) continue;
      else if (rows !== undefined && (rows.run.isStopped === true || this.#leader.isBlackout(rows.job.uid)))
        this.#outgoing.cancel(row.node, execution);
      else if (node.session !== row.session) add(reconcile, row.node, { execution, session: row.session });
      else if (!isFirst && !isTimeToRepeat(nowMs - row.assignedMs)) continue;
      // The job was deleted, so do not resend the order; ask the node whether it ever arrived.
      else if (rows === undefined) add(reconcile, row.node, { execution, session: row.session });
      else this.#outgoing.execute(row.node, execution);
    }
    for (const [node, executions] of reconcile) {
      for (const part of chunks(executions, EXECUTES_PER_MESSAGE))
        toNode(node, { type: 'reconcile', executions: part });
    }
  }
}

/** True after 1, 2, 4 … 32 intervals and every 32 from then on, so that long runs cause little traffic. */
function isTimeToRepeat(ageMs: number): boolean {
  const sweeps = Math.floor(ageMs / REPEAT_MS);
  return sweeps >= 1 && ((sweeps & (sweeps - 1)) === 0 || sweeps % 32 === 0);
}
