/** The largest entries of the migration to feature level 18. */
import { MIGRATED_ROWS_MAX } from '../../src/scheduler/leader/migrator.ts';
import { closeChain, reopenChain } from '../../src/scheduler/leader/planning/chain.ts';
import { planTiming } from '../../src/scheduler/leader/planning/schedule-steps.ts';
import type { Closing, Command } from '../../src/scheduler/state/model/command.ts';
import type { ScheduleStep } from '../../src/scheduler/state/model/schedule-rows.ts';
import type { Machine } from './machine.ts';

export function largestJobMigration(machine: Machine): Extract<Command, { type: 'migrate-jobs' }> {
  const { state, schedules, nowMs } = machine;
  const changes = { clockChange: { missing: 'next', repeated: 'once' } } as const;
  const uids = Array.from({ length: MIGRATED_ROWS_MAX }, (_, at) =>
    machine.put({ name: `job-${at}`, schedule: '@daily' }),
  );
  const jobs = uids.map((uid) => {
    const row = machine.job(uid);
    const closing = closeChain(schedules, state, row, nowMs) as Closing;
    const opening = reopenChain(schedules, state, row, { ...row.job, ...changes }, { nowMs, defaultZone: row.zone });
    return { uid, modifiedIndex: row.modifiedIndex, changes, replan: { closing, opening } };
  });
  return { type: 'migrate-jobs', nowMs, jobs };
}

export function largestScheduleMigration(
  machine: Machine,
  uid: string,
): Extract<Command, { type: 'migrate-schedules' }> {
  const { state, schedules, nowMs } = machine;
  const rows = [...machine.rows().values()].filter((row) => row.type === 'schedule').slice(0, MIGRATED_ROWS_MAX);
  const puts = rows.map((row) => {
    const wanted = { key: row.key, timing: { ...row.timing, inherit: true } } as const;
    const step = planTiming({ state, schedules, nowMs, queue: machine.job(uid) }, wanted, row) as ScheduleStep;
    return { ...wanted, step };
  });
  return { type: 'migrate-schedules', nowMs, uid, puts };
}
