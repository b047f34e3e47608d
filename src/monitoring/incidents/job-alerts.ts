/** Turns one job's problems and recorded failures into alerts, and remembers between rounds what that needs. */

import type { DescribedProblem } from '../../api/problems/reads.ts';
import { withRedirect } from '../../api/problems/redirected-cause.ts';
import type { JobProblem } from '../../api/problems/select.ts';
import type { DiskReader } from '../../api/state/disk-reader.ts';
import type { JobEntry } from '../../api/state/job-entry.ts';
import { definedFields } from '../../base/defined-fields.ts';
import { pluralize } from '../../base/text/pluralize.ts';
import { MINUTE_MS } from '../../base/time-units.ts';
import type { AttentionKind } from '../../jobs/attention.ts';
import { hasPauseEnded } from '../../jobs/pause.ts';
import type { ProblemName } from '../../jobs/problems/cluster-events.ts';
import { JOB_PROBLEM_KINDS } from '../../jobs/problems/job-kinds.ts';
import { placementCauseOf } from '../../jobs/problems/placement-cause.ts';
import { remedyOfCause } from '../../jobs/problems/problems.ts';
import { sharedCauseOf } from '../../jobs/problems/shared-cause.ts';
import { describeMiss } from '../../jobs/runs/describe-wait.ts';
import type { Alert } from '../../messages/incidents/alerts.ts';
import { isInMaintenance } from '../../scheduler/state/core/acknowledgements.ts';
import { errorGroupOf } from '../../scheduler/state/failures/error-groups.ts';
import { startOfInterval } from '../../scheduler/state/model/activity-rows.ts';
import { findRun } from '../../scheduler/state/model/run-lookup.ts';
import { hasUnresolvedFailure, type StatusRow } from '../../scheduler/state/model/status-row.ts';
import { SELDOM_MS } from '../../scheduler/state/notifications/failure-streak.ts';
import { QUIET_MS } from '../../scheduler/state/notifications/incidents.ts';
import { holdKeyOf, holdMsOf, isEarly } from '../problems/incident-notes.ts';
import { DropWatch } from './dropped-failures.ts';
import { failureAlerts, type JobAlert } from './failure-alerts.ts';
import { type FrequentError, FrequentErrors } from './frequent-errors.ts';
import { JobVariants } from './job-variants.ts';
import { UncountedFailures } from './uncounted-failures.ts';

export interface Round {
  readonly reader: DiskReader;
  /** Cluster time. */
  readonly nowMs: number;
  readonly monotonicMs: number;
  /** Whether a recorded problem of the cluster is gone, although it has not stayed away for long enough to end. */
  readonly isEnding: (problem: ProblemName) => boolean;
  readonly describe: (problem: JobProblem) => Promise<DescribedProblem | undefined>;
}

export interface TroubledJob {
  readonly entry: JobEntry;
  readonly status: StatusRow;
  readonly problems: readonly JobProblem[];
}

/** Shorter than the problem's usual hold time, so that a queue that retries everything is reported within a minute. */
const ATTEMPTS_HOLD_MS = 30_000;
const DESCRIBED_MS = 15_000;
/** A problem opens no incident of its own while the job has one of these. */
const EXPLANATIONS: Readonly<Partial<Record<Alert['kind'], readonly Alert['kind'][]>>> = {
  'unattended-backlog': ['missed', 'missed-deadline'],
  'slow-run': ['missed-deadline'],
  'growing-backlog': ['failing-attempts', 'unattended-backlog', 'slow-run', 'missed', 'missed-deadline'],
};
/** One of these turns into the other, and the incident goes on. */
const SAME_INCIDENT: Readonly<Partial<Record<Alert['kind'], AttentionKind>>> = {
  'failing-attempts': 'failed-run',
  'unretried-failures': 'failed-run',
  'unattended-backlog': 'growing-backlog',
};

export class JobAlerts {
  /** When each problem was first found. A new leader starts the time again. */
  #foundMs = new Map<string, number>();
  readonly #described = new Map<AttentionKind, { readonly problem: DescribedProblem; readonly atMs: number }>();
  readonly #latest = new Map<
    Alert['kind'],
    Readonly<{ key: string; cause: string; occurrence: unknown; seenMs: number }>
  >();
  readonly #drops = new DropWatch();
  readonly #uncounted = new UncountedFailures();
  readonly #frequent = new FrequentErrors();
  readonly #variants = new JobVariants();

