/** Predicts what retrying a request's runs does: which it skips, and which surprises it causes. All retry routes ask here. */

import { cacheLast } from '../../base/cache-last.ts';
import { pause } from '../../base/system-clock.ts';
import { partsOfRun } from '../../jobs/ids.ts';
import { CAUSE } from '../../jobs/run.ts';
import { type Surprise, surpriseWarnings } from '../../jobs/runs/repair-surprises.ts';
import { unescapeKey } from '../../jobs/runs/repeat-key.ts';
import { triggersOf } from '../../jobs/triggers.ts';
import type { Warning } from '../../jobs/warning.ts';
import { keysOfRun } from '../../scheduler/state/failures/kept-failures.ts';
import type { SettleFailures } from '../../scheduler/state/model/intent.ts';
import { failedRepairOf, isSuperseded } from '../../scheduler/state/model/owed-work.ts';
import { overlapRefusal, type RetryTiming, retryTiming } from '../../scheduler/state/model/retry-timing.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import type { JobRow } from '../../scheduler/state/model/rows.ts';
import { hasExpired, isTooLate } from '../../scheduler/state/model/run-expiry.ts';
import { findRun } from '../../scheduler/state/model/run-lookup.ts';
import { hasEnded, type RunRow } from '../../scheduler/state/model/run-row.ts';
import { hasTypedKeys } from '../../scheduler/state/model/typed-keys.ts';
import type { StepRow } from '../../scheduler/state/model/workflow-rows.ts';
import { runWithKey } from '../../scheduler/state/queue/run-keys.ts';
import { missingParentsError } from '../failures/missing-parents.ts';
import { newestFires } from '../fires/fire-history.ts';
import type { DiskReader } from '../state/disk-reader.ts';
import { repeatsJoin } from './repeated-joins.ts';

export interface Obstacle {
  /** As in the `skipped` of a bulk action. */
  readonly code: string;
  readonly message?: string;
}

export type RetryOptions = Pick<SettleFailures, 'isAsScheduled'>;

const RUNS_PER_TURN = 100;

export class RetryReview {
  readonly options: RetryOptions;
  readonly #reader: DiskReader;
  readonly #nowMs: number;
  readonly #jobOf = cacheLast((uid: string) => this.#reader.get(keys.job(uid)));
  /** The deduplication keys and serial queues of the retries so far, each after its job's UID. */
  readonly #keys = new Set<string>();
  readonly #queues = new Set<string>();
  readonly #surprises = new Map<Surprise, Set<string>>();
  /** The failed repairs that are retried for an earlier run. */
  readonly #repairs = new Set<string>();

  constructor(reader: DiskReader, nowMs: number, options: RetryOptions) {
    this.options = options;
    this.#reader = reader;
    this.#nowMs = Math.max(nowMs, reader.get(keys.meta)?.loggedMs ?? 0);
  }

