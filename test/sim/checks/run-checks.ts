/** Checks that accepted runs are not missed before their deadline, and that attempts start in fencing token order. */
import { causeOfRun, parseAttemptId, partsOfRun } from '../../../src/jobs/ids.ts';
import { forbidsOverlap } from '../../../src/jobs/job.ts';
import { CAUSE } from '../../../src/jobs/run.ts';
import { jobRow } from '../../../src/scheduler/state/core/apply-context.ts';
import type { State } from '../../../src/scheduler/state/core/state.ts';
import type { StateEvent } from '../../../src/scheduler/state/model/event.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import { forbidsOverlapPerNode } from '../../../src/scheduler/state/queue/busy-nodes.ts';
import type { Ledger } from './ledger.ts';
import { check } from './violation.ts';

export class RunChecks {
  readonly #ledger: Ledger;
  /** By run: the logged time before which it must not be missed, if its job has no `start_within`. */
  readonly #deadlinesMs = new Map<string, number>();
  /** Runs of jobs that forbid overlap. */
  readonly #exclusiveRuns = new Set<string>();
  /** By target of a run: the highest fence that has started. */
  readonly #highestFences = new Map<string, number>();
  /** The latest start of each job that forbids overlap. */
  readonly #latestStarts = new Map<string, { readonly run: string; readonly fence: number }>();

  constructor(ledger: Ledger) {
    this.#ledger = ledger;
  }

  record(state: State, event: StateEvent): void {
    if (event.type === 'waiting' && event.wait.ordinal === null) this.#rememberDeadline(state, event.wait.run);
    if (event.type === 'assigned') this.#assigned(state, parseAttemptId(event.execution)?.run ?? '');
    if (event.type !== 'run-ended') return;
    const { run, state: runState } = event;
    // The job's schedule may have changed.
    const deadlineMs = Math.min(this.#deadlinesMs.get(run) ?? 0, this.#deadlineOf(run));
    // Retention may have removed the row already.
    const { createdMs = 0, scheduledAtMs = null, options = { startWithinMs: 0 } } = state.get(keys.runById(run)) ?? {};
    const expiryMs =
      Math.min(createdMs, scheduledAtMs ?? createdMs) + (options.startWithinMs ?? Number.POSITIVE_INFINITY);
    const untilMs = event.reason === 'expired' ? expiryMs : deadlineMs;
    this.#deadlinesMs.delete(run);
    check(
      runState !== 'missed' || state.meta.loggedMs >= untilMs,
      () =>
        `accepted run ${run} of ${event.job} was marked missed at ${state.meta.loggedMs}, before its deadline ${untilMs}`,
    );
  }

  started(execution: string, run: string, fence: number): void {
    const target = execution.slice(0, execution.lastIndexOf('-'));
    const before = this.#highestFences.get(target) ?? 0;
    check(fence > before, () => `${execution} started with fence ${fence}, after another attempt with ${before}`);
    this.#highestFences.set(target, fence);
    if (!this.#exclusiveRuns.has(run)) return;
    const [uid] = partsOfRun(run);
    const newest = this.#latestStarts.get(uid);
    check(
      newest === undefined || newest.run === run || fence > newest.fence,
      () => `${execution} started with fence ${fence}, after ${newest?.run} with ${newest?.fence}`,
    );
    this.#latestStarts.set(uid, { run, fence: newest?.run === run ? Math.max(fence, newest.fence) : fence });
  }

  /** Records the deadline that applied when the run was accepted, ignoring later job updates. */
  #rememberDeadline(state: State, run: string): void {
    const [uid] = partsOfRun(run);
    // An update fires the due times of the previous definition.
    const job = causeOfRun(run) === CAUSE.schedule ? this.#ledger.jobOf(uid) : jobRow(state, uid)?.job;
    if (this.#deadlinesMs.has(run) || job === undefined) return;
    this.#deadlinesMs.set(run, job.startWithinMs === null ? this.#deadlineOf(run) : 0);
  }

  #deadlineOf(run: string): number {
    const [uid, key] = partsOfRun(run);
    if (causeOfRun(run) !== CAUSE.schedule) return Number.POSITIVE_INFINITY;
    return this.#ledger.nextAfter(uid, Number(key.slice(1))) ?? Number.POSITIVE_INFINITY;
  }

  /** Runs from before the job's last update may have been allowed to overlap. */
  #assigned(state: State, run: string): void {
    // The entry that accepts a run may assign it too, and a refusal makes it wait only later.
    this.#rememberDeadline(state, run);
    const cause = causeOfRun(run);
    const isAutomatic = cause === CAUSE.schedule || cause === CAUSE.parent;
    const row = jobRow(state, partsOfRun(run)[0]);
    const { createdMs = 0 } = state.get(keys.run(...partsOfRun(run))) ?? {};
    // A run for all nodes may overlap the previous run, on different nodes.
    const isExclusive = row !== undefined && forbidsOverlap(row.job) && !forbidsOverlapPerNode(state, row.job);
    if (isAutomatic && isExclusive && createdMs > row.openedMs) this.#exclusiveRuns.add(run);
  }
}
