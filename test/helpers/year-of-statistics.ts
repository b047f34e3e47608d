/** Gives jobs a past without running them, for tests and benchmarks of job statistics. */
import { DAY_MS } from '../../src/base/time-units.ts';
import { type DayStatistics, dayOf, NO_STATISTICS } from '../../src/jobs/statistics.ts';
import { jobRow, patchStatus } from '../../src/scheduler/state/core/apply-context.ts';
import type { State } from '../../src/scheduler/state/core/state.ts';
import { mergeDays, putDays, takeDays } from '../../src/scheduler/state/history/statistics-pages.ts';
import type { Machine } from '../scheduler/machine.ts';

/** Adds the days, and lets the job's statistics begin with the first of them. */
export function addStatistics(state: State, uid: string, days: readonly DayStatistics[]): void {
  const merged = mergeDays([...days, ...takeDays(state, uid, 0)], dayOf(state.meta.loggedMs));
  putDays(state, uid, merged);
  const atMs = Math.min((merged[0]?.day ?? Infinity) * DAY_MS, jobRow(state, uid)?.createdMs ?? Infinity);
  patchStatus(state, uid, { restoredStatistics: { atMs, reason: 'created' } });
  state.endEntry();
}

/** The days of an hourly job up to `today`. `seed` varies its durations and failures. */
export function busyDays(today: number, count: number, seed = 0): DayStatistics[] {
  return Array.from({ length: count }, (_, at) => {
    const failed = (at + seed) % 7 === 0 ? 1 + (seed % 5) : 0;
    const [succeeded, meanMs] = [24 - failed, 1_000 * (1 + (seed % 600)) + at * (seed % 11)];
    const durations = { durations: succeeded, durationSumMs: succeeded * meanMs, durationMaxMs: 2 * meanMs };
    return { ...NO_STATISTICS, day: today - count + 1 + at, succeeded, failed, ...durations };
  });
}

/** Creates the jobs `job-0`, `job-1` and so on, each with statistics for every day up to today. Returns their uids. */
export function putJobsWithStatistics(machine: Machine, jobs: number, days = 365): string[] {
  const uids = Array.from({ length: jobs }, (_, at) => {
    const uid = machine.put({ name: `job-${at}` });
    addStatistics(machine.state, uid, busyDays(dayOf(machine.nowMs), days, at));
    if (at % 500 === 499) machine.flush();
    return uid;
  });
  machine.flush();
  return uids;
}
