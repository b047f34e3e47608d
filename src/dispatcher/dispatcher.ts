/**
 * Who does it now. The dispatcher moves what the state has decided to the nodes, and back:
 *
 *   assigned ──► execute ──► node          hello, heartbeat ──► sessions, liveness
 *   finished ◄── finish  ◄── node          (silent for L + margin ──► close-session ──► lost)
 *        └────► acknowledge ──► node
 *
 * It is a part of the leader (`scheduler/leader/scheduler-actor.ts`), reads the leader's picture and proposes through it. What to start
 * and when is the scheduler's business, doing it the executors'. What nodes may not have heard is said again by each review.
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
  /** May get lost. `onUnheard` as in `Transport`. */
  readonly toNode: (node: string, message: ToNode, onUnheard?: () => void) => void;
  readonly toAllNodes: (message: ToNode) => void;
  /** nodeIds of the cluster's servers, which are members for as long; null while a change of them is not committed. */
  readonly servers: () => readonly string[] | null;
  /** nodeIds of those that vote. */
  readonly voters: () => readonly string[];
  readonly leaseMs: number;
  readonly marginMs: number;
}

const BEAT_MS = 500;
/** A tick of raft wakes this thread about then, and the beat comes with it. */
const BEAT_LOOSE_MS = 60;
/** A new leader calls with each of so many beats, later with every other: who has not heard it does nothing meanwhile. */
const CALLING_BEATS = 4;
/** After a session was opened or closed; once for all that change together. */
const REVIEW_MS = 20;
/** What a node may not have heard is said again after one, two, four … of these. */
const REPEAT_MS = 5_000;
/** Successes whose children are still to start. With more of them results wait here, and then at their nodes. */
const TRIGGERS_LEFT_MAX = 100;
/** Results give way to a crowd that falls due for so long at most, and look again so soon. */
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
  /** Since when results give way to what is due, monotonic; null: they do not. */
  #heldSinceMs: number | null = null;
  #isHolding = false;
  /** Not before the picture is complete. */
  #mayReview = false;
  /** Since this server leads. */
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
        // Not acknowledged, so the node sends it again.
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

  /** Who falls silent says nothing, so all are looked at from time to time. */
  #seeAll(): void {
    const news = this.#leader.picture.roster.rows.filter(({ node }) => this.#isNews(node));
    if (news.length > 0) this.#leader.fillSlots();
  }

  /** Tells the picture whether a node takes work now. True: that has changed. */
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
    // What gets a slot now shares the batch in the log of the finish that has freed it.
    if (this.#hasFreedSlots) this.#leader.fillSlots();
    this.#hasFreedSlots = false;
    if (triggersLeft(this.#options.state) >= TRIGGERS_LEFT_MAX || this.#holdsResults()) return;
    for (const finishes of this.#finishes.toPropose()) {
      this.#leader.propose({ type: 'finish', nowMs: this.#leader.nowMs, finishes }, (outcome) => {
        if (!isAppended(outcome)) this.#finishes.notAppended(finishes);
      });
    }
  }

  /** Whether more is due than the leader has planned yet, and has slots: then jobs begin first. */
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

  /** What surely has not started there may start elsewhere. */
  #takeBack(node: string, executions: readonly string[]): void {
    this.#sessions.unheard(node);
    this.#see(node);
    for (const execution of this.#orders.unheard(executions)) this.#refuse(execution);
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
    // A confirmation counts for the margin: the next one must come before, or heartbeats go unanswered.
    this.#leader.after(Math.min(BEAT_MS, this.#options.marginMs / 2), () => this.#beat(), BEAT_LOOSE_MS);
  }

  #noteShortage(): void {
    const { shortage: noted = null } = this.#options.state.meta;
    this.#shortages.report(noted);
    const news = this.#shortages.news(noted);
    if (news === undefined) return;
    this.#leader.propose({ type: 'note-shortage', nowMs: this.#leader.nowMs, shortage: news });
  }

  #confirmed(askedMs: number, outcome: AskOutcome<RaftAnswer>): void {
    const { node } = this.#options;
    const isSure = outcome.type === 'answer' && outcome.answer.type === 'read' && outcome.answer.leader === node;
    if (!isSure) return;
    const isNews = !this.#confirmedLead.mayGrant;
    this.#confirmedLead.confirm(askedMs);
    if (isNews) this.#callNodes();
  }

  /** A leader that was replaced may not know it for a while: only one that a majority has confirmed lately calls the nodes. */
  #callNodes(): void {
    const { node, toAllNodes } = this.#options;
    toAllNodes({ type: 'beacon', leader: node, term: this.#leader.term });
  }

  /** A full disk ends its server, so one with room leads instead. Where that fails the next review tries again. */
  #spareLeader(): void {
    const { node, log } = this.#options;
    const heir = this.#shortages.heirOf(node);
    if (heir === undefined) return;
    log.warn('the disk of this server is nearly full: it hands its leadership to one that has room', {
      peer: this.#sessions.row(heir)?.name ?? heir,
    });
    this.#leader.askRaft({ type: 'transfer', to: heir }, READ_INDEX_MS, () => {});
  }

  #reviewSoon(): void {
    if (!this.#mayReview) return;
    this.#mayReview = false;
    this.#leader.after(REVIEW_MS, () => this.review(false));
  }

  /** Looks at all nodes and all that is open on them: gives up who is silent, and says again what may have got lost. */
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

  /** Says again what each node may not have heard, and gives up what died with a session. */
  #repeatOpen(isFirst: boolean): void {
    const { state, toNode } = this.#options;
    const { picture, nowMs } = this.#leader;
    const present = openNames(picture.roster.rows);
    const reconcile = new Map<string, { execution: string; session: number }[]>();
    for (const [execution, row] of picture.open) {
      const node = picture.roster.row(row.node);
      const abandoned = abandonedFinish(state, { execution, session: row.session, node, present }, nowMs);
      const rows = rowsOf(state, execution);
      if (this.#orders.isUnheard(execution)) this.#refuse(execution);
      else if (abandoned !== null) this.#finishes.take(null, abandoned);
      else if (node?.isOpen !== true) continue;
      else if (rows !== undefined && (rows.run.isStopped === true || this.#leader.isBlackout(rows.job.uid)))
        this.#outgoing.cancel(row.node, execution);
      else if (node.session !== row.session) add(reconcile, row.node, { execution, session: row.session });
      else if (!isFirst && !isTimeToRepeat(nowMs - row.assignedMs)) continue;
      // The order of a deleted job is not sent again: the node says whether it ever came.
      else if (rows === undefined) add(reconcile, row.node, { execution, session: row.session });
      else this.#outgoing.execute(row.node, execution);
    }
    for (const [node, executions] of reconcile) {
      for (const part of chunks(executions, EXECUTES_PER_MESSAGE))
        toNode(node, { type: 'reconcile', executions: part });
    }
  }
}

/** At ages of one, two, four … sweeps: a long run is not spoken of every few seconds. */
function isTimeToRepeat(ageMs: number): boolean {
  const sweeps = Math.floor(ageMs / REPEAT_MS);
  return sweeps >= 1 && ((sweeps & (sweeps - 1)) === 0 || sweeps % 32 === 0);
}
