/**
 * A model of `after` for scheduled jobs: a run does not start before its parents have ended as required.
 * `join-checks.ts` and `step-trigger-checks.ts` check the jobs without a schedule.
 */
import { causeOfRun, parseAttemptId, partsOfRun } from '../../../src/jobs/ids.ts';
import type { Job } from '../../../src/jobs/job.ts';
import { CAUSE, type RunState } from '../../../src/jobs/run.ts';
import { triggersOf } from '../../../src/jobs/triggers.ts';
import type { State } from '../../../src/scheduler/state/core/state.ts';
import { CONVERTED_LIST } from '../../../src/scheduler/state/dependencies/trigger-lists.ts';
import type { StateEvent } from '../../../src/scheduler/state/model/event.ts';
import type { Intent } from '../../../src/scheduler/state/model/intent.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import type { JobRow } from '../../../src/scheduler/state/model/rows.ts';
import type { StatusRow } from '../../../src/scheduler/state/model/status-row.ts';
import type { TriggerRow } from '../../../src/scheduler/state/model/workflow-rows.ts';
import { findWorkflow } from '../../../src/scheduler/state/model/workflow-views.ts';
import { linkedStep } from '../../../src/scheduler/state/workflows/steps.ts';
import { fits, parentsOf } from './job-graph.ts';
import type { Ledger } from './ledger.ts';
import { check } from './violation.ts';

type RunEnded = Extract<StateEvent, { readonly type: 'run-ended' }>;
type ParentOutcome = Pick<RunEnded, 'job' | 'state'>;
/** By parent name: its latest outcome that satisfies the child's condition. */
type ParentOutcomes = ReadonlyMap<string, Arrival>;

interface Arrival {
  readonly state: RunState;
  /** A mark does not count after the day of this time. Infinite for other outcomes. */
  readonly forMs: number;
}

/** The longest day, at the end of daylight saving time. */
const DAY_MS_MAX = 25 * 3_600_000;

export class AfterChecks {
  readonly #ledger: Ledger;
  /** By child uid. */
  readonly #parentOutcomes = new Map<string, ParentOutcomes>();
  /** Runs with a stopped attempt, whose rows may be gone when they end. */
  readonly #stopped = new Set<string>();
  /** By job name: the entry of its latest miss. */
  readonly #missedIn = new Map<string, number>();

  constructor(ledger: Ledger) {
    this.#ledger = ledger;
  }

