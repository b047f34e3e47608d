/** Helpers for the tests of job statistics. Days are counted from that of `NOON_MS`. */

import assert from 'node:assert/strict';
import { DAY_MS } from '../../src/base/time-units.ts';
import type { AttemptOutcome } from '../../src/jobs/execution.ts';
import { dayOf, type Statistics, type StatisticsBegin } from '../../src/jobs/statistics.ts';
import { dueSchedules } from '../../src/scheduler/leader/due-schedules.ts';
import { readStatistics, statisticsBeginMs } from '../../src/scheduler/state/history/read-statistics.ts';
import { Machine, NOON_MS } from './machine.ts';

export const TODAY = dayOf(NOON_MS);

export function machineWithNode(): Machine {
  const machine = new Machine();
  machine.node('n1', { slots: 100 });
  return machine;
}

/** Starts a run and ends its first attempt. Returns its ID. */
export function runOnce(machine: Machine, name: string, outcome: AttemptOutcome, durationMs: number): string {
  const result = machine.submit({ type: 'run-job', name });
  assert.ok(result.type === 'run');
  machine.finish(`${result.run.id}-0-1`, outcome, { startedAtMs: machine.nowMs - durationMs });
  return result.run.id;
}

/** Each job succeeds on each of the next days, after a minute and a millisecond per day. */
export function runDaily(machine: Machine, names: readonly string[], days: number): void {
  for (let day = 0; day < days; day += 1) {
    machine.nowMs += DAY_MS;
    for (const name of names) runOnce(machine, name, 'succeeded', 60_000 + dayOf(machine.nowMs) - TODAY);
  }
}

/** All stored days, without the figures that are zero. */
export function daysOf(machine: Machine, uid: string): Record<number, Partial<Statistics>> {
  return Object.fromEntries(
    readStatistics(machine.state, uid, machine.status(uid), 0, Infinity).map(({ day, ...figures }) => [
      day - TODAY,
      Object.fromEntries(Object.entries(figures).filter(([, figure]) => figure !== 0)),
    ]),
  );
}

export function beginOf(machine: Machine, uid: string): StatisticsBegin {
  return statisticsBeginMs(machine.state.meta, machine.job(uid), machine.status(uid), machine.nowMs);
}

export function pagesOf(machine: Machine): string[] {
  return [...machine.rows()].flatMap(([key, { type }]) => (type === 'statistics' ? key : []));
}

/** Applies what the leader would propose for the due times of queue schedules. */
export function fireSchedules(machine: Machine): void {
  const { schedules, state, nowMs } = machine;
  const ids = machine.dueTimerIds();
  const steps = dueSchedules(
    { schedules, state, nowMs },
    { containUnlessSuspended: (_uid, _step, run) => run() },
    ids,
    () => [],
  );
  machine.apply({ type: 'end-delays', nowMs, ids, ...steps });
}
