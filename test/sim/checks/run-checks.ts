/**
 * Checks that accepted runs are not missed before their deadline, that no attempt is assigned after its run's expiry, and
 * that attempts start in fencing token order.
 */
import { causeOfRun, parseAttemptId, partsOfRun } from '../../../src/jobs/ids.ts';
import { forbidsOverlap } from '../../../src/jobs/job.ts';
import { CAUSE } from '../../../src/jobs/run.ts';
import { jobRow } from '../../../src/scheduler/state/core/apply-context.ts';
import type { State } from '../../../src/scheduler/state/core/state.ts';
import type { StateEvent } from '../../../src/scheduler/state/model/event.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import type { RunRow } from '../../../src/scheduler/state/model/run-row.ts';
import { forbidsOverlapPerNode } from '../../../src/scheduler/state/queue/busy-nodes.ts';
import type { Ledger } from './ledger.ts';
import { check } from './violation.ts';

export class RunChecks {
  readonly #ledger: Ledger;
  /** By run: the logged time before which it must not be missed, if its job has no `start_within`. */
  readonly #deadlinesMs = new Map<string, number>();
  /** By run: the end of its `expires_in` when its latest attempt was assigned. */
  readonly #expiriesMs = new Map<string, number>();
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
    const untilMs = event.reason === 'expired' ? earliestExpiryOf(state.get(keys.runById(run))) : deadlineMs;
    this.#expiriesMs.delete(run);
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

  /** Until an attempt has started, an update by the run's key can move its expiry. So can a clock jump, until it is settled. */
  #checkExpiry(state: State, id: string): void {
    const run = state.get(keys.runById(id));
    if (run?.options?.expiresInMs === undefined || run.expiryJump !== undefined) return;
    const { expiryFromMs, beginsMs, createdMs, hasStarted, options } = run;
    const storedMs = (expiryFromMs ?? beginsMs ?? createdMs) + (options.expiresInMs as number);
    const expiryMs = (hasStarted && this.#expiriesMs.get(id)) || storedMs;
    this.#expiriesMs.set(id, expiryMs);
    const { loggedMs } = state.meta;
    check(loggedMs < expiryMs, () => `an attempt of ${id} was assigned at ${loggedMs}, after its expiry ${expiryMs}`);
  }

  /** Runs from before the job's last update may have been allowed to overlap. */
  #assigned(state: State, run: string): void {
    // The entry that accepts a run may assign it too, and a refusal makes it wait only later.
    this.#rememberDeadline(state, run);
    this.#checkExpiry(state, run);
    const cause = causeOfRun(run);
    const isAutomatic = cause === CAUSE.schedule || cause === CAUSE.parent;
    const row = jobRow(state, partsOfRun(run)[0]);
    const { createdMs = 0 } = state.get(keys.run(...partsOfRun(run))) ?? {};
    // A run for all nodes may overlap the previous run, on different nodes.
    const isExclusive = row !== undefined && forbidsOverlap(row.job) && !forbidsOverlapPerNode(state, row.job);
    if (isAutomatic && isExclusive && createdMs > row.openedMs) this.#exclusiveRuns.add(run);
  }
}

/** Retention may have removed the row already. A started run expires as soon as its next attempt would be too late. */
function earliestExpiryOf(run: RunRow | undefined): number {
  if (run === undefined) return 0;
  const { createdMs, scheduledAtMs, expiryFromMs = createdMs, hasStarted } = run;
  const { startWithinMs = Number.POSITIVE_INFINITY, expiresInMs = Number.POSITIVE_INFINITY } = run.options ?? {};
  if (hasStarted) return Number.isFinite(expiresInMs) ? 0 : expiresInMs;
  return Math.min(createdMs, scheduledAtMs ?? createdMs, expiryFromMs) + Math.min(startWithinMs, expiresInMs);
}
