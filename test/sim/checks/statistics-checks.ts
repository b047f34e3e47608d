/** Checks that each job's statistics equal a count from the events of the log (I41). */
import { isDeepStrictEqual } from 'node:util';
import { DAY_MS } from '../../../src/base/time-units.ts';
import { parseRunId, partsOfRun } from '../../../src/jobs/ids.ts';
import type { DayStatistics, Statistics } from '../../../src/jobs/statistics.ts';
import type { State } from '../../../src/scheduler/state/core/state.ts';
import { readStatistics } from '../../../src/scheduler/state/history/read-statistics.ts';
import type { StateEvent } from '../../../src/scheduler/state/model/event.ts';
import { hasFeature } from '../../../src/scheduler/state/model/feature-level.ts';
import { attemptViewsOf } from '../../../src/scheduler/state/model/reader.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import { findRun } from '../../../src/scheduler/state/model/run-lookup.ts';
import { check } from './violation.ts';

type Figures = { -readonly [Field in keyof Statistics]?: number };

/** What one event adds to a job's day. */
export interface Outcome {
  /** The log entry. */
  readonly index: number;
  readonly uid: string;
  readonly day: number;
  readonly figures: Figures;
  /** The first of the scheduled times that it counts as skipped or missed. */
  readonly firstMs?: number;
}

const KEPT_DAYS = 400;

export class StatisticsChecks {
  outcomes: Outcome[] = [];
  /** The times that got a run, as `<uid> <time>`. They count when the run ends. */
  readonly timesWithRun = new Set<string>();
  /** The attempts that were assigned below level 18. The time of their predecessors does not count. */
  readonly #oldAttempts = new Set<string>();

  applied(state: State, events: readonly StateEvent[]): void {
    const { appliedIndex: index, loggedMs } = state.meta;
    const add = (uid: string, figures: Figures, firstMs?: number): void => {
      const day = Math.floor(loggedMs / DAY_MS);
      this.outcomes.push({ index, uid, day, figures, ...(firstMs !== undefined && { firstMs }) });
    };
    for (const event of events) {
      if (event.type === 'assigned' && !hasFeature(state, 'attempt-details')) this.#oldAttempts.add(event.execution);
      if (event.type === 'run-ended') {
        const missedMs = event.state === 'missed' ? scheduledTimeOf(state, event) : undefined;
        add(partsOfRun(event.run)[0], figuresOfRun(state, event, this.#oldAttempts), missedMs);
      }
      if (event.type !== 'fired' && event.type !== 'schedule-fired') continue;
      const { uid, outcome, firstMs, count } = event;
      const time = `${uid} ${firstMs}`;
      if (outcome === 'open') this.timesWithRun.add(time);
      if (outcome === 'open' || outcome === 'ran' || (event.type === 'fired' && this.timesWithRun.has(time))) continue;
      add(uid, { [outcome]: count }, 'isTrigger' in event ? undefined : firstMs);
    }
  }

  /** Trusts what a job has stored, because its earlier events are unknown. */
  copyFromState(state: State, uid: string): void {
    const index = state.meta.appliedIndex;
    const stored = storedDays(state, uid, 0).map(({ day, ...figures }) => ({ index, uid, day, figures }));
    this.outcomes = [...this.outcomes.filter((outcome) => outcome.uid !== uid), ...stored];
    for (let atMs = state.get(keys.status(uid))?.fireHead ?? null; atMs !== null;) {
      const fire = state.get(keys.fire(uid, atMs));
      if (fire?.outcome === 'open') this.timesWithRun.add(`${uid} ${atMs}`);
      atMs = fire?.older ?? null;
    }
  }

  /** `state` must be at the last recorded index. Returns the number of days that were compared. */
  compare(state: State, uids: Iterable<string>): number {
    const fromDay = Math.floor(state.meta.loggedMs / DAY_MS) - KEPT_DAYS + 1;
    let days = 0;
    for (const uid of uids) {
      const expected = sumByDay(this.outcomes.filter((outcome) => outcome.uid === uid && outcome.day >= fromDay));
      const stored = sumByDay(storedDays(state, uid, fromDay).map(({ day, ...figures }) => ({ day, figures })));
      for (const day of new Set([...expected.keys(), ...stored.keys()]))
        check(
          isDeepStrictEqual(stored.get(day), expected.get(day)),
          () =>
            `${uid} has the statistics ${JSON.stringify(stored.get(day))} on day ${day}, but the events give ${JSON.stringify(expected.get(day))}`,
        );
      days += expected.size;
    }
    return days;
  }
}

/** The ID of a queue schedule's run does not contain its time. */
function scheduledTimeOf(state: State, event: Extract<StateEvent, { readonly type: 'run-ended' }>): number | undefined {
  return parseRunId(event.run)?.nominalMs ?? (event.rows?.run ?? findRun(state, event.run))?.scheduledAtMs ?? undefined;
}

function figuresOfRun(
  state: State,
  event: Extract<StateEvent, { readonly type: 'run-ended' }>,
  oldAttempts: ReadonlySet<string>,
): Figures {
  if (event.state !== 'succeeded') return { [event.state === 'partially-failed' ? 'partiallyFailed' : event.state]: 1 };
  const run = event.rows?.run ?? findRun(state, event.run);
  const attempts = event.finished?.executions ?? (run === undefined ? [] : attemptViewsOf(state, run));
  const durationsMs: number[] = [];
  let sumMs: number | undefined;
  for (const { id, attempt, state: outcome, startedMs, finishedMs } of attempts) {
    if (attempt === 1 || oldAttempts.has(id)) sumMs = undefined;
    if (startedMs !== null && finishedMs !== null)
      sumMs = (sumMs ?? 0) + Math.max(0, Math.round(finishedMs - startedMs));
    if (outcome === 'succeeded' && sumMs !== undefined) durationsMs.push(sumMs);
  }
  if (durationsMs.length === 0) return { succeeded: 1 };
  const durationMs = Math.max(0, ...durationsMs);
  return { succeeded: 1, durations: 1, durationSumMs: durationMs, durationMaxMs: durationMs };
}

function storedDays(state: State, uid: string, fromDay: number): readonly DayStatistics[] {
  const status = state.get(keys.status(uid));
  return status === undefined ? [] : readStatistics(state, uid, status, fromDay, Infinity);
}

/** Omits the figures that are zero. */
function sumByDay(outcomes: readonly Pick<Outcome, 'day' | 'figures'>[]): Map<number, Figures> {
  const days = new Map<number, Figures>();
  for (const { day, figures } of outcomes)
    for (const [field, figure] of Object.entries(figures) as [keyof Figures, number][]) {
      if (figure === 0) continue;
      const sum = days.get(day) ?? {};
      sum[field] = field === 'durationMaxMs' ? Math.max(sum[field] ?? 0, figure) : (sum[field] ?? 0) + figure;
      days.set(day, sum);
    }
  return days;
}
