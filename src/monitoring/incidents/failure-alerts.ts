/** Decides what a job's failed runs mean: an outage, stray failures, or a failure that is already over. */
import { pluralize } from '../../base/text/pluralize.ts';
import { MINUTE_MS } from '../../base/time-units.ts';
import { sharedCauseOf } from '../../jobs/problems/shared-cause.ts';
import { type Alert, STRAY_FAILURES } from '../../messages/incidents/alerts.ts';
import {
  PERSISTENT,
  SELDOM_MS,
  straysOf,
  suggestsOutage,
  unlessOver,
} from '../../scheduler/state/notifications/failure-streak.ts';
import type { FailureStreak, StrayFailures } from '../../scheduler/state/model/incident-rows.ts';
import { QUIET_MS } from '../../scheduler/state/notifications/incidents.ts';
import type { JobEntry } from '../../api/state/job-entry.ts';
import type { FrequentError } from './frequent-errors.ts';

/** Without a key, the cause is the job's own. */
export type JobAlert = Omit<Alert, 'job' | 'zone' | 'key'> & { readonly key: string | undefined };

export interface FailureFacts {
  readonly nowMs: number;
  readonly job?: Pick<JobEntry, 'httpHost'>;
  readonly streak: FailureStreak;
  readonly frequent: readonly FrequentError[];
  /** The latest run has failed, and has not been repaired or discarded. */
  readonly isUnresolved: boolean;
  readonly isAcknowledged: boolean;
  /** In a queue, the latest run says no more than any other. */
  readonly isQueue: boolean;
  /** When the job runs next: infinity while it is paused, and null if it has no schedule. */
  readonly nextMs: number | null;
  readonly lostNode: string | undefined;
  readonly workflow: string | undefined;
}

export function failureAlerts(facts: FailureFacts): readonly JobAlert[] {
  const alerts = streakAlerts(facts);
  const own = alerts.find(({ kind }) => kind === 'failed-run');
  const { group } = facts.streak.cause ?? facts.streak.latest;
  // If most runs fail or have failed, the streak describes its error better.
  const isOutage = facts.streak.isPersistent || own?.state === 'active' || own?.state === 'acknowledged';
  const frequent = facts.frequent.filter((error) => !isOutage || error.group !== group);
  const isReplaced = frequent.some((error) => error.group === group);
  return [
    ...alerts.filter((alert) => alert !== own || !isReplaced),
    ...frequent.map((error) => frequentAlert(error, facts)),
  ];
}

function frequentAlert(error: FrequentError, { nowMs, job, streak, isAcknowledged }: FailureFacts): JobAlert {
  const { error: cause, group: errorId, sinceMs, count, run, percent } = error;
  const isSilenced = isAcknowledged || (error.isAcknowledged === true && nowMs < streak.acknowledgedUntilMs);
  return {
    key: sharedCauseOf({ kind: 'failed-run', cause, errorId, job }),
    state: isSilenced ? 'acknowledged' : 'active',
    ...{ kind: 'failed-run', sinceMs, count, cause, run, summary: `${pluralize(count, 'run')} failed` },
    ...{ percent, isEscalated: true },
  };
}

function streakAlerts(facts: FailureFacts): readonly JobAlert[] {
  const { nowMs, streak, isUnresolved, lostNode, workflow } = facts;
  const { sinceMs, lastMs, count, excess } = streak;
  const isStray = streak.gapMs !== null && !isPersistent(facts);
  const areStraysAcknowledged = facts.isAcknowledged || nowMs < streak.acknowledgedUntilMs;
  const isAcknowledged = isStray ? areStraysAcknowledged : facts.isAcknowledged;
  const strays = isStray ? straysOf(streak, nowMs) : unlessOver(streak.strays, nowMs);
  const others =
    strays !== null && strays.lastMs - strays.sinceMs >= MINUTE_MS ? [strayAlert(strays, areStraysAcknowledged)] : [];
  const isEscalated = streak.gapMs !== null && !isStray;
  const { error: cause, group, run } = streak.cause ?? streak.latest;
  const hasVariedErrors = isEscalated && count > 1 && !streak.isConfirmed;
  const alert: Omit<JobAlert, 'state'> = {
    key: sharedCauseOf({
      kind: 'failed-run',
      cause,
      errorId: hasVariedErrors ? undefined : group,
      lostNode,
      job: facts.job,
    }),
    ...{ kind: 'failed-run', sinceMs, count, cause, run, summary: `${pluralize(count, 'run')} failed` },
    ...(workflow !== undefined && { workflow }),
    ...(isEscalated && { isEscalated }),
  };
  const ageMs = nowMs - lastMs;
  const isFailing = isStray
    ? isUnresolved && ageMs >= PERSISTENT.afterMs
    : isUnresolved || (excess >= PERSISTENT.excess && ageMs < MINUTE_MS);
  if (isFailing)
    return [...others, { ...alert, state: isAcknowledged ? 'acknowledged' : isStray ? 'stray' : 'active' }];
  const isNews = !isStray && !streak.isSilenced && !isAcknowledged && ageMs < QUIET_MS;
  return isNews ? [...others, { ...alert, state: 'past', lastMs }] : others;
}

/** A failure is also persistent if no further run ends for a long time, or none is due. */
function isPersistent({ streak, nowMs, isUnresolved, isQueue, nextMs }: FailureFacts): boolean {
  if (streak.isPersistent || !isUnresolved) return streak.isPersistent;
  if (suggestsOutage(streak)) return nowMs - streak.sinceMs >= PERSISTENT.afterMs;
  return (nextMs ?? 0) - streak.lastMs >= SELDOM_MS || (!isQueue && nowMs - streak.lastMs >= SELDOM_MS);
}

function strayAlert({ sinceMs, count, errors }: StrayFailures, isAcknowledged: boolean): JobAlert {
  return {
    ...{ key: STRAY_FAILURES, sinceMs, count },
    kind: STRAY_FAILURES,
    state: isAcknowledged ? 'acknowledged' : 'active',
    summary: 'runs fail now and then',
    cause: errors.map(({ error }) => error).join('; '),
    ...(errors[0] && { run: errors[0].run }),
  };
}
