/**
 * The actor that drives the I/O-free Raft core. It passes timer ticks, network frames and completed writes to the core,
 * and carries out the work that `Raft.ready` returns.
 *
 * One write is in flight at a time. Proposals and appends that arrive meanwhile form the next write, so batches grow
 * with load. To start a write, the actor sends itself `flush`. That queues behind the messages already in the mailbox,
 * so they share a batch even if the disk is idle.
 */
import type { Actor, ActorContext, Reply } from '../actors/actor.ts';
import { CodedError, unreachable } from '../base/errors.ts';
import { type RaftActorOptions, RaftDriver, type RaftMessage } from './actor/driver.ts';
import { LeaderHint } from './actor/leader-hint.ts';
import { exportLog } from './actor/log-export.ts';
import { PeerChannel } from './actor/peer-channel.ts';
import { PendingProposals, PendingReads, PendingTransfers } from './actor/pending-requests.ts';
import { StatusReporter, statusOf } from './actor/status-reporter.ts';
import { TickTimer } from './actor/tick-timer.ts';
import { Inflights } from './core/progress.ts';
import type { ConfigurationChange, RaftAnswer } from './model/raft-protocol.ts';
import {
  type AppendWork,
  entryBytes,
  type LogEntry,
  type LogReset,
  type Message,
  type ReadWork,
  type Rollback,
} from './model/types.ts';
import { Compaction, Snapshots } from './snapshot/snapshots.ts';

export function createRaftActor(
  options: RaftActorOptions,
): (context: ActorContext<RaftMessage, RaftAnswer>) => Actor<RaftMessage, RaftAnswer> {
  return (context) => new RaftActor(options, context);
}

class RaftActor extends RaftDriver implements Actor<RaftMessage, RaftAnswer> {
  /** The minimum election timeout. */
  readonly #electionMs: number;
  readonly #peers = new PeerChannel(this);
  readonly #ticks: TickTimer;
  readonly #leaderHint: LeaderHint;
  readonly #proposals: PendingProposals;
  readonly #reads: PendingReads;
  readonly #snapshots: Snapshots;
  readonly #compaction: Compaction;
  readonly #statusReporter: StatusReporter;
  readonly #transfers = new PendingTransfers(this);
  /** Delivered but unapplied entries. Bounded, so that a slow state machine causes backpressure. */
  readonly #unapplied = new Inflights(UNAPPLIED_ENTRIES_MAX, UNAPPLIED_BYTES_MAX);
  /** Age in ticks of the write in flight, or null if there is none. */
  #writingTicks: number | null = null;

