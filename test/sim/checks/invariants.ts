/**
 * The invariants, checked as the log is applied: consensus (one leader per term, immutable committed entries, equal
 * states), the ledger of scheduled times, and that attempts start only as assigned. A scope is an idempotency key.
 */

import { crc32Of } from '../../../src/base/hash.ts';
import type { AttemptSpec } from '../../../src/executors/executor.ts';
import type { AttemptOutcome } from '../../../src/jobs/execution.ts';
import { parseRunId, partsOfRun } from '../../../src/jobs/ids.ts';
import type { Zones } from '../../../src/jobs/schedule/time/zone.ts';
import type { Entry } from '../../../src/raft/model/raft-protocol.ts';
import type { EntryId } from '../../../src/raft/model/types.ts';
import { SKEW_MS_MAX } from '../../../src/scheduler/leader/cluster-time.ts';
import { idIndex } from '../../../src/scheduler/state/cluster/id-index.ts';
import { jobRow } from '../../../src/scheduler/state/core/apply-context.ts';
import { scopeOf } from '../../../src/scheduler/state/core/idempotency.ts';
import type { State } from '../../../src/scheduler/state/core/state.ts';
import { type Command, decodeCommand } from '../../../src/scheduler/state/model/command.ts';
import type { StateEvent } from '../../../src/scheduler/state/model/event.ts';
import type { Result } from '../../../src/scheduler/state/model/intent.ts';
import { jobView } from '../../../src/scheduler/state/model/reader.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import type { MetaRow } from '../../../src/scheduler/state/model/rows.ts';
import type { RunView } from '../../../src/scheduler/state/model/views.ts';
import type { SimNode } from '../runtime/sim-node.ts';
import type { World } from '../runtime/world.ts';
import { AfterChecks } from './after-checks.ts';
import { checkAuditRecord } from './audit-checks.ts';
import { CheckpointChecks } from './checkpoint-checks.ts';
import { CounterChecks } from './counter-checks.ts';
import { DelayChecks } from './delay-checks.ts';
import { DeletionChecks } from './deletion-checks.ts';
import { EnqueueOptionChecks } from './enqueue-option-checks.ts';
import { commandsOf } from './entry-commands.ts';
import { checkRecordedError } from './error-checks.ts';
import { EventChecks } from './event-checks.ts';
import { FollowUpChecks } from './follow-up-checks.ts';
import { KeyOrderChecks } from './key-order-checks.ts';
import { Ledger } from './ledger.ts';
import type { LostCluster } from './lost-cluster.ts';
import { MigrationChecks } from './migration-checks.ts';
import { OrderChecks } from './order-checks.ts';
import { PayloadChecks } from './payload-checks.ts';
import { PolicyChecks } from './policy-checks.ts';
import { PositionChecks } from './position-checks.ts';
import { isAnotherRun, jobsOf } from './results.ts';
import { takeWrites } from './row-writes.ts';
import { RunChecks } from './run-checks.ts';
import { ScheduleChecks } from './schedule-checks.ts';
import { hashOfState } from './state-hash.ts';
import { StatisticsChecks } from './statistics-checks.ts';
import { TypedKeyChecks } from './typed-key-checks.ts';
import { check } from './violation.ts';
import { Voters } from './voters.ts';
import { WorkflowChecks } from './workflow-checks.ts';

interface CommittedEntry {
  readonly term: number;
  readonly crc: number;
  readonly hash: string;
}

/** The outcome of a client request according to the committed log. */
export interface Effect {
  readonly index: number;
  readonly result: Result;
  readonly loggedMs: number;
  /** The number of entries in which the request took effect. */
  count: number;
  /** The previous effect, if the client reran a failed run or the stored response had expired. */
  readonly earlier?: Effect;
}

type ResponseEvent = Extract<StateEvent, { readonly type: 'answered' }>;

interface Start {
  readonly node: string;
  readonly incarnation: number;
}

