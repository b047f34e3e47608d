/**
 * An in-memory scheduler state machine for tests. An intent is a client request, which the leader turns into a command.
 * A fire is the recorded outcome of a scheduled time. A wait is the record of a run or retry that needs a slot. An
 * attempt ID is `<run>-<target ordinal>-<attempt number>`.
 */
import { sha256Hex } from '../../src/base/hash.ts';
import { type Random, seededRandom } from '../../src/base/random.ts';
import type { Attributed } from '../../src/jobs/caller.ts';
import type { AttemptOutcome, Finish } from '../../src/jobs/execution.ts';
import { fullJob, type Job } from '../../src/jobs/job.ts';
import { withError } from '../../src/jobs/runs/fingerprint.ts';
import { withReasonCode } from '../../src/jobs/runs/reason-code.ts';
import { createIntlZones } from '../../src/jobs/schedule/time/intl-zones.ts';
import { Roster } from '../../src/scheduler/leader/cache/roster.ts';
import { complete } from '../../src/scheduler/leader/complete.ts';
import { dueItems } from '../../src/scheduler/leader/planning/chain.ts';
import { Schedules } from '../../src/scheduler/leader/planning/schedules.ts';
import { apply } from '../../src/scheduler/state/apply.ts';
import { jobRow, statusRow } from '../../src/scheduler/state/core/apply-context.ts';
import { callOf, limitToFeatureLevel } from '../../src/scheduler/state/core/idempotency.ts';
import { HASH_KEY } from '../../src/scheduler/state/core/overlay.ts';
import { State } from '../../src/scheduler/state/core/state.ts';
import type { SaveCheckpoint } from '../../src/scheduler/state/model/checkpoint-rows.ts';
import {
  type Command,
  decodeCommand,
  encodeCommand,
  type FireItem,
  type Target,
} from '../../src/scheduler/state/model/command.ts';
import type { StateEvent } from '../../src/scheduler/state/model/event.ts';
import { KNOWN_LEVEL, OLDEST_LEVEL } from '../../src/scheduler/state/model/feature-level.ts';
import type { Intent, Result, Submission, WriteCall } from '../../src/scheduler/state/model/intent.ts';
import { keys } from '../../src/scheduler/state/model/row-keys.ts';
import type { AttemptRow, FireRow, JobRow, NodeRow } from '../../src/scheduler/state/model/rows.ts';
import { openRunIds } from '../../src/scheduler/state/model/run-index.ts';
import { findAttempt, findRun, waitOf } from '../../src/scheduler/state/model/run-lookup.ts';
import {
  type RunRow,
  reasonOf,
  stateOf,
  type Tally,
  type Wait,
  type WaitId,
} from '../../src/scheduler/state/model/run-row.ts';
import type { StateRow } from '../../src/scheduler/state/model/state-row.ts';
import type { StatusRow } from '../../src/scheduler/state/model/status-row.ts';
import type { RunView } from '../../src/scheduler/state/model/views.ts';
import { VirtualClock } from '../base/virtual-clock.ts';
import { type CrashMode, MemoryDatabase } from '../store/memory-storage.ts';
import { timersIn } from './row-lists.ts';

/** The feature level of a hypothetical next release. */
export const NEXT_LEVEL = KNOWN_LEVEL + 1;
export const NOON_MS = Date.UTC(2026, 0, 1, 12);
export const SECOND_MS = 1_000;
export const MINUTE_MS = 60 * SECOND_MS;

/** Shared by all tests, because time zone tables are slow to build. */
export const schedules = new Schedules(createIntlZones());

export function makeJob(changes: Partial<Job> = {}): Job {
  return fullJob({
    name: 'job',
    schedule: '@manually',
    executor: 'shell',
    executorConfig: { command: 'true' },
    ...changes,
  });
}

export function makeFinish(execution: string, outcome: AttemptOutcome, changes: Partial<Finish> = {}): Finish {
  return {
    execution,
    outcome,
    reason: '',
    startedAtMs: outcome === 'refused' ? null : NOON_MS,
    finishedAtMs: NOON_MS + SECOND_MS,
    exitCode: outcome === 'succeeded' ? 0 : null,
    signal: null,
    result: null,
    outputTail: '',
    outputBytes: 0,
    storedBytes: 0,
    ...changes,
  };
}

export function makeSubmission(intent: Intent, requestId: string, changes: Partial<Submission> = {}): Submission {
  return { requestId, bodyHash: sha256Hex(JSON.stringify(intent)), intent, ...changes };
}

export function makeCall(intent: Intent, requestId: string, callId = requestId): WriteCall {
  return callOf(makeSubmission(intent, requestId), callId);
}

/** A run's row, with the `state` and `reason` that the API derives from it. */
/** Assertions may read a phase's fields without narrowing. */
export type RunWithState = Omit<RunRow, 'reason'> &
  Pick<RunView, 'state' | 'reason'> & { readonly on?: string; readonly tally?: Tally };

