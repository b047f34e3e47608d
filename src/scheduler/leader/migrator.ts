/**
 * Converts the stored jobs and queue schedules once the cluster reaches feature level 18, and after an older backup is
 * restored. Each row records whether it was converted, so a new leader simply starts another pass. Until its turn, a job
 * runs as before.
 *
 *   pages of jobs ──► pages of each marked queue's schedules ──► another pass, until one finds nothing left
 */

import { isMigrated } from '../../jobs/fields/defaults-field.ts';
import type { Job } from '../../jobs/job.ts';
import { keptValuesOf } from '../../jobs/kept-values.ts';
import { migratedTiming, migrationChanges } from '../../jobs/migration.ts';
import { endOfPrefix } from '../../store/storage.ts';
import { isRestoring } from '../state/cluster/restore.ts';
import { jobRow } from '../state/core/apply-context.ts';
import { COMMAND_ITEMS_MAX, type Command, type JobMigration, type TimingMigration } from '../state/model/command.ts';
import { keys, rangeOf } from '../state/model/row-keys.ts';
import { idOfSchedule, scheduleAt, scheduleSummary } from '../state/model/schedule-lookup.ts';
import type { ScheduleRow, SchedulesRow } from '../state/model/schedule-rows.ts';
import type { StateRow } from '../state/model/state-row.ts';
import { afterRead } from './leader.ts';
import { closeChain, reopenChain } from './planning/chain.ts';
import { planTiming, workOf } from './planning/schedule-steps.ts';
import type { PassOptions } from './replanner.ts';

const [FIRST_JOB, JOBS_END] = rangeOf('job');
const [FIRST_QUEUE, QUEUES_END] = rangeOf('schedules');

/** The rows of one page and entry. The pause between pages leaves most of the time to other work. */
export const MIGRATED_ROWS_MAX = 100;
const PAUSE_MS = 25;
/** The pause between passes doubles while rows remain that cannot be converted, such as quarantined jobs. */
const PASS_PAUSE_MS_MIN = 100;
const PASS_PAUSE_MS_MAX = 60_000;

type Page = readonly { readonly key: string; readonly row: StateRow }[];

export class Migrator {
  readonly #options: PassOptions;
  #isRunning = false;
  /** Whether the current pass has found a row to convert. */
  #hasWork = false;
  #passPauseMs = PASS_PAUSE_MS_MIN;
  /** The uids of the jobs that this leader has logged. It is cleared when the migration ends. */
  readonly #listed = new Set<string>();

  constructor(options: PassOptions) {
    this.#options = options;
  }

  restart(): void {
    this.#isRunning = false;
    this.#passPauseMs = PASS_PAUSE_MS_MIN;
  }

  poll(): void {
    if (this.#isRunning || isRestoring(this.#options.state)) return;
    if (this.#options.state.meta.isMigrating !== true) return this.#listed.clear();
    this.#isRunning = true;
    this.#hasWork = false;
    this.#scanJobs(FIRST_JOB);
  }

  #scanJobs(from: string): void {
    const { leader } = this.#options;
    this.#read(from, JOBS_END, (page, nextFrom) => {
      const { nowMs } = leader;
      const jobs: JobMigration[] = [];
      let links = 0;
      for (const { key, row } of page) {
        if (row.type !== 'job' || isMigrated(row.job)) continue;
        this.#hasWork = true;
        if (jobs.length === MIGRATED_ROWS_MAX || links > COMMAND_ITEMS_MAX) return this.#proposeJobs(nowMs, jobs, key);
        const job = leader.quarantine.contain(row.uid, 'replan', () => this.#planJob(row.uid, nowMs));
        if (job === undefined) continue;
        jobs.push(job);
        links += job.replan?.closing.items.length ?? 0;
      }
      this.#proposeJobs(nowMs, jobs, nextFrom);
    });
  }