/** Hashing is expensive and divergence persists, so it is enough to hash every few entries. */
const HASH_EVERY = 8;
const CHECK_ROWS_EVERY = 500;
/** The tolerated skew of the leader's clock, plus the error of correct clocks. */
const CLOCK_AHEAD_MS_MAX = SKEW_MS_MAX + 1_000;
const CHECK_ORDER_EVERY = 25;
/** The retention of idempotency records. */
const IDEMPOTENCY_RETENTION_MS = 600_000;

export class Invariants {
  readonly ledger: Ledger;
  /** By index, as recorded by the first server to apply each entry. */
  readonly history: CommittedEntry[] = [];
  readonly effects = new Map<string, Effect>();
  /** Requests that were sent once and rejected. */
  readonly reportedFailed = new Set<string>();
  /** The uid of each job name according to the committed log, and the entry that last changed it. */
  readonly names = new Map<string, { readonly uid: string | null; readonly index: number }>();
  readonly starts = new Map<string, Start>();
  readonly finished = new Map<string, { readonly outcome: AttemptOutcome; readonly index: number }>();
  readonly lateFinishes = new Set<string>();
  readonly deletedJobs = new Set<string>();
  readonly voters = new Voters();
  readonly events = new EventChecks();
  readonly payloads = new PayloadChecks();
  readonly deletions = new DeletionChecks();
  readonly checkpoints = new CheckpointChecks();
  readonly workflows = new WorkflowChecks();
  readonly migration = new MigrationChecks();
  readonly positions = new PositionChecks();
  /** Null unless this cluster was restored. */
  lost: LostCluster | null = null;
  /** Set until the first entry after a clock reset, which has no `restored` event. */
  hasKeptRuns = false;
  /** The delayed runs that `run now` has moved to an earlier time. */
  readonly promotedRuns = new Set<string>();
  readonly #counters = new CounterChecks();
  readonly #statistics = new StatisticsChecks();
  readonly #policies: PolicyChecks;
  readonly #delays = new DelayChecks();
  readonly followUps = new FollowUpChecks();
  readonly #orders = new OrderChecks();
  readonly #keyOrder = new KeyOrderChecks();
  readonly #runs: RunChecks;
  readonly #after: AfterChecks;
  readonly #schedules = new ScheduleChecks();
  readonly #enqueueOptions = new EnqueueOptionChecks();
  readonly #typedKeys = new TypedKeyChecks();
  readonly #leaders = new Map<number, string>();
  readonly #assigned = new Map<string, { readonly node: string; readonly index: number }>();
  readonly #endedRuns = new Set<string>();
  /** By call id: the logged time of its refusal. */
  readonly #refusedCalls = new Map<string, number>();
  /** The highest stored index of each server. */
  readonly #storedIndexes = new Map<string, number>();
  readonly #nameOf: (id: string) => string;
  #events = 0;
  /** The highest index used for IDs and fences. */
  #highestIdIndex = 0;

  constructor({
    zones,
    nameOf,
  }: {
    readonly zones: Zones;
    readonly nameOf: (id: string) => string;
  }) {
    this.ledger = new Ledger(zones);
    this.#runs = new RunChecks(this.ledger);
    this.#after = new AfterChecks(this.ledger);
    this.#policies = new PolicyChecks(zones);
    this.#nameOf = nameOf;
  }

  /** Starts from the state of a single recovered voter. No server applies the earlier entries. */
  begin({ appliedIndex, appliedTerm: term }: MetaRow, voter: string): void {
    for (let index = 1; index <= appliedIndex; index += 1) this.history.push({ term, crc: 0, hash: '' });
    this.voters.begin(appliedIndex, voter);
  }

  get lastIndex(): number {
    return this.history.length;
  }

  /** The latest entry applied on any server. */
  get lastCommitted(): EntryId | null {
    const last = this.history[this.history.length - 1];
    return last === undefined ? null : { index: this.history.length, term: last.term };
  }

  get elections(): number {
    return this.#leaders.size;
  }

