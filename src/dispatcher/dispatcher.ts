/**
 * The dispatcher sends each committed assignment to its node as an `execute` message (an "order"), and proposes the
 * result that the node reports (a "finish") to the Raft log:
 *
 *   assigned ──► execute ──► node          hello, heartbeat ──► sessions, liveness
 *   finished ◄── finish  ◄── node          (silent for lease + margin ──► close-session ──► lost)
 *        └────► acknowledge ──► node
 *
 * It runs inside the leader's scheduler actor (`scheduler-actor.ts`), which decides what starts and when. Messages can
 * be lost, so a periodic review resends them. A faster timer, the "beat", confirms leadership with a quorum and
 * broadcasts the beacon, which tells the nodes who the leader is.
 */

import type { AskOutcome } from '../actors/actor.ts';
import type { Clock } from '../base/clock.ts';
import type { Log } from '../base/telemetry.ts';
import type { FromNode, ToNode } from '../executors/protocol.ts';
import { refusedFinish } from '../executors/results/finishes.ts';
import type { Finish } from '../jobs/execution.ts';
import { parseUid } from '../jobs/ids.ts';
import { unpackFinish } from '../jobs/packed-finish.ts';
import type { RaftAnswer } from '../raft/model/raft-protocol.ts';
import type { ClusterTime } from '../scheduler/leader/cluster-time.ts';
import type { Dispatching, Leader } from '../scheduler/leader/leader.ts';
import { isAppended } from '../scheduler/leader/proposals.ts';
import { idIndex } from '../scheduler/state/cluster/id-index.ts';
import { jobRow } from '../scheduler/state/core/apply-context.ts';
import type { State } from '../scheduler/state/core/state.ts';
import { recordsActivity } from '../scheduler/state/model/activity-rows.ts';
import type { StateEvent } from '../scheduler/state/model/event.ts';
import type { WriteCall } from '../scheduler/state/model/intent.ts';
import type { NodeRow } from '../scheduler/state/model/rows.ts';
import { runLacking } from '../scheduler/state/runs/stored-results.ts';
import { READ_INDEX_MS } from '../scheduler/storage/state-actor.ts';
import { add, chunks, EXECUTES_PER_MESSAGE, PendingFinishes } from './batches.ts';
import { BurstResults } from './burst-results.ts';
import { DiskShortages } from './disk-shortages.ts';
import { LeaderLease } from './failure-detector.ts';
import { abandonedFinish, Orders, rowsOf } from './orders.ts';
import { Outgoing } from './outgoing.ts';
import { raiseLevel } from './raise-level.ts';
import { ResultAdmission } from './result-admission.ts';
import { openNames, Sessions } from './sessions.ts';

export interface DispatcherOptions {
  readonly node: string;
  readonly state: State;
  readonly time: ClusterTime;
  readonly clock: Clock;
  readonly log: Log;
  readonly leader: Leader;
  /** Best-effort delivery. `onUnheard` is called if the transport reports that the message had no subscriber. */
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
const INITIAL_BEACONS = 4;
/** Delay of the review after a session opens or closes, so that simultaneous changes share one. */
const REVIEW_MS = 20;
/** With more nodes, only the periodic review examines all of them. */
const SMALL_CLUSTER_NODES = 300;
const LARGE_REVIEW_MS = 250;
/** Base interval of the exponential backoff for resending orders. */
const REPEAT_MS = 5_000;
/** The slots of so many results are filled by an entry before theirs, so that nodes work while the results are applied. */
const MANY_FINISHES = 8;

export class Dispatcher implements Dispatching<FromNode> {
  readonly #options: DispatcherOptions;
  readonly #leader: Leader;
  readonly #sessions: Sessions;
  readonly #shortages: DiskShortages;
  readonly #admission: ResultAdmission;
  readonly #lease: LeaderLease;
  readonly #orders = new Orders();
  readonly #outgoing: Outgoing;
  readonly #finishes = new PendingFinishes();
  #isFlushing = false;
  #results: BurstResults;
  /** False until the leader's cache is loaded, and while a review is scheduled. */
  #mayReview = false;
  #beats = 0;
  #hasPolledAll = false;

