/**
 * Runs the state machine. It applies committed entries in time slices so that ticks and heartbeats run in between,
 * flushes changed rows in the background (`flusher.ts`), and publishes events.
 */

import type { Actor, ActorContext, ActorRef, AskOutcome, Reply } from '../../actors/actor.ts';
import { CodedError } from '../../base/errors.ts';
import { rateLimited } from '../../base/log/rate-limited.ts';
import type { Log } from '../../base/telemetry.ts';
import type { Entry, RaftAnswer, RaftEvent, RaftRequest, RoleStatus } from '../../raft/model/raft-protocol.ts';
import { apply } from '../state/apply.ts';
import { jobNamed } from '../state/core/apply-context.ts';
import type { State } from '../state/core/state.ts';
import type { StateEvent } from '../state/model/event.ts';
import { formedCluster } from '../state/model/settings.ts';
import { ALL_CHANGED, type Changes } from './changes.ts';
import { isHashPoint, type StateHash } from './comparison.ts';
import { DeferredStarts } from './deferred-starts.ts';
import { Flusher, type StoredAnswer } from './flusher.ts';
import { liveCommandOf } from './live-command.ts';

export type StateMessage =
  | RaftEvent
  /** Replies once everything applied so far is on disk or, if linearizable, everything acknowledged by any server. */
  | { readonly type: 'await-stored'; readonly isLinearizable?: boolean }
  /** Reads one job from memory with the same consistency, without waiting for the disk. */
  | { readonly type: 'read-job'; readonly name: string; readonly isLinearizable: boolean }
  | {
      readonly type: 'read-index';
      readonly readers: readonly Reader[];
      readonly outcome: AskOutcome<RaftAnswer>;
    }
  | { readonly type: 'continue' }
  /** Ends the deferral of a burst's entries. */
  | { readonly type: 'resume' }
  /** Whether clients wait for a write or a run on this server. */
  | { readonly type: 'attended'; readonly isAttended: boolean }
  | { readonly type: 'flush' }
  | { readonly type: 'encode' }
  | {
      readonly type: 'flushed';
      readonly index: number;
      readonly error: string | null;
      readonly changes: Changes | null;
    }
  /** Turns change summaries in the API backend's progress messages on or off. The first reports everything changed. */
  | { readonly type: 'follow'; readonly isOn: boolean };

/** `job` is the name of the job to read, or null to wait for the state to reach the disk. */
interface Reader {
  readonly job: string | null;
  readonly reply: Reply<StoredAnswer>;
}

/** This server's indexes and the current leader, sent after each role change and flush. */
export interface Progress extends RoleStatus {
  readonly type: 'progress';
  /** The commit index known here; never below `appliedIndex`. */
  readonly commitIndex: number;
  readonly appliedIndex: number;
  /** The last index on disk, and so visible to other read handles. */
  readonly storedIndex: number;
  readonly loggedMs: number;
  /** Name of the state's storage; changes when a snapshot is installed. */
  readonly storageName: string;
  /** What reached the disk since the previous message. Sent only to the backend, while it follows changes. */
  readonly changes?: Changes;
}

/** The voters and learners, as reported by Raft. */
export type ConfigurationMessage = Extract<RaftEvent, { readonly type: 'configuration' }>;

export interface LeadingMessage {
  readonly type: 'leading';
  readonly isLeading: boolean;
  readonly term: number;
}

export interface EventsMessage {
  readonly type: 'events';
  readonly events: readonly StateEvent[];
}

export interface StateOptions {
  readonly state: State;
  readonly storageName: () => string;
  readonly raft: () => ActorRef<RaftRequest, RaftAnswer>;
  /** The scheduler actor. It receives leadership changes, and all events while this server leads. */
  readonly leader: () => ActorRef<LeadingMessage | EventsMessage, unknown>;
  /**
   * The API backend. It receives only progress, configurations and job deletions, since it may be on another thread.
   */
  readonly backend: () => ActorRef<EventsMessage | Progress | ConfigurationMessage, unknown> | null;
  /** The actor that responds to this server's clients. It receives all events and progress. */
  readonly calls: () => ActorRef<EventsMessage | Progress, unknown>;
  readonly onConfiguration: (message: ConfigurationMessage) => void;
  /** Receives the row hash after certain entries, which are the same on all servers. */
  readonly onNoted: (note: StateHash) => void;
  /** Calls `run` once the other actors have handled their messages. Default: at once. */
  readonly atTurnEnd?: (run: () => void) => void;
  /** Called after each entry; the simulator checks its invariants here. */
  readonly onApplied?: (entry: Entry, events: readonly StateEvent[]) => void;
}