  get warnings(): readonly Warning[] {
    return [...this.#surprises].flatMap(([surprise, jobs]) => surpriseWarnings(surprise, [...jobs]));
  }

  /**
   * Takes runs or their IDs, oldest first, and returns the obstacles by ID. Before a write, only the runs that could
   * cause a warning are examined. A retry `by-id` also repeats superseded work.
   */
  async add(
    runs: readonly (RunRow | string)[],
    mode: 'preview' | 'write' | 'by-id',
  ): Promise<ReadonlyMap<string, Obstacle>> {
    const obstacles = new Map<string, Obstacle>();
    let reads = 0;
    for (const given of runs) {
      const run = typeof given === 'string' ? findRun(this.#reader, given) : given;
      const row = run && this.#jobOf(partsOfRun(run.id)[0]);
      if (run === undefined || row === undefined || !hasEnded(run)) continue;
      const timing = retryTiming(this.#reader, row, run, this.#nowMs);
      const isPartial = run.phase === 'partially-failed';
      const isRejoined = run.workflow !== undefined && repeatsJoin(this.#reader, run.workflow.id, run.job);
      const isLate = this.#isLate(run);
      const isExamined =
        mode !== 'write' || isLate || isRejoined || isPartial || (timing.atMs ?? timing.concurrencyKey) !== undefined;
      if ((isExamined || run !== given) && ++reads % RUNS_PER_TURN === 0) await pause();
      if (!isExamined) continue;
      const isTaken = await this.#isSuperseded(row, run);
      const isDone = run.retriedAs !== undefined || (mode !== 'by-id' && (run.isDiscarded || isTaken));
      const obstacle = isDone ? { code: 'already-done' } : this.#refusalOf(row, run, timing);
      if (obstacle !== undefined) {
        obstacles.set(run.id, obstacle);
        continue;
      }
      if (isRejoined) this.#warn('rejoined', row);
      if (isPartial) this.#warn('partial', row);
      if (isLate) this.#warn('late', row);
      if (mode === 'by-id' && this.#isMarkedParent(row, run)) this.#warn('marked', row);
      if (!this.options.isAsScheduled) this.#noteTiming(row, timing);
    }
    return obstacles;
  }

  /** For a step that the retry of its workflow run resets. `isSubmitted`: it starts like a manual run. */
  addStep(row: JobRow, { state, run: id }: StepRow, isSubmitted: boolean): void {
    if (state === 'partially-failed') this.#warn('partial', row);
    const run = id === undefined ? undefined : findRun(this.#reader, id);
    if (run?.isDiscarded) this.#warn('discarded', row);
    if (!isSubmitted || this.options.isAsScheduled) return;
    this.#noteTiming(row, retryTiming(this.#reader, row, run, this.#nowMs));
  }

  /** For a workflow retry that resets a completed join below this job. */
  addCompletedJoin(row: JobRow): void {
    this.#warn('rejoined', row);
  }

  /** For a request that is repeated with `again`. It brings its own due time, so it is never early. */
  addRequest(job: string, id: string): void {
    const run = findRun(this.#reader, id);
    const row = run && this.#jobOf(partsOfRun(id)[0]);
    if (run?.job !== job || row === undefined) return;
    if (run.phase === 'partially-failed') this.#warn('partial', row);
    const { atMs, concurrencyKey } = retryTiming(this.#reader, row, run, this.#nowMs);
    if (atMs === undefined && concurrencyKey === '' && this.#reader.get(keys.status(row.uid))?.openRuns)
      this.#warn('resubmitted', row);
  }

  /** Only the retry of an expired run drops `expires_in`. Its `start_within` has no part in this. */
  #isLate(run: RunRow): boolean {
    return (
      run.options?.expiresInMs !== undefined && !hasExpired(run) && isTooLate({ ...run, hasStarted: true }, this.#nowMs)
    );
  }

  #isMarkedParent({ uid }: JobRow, { job, workflow }: RunRow): boolean {
    const as = workflow && this.#reader.get(keys.step(workflow.id, job, workflow.branch))?.mark?.as;
    return (as === 'succeeded' || as === 'skipped') && (this.#reader.get(keys.status(uid))?.children?.length ?? 0) > 0;
  }

  async #isSuperseded({ uid }: JobRow, run: RunRow): Promise<boolean> {
    const repair = failedRepairOf(this.#reader, run);
    if (this.#repairs.has((repair ?? run).id)) return true;
    if (repair !== undefined) {
      this.#repairs.add(repair.id);
      return false;
    }
    const atMs = run.cause === CAUSE.schedule ? run.scheduledAtMs : null;
    if (atMs !== null)
      for await (const fire of newestFires(this.#reader, uid, atMs))
        return isSuperseded(this.#reader, run, fire.lastMs < atMs ? undefined : fire);
    return isSuperseded(this.#reader, run);
  }

  #refusalOf(row: JobRow, run: RunRow, timing: RetryTiming): Obstacle | undefined {
    const [{ uid, job }, reader, { key }] = [row, this.#reader, keysOfRun(run)];
    if (job.disabled && triggersOf(job).isScheduled)
      return { code: 'job-unavailable', message: `job '${job.name}' is disabled: enable it first` };
    const arrived = run.needsSinceMs === undefined ? [] : (reader.get(keys.status(uid))?.arrived ?? []);
    const refusal =
      missingParentsError(run, { job, arrived }) ?? (this.options.isAsScheduled && overlapRefusal(reader, row, timing));
    if (refusal !== undefined || key === undefined) return refusal;
    const type = run.options?.type;
    const claim = JSON.stringify([uid, key, hasTypedKeys(reader) ? type : undefined]);
    const holder = runWithKey({ state: reader, loggedMs: this.#nowMs }, uid, key, type)?.id ?? run.id;
    if (holder !== run.id || this.#keys.has(claim))
      return { code: 'conflict', message: `another run would hold the key '${unescapeKey(key)}'` };
    this.#keys.add(claim);
    return undefined;
  }

  #warn(surprise: Surprise, { job }: JobRow): void {
    this.#surprises.set(surprise, (this.#surprises.get(surprise) ?? new Set<string>()).add(job.name));
  }

  #noteTiming(row: JobRow, { atMs, concurrencyKey }: RetryTiming): void {
    const { uid } = row;
    if (atMs !== undefined) this.#warn('early', row);
    if (concurrencyKey === undefined) return;
    const queue = `${uid} ${concurrencyKey}`;
    if (this.#queues.has(queue) || (concurrencyKey === '' && this.#reader.get(keys.status(uid))?.openRuns))
      this.#warn('overlap', row);
    this.#queues.add(queue);
  }
}