  constructor(options: DispatcherOptions) {
    this.#options = options;
    this.#leader = options.leader;
    const { clock, log, leaseMs, marginMs } = options;
    this.#results = this.#newResults();
    this.#lease = new LeaderLease(clock, marginMs);
    this.#outgoing = new Outgoing({ ...options, orders: this.#orders, quarantine: options.leader.quarantine });
    this.#sessions = new Sessions({
      ...options,
      downMs: leaseMs + marginMs,
      isServer: (node) => options.servers()?.includes(node) ?? true,
      mayGrant: () => this.#lease.mayGrant,
      keptMs: () => this.#lease.keptMs(leaseMs + marginMs),
      propose: (command) => this.#leader.propose(command),
    });
    const nameOf = (node: string) => this.#sessions.row(node)?.name;
    this.#shortages = new DiskShortages({ clock, log, voters: options.voters, nameOf });
    this.#admission = new ResultAdmission(options.state, this.#shortages);
  }

  #newResults(): BurstResults {
    return new BurstResults({ ...this.#options, finishes: this.#finishes, flushSoon: () => this.#flushSoon() });
  }

  awake(): void {
    if (this.#sessions.awake()) this.#options.time.onStall();
  }

  restart(isLeading: boolean): void {
    this.#orders.clear();
    this.#outgoing.clear();
    this.#finishes.clear();
    this.#sessions.restart();
    this.#shortages.restart();
    this.#options.time.restart();
    this.#isFlushing = false;
    this.#results = this.#newResults();
    this.#mayReview = false;
    if (!isLeading) return;
    this.#lease.begin();
    this.#beats = 0;
    this.#hasPolledAll = false;
    this.#beat();
  }

  get isLeftToNext(): boolean {
    return this.#sessions.isStopping && this.#leader.cache.roster.hasNoLiveNode;
  }

  /** A cancellation must not overtake results that have arrived, or it would report finished runs as cancelled. */
  beforeWrite({ intent }: WriteCall): void {
    if (intent.type !== 'stop-run' && !(intent.type === 'act-on-runs' && intent.action === 'cancel')) return;
    this.#finishes.releaseHeld();
    this.#finishes.drain((finishes) => this.#proposeFinishes(finishes));
  }

  unlogged(): Readonly<Record<string, number>> | undefined {
    const [{ state }, { byJob }] = [this.#options, this.#finishes];
    if (byJob.size === 0) return undefined;
    const ofQueues = [...byJob].filter(([uid]) => {
      const row = jobRow(state, uid);
      return row !== undefined && recordsActivity(row.job);
    });
    return ofQueues.length === 0 ? undefined : Object.fromEntries(ofQueues);
  }

  onEvent(event: StateEvent): void {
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
      case 'session-opened':
        this.#sessions.opened(event);
        raiseLevel(this.#options, this.#sessions, this.#leader);
        this.#refreshNode(event.node);
        return this.#reviewSoon();
      case 'session-closed':
        this.#sessions.closed(event);
        this.#refreshNode(event.node);
        return this.#reviewSoon();
      case 'node-changed':
        return this.#refreshNode(event.node);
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
        this.#options.time.heard(node, message.wallMs, message.pendingJumpMs);
        this.#shortages.record(node, message.shortage, message.spareBytes, message.headroomBytes);
        if (message.type === 'hello') this.#sessions.hello(message);
        else {
          this.#sessions.heartbeat(message);
          if (message.keptJobs !== undefined) this.#reportDeleted(node, message.keptJobs);
          this.#leader.cache.roster.boundOrphans(node, message.boot, message.held);
        }
        return this.#refreshNode(node);
      case 'leases':
        return this.#refreshNodes(this.#sessions.renewLeases(message, this.#leader.cache.roster));
      case 'leave':
        this.#sessions.leave(message);
        return this.#refreshNode(node);
      case 'result-part':
        if (
          runLacking(this.#options.state, message.part)?.attempt?.node === node &&
          this.#admission.admitPart(message.part)
        )
          this.#leader.propose({ type: 'stage-result', nowMs: this.#leader.nowMs, ...message.part });
        return;
      case 'packed-finish':
      case 'finish':
        this.#sessions.heard(node);
        this.#results.take(node, this.#admission.admitFinishes(message.finishes.map(unpackFinish)));
        return this.#flushSoon();
    }
  }

  /** A job may also be absent because this leader has yet to apply or restore it. */
  #reportDeleted(node: string, keptJobs: readonly string[]): void {
    const { state, toNode } = this.#options;
    if (state.meta.restoring) return;
    const isPast = (uid: string): boolean => (parseUid(uid)?.index ?? Number.POSITIVE_INFINITY) <= idIndex(state.meta);
    const uids = keptJobs.filter((uid) => isPast(uid) && jobRow(state, uid) === undefined);
    if (uids.length > 0) toNode(node, { type: 'jobs-deleted', uids });
  }

  #refreshNode(node: string): void {
    const row = this.#sessions.row(node);
    if (row !== undefined && this.#updateLiveness(row)) this.#leader.pollSoon();
  }

  /** A node that goes silent triggers no event. In a large cluster all nodes are polled only once, when none is awaited any more. */
  #pollLiveness(): void {
    const { roster } = this.#leader.cache;
    const silenced = this.#sessions.takeSilenced().flatMap((node) => roster.row(node) ?? []);
    if (this.#sessions.awaitsNodes && this.#isLarge) return this.#refreshNodes(silenced);
    this.#refreshNodes(this.#isLarge && this.#hasPolledAll ? silenced : roster.rows);
    this.#hasPolledAll = this.#leader.cache.isLoaded && !this.#sessions.awaitsNodes;
  }

  get #isLarge(): boolean {
    return this.#leader.cache.roster.size > SMALL_CLUSTER_NODES;
  }

  #refreshNodes(rows: readonly NodeRow[]): void {
    const changed = rows.filter((row) => row.isOpen && this.#updateLiveness(row));
    if (changed.length > 0) this.#leader.fillSlots();
  }

  /** Returns true if the node's liveness in the leader's cache changed. */
  #updateLiveness(row: NodeRow): boolean {
    const more = { isAwaited: this.#sessions.isAwaited(row), isFull: this.#sessions.isFull(row) };
    const isLive = this.#sessions.isLive(row);
    const hasChanged = this.#leader.cache.roster.setLive(row.node, isLive, more);
    // A stopping node waits only seconds for acknowledgements, and a dead one cannot resend to the next leader.
    if (hasChanged && !isLive && row.via === undefined) this.#finishes.releaseHeld();
    return hasChanged;
  }

  #flushSoon(): void {
    if (this.#isFlushing) return;
    this.#isFlushing = true;
    this.#leader.bindToActor(() => this.#flush())();
  }

  #flush(): void {
    this.#isFlushing = false;
    this.#outgoing.send((node, executions) =>
      this.#leader.bindToActor(() => this.#handleUndelivered(node, executions)),
    );
    // Fill freed slots now, so that the new assignments share a log batch with the finishes that freed them.
    const hasFreedSlots = this.#results.takeFreedSlots();
    const { waiting, held } = this.#finishes;
    const fillsFirst = waiting + held >= MANY_FINISHES || this.#leader.cache.due.nextMs <= this.#leader.nowMs;
    if (hasFreedSlots && fillsFirst) this.#leader.fillSlots();
    this.#results.drain((finishes) => this.#proposeFinishes(finishes));
    if (hasFreedSlots && !fillsFirst) this.#leader.fillSlots();
  }

  #proposeFinishes(finishes: readonly Finish[]): void {
    const offers = this.#leader.refill(finishes);
    this.#leader.propose({ type: 'finish', nowMs: this.#leader.nowMs, finishes, offers, isPacked: true }, (outcome) => {
      if (isAppended(outcome)) return;
      this.#finishes.notAppended(finishes);
      this.#leader.cache.releaseOffers(offers);
    });
  }

  /** Handles an order that reached no subscriber: attempts that certainly did not start can be reassigned. */
  #handleUndelivered(node: string, executions: readonly string[]): void {
    this.#sessions.unreachable(node);
    this.#refreshNode(node);
    for (const execution of this.#orders.undelivered(executions)) this.#refuse(execution);
    this.#flushSoon();
  }

  #refuse(execution: string): void {
    this.#finishes.take(null, refusedFinish(execution, 'node-gone', this.#leader.nowMs));
  }

  #beat(): void {
    const askedMs = this.#options.clock.monotonic();
    const isConfirmed = this.#lease.mayGrant;
    this.#leader.askRaft(isConfirmed ? { type: 'read', isPatient: true } : { type: 'read' }, READ_INDEX_MS, (outcome) =>
      this.#onReadIndex(askedMs, outcome),
    );
    this.#beats += 1;
    if (this.#outgoing.beat()) this.#flushSoon();
    if (isConfirmed && (this.#beats <= INITIAL_BEACONS || this.#beats % 2 === 0)) this.#sendBeacon();
    this.#options.time.report(this.#options.state.meta.loggedMs);
    this.#recordShortage();
    this.#recordPayloadShortage();
    this.#pollLiveness();
    // A quorum's confirmation is valid for `marginMs`. The next must arrive by then, or heartbeats go unanswered.
    this.#leader.after(Math.min(BEAT_MS, this.#options.marginMs / 2), () => this.#beat(), BEAT_LOOSE_MS);
  }

  #recordShortage(): void {
    const { shortage: noted = null } = this.#options.state.meta;
    this.#shortages.report(noted);
    const changed = this.#shortages.update(noted);
    if (changed === undefined) return;
    this.#leader.propose({ type: 'note-shortage', nowMs: this.#leader.nowMs, shortage: changed });
  }

  #recordPayloadShortage(): void {
    const { pinnedPayloadBytes = 0, payloadShortage = [] } = this.#options.state.meta;
    const servers = this.#shortages.updateForPayloads(pinnedPayloadBytes, payloadShortage);
    if (servers === undefined) return;
    this.#leader.propose({ type: 'note-payload-shortage', nowMs: this.#leader.nowMs, servers });
  }

  #onReadIndex(askedMs: number, outcome: AskOutcome<RaftAnswer>): void {
    const { node } = this.#options;
    const isStillLeader = outcome.type === 'answer' && outcome.answer.type === 'read' && outcome.answer.leader === node;
    if (!isStillLeader) return;
    const wasUnconfirmed = !this.#lease.mayGrant;
    this.#lease.confirm(askedMs);
    if (wasUnconfirmed) this.#sendBeacon();
  }

  /** Broadcasts the beacon. Requires a recent quorum confirmation, since a deposed leader may not know it yet. */
  #sendBeacon(): void {
    const { node, toAllNodes } = this.#options;
    toAllNodes({ type: 'beacon', leader: node, term: this.#leader.term });
  }

  /** Transfers leadership if this server's disk is nearly full. If that fails, the next review tries again. */
  #transferIfDiskFull(): void {
    const { node, log } = this.#options;
    const successor = this.#shortages.successorOf(node);
    if (successor === undefined) return;
    log.warn('disk nearly full: transferring leadership to a server with free space', {
      peer: this.#sessions.row(successor)?.name ?? successor,
    });
    this.#leader.askRaft({ type: 'transfer', to: successor }, READ_INDEX_MS, () => {});
  }

  #reviewSoon(): void {
    if (!this.#mayReview) return;
    this.#mayReview = false;
    if (!this.#isLarge) return void this.#leader.after(REVIEW_MS, () => this.review(false));
    this.#leader.after(LARGE_REVIEW_MS, () => {
      this.#mayReview = true;
      this.#repeatOpen(() => false);
      this.#flushSoon();
    });
  }

  /** The periodic check: closes the sessions of silent nodes and resends messages that may have been lost. */
  review(isFirst: boolean): void {
    const { roster, open } = this.#leader.cache;
    this.#mayReview = true;
    raiseLevel(this.#options, this.#sessions, this.#leader);
    this.#transferIfDiskFull();
    const nodes = roster.rows;
    const busy = new Set([...open.values()].map(({ node }) => node));
    this.#sessions.closeSilent(nodes, busy);
    this.#sessions.prune((node) => roster.row(node) !== undefined);
    this.#sessions.forgetGone(nodes, busy);
    this.#orders.keep(open);
    this.#admission.forget();
    this.#repeatOpen((ageMs) => isFirst || isTimeToRepeat(ageMs));
    if (isFirst) this.#refreshNodes(nodes);
    else this.#pollLiveness();
    this.#flushSoon();
  }

  /** Resends the orders of active attempts, and ends the attempts whose node's session has closed. */
  #repeatOpen(isDue: (ageMs: number) => boolean): void {
    const { state, toNode } = this.#options;
    const { cache, nowMs } = this.#leader;
    const present = openNames(() => cache.roster.rows);
    const reconcile = new Map<string, { execution: string; session: number }[]>();
    for (const [execution, row] of cache.open) {
      if (this.#finishes.has(execution)) continue;
      const node = cache.roster.row(row.node);
      const abandoned = abandonedFinish(state, { execution, session: row.session, node, present }, nowMs);
      const rows = rowsOf(state, execution);
      if (this.#orders.isUndelivered(execution)) this.#refuse(execution);
      else if (abandoned !== null) this.#finishes.take(null, abandoned);
      else if (node?.isOpen !== true) continue;
      else if (rows !== undefined && (rows.run.isStopped === true || this.#leader.isBlackout(rows.job.uid)))
        this.#outgoing.cancel(row.node, execution);
      else if (node.session !== row.session) add(reconcile, row.node, { execution, session: row.session });
      else if (!isDue(nowMs - row.assignedMs)) continue;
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
  const intervals = Math.floor(ageMs / REPEAT_MS);
  return intervals >= 1 && ((intervals & (intervals - 1)) === 0 || intervals % 32 === 0);
}