/** Maximum time that applying may block the thread. */
const SLICE_MS = 5;
const FAILURE_LINES_PER_MINUTE = 20;
const READERS_MAX = 10_000;
/** A fallback deadline: Raft normally replies within its election timeout. */
export const READ_INDEX_MS = 4_000;

export function createStateActor(
  options: StateOptions,
): (context: ActorContext<StateMessage, StoredAnswer>) => Actor<StateMessage, StoredAnswer> {
  return (context) => new StateActor(options, context);
}

class StateActor implements Actor<StateMessage, StoredAnswer> {
  readonly #options: StateOptions;
  readonly #context: ActorContext<StateMessage, StoredAnswer>;
  readonly #queue: Entry[] = [];
  #next = 0;
  #role: Extract<RaftEvent, { type: 'role' }> = {
    type: 'role',
    role: 'follower',
    term: 0,
    leader: null,
    isReady: false,
  };
  /** A pending role change. A server acts as leader only after applying everything committed earlier. */
  #nextRole: Extract<RaftEvent, { type: 'role' }> | null = null;
  #isContinuing = false;
  /** The next entry was written under older rules. Nothing is applied, and no role is taken, until a snapshot arrives. */
  #awaitsSnapshot = false;
  #commitIndex: number;
  readonly #storing: Flusher;
  readonly #deferred = new DeferredStarts((delayMs) => this.#context.after(delayMs, { type: 'resume' }));
  readonly #failureLog: Pick<Log, 'error'>;
  /** Linearizable reads waiting for the next ReadIndex request. */
  #readers: Reader[] = [];
  /** Job reads waiting for this server to apply an index. */
  #behind: { readonly index: number; readonly reader: Reader }[] = [];
  #isAskingRaft = false;
  #isAttended = false;

  constructor(options: StateOptions, context: ActorContext<StateMessage, StoredAnswer>) {
    this.#options = options;
    this.#context = context;
    this.#commitIndex = options.state.meta.appliedIndex;
    this.#failureLog = rateLimited(context.log, context.clock, FAILURE_LINES_PER_MINUTE, 'error');
    // Initialise to 0 so that `increase()` sees the first failure.
    context.metrics.count('carillon_internal_errors_total', {}, 0);
    this.#storing = new Flusher({
      state: options.state,
      clock: context.clock,
      flushAfter: (delayMs) => context.after(delayMs, { type: 'flush' }),
      encodeNext: () => context.self.send({ type: 'encode' }),
      onFlushed: (index, error, changes) =>
        context.self.send({ type: 'flushed', index, error: error?.message ?? null, changes }),
    });
  }

  receive(message: StateMessage, reply: Reply<StoredAnswer>): void {
    switch (message.type) {
      case 'await-stored':
        if (message.isLinearizable === true) return this.#readLinearizable({ job: null, reply });
        return this.#storing.whenStored(this.#resume(), reply);
      case 'read-job':
        if (message.isLinearizable) return this.#readLinearizable({ job: message.name, reply });
        // Wait for at least one entry: a server that lost its disk knows no jobs yet.
        return this.#read({ job: message.name, reply }, Math.max(1, this.#resume()));
      case 'read-index':
        return this.#takeReadIndex(message);
      case 'flush':
        return this.#storing.flushDue();
      case 'encode':
        return this.#storing.encode();
      case 'committed':
        for (const entry of message.entries) this.#queue.push(entry);
        this.#commitIndex = Math.max(this.#commitIndex, message.commitIndex);
        if (this.#mayDefer && this.#deferred.defer(message.entries)) return;
        return this.#work();
      case 'attended':
        this.#isAttended = message.isAttended;
        return void this.#resume();
      case 'resume':
        return void this.#resume();
      case 'continue':
        this.#isContinuing = false;
        return this.#work();
      case 'role':
        this.#nextRole = message;
        return this.#work();
      case 'installed':
        return this.#installed(message.index);
      case 'configuration':
        this.#options.onConfiguration(message);
        this.#options.backend()?.send(message);
        return;
      case 'flushed':
        return this.#flushed(message);
      case 'follow':
        this.#storing.isFollowed = message.isOn;
        // A flush in progress reports when it ends; a second report would make clients reload twice.
        return this.#storing.isFlushing ? undefined : this.#publishProgress(ALL_CHANGED);
    }
  }

  get #mayDefer(): boolean {
    const isAwaited = this.#isAttended || this.#isAskingRaft || this.#behind.length > 0 || this.#storing.hasReaders;
    return !isAwaited && this.#role.role === 'follower' && this.#role.leader !== null;
  }

  /** Starts applying the deferred entries. Returns the index that a local read must see. */
  #resume(): number {
    const { lastIndex } = this.#deferred;
    if (lastIndex > 0) this.#work();
    return Math.max(lastIndex, this.#options.state.meta.appliedIndex);
  }

  #work(): void {
    this.#deferred.end();
    if (this.#isContinuing || this.#awaitsSnapshot) return;
    const { state } = this.#options;
    const { records, agents, subjectsIndex } = state.meta;
    const events = this.#applySlice();
    if (this.#awaitsSnapshot) return;
    this.#readBehind();
    // Flush immediately, or a revoked token or agent would keep working until the next flush.
    if (state.meta.records !== records || state.meta.agents !== agents) this.#storing.hurry();
    // Servers subscribe to a job's NATS subjects once it is stored.
    if (state.meta.subjectsIndex !== subjectsIndex) this.#storing.hurry();
    if (this.#next < this.#queue.length) {
      // If the disk is behind, the end of the current flush resumes applying.
      if (!this.#storing.isBehind) this.#continue();
    } else {
      this.#queue.length = 0;
      this.#next = 0;
    }
    this.#publish(events);
    this.#storing.flush();
  }

  #continue(): void {
    this.#isContinuing = true;
    const { atTurnEnd = (run) => run() } = this.#options;
    atTurnEnd(() => this.#context.self.send({ type: 'continue' }));
  }

  #applySlice(): StateEvent[] {
    const { state, onNoted, onApplied } = this.#options;
    const { clock } = this.#context;
    const startMs = clock.monotonic();
    const all: StateEvent[] = [];
    const first = this.#next;
    while (this.#next < this.#queue.length && !this.#storing.isBehind) {
      const entry = this.#queue[this.#next] as Entry;
      this.#next += 1;
      if (entry.index <= state.meta.appliedIndex) continue;
      const command = liveCommandOf(state.meta, entry);
      if (command === 'too-old') {
        this.#awaitSnapshot(entry.index);
        break;
      }
      const { loggedMs } = state.meta;
      const events = apply(state, entry, command);
      // Hashing adds no cost, because the next flush reuses the encoded rows.
      if (isHashPoint(loggedMs, state.meta.loggedMs)) onNoted({ index: entry.index, hash: state.rowHash() });
      onApplied?.(entry, events);
      for (const event of events) {
        if (event.type === 'apply-failed') this.#reportFailure(event);
        all.push(event);
      }
      if (command?.type === 'fire') this.#storing.postpone(command.items.length);
      // Workers are idle until these orders have left the thread.
      if (command?.type === 'assign' && command.offers !== undefined && isLeading(this.#role)) break;
      // Check after every entry, since one may hold hundreds of results.
      if (clock.monotonic() - startMs >= SLICE_MS) break;
    }
    if (this.#next > first) this.#options.raft().send({ type: 'applied', index: state.meta.appliedIndex });
    return all;
  }

  #awaitSnapshot(index: number): void {
    this.#awaitsSnapshot = true;
    this.#context.log.info('the log begins at an older feature level: requesting a snapshot from the leader', {
      index,
    });
    this.#options.raft().send({ type: 'needs-state', index: index - 1 });
  }

  #reportFailure({ index, command, job, stack }: Extract<StateEvent, { type: 'apply-failed' }>): void {
    this.#context.metrics.count('carillon_internal_errors_total');
    const consequence = job === null ? '' : ', and its job is quarantined';
    this.#failureLog.error(`internal error: a change was rolled back${consequence}`, { job, index, command, stack });
  }

  #publish(events: readonly StateEvent[]): void {
    const before = this.#role;
    const wasLeading = isLeading(before);
    const role = this.#nextRole;
    // Losing leadership takes effect immediately, however far this server is behind, since another leader now directs
    // the nodes.
    if (role !== null && (this.#next === this.#queue.length || !isLeading(role))) {
      this.#role = role;
      this.#nextRole = null;
      this.#publishProgress();
    }
    if (events.length > 0) {
      this.#options.calls().send({ type: 'events', events });
      const removals = events.filter((event) => event.type === 'job-deleted');
      if (removals.length > 0) this.#options.backend()?.send({ type: 'events', events: removals });
      if (wasLeading) this.#options.leader().send({ type: 'events', events });
    }
    // A new term is also a change: the role changes in between may have been coalesced.
    if (isLeading(this.#role) !== wasLeading || (wasLeading && this.#role.term !== before.term)) {
      this.#options.leader().send({ type: 'leading', isLeading: isLeading(this.#role), term: this.#role.term });
    }
  }

  /**
   * A linearizable read must see every write acknowledged before it, so Raft supplies the index to wait for (ReadIndex,
   * thesis §6.4). A read may only use a ReadIndex requested after it arrived. Reads that arrive during a request share
   * the next one, so only one is in flight.
   */
  #readLinearizable(reader: Reader): void {
    if (this.#readers.length >= READERS_MAX) return reader.reply({ type: 'unreadable', code: 'overloaded' });
    this.#readers.push(reader);
    this.#askReadIndex();
    this.#resume();
  }

  #read(reader: Reader, index: number): void {
    const { job, reply } = reader;
    const { state } = this.#options;
    if (job === null) return this.#storing.whenStored(index, reply);
    if (index <= state.meta.appliedIndex)
      return reply({ type: 'job', job: jobNamed(state, job) ?? null, cluster: formedCluster(state.meta) });
    if (this.#behind.length >= READERS_MAX) return reply({ type: 'unreadable', code: 'overloaded' });
    this.#behind.push({ index, reader });
  }

  #readBehind(): void {
    if (this.#behind.length === 0) return;
    const behind = this.#behind;
    this.#behind = [];
    for (const { index, reader } of behind) this.#read(reader, index);
  }

  #askReadIndex(): void {
    if (this.#isAskingRaft || this.#readers.length === 0) return;
    const readers = this.#readers;
    this.#readers = [];
    this.#isAskingRaft = true;
    this.#context.ask(this.#options.raft(), { type: 'read' }, READ_INDEX_MS, (outcome) => {
      return { type: 'read-index', readers, outcome };
    });
  }

  #takeReadIndex({ readers, outcome }: Extract<StateMessage, { type: 'read-index' }>): void {
    this.#isAskingRaft = false;
    const answer = outcome.type === 'answer' ? outcome.answer : null;
    for (const reader of readers) {
      if (answer?.type === 'read') this.#read(reader, answer.index);
      else reader.reply({ type: 'unreadable', code: answer?.type === 'read-refused' ? answer.code : 'no-leader' });
    }
    this.#askReadIndex();
  }

  #flushed({ index, error, changes }: Extract<StateMessage, { type: 'flushed' }>): void {
    if (error !== null) throw new CodedError('storage-failed', `the state could not be written: ${error}`);
    this.#storing.flushed(index);
    this.#options.raft().send({ type: 'stored', index: this.#storing.storedIndex });
    // A flush that started before anyone followed changes has no summary.
    this.#publishProgress(changes ?? ALL_CHANGED);
    if (this.#next < this.#queue.length && !this.#isContinuing) this.#continue();
    this.#storing.flush();
  }

  #installed(index: number): void {
    this.#queue.length = 0;
    this.#next = 0;
    this.#commitIndex = Math.max(this.#commitIndex, index);
    this.#storing.installed(index);
    this.#readBehind();
    this.#publishProgress(ALL_CHANGED);
    if (!this.#awaitsSnapshot) return;
    this.#awaitsSnapshot = false;
    this.#work();
  }

  #publishProgress(changes?: Changes): void {
    const { meta } = this.#options.state;
    this.#context.metrics.gauge('carillon_jobs', meta.jobs);
    this.#context.metrics.gauge('carillon_quarantined_jobs', meta.quarantined ?? 0);
    this.#context.metrics.gauge('carillon_pending_runs', meta.waits);
    this.#context.metrics.gauge('carillon_timers', meta.later ?? 0);
    const progress: Progress = {
      ...this.#role,
      type: 'progress',
      commitIndex: this.#commitIndex,
      appliedIndex: meta.appliedIndex,
      storedIndex: this.#storing.storedIndex,
      loggedMs: meta.loggedMs,
      storageName: this.#options.storageName(),
    };
    this.#options.calls().send(progress);
    this.#options
      .backend()
      ?.send(changes !== undefined && this.#storing.isFollowed ? { ...progress, changes } : progress);
  }
}

function isLeading(role: Extract<RaftEvent, { type: 'role' }>): boolean {
  return role.role === 'leader' && role.isReady;
}
