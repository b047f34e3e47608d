/**
 * Finds the missed deadlines of a rehearsal, by the rules of `sla-deadlines.ts`. The state machine cannot report them,
 * because it tracks deadlines only for jobs whose notifications have a receiver.
 */
import { dailyCronAt } from '../../jobs/fields/run-fields.ts';
import { parseAttemptId, partsOfRun } from '../../jobs/ids.ts';
import { nextInstant } from '../../jobs/schedule/next.ts';
import { parseSchedule } from '../../jobs/schedule/schedule.ts';
import { shortDuration } from '../../jobs/values/field-types.ts';
import type { Schedules } from '../../scheduler/leader/planning/schedules.ts';
import { jobRow } from '../../scheduler/state/core/apply-context.ts';
import type { State } from '../../scheduler/state/core/state.ts';
import type { StateEvent } from '../../scheduler/state/model/event.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import type { JobRow } from '../../scheduler/state/model/rows.ts';

export interface MissedDeadline {
  readonly uid: string;
  readonly why: string;
  /** The scheduled time, or when a parent triggered the job. */
  readonly atMs: number;
}

interface Deadline extends MissedDeadline {
  readonly dueMs: number;
}

/** A job's deadlines that no run has met yet, oldest first. */
interface OpenDeadlines {
  lastMs: number;
  readonly start: Deadline[];
  readonly success: Deadline[];
}

export class Deadlines {
  readonly #state: State;
  readonly #schedules: Schedules;
  readonly #report: (missed: MissedDeadline) => void;
  readonly #open = new Map<string, OpenDeadlines>();
  /** By active run. Its row may be gone when it ends. */
  readonly #createdMs = new Map<string, number>();

  constructor(state: State, schedules: Schedules, report: (missed: MissedDeadline) => void) {
    this.#state = state;
    this.#schedules = schedules;
    this.#report = report;
  }

  /** Takes all events of one log entry, because a run's start may precede the event of its scheduled time. */
  onEvents(events: readonly StateEvent[]): void {
    for (const event of events) if (event.type === 'fired') this.#fired(event);
    for (const event of events) {
      if (event.type === 'assigned') this.#started(parseAttemptId(event.execution)?.run ?? '');
      if (event.type !== 'run-ended') continue;
      if (event.state === 'succeeded') this.#meet(event.run, 'success');
      this.#createdMs.delete(event.run);
    }
  }

  /** Reports the deadlines that are overdue at the end of the rehearsal. */
  close(endMs: number): void {
    for (const { start, success } of this.#open.values())
      for (const deadline of [...start, ...success]) if (deadline.dueMs < endMs) this.#report(deadline);
    this.#open.clear();
  }

  #fired({ uid, firstMs, outcome, reason }: Extract<StateEvent, { type: 'fired' }>): void {
    const row = jobRow(this.#state, uid);
    if (row === undefined || (outcome === 'skipped' && reason !== 'overlap')) return;
    const { mustStartWithinMs: startMs, mustSucceedBy } = row.job;
    if (startMs === null && mustSucceedBy === null) return;
    const open = this.#open.get(uid) ?? { lastMs: 0, start: [], success: [] };
    // A time that was open has a second event.
    if (firstMs <= open.lastMs) return;
    open.lastMs = firstMs;
    this.#open.set(uid, open);
    // A trigger's time may be a few ms ahead.
    const atMs = Math.min(firstMs, this.#state.meta.loggedMs);
    if (startMs !== null) {
      const why = `no run started in time: must_start_within is ${shortDuration(startMs)}`;
      open.start.push({ uid, why, atMs, dueMs: atMs + startMs });
    }
    if (mustSucceedBy !== null) {
      const isSpan = typeof mustSucceedBy === 'number';
      const why = `no run succeeded in time: must_succeed_by is ${isSpan ? shortDuration(mustSucceedBy) : mustSucceedBy}`;
      const dueMs = isSpan ? atMs + mustSucceedBy : this.#nextTimeOfDay(row, mustSucceedBy, atMs);
      if (dueMs !== null) open.success.push({ uid, why, atMs, dueMs });
    }
  }

  #nextTimeOfDay(row: JobRow, time: string, afterMs: number): number | null {
    const parsed = parseSchedule(dailyCronAt(time));
    const { context } = this.#schedules.sourceOf(row, afterMs);
    return parsed.type === 'schedule' ? nextInstant(parsed.schedule, context, afterMs) : null;
  }

  #started(run: string): void {
    const [uid, key] = partsOfRun(run);
    const row = this.#open.has(uid) ? this.#state.get(keys.run(uid, key)) : undefined;
    if (row === undefined || this.#createdMs.has(run)) return;
    this.#createdMs.set(run, row.createdMs);
    this.#meet(run, 'start');
  }

  /** A run settles the deadlines of all times up to its creation. */
  #meet(run: string, what: 'start' | 'success'): void {
    const createdMs = this.#createdMs.get(run);
    const deadlines = this.#open.get(partsOfRun(run)[0])?.[what];
    if (createdMs === undefined || deadlines === undefined) return;
    const later = deadlines.findIndex(({ atMs }) => atMs > createdMs);
    for (const deadline of deadlines.splice(0, later < 0 ? deadlines.length : later))
      if (deadline.dueMs < this.#state.meta.loggedMs) this.#report(deadline);
  }
}