  /** Each term has one leader and one incarnation of it, since a restart can lose appended entries (I1). */
  elected({ name, incarnations }: SimNode, term: number): void {
    const leader = `${name} (incarnation ${incarnations})`;
    const other = this.#leaders.get(term);
    check(other === undefined || other === leader, () => `${other} and ${leader} both lead term ${term}`);
    this.#leaders.set(term, leader);
    this.workflows.elected();
  }

  /** Returns the state hash for the trace, or '' if it was not computed. `nowMs` is the true time. */
  applied(node: SimNode, state: State, entry: Entry, events: readonly StateEvent[], nowMs: number): string {
    const { index, term } = entry;
    const { meta } = state;
    const hash = index % HASH_EVERY === 0 ? hashOfState(state) : '';
    const crc = crc32Of(entry.data);
    const writes = takeWrites(state);
    check(
      meta.loggedMs <= nowMs + CLOCK_AHEAD_MS_MAX,
      () => `${node.name}: entry ${index} moved logged time ${meta.loggedMs - nowMs} ms ahead of real time`,
    );
    const known = this.history[index - 1];
    if (known !== undefined) {
      check(
        known.term === term && known.crc === crc,
        () => `${node.name}: committed entry ${index} changed from term ${known.term} to term ${term}`,
      );
      check(
        known.hash === hash,
        () => `${node.name}: the state after entry ${index} is ${hash}, elsewhere ${known.hash}`,
      );
      return hash;
    }
    check(
      index === this.history.length + 1,
      () => `${node.name}: applied entry ${index}, but the last committed entry is ${this.history.length}`,
    );
    this.history.push({ term, crc, hash });
    const currentIdIndex = idIndex(meta);
    check(
      currentIdIndex > this.#highestIdIndex,
      () =>
        `entry ${index} derives IDs and fences from ${currentIdIndex}, but ${this.#highestIdIndex} was already used`,
    );
    this.#highestIdIndex = currentIdIndex;
    this.voters.applied(entry);
    const command = entry.kind === 'command' ? decodeCommand(entry.data) : undefined;
    const commands = command === undefined ? [] : commandsOf(command, events);
    for (const [subcommand, commandEvents] of commands) this.#updateCounters(state, subcommand, commandEvents);
    if (this.hasKeptRuns) this.#record(state, { type: 'restored' });
    this.hasKeptRuns = false;
    this.#statistics.applied(state, events);
    for (const event of events) this.#record(state, event);
    for (const [subcommand] of commands) this.#noteRestoredStatistics(state, subcommand);
    this.#schedules.applied(writes, events, meta.loggedMs);
    this.workflows.applied(state, writes, events);
    for (const [subcommand, commandEvents] of commands) this.#checkRequestedRuns(state, subcommand, commandEvents);
    for (const event of events) {
      this.payloads.record(event);
      if (event.type === 'later' && (command?.type === 'promote-runs' || command?.type === 'act-on-runs'))
        this.promotedRuns.add(event.id);
      const isSelfDeletion = event.type === 'job-deleted' && command?.type !== 'delete-job';
      if (isSelfDeletion) this.payloads.deletedItself(event.uid);
    }
    const subcommands = commands.map(([subcommand]) => subcommand);
    this.#keyOrder.applied(writes, subcommands, meta.loggedMs, (uid) => jobRow(state, uid)?.job);
    this.deletions.applied(state, subcommands, writes);
    this.migration.applied(state, subcommands, writes);
    this.positions.applied(state, subcommands, writes);
    this.#policies.checkUsage(state);
    this.#orders.record(state, events, (row) => this.#policies.isHeld(state, row));
    if (command?.type === 'renew-zones') for (const { closing } of command.jobs) this.ledger.replan(state, closing.uid);
    if (command?.type === 'migrate-jobs') for (const { uid } of command.jobs) this.ledger.replan(state, uid);
    return hash;
  }