  restored(state: State, uids: readonly string[]): void {
    for (const uid of uids) {
      const { arrived } = state.get(keys.status(uid)) as StatusRow;
      this.#parentOutcomes.set(
        uid,
        new Map(arrived.map(({ job, state: outcome }) => [job, { state: outcome, forMs: Infinity }])),
      );
    }
    // Runs that ended before or during the restore, and whose children have not been notified yet.
    for (const { ended, children } of [CONVERTED_LIST, ...uids].flatMap((uid) => pendingTriggers(state, uid))) {
      const outcome =
        'step' in ended ? (linkedStep(state, ended.workflow, ended.step) as ParentOutcome | undefined) : ended;
      for (const uid of children) {
        const job = this.#ledger.jobOf(uid);
        if (outcome !== undefined && job !== undefined && triggersOf(job).isScheduled)
          this.#recordParentOutcome(uid, job, outcome);
      }
    }
  }

  /** A step marked as succeeded or skipped counts as a parent that succeeded that day or, in a backfill, on its date. */
  recordMark({ workflow, step, as }: Extract<Intent, { type: 'mark-step' }>, state: State): void {
    if (as === 'approved' || as === 'rejected') return;
    const { loggedMs } = state.meta;
    const { isBackfill, logicalMs = loggedMs } = findWorkflow(state, workflow) ?? {};
    // `after_match: date` uses the logical time, which may be later.
    const forMs = isBackfill ? logicalMs : Math.max(logicalMs, loggedMs);
    for (const uid of this.#ledger.uids)
      this.#recordParentOutcome(uid, this.#ledger.jobOf(uid) as Job, { job: step, state: 'succeeded' }, forMs);
  }

  record(state: State, event: StateEvent): void {
    if (event.type === 'stopped') this.#stopped.add(parseAttemptId(event.execution)?.run ?? '');
    if (event.type === 'assigned') this.#checkStart(state, event.execution);
    if (event.type === 'answered' && !event.isStale && event.result.type === 'jobs')
      this.#recordSavedJobs(
        state,
        event.result.jobs.flatMap((put) => (put.type === 'job' ? put.job : [])),
      );
    const outcome = this.#outcomeIn(state, event);
    if (outcome?.state === 'missed') this.#missedIn.set(outcome.job, state.meta.appliedIndex);
    if (outcome !== undefined)
      for (const uid of this.#ledger.uids) this.#recordParentOutcome(uid, this.#ledger.jobOf(uid) as Job, outcome);
  }

  /**
   * Saving a job may record its overdue times as missed. Children that the same request has already saved receive that
   * miss, but the ledger learns of them only from the response.
   */
  #recordSavedJobs(state: State, saved: readonly Pick<JobRow, 'uid' | 'job'>[]): void {
    for (const [position, { job: parent }] of saved.entries()) {
      if (this.#missedIn.get(parent.name) !== state.meta.appliedIndex) continue;
      for (const { uid, job } of saved.slice(0, position))
        this.#recordParentOutcome(uid, job, { job: parent.name, state: 'missed' });
    }
  }

  /** A scheduled time or a trigger may be missed without a run. */
  #outcomeIn(state: State, event: StateEvent): ParentOutcome | undefined {
    if (event.type === 'run-ended') return this.#countsForChildren(state, event) ? event : undefined;
    if (event.type !== 'fired' || event.outcome !== 'missed' || event.reason === 'restored') return undefined;
    return { job: this.#ledger.jobOf(event.uid)?.name ?? '', state: 'missed' };
  }

  /** Neither a stopped or expired run nor a run with another command has done the job's work. */
  #countsForChildren(state: State, { run, reason, finished, rows }: RunEnded): boolean {
    const row = state.get(keys.run(...partsOfRun(run)));
    const { change, stoppedBy } = row ?? (finished ?? rows)?.run ?? {};
    const isStopped = this.#stopped.delete(run) || row?.isStopped === true || stoppedBy !== undefined;
    return !isStopped && reason !== 'expired' && change?.executorConfig?.['command'] === undefined;
  }

  #recordParentOutcome(uid: string, job: Job, { job: parent, state: outcome }: ParentOutcome, forMs = Infinity): void {
    if (!isRequired(job, parent, outcome)) return;
    const { isScheduled, isOneEnough } = triggersOf(job);
    if (isOneEnough && !isScheduled) return;
    const stillRequired = [...(this.#parentOutcomes.get(uid) ?? [])].filter(([name, { state }]) =>
      isRequired(job, name, state),
    );
    const outcomes = new Map(stillRequired);
    const earlier = outcomes.get(parent);
    outcomes.set(parent, { state: outcome, forMs: Math.max(forMs, earlier?.forMs ?? forMs) });
    const isTriggered = !isScheduled && isSatisfied(job, outcomes);
    this.#parentOutcomes.set(uid, isTriggered ? new Map() : outcomes);
  }

  /** A run from before the job's last update may have required other parents. */
  #checkStart(state: State, execution: string): void {
    const { run = '', attempt } = parseAttemptId(execution) ?? {};
    const [uid, key] = partsOfRun(run);
    const row = state.get(keys.job(uid));
    if (row?.job.after == null || attempt !== 1 || causeOfRun(run) !== CAUSE.schedule) return;
    const { createdMs = 0, scheduledAtMs } = state.get(keys.run(uid, key)) ?? {};
    const sinceMs = (scheduledAtMs ?? 0) - DAY_MS_MAX - (row.job.afterWindowMs ?? 0);
    const outcomes = [...(this.#parentOutcomes.get(uid) ?? [])].filter(([, { forMs }]) => forMs >= sinceMs);
    check(
      createdMs <= row.openedMs || isSatisfied(row.job, new Map(outcomes)),
      () => `${execution} was assigned while ${row.job.name} is still waiting for ${row.job.after?.join(', ')}`,
    );
  }
}

function pendingTriggers(state: State, uid: string): readonly TriggerRow[] {
  const { first = 0, next = 0 } = state.get(keys.triggers(uid)) ?? {};
  return Array.from(
    { length: next - first },
    (_, offset) => state.get(keys.trigger(uid, first + offset)) as TriggerRow,
  );
}

function isRequired(job: Job, parent: string, outcome: RunState): boolean {
  return job.after !== null && fits(parentsOf(job).get(parent), outcome);
}

function isSatisfied(job: Job, outcomes: ParentOutcomes): boolean {
  const arrived = [...outcomes].filter(([parent, { state }]) => isRequired(job, parent, state));
  return arrived.length >= (job.afterAny ? 1 : (job.after?.length ?? 0));
}