  constructor(options: RaftActorOptions, context: ActorContext<RaftMessage, RaftAnswer>) {
    super(options, context);
    const { limits, raft } = this;
    const { clock } = context;
    this.#electionMs = limits.electionTicks * TICK_MS;
    this.#proposals = new PendingProposals(raft, limits, options.metrics);
    this.#reads = new PendingReads(raft, this.#electionMs);
    this.#snapshots = new Snapshots(this, (reset) => this.#installed(reset));
    this.#compaction = new Compaction(this, this.#snapshots);
    this.#statusReporter = new StatusReporter(this, (role) => {
      if (role !== 'leader') this.#snapshots.stopSending();
    });
    this.#ticks = new TickTimer(TICK_MS, clock, (delayMs) => context.after(delayMs, { type: 'tick' }));
    this.#leaderHint = new LeaderHint(limits.heartbeatTicks * TICK_MS, clock, (delayMs) =>
      context.after(delayMs, { type: 'unreachable', node: this.raft.state.leader ?? '' }),
    );
    // A sole voter need not wait for an election timeout.
    if (this.raft.state.isAlone) this.raft.campaign();
    this.scheduleFlush();
  }

  receive(message: RaftMessage, reply: Reply<RaftAnswer>): void {
    this.runFinished();
    if (this.#ticks.isLate) this.#tick();
    switch (message.type) {
      case 'propose':
        if (this.#proposals.take(message, reply)) this.scheduleFlush();
        return;
      case 'frame':
        return this.#handleFrame(message.from, message.channel, message.body);
      case 'applied':
        return this.#applied(message.index);
      case 'needs-state':
        if (this.raft.state.isAlone) throw new CodedError('directory-unusable', NO_SNAPSHOT);
        return this.raft.awaitSnapshot(message.index);
      case 'stored':
        return this.#compaction.consider(message.index);
      case 'status':
        return reply(statusOf(this.raft.state));
      case 'export':
        return exportLog(this.options.logStore, { ...message, appliedIndex: this.raft.state.log.applied }, reply);
      case 'retain':
        return this.#compaction.retain(message.after);
      case 'attended':
        return this.#peers.attend(message.isAttended);
      case 'unreachable':
        return this.#handleUnreachable(message.node);
      case 'transfer':
        return this.#transfer(message.to ?? null, reply);
      case 'configure':
        return this.#configure(message.change, reply);
      case 'read':
        this.#peers.recordClientActivity();
        this.#reads.add(reply, message.isPatient);
        this.scheduleFlush();
        return;
      case 'tick':
        return this.#tick();
      case 'flush':
        return this.#flush();
      case 'wake':
        return;
      default:
        unreachable(message);
    }
  }

  stop(): void {
    this.end();
    this.#snapshots.close();
    this.#reads.end();
    this.#proposals.end();
    this.#transfers.end(null);
  }

  /** Appends queued proposals first, so that they are replicated to the new leader. */
  #transfer(to: string | null, reply: Reply<RaftAnswer>): void {
    this.#proposals.append();
    this.#transfers.begin(to, this.context.clock.monotonic() + this.#electionMs, reply);
    this.scheduleFlush();
  }

  #handleUnreachable(node: string): void {
    const { role, leader } = this.raft.state;
    if (role === 'follower' && node === leader && !this.#leaderHint.take()) return;
    this.raft.unreachable(node);
    this.scheduleFlush();
  }

  #configure(change: ConfigurationChange, reply: Reply<RaftAnswer>): void {
    this.#proposals.append();
    reply(this.raft.configure(change));
    this.scheduleFlush();
  }

  /** Accepts non-members too: the sender may be in a configuration that this server has not yet received. */
  #handleFrame(from: string, channel: 'raft' | 'bulk', body: Uint8Array): void {
    const { state } = this.raft;
    if (from === state.id) return;
    this.scheduleFlush();
    if (channel === 'raft') {
      const message = this.#peers.read(from, body);
      if (message === undefined) return;
      this.raft.step(message);
      if (from !== state.leader) return;
      this.#leaderHint.heard();
      if (message.type === 'append') this.lag.recordCommit(message.commit);
      if (this.#ticks.takeWithHeartbeat()) this.#advanceTicks(1);
    } else {
      this.#snapshots.takeFrame(from, body);
    }
  }

  #applied(index: number): void {
    this.raft.applied(index);
    this.options.metrics.gauge('carillon_raft_applied_index', index);
    this.#unapplied.freeUpTo(index);
    const { role, log } = this.raft.state;
    // There may be more entries to apply, or followers to notify of the commit.
    if (role === 'leader' || log.delivered < log.deliverableEnd - 1) this.scheduleFlush();
  }

  #tick(): void {
    const ticks = this.#ticks.take();
    if (ticks === 0) return;
    this.#advanceTicks(ticks);
    this.#flush();
  }

  #advanceTicks(ticks: number): void {
    const nowMs = this.context.clock.monotonic();
    if (this.#writingTicks !== null) this.#writingTicks += ticks;
    if (Math.max(this.#writingTicks ?? 0, this.raft.state.snapshotStalledTicks) > WRITE_TICKS_MAX)
      throw new CodedError('storage-failed', WRITE_HANGS);
    for (let tick = 0; tick < ticks; tick += 1) {
      this.#reads.beforeTick(nowMs);
      this.raft.tick();
      this.#snapshots.tick();
      this.lag.tick(this.raft.state.log.applied);
    }
    this.#reads.tick(nowMs);
    this.#peers.tick(ticks);
    this.#compaction.tick(ticks);
  }

  #flush(): void {
    this.flushBegins();
    // A former leader rejects queued proposals right away, without waiting for a disk that may be stalled.
    if (this.#writingTicks === null || this.raft.state.role !== 'leader') this.#proposals.append();
    this.#reads.begin(this.context.clock.monotonic());
    this.#pump();
  }

  #pump(): void {
    for (let isDone = false; !isDone;) {
      const { log } = this.raft.state;
      const ready = this.raft.ready({
        append: this.#writingTicks === null,
        committedBytes: UNAPPLIED_BYTES_MAX - this.#unapplied.bytes,
        committedEntries: UNAPPLIED_ENTRIES_MAX - (log.delivered - log.applied),
      });
      for (const message of ready.messages) this.#peers.send(message);
      for (const work of ready.reads) this.#read(work);
      for (const peer of ready.snapshots) this.#snapshots.sendTo(peer);
      for (const result of ready.readResults) this.#reads.answer(result);
      if (ready.rollback !== null) this.#markRolledBack(ready.rollback);
      if (ready.hasHealed) this.#markRecovered();
      if (ready.committed.length > 0) this.#deliverCommitted(ready.committed);
      if (ready.append !== null) this.#append(ready.append);
      isDone = ready.append === null && ready.committed.length === 0;
    }
    this.#transfers.settle(this.context.clock.monotonic());
    this.#statusReporter.announce();
  }

  #append(work: AppendWork): void {
    if (work.hardState === null) return this.#sendResponses(work.answers);
    const { logStore, metrics } = this.options;
    const { clock } = this.context;
    const startMs = clock.monotonic();
    this.#writingTicks = 0;
    const done = this.whenDone(() => {
      this.#writingTicks = null;
      metrics.observe('carillon_raft_fsync_seconds', (clock.monotonic() - startMs) / 1000);
      this.raft.persisted(work.receipt);
      this.#sendResponses(work.answers);
      this.#pump();
      if (this.#proposals.isWaiting) this.scheduleFlush();
    });
    logStore.append(work, done);
  }

  #read(work: ReadWork): void {
    this.options.logStore.read(work.low, work.high, work.bytesMax, (error, entries) => {
      const done = this.whenDone(() => {
        this.raft.entriesRead(work, entries);
        this.scheduleFlush();
      });
      done(error);
    });
  }

  /** Persists that the data directory is an old copy that lacks entries. The flag stays until they are recovered. */
  #markRolledBack({ from, heard, last }: Rollback): void {
    const { log, logStore, nameOf } = this.options;
    const text = `raft log: it ends at entry ${last}, and server ${nameOf(from)} knows that it had entry ${heard}: the data directory is an old copy`;
    log.error(`${text}. ${ROLLBACK_REMEDY}`);
    logStore.wound(
      text,
      this.whenDone(() => {}),
    );
  }

  /** Persists that the log has recovered. The server may vote again only once that is durable. */
  #markRecovered(): void {
    const done = this.whenDone(() => {
      this.raft.healed();
      this.options.log.info('raft: all lost log entries are recovered; this server votes again');
      this.scheduleFlush();
    });
    this.options.logStore.heal(done);
  }

  #sendResponses(answers: readonly Message[]): void {
    for (const message of answers) {
      if (message.to === this.raft.state.id) this.raft.step(message);
      else this.#peers.send(message);
    }
  }

  #deliverCommitted(entries: readonly LogEntry[]): void {
    const bytes = entries.reduce((sum, entry) => sum + entryBytes(entry), 0);
    this.#unapplied.add((entries[entries.length - 1] as LogEntry).index, bytes);
    const { committed: commitIndex } = this.raft.state.log;
    this.options.listener.send({ type: 'committed', entries, commitIndex });
    this.options.metrics.gauge('carillon_raft_commit_index', commitIndex);
  }

  #installed({ point, configuration }: LogReset): void {
    this.raft.restored(point, configuration);
    this.#unapplied.clear();
    this.options.log.info('raft: installed a snapshot from the leader', { term: point.term, index: point.index });
    this.options.listener.send({ type: 'installed', index: point.index, term: point.term });
    this.scheduleFlush();
  }
}

const ROLLBACK_REMEDY =
  'This server does not vote or count towards a quorum until a leader has sent the missing entries. If there is no leader, start the ' +
  'servers that are down, or start this one with its newest data directory. If only old copies remain, see carillon cluster recover';
const NO_SNAPSHOT =
  'the log begins at an older feature level, and no other server can supply the state: run carillon migrate on this directory';
/** The unit of all timeouts, and the heartbeat interval. */
const TICK_MS = 100;
/**
 * A slower write counts as a disk failure and stops the server. Measured in ticks rather than time, because a process
 * that was suspended, say in a paused VM, sees its next tick before the write's completion.
 */
const WRITE_TICKS_MAX = 600;
const WRITE_HANGS = `raft log: the disk has not completed a write for ${(WRITE_TICKS_MAX * TICK_MS) / 1_000} s`;
const UNAPPLIED_ENTRIES_MAX = 4_096;
const UNAPPLIED_BYTES_MAX = 8 * 1024 * 1024;
