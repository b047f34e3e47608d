/**
 * Follows one incident of one recipient from round to round.
 *
 *   an alert ─► open ◄─► gone ─► it stays away: resolved ─► a day later: forgotten
 */
import { DAY_MS, HOUR_MS, MINUTE_MS } from '../../base/time-units.ts';
import { type Alert, incidentOf, isReportable, STRAY_FAILURES } from './alerts.ts';
import { DROPPED_FAILURES, type Incident, type IncidentChange } from './report.ts';

export interface TrackedIncident {
  /** As of its latest message, or else of its start. It has all of its jobs that have not left, failing or not. */
  readonly incident: Incident;
  /** The unsent change. Most updates are computed in each round instead. `escalated` is one that must not wait. */
  readonly unsent: IncidentChange['change'] | 'escalated' | null;
  readonly changedMs: number;
  /** Absent in rows stored before level 17. */
  readonly openedMs?: number;
  /** Null if the recipient has never heard of it. */
  readonly toldMs: number | null;
  /** The fingerprint of the receiver's options at `toldMs`. */
  readonly destination?: string;
  /** The number of jobs that the latest message called affected. */
  readonly toldJobs?: number;
  /** The number of updates sent so far. */
  readonly updates: number;
  readonly isAcknowledged: boolean;
  /** Since when it has had no alert. */
  readonly goneMs: number | null;
  readonly isResolved: boolean;
  /** How many times it has come back. */
  readonly relapses: number;
  /** It takes all further variants of its error. */
  readonly isCombined?: true;
  /** It has ended because a combined incident has taken its jobs. */
  readonly isMerged?: true;
}

/** How long an incident must stay away, by its number of relapses. */
const QUIET_MS = [5 * MINUTE_MS, HOUR_MS];
const QUIET_MS_MAX = 6 * HOUR_MS;
/** A shorter absence is only the uneven start or end of an outage. */
const RELAPSE_MS = 30_000;

/** Returns the same object if nothing has changed, and undefined if there is nothing to remember. */
export function trackIncident(
  before: TrackedIncident | undefined,
  alerts: readonly Alert[],
  nowMs: number,
): TrackedIncident | undefined {
  if (before === undefined || before.isResolved) return whileClosed(before, alerts, nowMs);
  const present = alerts.filter(({ state }) => state !== 'past');
  if (present.length === 0) return whileGone(before, alerts, nowMs);
  const isActive = present.some(({ state }) => state === 'active');
  const isAcknowledged = !isActive && present.some(({ state }) => state === 'acknowledged');
  if (isAcknowledged && before.toldMs === null) return undefined;
  const back = before.goneMs === null ? before : { ...before, goneMs: null, relapses: relapsesAfter(before, nowMs) };
  if (isAcknowledged && !back.isAcknowledged) return { ...back, isAcknowledged };
  if (!isActive || !back.isAcknowledged) return back;
  // Each new error ends an acknowledgement, but among stray failures it waits for the daily message.
  const unsent = back.incident.kind === STRAY_FAILURES || back.unsent === 'opened' ? back.unsent : 'repeated';
  return { ...back, isAcknowledged, unsent, changedMs: nowMs };
}

/** A clock that was set back must not postpone anything indefinitely. */
export function elapsedMs(sinceMs: number, nowMs: number): number {
  return Math.abs(nowMs - sinceMs);
}

/** The alert of a cluster problem already lasts until the problem has stayed away. */
export function quietMsOf({ jobs, kind }: Incident, relapses: number): number {
  if (jobs === 0) return 0;
  // A job stays at its limit, so its next failure is likely to drop another run.
  if (kind === DROPPED_FAILURES) return QUIET_MS[relapses + 1] ?? QUIET_MS_MAX;
  return kind === STRAY_FAILURES ? HOUR_MS : (QUIET_MS[relapses] ?? QUIET_MS_MAX);
}

function whileClosed(
  before: TrackedIncident | undefined,
  alerts: readonly Alert[],
  nowMs: number,
): TrackedIncident | undefined {
  const isNew = ({ lastMs }: Alert): boolean => lastMs === undefined || lastMs > (before?.goneMs ?? 0);
  const incident = incidentOf(alerts.filter(isReportable).filter(isNew));
  if (incident === undefined)
    return before?.unsent === null && elapsedMs(before.changedMs, nowMs) >= DAY_MS ? undefined : before;
  const opened = {
    ...{ incident, changedMs: nowMs, updates: 0 },
    ...{ isAcknowledged: false, goneMs: null, isResolved: false },
  };
  if (before === undefined) return { ...opened, unsent: 'opened', toldMs: null, relapses: 0 };
  // Only an incident that was told in the past tense ends before its quiet period does. That was premature, and is no relapse.
  const isContinued = elapsedMs(before.goneMs ?? 0, nowMs) < quietMsOf(before.incident, before.relapses);
  return {
    ...opened,
    unsent: 'opened',
    // A recipient that lacks the end still takes the incident to be open.
    toldMs: before.unsent === 'resolved' || isContinued ? before.toldMs : null,
    relapses: before.relapses + Number(!isContinued),
  };
}

function whileGone(tracked: TrackedIncident, past: readonly Alert[], nowMs: number): TrackedIncident {
  const { incident, goneMs, relapses } = tracked;
  if (goneMs === null || past.some(({ lastMs = 0 }) => lastMs > goneMs)) return { ...tracked, goneMs: nowMs };
  if (elapsedMs(goneMs, nowMs) < quietMsOf(incident, relapses)) return tracked;
  return { ...tracked, isResolved: true, unsent: 'resolved', changedMs: nowMs };
}

function relapsesAfter({ incident, goneMs, relapses }: TrackedIncident, nowMs: number): number {
  const isFlapping = incident.kind === 'failed-run' && elapsedMs(goneMs ?? nowMs, nowMs) >= RELAPSE_MS;
  return isFlapping ? Math.max(1, relapses) : relapses;
}
