/**
 * Collects the findings of a rehearsal (a simulation of the cluster): runs that were missed, skipped, late, overlapping
 * or cut off, and missed deadlines. Reasons are worded as in `carillon job why`.
 */
import { type AttemptState, BLACKOUT } from '../../jobs/execution.ts';
import type { FireReason } from '../../jobs/fire.ts';
import { parseAttemptId, partsOfRun } from '../../jobs/ids.ts';
import type { LiveNode } from '../../jobs/job-check.ts';
import { describeEnding } from '../../jobs/runs/describe-outcome.ts';
import { describeMiss, describeWait, type WaitContext } from '../../jobs/runs/describe-wait.ts';
import { missingParents } from '../../jobs/triggers.ts';
import type { Schedules } from '../../scheduler/leader/planning/schedules.ts';
import { jobRow, statusRow } from '../../scheduler/state/core/apply-context.ts';
import type { State } from '../../scheduler/state/core/state.ts';
import type { StateEvent } from '../../scheduler/state/model/event.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import { firstIn, groupOfEntry, SECTION } from '../../scheduler/state/model/run-index.ts';
import { type RunRow, reasonOf, stateOf } from '../../scheduler/state/model/run-row.ts';
import { Deadlines } from './deadlines.ts';

export const FINDING_KINDS = ['missed', 'skipped', 'late', 'overlapping', 'cut-off', 'missed-deadline'] as const;
export type FindingKind = (typeof FINDING_KINDS)[number];

/** The times of one job that had the same outcome for the same reason. */
export interface Finding {
  readonly job: string;
  readonly kind: FindingKind;
  readonly why: string;
  count: number;
  readonly timesMs: number[];
  /** The greatest delay, for late runs. */
  latestByMs: number;
}

/** A run counts as late if it starts at least this long after its scheduled time plus the job's jitter. */
const LATE_MS = 1_000;
const TIMES_MAX = 1_000;
/** Intentional skips, which are not findings. */
const INTENDED_REASONS: ReadonlySet<FireReason> = new Set<FireReason>(['calendar', 'disabled', 'expired', 'not-yet']);

const CUT_OFF: ReadonlySet<AttemptState> = new Set<AttemptState>(['lost', 'timed-out', 'cancelled']);

export class Findings {
  readonly #state: State;
  readonly #nodes: () => readonly Pick<LiveNode, 'tags'>[];
  readonly #found = new Map<string, Finding>();
  /** Maps each pending run to the reason why it is waiting. */
  readonly #waits = new Map<string, string>();
  /** Maps each started run to its time, until it ends or a blackout terminates it. */
  readonly #running = new Map<string, number>();
  readonly #deadlines: Deadlines;
  /** The number of started runs by job uid. */
  readonly runsByJob = new Map<string, number>();
  runs = 0;

  constructor(state: State, schedules: Schedules, nodes: () => readonly Pick<LiveNode, 'tags'>[]) {
    this.#state = state;
    this.#nodes = nodes;
    this.#deadlines = new Deadlines(state, schedules, (missed) => this.#add({ ...missed, kind: 'missed-deadline' }));
  }

  /** Call this after the log entry that produced the events has been applied. */
  onEvents(events: readonly StateEvent[]): void {
    for (const event of events) this.#onEvent(event);
    this.#deadlines.onEvents(events);
  }