  started(
    { name, incarnations }: Pick<SimNode, 'name' | 'incarnations'>,
    { execution, fence, run }: Pick<AttemptSpec, 'execution' | 'fence' | 'run'>,
    nowMs: number,
  ): void {
    const before = this.starts.get(execution);
    check(
      before === undefined,
      () =>
        `${name} (incarnation ${incarnations}) started ${execution}, already started by ${before?.node} (incarnation ${before?.incarnation})`,
    );
    this.starts.set(execution, { node: name, incarnation: incarnations });
    const { lost } = this;
    check(!lost?.runs.has(run), () => `${name} started ${execution}, which the lost cluster already ran`);
    check(fence > (lost?.index ?? 0), () => `${name} starts ${execution} with fence ${fence}, which was used before`);
    const assigned = this.#assigned.get(execution);
    check(
      assigned !== undefined,
      () => `${name} starts ${execution} at ${nowMs}, which no committed entry has assigned`,
    );
    check(
      assigned.index === fence && assigned.node === name,
      () => `${name} starts ${execution} with fence ${fence}; it was assigned to ${assigned.node} by ${assigned.index}`,
    );
    const end = this.finished.get(execution);
    check(
      end === undefined,
      () => `${name} starts ${execution}, which entry ${end?.index} has recorded as ${end?.outcome}`,
    );
    check(!this.#endedRuns.has(run), () => `${name} starts ${execution} of a run that has ended`);
    this.#runs.started(execution, run, fence);
  }

  /** Call when a server's state is corrupted and will be rebuilt. */
  lostState({ name }: SimNode): void {
    this.#storedIndexes.delete(name);
  }

  afterEvent(world: World): void {
    this.#events += 1;
    if (this.#events % CHECK_ORDER_EVERY === 0) for (const node of world.servers) this.#checkOrder(node);
    if (this.#events % CHECK_ROWS_EVERY === 0) this.checkRows(world);
  }

  /** Checks the names, counters and ledger against the rows of an up-to-date server. */
  checkRows(world: World): void {
    for (const node of world.servers) {
      const state = node.running?.consensus?.state;
      // A stopping server may have closed its disk, and a failing one may have lost it.
      if (state == null || node.isStopping || node.isExitExpected || state.meta.appliedIndex !== this.history.length)
        continue;
      this.ledger.compare(state);
      this.#counters.compare(state);
      if (state.meta.restoring === undefined) this.#statistics.compare(state, this.ledger.uids);
      for (const uid of this.ledger.uids) this.ledger.recount(uid);
      for (const [name, { uid, index }] of this.names) {
        const found = state.get(keys.name(name))?.uid ?? null;
        check(found === uid, () => `${node.name}: '${name}' maps to ${found}, but entry ${index} set it to ${uid}`);
      }
      return;
    }
  }

  #checkOrder(node: SimNode): void {
    const { running } = node;
    const progress = running?.progress();
    if (running === undefined || progress == null) return;
    const { appliedIndex, storedIndex } = progress;
    check(storedIndex <= appliedIndex, () => `${node.name}: stored ${storedIndex}, applied ${appliedIndex}`);
    check(appliedIndex <= this.history.length, () => `${node.name}: applied ${appliedIndex} of ${this.history.length}`);
    const before = this.#storedIndexes.get(node.name) ?? 0;
    check(storedIndex >= before, () => `${node.name}: had stored ${before}, now ${storedIndex}`);
    this.#storedIndexes.set(node.name, storedIndex);
    // A blocked or failing process does not drain its mailboxes.
    if (node.isBlocked || node.isExitExpected) return;
    for (const system of node.systems) {
      check(system.depth === 0, () => `${node.name}: ${system.depth} messages are left after all turns`);
    }
  }

  /** Must run before this entry's responses are recorded. */
  #updateCounters(state: State, command: Command, events: readonly StateEvent[]): void {
    if (state.meta.restoring !== undefined) return;
    const response = events.find((event) => event.type === 'answered');
    // A duplicate of a rejected request is rejected too, even if its job now exists.
    const isDone = response?.isStale === false && response.result.type !== 'refused';
    const isNew = isDone && this.#retainedEffect(state, response.scope) === undefined;
    this.#counters.applied(state, command, events, isNew);
    if (isNew && command.type === 'mark-step') this.#after.recordMark(command, state);
  }

  /** A job that may have received the statistics of a deleted one has no events for them. */
  #noteRestoredStatistics(state: State, command: Command): void {
    const name =
      command.type === 'restore-runs'
        ? command.name
        : command.type === 'put-job' && command.remains && command.job.name;
    const uid = name ? state.get(keys.name(name))?.uid : undefined;
    if (uid !== undefined && state.get(keys.status(uid))?.restoredStatistics)
      this.#statistics.copyFromState(state, uid);
  }

