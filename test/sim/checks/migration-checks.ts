/**
 * Checks the conversion of stored jobs and queue schedules to feature level 18: it changes no job's nodes or command, and
 * no schedule's times or payload, and in the end nothing is left to convert.
 */
import { isDeepStrictEqual } from 'node:util';
import { CURRENT_DEFAULTS, OLD_DEFAULTS } from '../../../src/jobs/fields/defaults-field.ts';
import type { Job } from '../../../src/jobs/job.ts';
import type { State } from '../../../src/scheduler/state/core/state.ts';
import type { Command } from '../../../src/scheduler/state/model/command.ts';
import { hasFeature } from '../../../src/scheduler/state/model/feature-level.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import type { JobRow } from '../../../src/scheduler/state/model/rows.ts';
import { scheduleSummary } from '../../../src/scheduler/state/model/schedule-lookup.ts';
import type { ScheduleRow } from '../../../src/scheduler/state/model/schedule-rows.ts';
import type { Write } from './row-writes.ts';
import { check } from './violation.ts';

/** The fields that decide verdicts and DST, and `targets`, which has its own check. */
const CONVERTED_FIELDS: readonly string[] = ['defaults', 'targets', 'pipefail', 'clockChange'] satisfies (keyof Job)[];

export interface MigrationCounts {
  jobs: number;
  schedules: number;
}

export class MigrationChecks {
  readonly counts: MigrationCounts = { jobs: 0, schedules: 0 };
  /** By row key: the rows before the current entry. */
  readonly #jobs = new Map<string, JobRow>();
  readonly #schedules = new Map<string, ScheduleRow>();
  /** The values of `default-targets` since the level rose. The leader plans with the one that it has applied. */
  readonly #defaultTargets = new Set<number | 'all'>();
  /** The names of jobs that a request from below the level has saved after the rise, perhaps after the last pass. */
  readonly #lateJobs = new Set<string>();
  /** The row keys of the schedules that must start to inherit, because their queue had the old defaults. */
  readonly #heirs = new Set<string>();

  applied(state: State, commands: readonly Command[], writes: readonly Write[]): void {
    const [type] = commands.map((command) => command.type);
    if (hasFeature(state, 'corrected-defaults')) {
      this.#defaultTargets.add(state.meta.settings.defaultTargets);
      for (const command of commands) this.#noteRequest(command);
    }
    for (const { key, row } of writes) {
      if (row.type === 'job') this.#jobWritten(key, row, type === 'migrate-jobs');
      if (row.type === 'schedule') this.#scheduleWritten(key, row, type === 'migrate-schedules');
    }
  }

  /** Call once the cluster is at the level and its migration has ended. */
  verify(state: State): void {
    for (const key of this.#jobs.keys()) {
      const row = state.get(key) as JobRow | undefined;
      if (row === undefined || this.#lateJobs.has(row.job.name)) continue;
      const { uid, job } = row;
      check(job.defaults === CURRENT_DEFAULTS, () => `the migration has ended without ${job.name}`);
      check(
        scheduleSummary(state, uid)?.migration === undefined,
        () => `the migration has ended without the schedules of ${job.name}`,
      );
      for (const heir of this.#heirsOf(uid, this.#heirs)) {
        const schedule = state.get(heir) as ScheduleRow | undefined;
        check(schedule === undefined || schedule.timing.inherit === true, () => `${heir} does not inherit`);
      }
    }
  }

  #heirsOf(uid: string, scheduleKeys: Iterable<string>): readonly string[] {
    return [...scheduleKeys].filter((key) => key.startsWith(keys.schedule(uid, '')));
  }

  #noteRequest(command: Command): void {
    const puts = command.type === 'put-job' ? [command] : command.type === 'put-jobs' ? command.puts : [];
    for (const { job } of puts) if (job.defaults !== CURRENT_DEFAULTS) this.#lateJobs.add(job.name);
    if (command.type === 'put-schedules')
      for (const { key, terms } of command.puts)
        for (const variant of [undefined, terms?.type ?? ''])
          this.#heirs.delete(keys.schedule(command.uid, key, variant));
  }

  #jobWritten(key: string, row: JobRow, isMigration: boolean): void {
    const before = this.#jobs.get(key);
    this.#jobs.set(key, row);
    if (before === undefined) return;
    const isConverted = before.job.defaults !== CURRENT_DEFAULTS && row.job.defaults === CURRENT_DEFAULTS;
    if (isConverted && before.job.defaults === OLD_DEFAULTS)
      for (const heir of this.#heirsOf(row.uid, this.#schedules.keys())) this.#heirs.add(heir);
    if (!isMigration) return;
    const { name } = row.job;
    for (const field of Object.keys(row.job) as (keyof Job)[])
      check(
        CONVERTED_FIELDS.includes(field) || isDeepStrictEqual(before.job[field], row.job[field]),
        () => `the migration changes ${field} of ${name} to ${JSON.stringify(row.job[field])}`,
      );
    check(before.zone === row.zone, () => `the migration moves ${name} from ${before.zone} to ${row.zone}`);
    if (!isConverted) return;
    this.counts.jobs += 1;
    check(
      [...this.#defaultTargets].some((setting) => keptTargets(before.job, setting) === row.job.targets),
      () => `the migration turns targets: ${before.job.targets} of ${name} into ${row.job.targets}`,
    );
  }

  #scheduleWritten(key: string, row: ScheduleRow, isMigration: boolean): void {
    const before = this.#schedules.get(key);
    this.#schedules.set(key, row);
    if (!isMigration || before === undefined || before.generation === row.generation) return;
    this.counts.schedules += 1;
    const kept = ({ timing, zone, change, terms }: ScheduleRow): string => {
      const { inherit: _inherit, clockChange: _clockChange, timezone: _timezone, ...own } = timing;
      // An inheriting schedule may not have followed its queue's last edit yet.
      return JSON.stringify([own, before.timing.inherit === true ? null : zone, change, terms]);
    };
    check(kept(before) === kept(row), () => `the migration changes ${key} from ${kept(before)} to ${kept(row)}`);
  }
}

/** A job that ran on all nodes by default must now say so, or its next save would give it one node. */
function keptTargets({ defaults, targets, tags }: Job, defaultTargets: number | 'all'): Job['targets'] {
  const hasCount = Object.values(tags ?? {}).some((value) => value.includes(':'));
  return defaults === OLD_DEFAULTS && targets === null && !hasCount && defaultTargets === 'all' ? 'all' : targets;
}