export function withState(row: RunRow): RunWithState {
  return { ...row, state: stateOf(row), reason: reasonOf(row) };
}

/** The state machine and its log. Commands are encoded and decoded as on a server; `nowMs` sets the time. */
export class Machine {
  readonly clock = new VirtualClock(NOON_MS);
  readonly database: MemoryDatabase;
  readonly log: Uint8Array[] = [];
  readonly waiting = { countTypesOfJob: () => 0 };
  readonly roster = new Roster();
  /** Uses this state's calendars. */
  readonly schedules = new Schedules(schedules.zones, { get: (key) => this.state.get(key) });
  state: State;
  nowMs = NOON_MS;
  /** The term of subsequent entries. */
  term = 1;
  /** The events of the last applied entry. */
  events: readonly StateEvent[] = [];
  /** The caller of subsequent requests. */
  caller: Attributed & { readonly callerKey?: string } = {};
  expectsFailures = false;
  #requests = 0;
  readonly #terms: number[] = [];
  readonly #random: Random;

  constructor(seed = 1) {
    this.#random = seededRandom(seed);
    this.database = new MemoryDatabase({ label: 'state', clock: this.clock });
    this.state = this.#openState();
  }

  /** A new state starts at this build's level, as a new cluster does. */
  #openState(): State {
    const state = new State(this.database.open(), NEXT_LEVEL);
    if (state.meta.appliedIndex === 0) state.meta = { ...state.meta, featureLevel: KNOWN_LEVEL };
    return state;
  }

  apply(command: Command): readonly StateEvent[] {
    this.log[this.state.meta.appliedIndex] = encodeCommand(command);
    return this.replayNext();
  }

  /** Applies the entry after the last applied one. */
  replayNext(): readonly StateEvent[] {
    const index = this.state.meta.appliedIndex + 1;
    this.#terms[index] ??= this.term;
    this.events = apply(
      this.state,
      { index, term: this.#terms[index] },
      decodeCommand(this.log[index - 1] as Uint8Array),
    );
    this.checkFailures(this.events);
    return this.events;
  }

  /** Fails on unexpected exceptions in `apply`, which quarantine would otherwise hide. */
  checkFailures(events: readonly StateEvent[]): void {
    for (const event of events)
      if (event.type === 'apply-failed' && !this.expectsFailures) throw new Error(event.stack);
  }

  /** Simulates a crash and restart: unsynced writes may be lost, and the log is replayed. */
  crash(random: Random, mode: CrashMode): void {
    this.database.crash(random, mode);
    this.state = this.#openState();
    while (this.state.meta.appliedIndex < this.log.length) this.replayNext();
  }

  /** Builds the command that the leader would propose for an intent. */
  completed(intent: Intent, requestId = this.nextRequest(), callId = requestId, failedRun?: string) {
    const { state, schedules, roster, nowMs } = this;
    const random = this.#random;
    const submission = {
      ...makeSubmission(intent, requestId, this.caller),
      ...(failedRun === undefined ? {} : { again: failedRun }),
    };
    const call = callOf(limitToFeatureLevel(state, submission), callId);
    return complete({ state, schedules, roster, waiting: this.waiting, random, nowMs, isSettled: true }, call);
  }

  submit(intent: Intent, requestId = this.nextRequest(), callId = requestId, retryOf?: string): Result {
    const prepared = this.completed(intent, requestId, callId, retryOf);
    if (prepared.type === 'result') return prepared.result;
    if (prepared.type === 'later') throw new Error('the leader would try again later');
    this.apply(prepared.command);
    const responseEvent = this.events.find((event) => event.type === 'answered');
    if (responseEvent === undefined) throw new Error('a client command was not answered');
    return responseEvent.result;
  }

  nextRequest(): string {
    this.#requests += 1;
    return `request-${this.#requests}`;
  }

  /** Saves a job and returns its uid. */
  put(changes: Partial<Job> = {}, runOnCreate = false): string {
    const result = this.submit({ type: 'put-job', job: makeJob(changes), runOnCreate });
    if (result.type !== 'job') throw new Error(JSON.stringify(result));
    return result.job.uid;
  }

  /** Registers a live node with an open session. */
  node(node: string, changes: Partial<NodeRow> = {}): Target {
    const {
      boot = 1,
      name = node,
      isServer = false,
      tags = {},
      slots = 8,
      version = '',
      executors,
      knownLevel = OLDEST_LEVEL,
      machine,
      via,
    } = changes;
    const { nowMs } = this;
    const nodeFields = { node, boot, name, isServer, tags, slots, version, address: '' };
    this.apply({
      type: 'open-session',
      nowMs,
      ...nodeFields,
      ...(executors === undefined ? {} : { executors }),
      knownLevel,
      ...(machine === undefined ? {} : { machine }),
      ...(via === undefined ? {} : { via }),
    });
    const row = this.state.get(keys.node(node)) as NodeRow;
    this.roster.register(row);
    this.roster.setLive(node, true);
    return { node, session: row.session };
  }

  due(uid: string): readonly FireItem[] {
    return dueItems(this.schedules, this.state, this.job(uid), this.nowMs);
  }

  /** Fires the job's due times, assigning each run to these targets. */
  fire(uid: string, targets: readonly Target[] = []): void {
    const items = this.due(uid).map((item) => (item.plan === 'run' ? { ...item, targets } : item));
    this.apply({ type: 'fire', nowMs: this.nowMs, items });
  }

  finish(execution: string, outcome: AttemptOutcome, changes: Partial<Finish> = {}): void {
    const finishes = [
      withError(withReasonCode(makeFinish(execution, outcome, { finishedAtMs: this.nowMs, ...changes }))),
    ];
    this.apply({ type: 'finish', nowMs: this.nowMs, finishes });
  }

  /** The request with which an attempt saves a checkpoint. */
  saveOf(execution: string, data: string, seq = 1): SaveCheckpoint {
    const fence = findAttempt(this.state, execution)?.row.fence ?? 0;
    return { type: 'save-checkpoint', execution, fence, seq, data };
  }

  uid(name: string): string | undefined {
    return this.state.get(keys.name(name))?.uid;
  }

  job(uid: string): JobRow {
    return jobRow(this.state, uid) as JobRow;
  }

  status(uid: string): StatusRow {
    return statusRow(this.state, uid);
  }

  run(id: string): RunWithState | undefined {
    const row = findRun(this.state, id);
    return row && withState(row);
  }

  execution(run: string, ordinal: number, attempt: number): AttemptRow | undefined {
    return findAttempt(this.state, `${run}-${ordinal}-${attempt}`)?.row;
  }

  wait(run: string, ordinal: number | null = null): Wait | undefined {
    return waitOf(this.state, findRun(this.state, run), ordinal);
  }

  endBackoffs(waits: readonly WaitId[]): void {
    this.apply({
      type: 'end-delays',
      nowMs: this.nowMs,
      ids: waits.map(({ run, ordinal }) => `${run}.${ordinal ?? ''}`),
    });
  }

  /** The stored row of a run that must exist. */
  storedRun(id: string): RunRow {
    return findRun(this.state, id) as RunRow;
  }

  /** The IDs of the assigned, unfinished attempts. */
  openAttempts(): string[] {
    const attempts = [...this.rows().values()].map((row) => (row.type === 'run' ? row.attempt : row));
    return attempts.flatMap((row) => (row?.type === 'execution' && row.state === 'assigned' ? row.id : [])).sort();
  }

  dueTimerIds(): string[] {
    return this.timers().flatMap(([id, atMs]) => (atMs <= this.nowMs ? id : []));
  }

  /** All timers, the earliest first. */
  timers(): (readonly [id: string, atMs: number])[] {
    return timersIn(this.rows()).sort(([, left], [, right]) => left - right);
  }

  /** The job's schedule outcomes, oldest first. */
  fires(uid: string): FireRow[] {
    const rows: FireRow[] = [];
    for (let timeMs = this.status(uid).fireHead; timeMs !== null;) {
      const row = this.state.get(keys.fire(uid, timeMs)) as FireRow;
      if (row.older !== null && row.older >= timeMs) throw new Error(`the fires of ${uid} form a loop at ${timeMs}`);
      rows.unshift(row);
      timeMs = row.older;
    }
    return rows;
  }

  /** The job's fires as text, oldest first, such as `ran 1 12:00:00` (outcome, count, time). */
  fireHistory(uid: string): string[] {
    return this.fires(uid).map(({ outcome, reason, count, firstMs, lastMs }) => {
      const range = firstMs === lastMs ? clockText(firstMs) : `${clockText(firstMs)}-${clockText(lastMs)}`;
      return `${outcome}${reason === '' ? '' : `:${reason}`} ${count} ${range}`;
    });
  }

  /** The job's active runs, newest first. */
  openRuns(uid: string): RunWithState[] {
    const runs = [...openRunIds(this.state, uid)].map((id) => this.run(id) as RunWithState);
    return runs.sort((left, right) => (left.group < right.group ? 1 : -1));
  }

  /** All rows, flushed or not, except the meta row and the state hash. */
  rows(): Map<string, StateRow> {
    const rowsByKey = new Map<string, StateRow>();
    // Skip the hash key, which is not a row.
    for (const [from, to] of [
      ['', HASH_KEY],
      [`${HASH_KEY}\0`, '\x7f'],
    ] as const) {
      this.state.scan({ from, to, limit: 10_000_000 }, (_, rows) => {
        for (const { key, row } of rows) rowsByKey.set(key, row);
      });
    }
    this.clock.advance(0);
    rowsByKey.delete(keys.meta);
    return rowsByKey;
  }

  flush(): void {
    this.state.flush((error) => {
      if (error !== null) throw error;
    });
    this.clock.advance(0);
  }
}

function clockText(ms: number): string {
  return new Date(ms).toISOString().slice(11, 19);
}