  async find(job: TroubledJob, round: Round): Promise<readonly Alert[]> {
    const { entry, status, problems } = job;
    const others = problems.filter((problem) => !isOfFailures(problem) && !problem.isHarmless);
    this.#foundMs = new Map(others.map(holdKeyOf).map((key) => [key, this.#foundMs.get(key) ?? round.monotonicMs]));
    const isAcknowledged = problems.find(isOfFailures)?.taken !== undefined || isInMaintenance(status, round.nowMs);
    const drops = this.#drops.alerts(status, isAcknowledged, round.nowMs);
    const frequent = this.#frequent.find(status.told?.streak?.tallies ?? [], status.finishedNext, round.nowMs);
    const found = [...failedRuns(job, round, frequent, this.#uncounted), ...drops, ...pastMisses(job, round)];
    for (const problem of others) found.push(...(await this.#ofProblem(problem, status, round)));
    // The missed times of queue schedules stay listed for weeks, during which they must not hide other problems.
    const reported = found.filter(
      ({ kind, state }) => (state === 'active' || state === 'acknowledged') && (kind !== 'missed' || entry.isMissed),
    );
    const alerts = found.map(
      (alert): Alert => ({
        ...alert,
        ...definedFields({
          host: entry.httpHost,
          runType: alert.run && findRun(round.reader, alert.run)?.options?.type,
        }),
        ...{ job: entry.name, zone: entry.timing.zone, cause: withRedirect(round.reader, alert.cause, alert.run) },
        ...this.#placed(alert, entry, round),
        state: reported.some(({ kind }) => EXPLANATIONS[alert.kind]?.includes(kind)) ? 'pending' : alert.state,
      }),
    );
    return this.#variants.mark(alerts, {
      isDueSoon: isQueue(entry) || (entry.nextMs ?? Number.POSITIVE_INFINITY) - round.nowMs <= SELDOM_MS,
    });
  }

  async #ofProblem(problem: JobProblem, { lastExpiredMs }: StatusRow, round: Round): Promise<readonly JobAlert[]> {
    const { kind, sinceMs, count, taken, lostNode } = problem;
    const described = await this.#describe(problem, round);
    if (described === undefined) return [];
    const { summary, cause, errorId, placement, isMinority, run, workflow } = described;
    const holdMs = kind === 'failing-attempts' ? ATTEMPTS_HOLD_MS : holdMsOf(problem);
    const isYoung = round.monotonicMs - (this.#foundMs.get(holdKeyOf(problem)) ?? 0) < holdMs;
    const key = sharedCauseOf({
      kind,
      cause,
      errorId: isMinority ? undefined : errorId,
      placement,
      lostNode,
      job: problem.job,
    });
    const advice = remedyOfCause(kind, key);
    const hasExpiries =
      JOB_PROBLEM_KINDS[kind].category === 'Backlog' && (lastExpiredMs ?? 0) >= expiriesSinceMs(sinceMs);
    return [
      {
        key,
        ...(advice && { advice }),
        ...(hasExpiries && { hasExpiries }),
        state: taken !== undefined ? 'acknowledged' : isYoung || isEarly(round.reader, problem) ? 'pending' : 'active',
        ...{ kind, sinceMs, count, summary, cause, ...(run && { run }), ...(workflow && { workflow }) },
      },
    ];
  }

  async #describe(problem: JobProblem, { describe, monotonicMs }: Round): Promise<DescribedProblem | undefined> {
    const known = this.#described.get(problem.kind);
    if (known?.problem.sinceMs === problem.sinceMs && monotonicMs - known.atMs < DESCRIBED_MS) return known.problem;
    const described = await describe(problem);
    if (described !== undefined) this.#described.set(problem.kind, { problem: described, atMs: monotonicMs });
    return described;
  }

  /** A problem stays in its incident when it is over, and when the lost agent that caused it has returned. */
  #placed(
    { key: shared, cause, kind, sinceMs, state, run, workflow, percent }: JobAlert,
    { name }: JobEntry,
    { monotonicMs }: Round,
  ): Pick<Alert, 'key'> & Partial<Pick<Alert, 'cause'>> {
    const latest = this.#latest.get(kind);
    const own = kind === 'pending-approval' ? `${kind} ${workflow}` : (SAME_INCIDENT[kind] ?? kind);
    const [key, occurrence] = [shared ?? `job ${name} ${own}`, kind === 'failed-run' ? run : sinceMs];
    if (percent !== undefined) return { key };
    if (state === 'past') {
      if (latest === undefined || monotonicMs - latest.seenMs > 2 * QUIET_MS) return { key };
      // The record of missed times lacks the nodes that were missing.
      return { key: latest.key, ...(kind === 'missed' && { cause: latest.cause }) };
    }
    const kept = latest?.key.startsWith('agent-down ') && latest.occurrence === occurrence ? latest.key : key;
    if (state !== 'stray') this.#latest.set(kind, { key: kept, cause, occurrence, seenMs: monotonicMs });
    return { key: kept };
  }
}

