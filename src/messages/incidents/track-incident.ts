/**
 * Follows one incident of one recipient from round to round.
 *
 *   an alert ─► open ◄─► gone ─► it stays away: resolved ─► a day later: forgotten
 */
import { DAY_MS, HOUR_MS, MINUTE_MS } from '../../base/time-units.ts';
import { type Alert, firstNames, incidentOf, STRAY_FAILURES } from './alerts.ts';
import { DROPPED_FAILURES, type Incident, type IncidentChange } from './report.ts';

export interface TrackedIncident {
  /** As of its latest change. */
  readonly incident: Incident;
  /** The change that the recipient still lacks. `escalated` is an update that must not wait. */
  readonly unsent: IncidentChange['change'] | 'escalated' | null;
  readonly changedMs: number;
  /** Null if the recipient has never heard of it. */
  readonly toldMs: number | null;
  /** The fingerprint of the receiver's options at `toldMs`. */
  readonly destination?: string;
  /** The number of updates sent so far. */
  readonly updates: number;
  readonly isAcknowledged: boolean;
  /** Since when it has had no alert. */
  readonly goneMs: number | null;
  readonly isResolved: boolean;
  /** How many times it has come back. */
  readonly relapses: number;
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
  const isActive = present.some(({ state }) => state === 'active');
  const isAcknowledged = !isActive && present.some(({ state }) => state === 'acknowledged');
  if (isAcknowledged && before.toldMs === null) return undefined;
  const current = currentIncident(alerts);
  const tracked =
    current === undefined
      ? before
      : (isActive && hasShrunk(before, alerts) ? withFewerJobs : withNews)(before, current, nowMs);
  if (present.length === 0) return whileGone(tracked, alerts, nowMs);
  const back =
    tracked.goneMs === null ? tracked : { ...tracked, goneMs: null, relapses: relapsesAfter(tracked, nowMs) };
  if (isAcknowledged && !back.isAcknowledged) return { ...back, isAcknowledged };
  if (!isActive || !back.isAcknowledged) return back;
  // Each new error ends an acknowledgement, but among stray failures it waits for the daily message.
  const unsent = back.incident.kind === STRAY_FAILURES ? back.unsent : 'repeated';
  return { ...back, incident: current ?? back.incident, isAcknowledged, unsent, changedMs: nowMs };
}

/** The incident as the recipient may be told of it now. */
export function currentIncident(alerts: readonly Alert[]): Incident | undefined {
  return incidentOf(alerts.filter(({ state }) => state === 'active' || state === 'past'));
}

/** A clock that was set back must not postpone anything indefinitely. */
export function elapsedMs(sinceMs: number, nowMs: number): number {
  return Math.abs(nowMs - sinceMs);
}

function whileClosed(
  before: TrackedIncident | undefined,
  alerts: readonly Alert[],
  nowMs: number,
): TrackedIncident | undefined {
  const incident = currentIncident(
    alerts.filter(({ lastMs }) => lastMs === undefined || lastMs > (before?.goneMs ?? 0)),
  );
  if (incident === undefined)
    return before?.unsent === null && elapsedMs(before.changedMs, nowMs) >= DAY_MS ? undefined : before;
  return {
    ...{ incident, unsent: 'opened', changedMs: nowMs, updates: 0 },
    ...{ isAcknowledged: false, goneMs: null, isResolved: false },
    // A recipient that lacks the end still takes the incident to be open.
    toldMs: before?.unsent === 'resolved' ? before.toldMs : null,
    relapses: before === undefined ? 0 : before.relapses + 1,
  };
}

function withNews(tracked: TrackedIncident, current: Incident, nowMs: number): TrackedIncident {
  const { incident: known, unsent } = tracked;
  const names = new Set([...current.names, ...known.names]);
  const jobs = Math.max(current.jobs, known.names.length === known.jobs ? names.size : known.jobs);
  const isEscalated = current.isEscalated === true && known.isEscalated !== true;
  const hasGrown = jobs > known.jobs || (current.kind === 'pending-approval' && current.count > known.count);
  if (!hasGrown && !isEscalated) return withStrays(tracked, current, nowMs);
  const incident = {
    ...{ ...current, jobs, names: firstNames(names), sinceMs: Math.min(current.sinceMs, known.sinceMs) },
    ...(known.isUndercounted && { isUndercounted: known.isUndercounted }),
    ...(known.isEscalated && { isEscalated: known.isEscalated }),
  };
  if (unsent !== null && unsent !== 'updated') return { ...tracked, incident };
  return { ...tracked, incident, unsent: isEscalated ? 'escalated' : 'updated', changedMs: nowMs };
}

/** The few jobs that keep an incident open must not hide the next outage of all the others. */
function hasShrunk({ incident, unsent }: TrackedIncident, alerts: readonly Alert[]): boolean {
  if (incident.kind === STRAY_FAILURES || incident.kind === DROPPED_FAILURES) return false;
  const left = alerts.filter(({ job }) => job !== undefined).length;
  return unsent === null && left > 0 && left <= incident.jobs / 2;
}

function withFewerJobs(tracked: TrackedIncident, incident: Incident, nowMs: number): TrackedIncident {
  return { ...tracked, incident, unsent: 'updated', changedMs: nowMs };
}

/** Stray failures may be over by the next message, so their latest errors and count are stored, though not with each failure. */
function withStrays(tracked: TrackedIncident, { kind, cause, count }: Incident, nowMs: number): TrackedIncident {
  const { incident, unsent, changedMs } = tracked;
  const isOutdated = kind === STRAY_FAILURES && unsent === null && count > incident.count;
  if (!isOutdated || elapsedMs(changedMs, nowMs) < MINUTE_MS) return tracked;
  return { ...tracked, incident: { ...incident, cause, count }, changedMs: nowMs };
}

function whileGone(tracked: TrackedIncident, past: readonly Alert[], nowMs: number): TrackedIncident {
  const { incident, goneMs } = tracked;
  if (goneMs === null || past.some(({ lastMs = 0 }) => lastMs > goneMs)) {
    const count = Math.max(incident.count, incidentOf(past.filter(({ kind }) => kind === incident.kind))?.count ?? 0);
    return { ...tracked, incident: { ...incident, count }, goneMs: nowMs };
  }
  if (elapsedMs(goneMs, nowMs) < quietMsOf(tracked)) return tracked;
  return { ...tracked, isResolved: true, unsent: 'resolved', changedMs: nowMs };
}

function relapsesAfter({ incident, goneMs, relapses }: TrackedIncident, nowMs: number): number {
  const isFlapping = incident.kind === 'failed-run' && elapsedMs(goneMs ?? nowMs, nowMs) >= RELAPSE_MS;
  return isFlapping ? Math.max(1, relapses) : relapses;
}

/** The alert of a cluster problem already lasts until the problem has stayed away. */
function quietMsOf({ incident, relapses }: TrackedIncident): number {
  if (incident.jobs === 0) return 0;
  // A job stays at its limit, so its next failure is likely to drop another run.
  if (incident.kind === DROPPED_FAILURES) return QUIET_MS[relapses + 1] ?? QUIET_MS_MAX;
  return incident.kind === STRAY_FAILURES ? HOUR_MS : (QUIET_MS[relapses] ?? QUIET_MS_MAX);
}