  #checkRequestedRuns(state: State, command: Command, events: readonly StateEvent[]): void {
    const response = events.find((event) => event.type === 'answered');
    if ((command.type !== 'run-job' && command.type !== 'run-jobs') || response?.isStale !== false) return;
    const requestedRuns = command.type === 'run-job' ? [command] : command.runs;
    const { result } = response;
    this.#typedKeys.applied(
      state,
      requestedRuns.map(({ terms }) => terms),
      events,
    );
    for (const [position, outcome] of (result.type === 'runs' ? result.runs : [result]).entries()) {
      if (outcome.type !== 'run') continue;
      this.#typedKeys.answered(state, outcome.run, requestedRuns[position]?.terms);
      if (outcome.isRepeated !== true) this.#enqueueOptions.record(state, outcome.run, requestedRuns[position]?.terms);
      const event = command.type === 'run-jobs' ? command.events?.[position] : undefined;
      this.events.record(outcome.run, state.meta.loggedMs, (event ?? requestedRuns[position])?.change);
      this.payloads.accepted(event ?? requestedRuns[position] ?? {}, outcome);
      if (event !== undefined && 'requestId' in event) this.#recordBatchedEvent(state, event.requestId, outcome.run);
    }
  }

  /** The event may be repeated later in an entry of its own, and must then get the same run. */
  #recordBatchedEvent(state: State, requestId: string, run: RunView): void {
    const scope = scopeOf({ intent: { type: 'run-job', name: run.job }, requestId });
    const row = state.get(keys.job(partsOfRun(run.id)[0]));
    if (row === undefined || this.#retainedEffect(state, scope) !== undefined) return;
    const { appliedIndex: index, loggedMs } = state.meta;
    this.effects.set(scope, { index, loggedMs, result: { type: 'run', job: jobView(state, row), run }, count: 1 });
  }

  /**
   * Rejections are not retained, since a retry may succeed. Responses expire by logged time, which can jump if a new
   * cluster started with a clock that was days behind.
   */
  #retainedEffect({ meta }: State, scope: string): Effect | undefined {
    const before = this.effects.get(scope);
    const isRetained =
      before !== undefined &&
      before.result.type !== 'refused' &&
      meta.loggedMs - before.loggedMs < IDEMPOTENCY_RETENTION_MS;
    return isRetained ? before : undefined;
  }

  #record(state: State, event: StateEvent): void {
    const { appliedIndex: index } = state.meta;
    if (event.type === 'restored') {
      this.followUps.restored();
      for (const uid of this.lost?.uids ?? []) this.#statistics.copyFromState(state, uid);
      this.ledger.restored(state, this.lost?.uids ?? []);
      this.#after.restored(state, this.lost?.uids ?? []);
      return this.#counters.restored(state, this.lost?.uids ?? []);
    }
    // A restore ends runs that were active in the backup but never started in this cluster.
    if (state.meta.restoring !== undefined && event.type !== 'answered') return;
    this.#policies.record(state, event);
    this.#after.record(state, event);
    this.#runs.record(state, event);
    this.#delays.record(state, event);
    this.followUps.record(state, event);
    switch (event.type) {
      case 'fired':
        return this.ledger.fired(event, state.meta.loggedMs);
      case 'answered':
        if (!event.isStale) this.#recordResponse(state, index, event);
        return;
      case 'job-deleted':
        this.ledger.deleted(event.uid);
        this.deletedJobs.add(event.uid);
        this.names.set(event.name, { uid: null, index });
        return;
      case 'assigned': {
        const { execution } = event;
        check(!this.#assigned.has(execution), () => `${execution} is assigned a second time, by entry ${index}`);
        this.#assigned.set(execution, { node: this.#nameOf(event.node), index: idIndex(state.meta) });
        const run = parseRunId(execution.slice(0, execution.lastIndexOf('-', execution.lastIndexOf('-') - 1)));
        check(run !== undefined, () => `invalid execution ID: ${execution}`);
        check(
          run.nominalMs === null || this.#isFired(state, run.uid, run.nominalMs),
          () => `${execution} is assigned by entry ${index} before its fire is committed`,
        );
        return;
      }
      case 'finished': {
        const { execution, outcome } = event;
        const before = this.finished.get(execution);
        check(before === undefined, () => `${execution} ends as ${before?.outcome}, then as ${outcome}`);
        check(this.#assigned.has(execution), () => `${execution} finished but was never assigned`);
        check(
          outcome !== 'refused' || !this.starts.has(execution),
          () => `${execution} is recorded as refused but was started`,
        );
        checkRecordedError(state, execution);
        this.finished.set(execution, { outcome, index });
        return;
      }
      case 'late-finish':
        this.lateFinishes.add(event.execution);
        return;
      case 'run-ended':
        check(!this.#endedRuns.has(event.run), () => `${event.run} ends twice`);
        this.#endedRuns.add(event.run);
        return;
      default:
        return;
    }
  }

  /** By the time of a retry, the scheduled time may already have the outcome `ran`. */
  #isFired(state: State, uid: string, scheduledMs: number): boolean {
    if (this.ledger.hasOpen(uid, scheduledMs)) return true;
    return state.get(keys.run(uid, `s${scheduledMs}`)) !== undefined;
  }

  #recordResponse(state: State, index: number, { scope, callId, result }: ResponseEvent): void {
    const { loggedMs } = state.meta;
    const known = this.#retainedEffect(state, scope);
    const changed = jobsOf(result).filter(({ modifiedIndex }) => modifiedIndex === idIndex(state.meta));
    const isJobChange = changed.length > 0;
    for (const { uid } of changed) {
      const row = state.get(keys.job(uid));
      if (row !== undefined) {
        this.ledger.put(state, row);
        this.names.set(row.job.name, { uid: row.uid, index });
      }
    }
    const isRerun = known !== undefined && isAnotherRun(state, known.result, result);
    const isNewRun = result.type === 'run' && (known === undefined || isRerun);
    const isEffect = isJobChange || isNewRun;
    checkAuditRecord(state, { result, jobs: changed, isNewRun });
    const refusedMs = this.#refusedCalls.get(callId) ?? Number.NEGATIVE_INFINITY;
    if (result.type === 'refused') this.#refusedCalls.set(callId, loggedMs);
    check(
      !isEffect || !this.reportedFailed.has(scope),
      () => `entry ${index} applied a request that was reported as failed`,
    );
    check(
      !isEffect || loggedMs - refusedMs >= IDEMPOTENCY_RETENTION_MS,
      () => `a duplicate of rejected call ${callId} took effect in entry ${index}`,
    );
    if (known === undefined || isRerun) {
      const earlier = this.effects.get(scope);
      const before = earlier === undefined ? {} : { earlier };
      this.effects.set(scope, { index, result, loggedMs, count: isEffect ? 1 : 0, ...before });
      return;
    }
    if (isEffect) known.count += 1;
    check(known.count <= 1, () => `request ${scope} took effect twice, in entries ${known.index} and ${index}`);
  }
}