  /** Returns undefined if the job must first fire its overdue times. */
  #planJob(uid: string, nowMs: number): JobMigration | undefined {
    const { state, schedules } = this.#options;
    const row = jobRow(state, uid);
    if (row === undefined || isMigrated(row.job)) return undefined;
    const changes = migrationChanges(row.job, state.meta.settings);
    const migration = { uid, modifiedIndex: row.modifiedIndex, changes };
    if (!('clockChange' in changes || 'schedule' in changes)) return migration;
    const closing = closeChain(schedules, state, row, nowMs);
    const opening = reopenChain(schedules, state, row, { ...row.job, ...changes }, { nowMs, defaultZone: row.zone });
    return closing && { ...migration, replan: { closing, opening } };
  }

  #proposeJobs(nowMs: number, jobs: readonly JobMigration[], nextFrom: string | null): void {
    this.#logKeptValues(jobs);
    this.#propose(jobs.length === 0 ? undefined : { type: 'migrate-jobs', nowMs, jobs }, () =>
      nextFrom === null ? this.#findQueue(FIRST_QUEUE) : this.#scanJobs(nextFrom),
    );
  }

  /** Logs before the entry is proposed, so a failover can repeat a page, but cannot omit one. */
  #logKeptValues(jobs: readonly JobMigration[]): void {
    const { state, log } = this.#options;
    const found = jobs.flatMap(({ uid, changes }) => {
      if (this.#listed.has(uid)) return [];
      this.#listed.add(uid);
      // An explicit `targets: all` is no news.
      const job = { ...(jobRow(state, uid)?.job as Job), targets: null, ...changes };
      return Object.entries(keptValuesOf(job)).map(([field, value]) => ({
        name: job.name,
        kept: `${field}: ${value}`,
      }));
    });
    for (const [value, list] of Map.groupBy(found, ({ kept }) => kept))
      log.info(`these jobs now have ${value}, so that they run as before: ${list.map(({ name }) => name).join(', ')}`);
  }

  #findQueue(from: string): void {
    this.#read(from, QUEUES_END, (page, nextFrom) => {
      const found = page.find(({ row }) => (row as SchedulesRow).migration !== undefined);
      if (found === undefined) return nextFrom === null ? this.#endPass() : this.#findQueue(nextFrom);
      this.#hasWork = true;
      const uid = keys.uidAtEnd(found.key);
      this.#scanSchedules(uid, keys.schedule(uid, ''), true);
    });
  }

  /** `isClean`: the queue's earlier pages had nothing to convert. */
  #scanSchedules(uid: string, from: string, isClean: boolean): void {
    const { leader } = this.#options;
    const toNextQueue = (): void => this.#findQueue(`${keys.schedules(uid)}\0`);
    this.#read(from, endOfPrefix(keys.schedule(uid, '')), (page, nextFrom) => {
      const { nowMs } = leader;
      const plan = leader.quarantine.contain(uid, 'replan', () => this.#planSchedules(uid, page, nowMs));
      if (plan === undefined) return toNextQueue();
      const { puts, hasWork, restFrom = nextFrom } = plan;
      const isLast = restFrom === null && isClean && !hasWork;
      const command = { type: 'migrate-schedules', nowMs, uid, puts, ...(isLast && { isLast }) } as const;
      this.#propose(puts.length > 0 || isLast ? command : undefined, () =>
        restFrom === null ? toNextQueue() : this.#scanSchedules(uid, restFrom, isClean && !hasWork),
      );
    });
  }

  /** Returns undefined if the queue has been deleted. `restFrom` is the first row that did not fit the entry. */
  #planSchedules(
    uid: string,
    page: Page,
    nowMs: number,
  ): { readonly puts: readonly TimingMigration[]; readonly hasWork: boolean; readonly restFrom?: string } | undefined {
    const { state, schedules } = this.#options;
    const queue = jobRow(state, uid);
    if (queue === undefined) return undefined;
    const startsInheriting = scheduleSummary(state, uid)?.migration === 'inherit';
    const puts: TimingMigration[] = [];
    let [work, hasWork] = [0, false];
    for (const found of page) {
      if (work >= MIGRATED_ROWS_MAX) return { puts, hasWork, restFrom: found.key };
      const row = scheduleAt(state, uid, found.row as ScheduleRow);
      const timing = row && migratedTiming(row, queue, startsInheriting);
      if (row === undefined || timing === undefined || timing === row.timing) continue;
      hasWork = true;
      // A due schedule fires first, because an edit would drop its run if the backlog is full.
      if (row.nextMs !== null && row.nextMs <= nowMs) continue;
      const step = planTiming({ state, schedules, queue, nowMs }, { key: row.key, timing }, row);
      if (step === undefined) continue;
      puts.push({ ...idOfSchedule(row), timing, step });
      work += workOf(row, step.links);
    }
    return { puts, hasWork };
  }

  #endPass(): void {
    const { leader, log } = this.#options;
    if (!this.#hasWork) {
      log.info('all stored jobs and queue schedules are migrated to the current defaults');
      leader.propose({ type: 'migrate-jobs', nowMs: leader.nowMs, jobs: [], isLast: true });
    }
    leader.after(this.#hasWork ? this.#passPauseMs : PASS_PAUSE_MS_MAX, () => {
      this.#isRunning = false;
      this.poll();
    });
    this.#passPauseMs = Math.min(PASS_PAUSE_MS_MAX, 2 * this.#passPauseMs);
  }

  /** The next pass repeats what Raft refuses. */
  #propose(command: Command | undefined, next: () => void): void {
    const { leader } = this.#options;
    if (command === undefined) next();
    else leader.propose(command, () => void leader.after(PAUSE_MS, next));
  }

  #read(from: string, to: string, take: (page: Page, nextFrom: string | null) => void): void {
    const { state, leader } = this.#options;
    state.scan({ from, to, limit: MIGRATED_ROWS_MAX }, afterRead(leader, take));
  }
}