function isQueue({ queue }: JobEntry): boolean {
  return queue?.isDefined === true && !queue.isScheduled;
}

function isOfFailures({ kind }: JobProblem): boolean {
  return kind === 'failed-run' || kind === 'unretried-failures';
}

function failedRuns(
  job: TroubledJob,
  round: Round,
  frequent: readonly FrequentError[],
  uncounted: UncountedFailures,
): readonly JobAlert[] {
  const { entry, status, problems } = job;
  const { nowMs } = round;
  const problem = problems.find(isOfFailures);
  const streak = entry.disabled ? undefined : status.told?.streak;
  const isUnresolved = problem !== undefined && hasUnresolvedFailure(status);
  const isRecorded = streak !== undefined && streak.lastMs >= (status.lastFailure?.sinceMs ?? 0);
  const unrecorded = problem === undefined ? [] : unrecordedFailure(job, problem, isUnresolved && !isRecorded, round);
  if (streak === undefined) return unrecorded;
  const isPaused = entry.paused !== null && !hasPauseEnded(entry.paused, nowMs);
  return unrecorded.concat(
    failureAlerts({
      ...{ nowMs, streak, frequent, job: entry, lostNode: problem?.lostNode, workflow: problem?.workflow },
      isUnresolved: isUnresolved && isRecorded,
      isAcknowledged: problem?.taken !== undefined || isInMaintenance(status, nowMs),
      nextMs: isPaused ? Number.POSITIVE_INFINITY : entry.nextMs,
      isQueue: isQueue(entry),
    }).map((alert) => uncounted.mark(alert, entry.uid, status, round.reader)),
  );
}

/** A streak lacks the failures from before the subscription or before `notify.after`, and the runs that expired or a restore ended. */
function unrecordedFailure(
  { status }: TroubledJob,
  problem: JobProblem,
  isUnresolved: boolean,
  { reader, nowMs }: Round,
): readonly JobAlert[] {
  const { kind, sinceMs, taken, lostNode, workflow } = problem;
  if (!isUnresolved && kind !== 'unretried-failures') return [];
  const run = problem.run === undefined ? undefined : findRun(reader, problem.run);
  const lastMs = run?.finishedMs ?? 0;
  const isLost = lastMs > Math.max(status.told?.misses?.lastMs ?? 0, status.told?.streak?.lastMs ?? 0);
  const isPresent = isUnresolved || (isLost && lastMs > (status.lastSuccessMs ?? 0));
  const isRecent = isLost && run?.phase === 'missed' && taken === undefined && nowMs - lastMs < QUIET_MS;
  if (!isPresent && !isRecent) return [];
  // Consecutive failures are counted for subscribers of any event, but not without subscribers.
  const count = Math.max(problem.count, isUnresolved ? (status.told?.failures ?? 0) : 0);
  const isUndercounted = isUnresolved && count === 1 && sinceMs < lastMs;
  const { error: cause = '', errorId } = run === undefined ? {} : errorGroupOf(reader, run);
  const state = taken !== undefined ? 'acknowledged' : isEarly(reader, problem) ? 'pending' : 'active';
  return [
    {
      key: sharedCauseOf({ kind, cause, errorId, lostNode, job: problem.job }),
      kind: isUnresolved ? 'failed-run' : kind,
      summary: isUnresolved ? 'the latest run failed' : `${pluralize(count, 'failed run')} to retry or discard`,
      ...(isUndercounted && { isUndercounted }),
      ...(isPresent ? { state } : { state: 'past', lastMs }),
      ...{ sinceMs, count, cause, ...(run && { run: run.id }), ...(workflow && { workflow }) },
    },
  ];
}

function pastMisses({ status, problems }: TroubledJob, { nowMs }: Round): readonly JobAlert[] {
  const { misses } = status.told ?? {};
  if (misses === undefined || nowMs - misses.lastMs >= QUIET_MS) return [];
  if (problems.some(({ kind }) => kind === 'missed')) return [];
  const { reason, ...times } = misses;
  const context = { lack: undefined, tags: null, nodes: null };
  const [cause, summary] = [describeMiss(reason, context), `missed ${pluralize(times.count, 'scheduled time')}`];
  return [
    {
      ...times,
      kind: 'missed',
      state: 'past',
      key: placementCauseOf(reason, context) ?? `missed ${reason}`,
      cause,
      summary,
    },
  ];
}

/** A backlog begins with its oldest remaining run, so others may have expired while it was too young to be reported. */
export function expiriesSinceMs(backlogSinceMs: number): number {
  return startOfInterval(backlogSinceMs - 2 * MINUTE_MS, MINUTE_MS);
}