  #onEvent(event: StateEvent): void {
    switch (event.type) {
      case 'fired':
        return this.#fired(event);
      case 'waiting':
        if (event.wait.ordinal === null) this.#waits.set(event.wait.run, this.#waitReason(event.wait.run));
        return;
      case 'assigned':
        return this.#assigned(event.execution);
      case 'finished':
        return this.#finished(event);
      case 'run-ended':
        this.#running.delete(event.run);
        this.#waits.delete(event.run);
        return this.#ended(event);
      default:
        return;
    }
  }

  /** Returns the findings sorted by job. Runs still pending at `endMs` count as late. */
  all(endMs: number): readonly Finding[] {
    for (const [run, why] of this.#waits) this.#late(run, endMs, why);
    this.#waits.clear();
    this.#deadlines.close(endMs);
    const order = ({ kind }: Finding) => FINDING_KINDS.indexOf(kind);
    return [...this.#found.values()].sort((left, right) =>
      left.job === right.job ? order(left) - order(right) : left.job < right.job ? -1 : 1,
    );
  }

  #fired({ uid, firstMs, count, outcome, reason }: Extract<StateEvent, { type: 'fired' }>): void {
    const run = this.#state.get(keys.run(uid, `s${firstMs}`));
    if (outcome === 'open' && run !== undefined && stateOf(run) === 'pending')
      this.#waits.set(run.id, this.#waitReason(run.id));
    if ((outcome !== 'skipped' && outcome !== 'missed') || INTENDED_REASONS.has(reason)) return;
    this.#add({
      uid,
      kind: outcome,
      why: describeMiss(reason, this.#placementContext(uid, run)),
      atMs: firstMs,
      count,
    });
  }

  #assigned(execution: string): void {
    const parts = parseAttemptId(execution);
    if (parts === undefined || parts.attempt > 1 || parts.ordinal > 0) return;
    const { run } = parts;
    this.runs += 1;
    // If no reason was recorded, the leader held the run back in memory until a slot was free (`backlog.ts`).
    this.#late(run, this.#state.meta.loggedMs, this.#waits.get(run) ?? `waited ${describeWait('', NOTHING_KNOWN)}`);
    this.#waits.delete(run);
    const { uid, row } = this.#rowOf(run);
    this.runsByJob.set(uid, (this.runsByJob.get(uid) ?? 0) + 1);
    if (row !== undefined) this.#running.set(run, timeOf(row));
    const oldest = [SECTION.running, SECTION.started].flatMap((section) => firstIn(this.#state, uid, section) ?? []);
    if (oldest.some((entry) => groupOfEntry(entry) < (row?.group ?? '')))
      this.#add({
        uid,
        kind: 'overlapping',
        why: 'an earlier run of the job was still active',
        atMs: timeOf(row as RunRow),
      });
  }

  #late(run: string, beginsMs: number, why: string): void {
    const { uid, row } = this.#rowOf(run);
    if (row === undefined) return;
    const atMs = timeOf(row);
    const meantMs = row.scheduledAtMs === null ? 0 : (jobRow(this.#state, uid)?.job.jitterMs ?? 0);
    const byMs = beginsMs - atMs;
    if (byMs >= meantMs + LATE_MS) this.#add({ uid, kind: 'late', why, atMs, byMs });
  }

  /** Records a run that a blackout terminated, once, and even if a retry succeeds afterwards. */
  #finished({ execution, outcome, reason }: Extract<StateEvent, { type: 'finished' }>): void {
    if (reason !== BLACKOUT) return;
    const run = parseAttemptId(execution)?.run ?? '';
    const atMs = this.#running.get(run);
    if (atMs === undefined) return;
    this.#running.delete(run);
    const why = describeEnding({ outcome, exit_code: null, signal: null, reason });
    this.#add({ uid: partsOfRun(run)[0], kind: 'cut-off', why, atMs });
  }

  /** Records a run that was cut off (lost, timed out or cancelled). Simulated runs never fail in any other way. */
  #ended({ run, finished }: Extract<StateEvent, { type: 'run-ended' }>): void {
    const cut = finished?.executions.find(({ state, reasonCode }) => CUT_OFF.has(state) && reasonCode !== BLACKOUT);
    if (finished === null || cut === undefined || finished.run.state === 'succeeded') return;
    const { state: outcome, exitCode, signal, reason } = cut;
    const why = describeEnding({ outcome, exit_code: exitCode, signal, reason });
    this.#add({ uid: partsOfRun(run)[0], kind: 'cut-off', why, atMs: timeOf(finished.run) });
  }

  #add(found: { uid: string; kind: FindingKind; why: string; atMs: number; count?: number; byMs?: number }): void {
    const { uid, kind, why, atMs, count = 1, byMs = 0 } = found;
    const job = jobRow(this.#state, uid)?.job.name ?? uid;
    const key = keyOf({ job, kind, why });
    const known = this.#found.getOrInsert(key, { job, kind, why, count: 0, timesMs: [], latestByMs: 0 });
    known.count += count;
    known.latestByMs = Math.max(known.latestByMs, byMs);
    if (known.timesMs.length < TIMES_MAX) known.timesMs.push(atMs);
  }

  #waitReason(run: string): string {
    const { uid, row } = this.#rowOf(run);
    return `waited ${describeWait(row === undefined ? '' : reasonOf(row), this.#placementContext(uid, row))}`;
  }

  #placementContext(uid: string, run: RunRow | undefined): WaitContext {
    const job = jobRow(this.#state, uid)?.job;
    const { tags = null, limits = null } = job ?? {};
    const sinceMs = run?.needsSinceMs;
    const parents =
      job && sinceMs !== undefined ? missingParents(job, statusRow(this.#state, uid).arrived, sinceMs) : [];
    const isLimit = run !== undefined && reasonOf(run) === 'limit';
    const names = isLimit ? Object.keys(limits ?? {}) : [];
    const full = names.map((name) => ({ name, holders: [] }));
    return { lack: run?.lack, tags, nodes: this.#nodes(), limits: full, parents };
  }

  #rowOf(run: string): { readonly uid: string; readonly row: RunRow | undefined } {
    const [uid, key] = partsOfRun(run);
    return { uid, row: this.#state.get(keys.run(uid, key)) };
  }
}

const NOTHING_KNOWN: WaitContext = { lack: undefined, tags: null, nodes: null };

function timeOf({ scheduledAtMs, createdMs }: Pick<RunRow, 'scheduledAtMs' | 'createdMs'>): number {
  return scheduledAtMs ?? createdMs;
}

export interface Difference extends Pick<Finding, 'job' | 'kind' | 'why' | 'timesMs' | 'latestByMs'> {
  readonly before: number;
  readonly after: number;
  readonly latestBeforeMs: number;
  readonly isSame: boolean;
}

/** Delays within this fraction count as equal, because run durations vary that much from day to day. */
const LATER_SHARE = 0.1;

/**
 * Compares two rehearsals of the same period. Results are in the order of `after`, followed by the findings that
 * disappeared. Where a finding has new times, only those are listed.
 */
export function compare(before: readonly Finding[], after: readonly Finding[]): readonly Difference[] {
  const old = new Map(before.map((finding) => [keyOf(finding), finding]));
  const differences = after.map((finding): Difference => {
    const known = old.get(keyOf(finding));
    old.delete(keyOf(finding));
    const times = new Set(known?.timesMs);
    const newTimes = finding.timesMs.filter((atMs) => !times.has(atMs));
    const { count = 0, latestByMs: latestBeforeMs = 0 } = known ?? {};
    const isAsLate = Math.abs(finding.latestByMs - latestBeforeMs) <= LATER_SHARE * latestBeforeMs;
    return {
      ...finding,
      timesMs: newTimes.length === 0 ? finding.timesMs : newTimes,
      before: count,
      after: finding.count,
      latestBeforeMs,
      isSame: count === finding.count && newTimes.length === 0 && isAsLate,
    };
  });
  const ended = [...old.values()].map((finding) => {
    return {
      ...finding,
      before: finding.count,
      after: 0,
      latestByMs: 0,
      latestBeforeMs: finding.latestByMs,
      isSame: false,
    };
  });
  return [...differences, ...ended];
}

/** Identifies a finding. Ignores the part of `why` after the colon, whose details (such as node counts) vary. */
function keyOf({ job, kind, why }: Pick<Finding, 'job' | 'kind' | 'why'>): string {
  return JSON.stringify([job, kind, why.split(':', 1)]);
}
