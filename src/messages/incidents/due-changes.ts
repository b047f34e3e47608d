/** Decides which of a recipient's incidents have news, and whether it is time to send it. */
import { DAY_MS, HOUR_MS, MINUTE_MS } from '../../base/time-units.ts';
import type { Audience } from '../subscriptions.ts';
import { type Alert, STRAY_FAILURES } from './alerts.ts';
import type { Members } from './members.ts';
import { DROPPED_FAILURES } from './report.ts';
import { elapsedMs, type TrackedIncident } from './track-incident.ts';

/** One incident as it is now. */
export interface IncidentState {
  readonly tracked: TrackedIncident;
  readonly members: Members;
  readonly alerts: readonly Alert[];
}

/** `grown` and `shrunk` are updates. */
export type News = NonNullable<TrackedIncident['unsent']> | 'grown' | 'shrunk';

export interface DueIncident extends IncidentState {
  /** Null for a reminder. */
  readonly news: News | null;
}

interface Moment {
  readonly nowMs: number;
  readonly readers: Audience;
  /** The recipient's latest message has not arrived, and is being written again. */
  readonly isRewritten: boolean;
}

/** The victims of one fault rarely all fail within the same round. */
const GATHER_MS = 4_000;
/** Between two messages to people. */
const GAP_MS = 20_000;
/** The wait after a message grows with each update. A job that joins is reported within five minutes, rounds and gaps included. */
const UPDATE_MS = { first: MINUTE_MS, factor: 5, joined: 4.5 * MINUTE_MS, left: HOUR_MS, strays: DAY_MS };
/** How long the start or end of a job's stray failures waits to share another message, by what the recipient knows of the job. */
const STRAYS_WAIT_MS = { failing: DAY_MS, recovered: HOUR_MS, troubled: 10 * MINUTE_MS };

/** Once one change is due for people, all others go with it. So do the reminders, which thus become one daily message. */
export function dueIncidents(states: readonly IncidentState[], moment: Moment): readonly DueIncident[] {
  const { nowMs, readers, isRewritten } = moment;
  const all = states.map(({ tracked }) => tracked);
  const audible = states.filter(hasSomethingToSay).map((state) => ({ ...state, news: newsOf(state) }));
  const waitsMs = strayWaitsMs(all, readers);
  const due = audible.filter((one) => isDue(one, waitsMs, nowMs));
  if (readers === 'programs' || due.length === 0) return due;
  if (!isRewritten && all.some(({ toldMs }) => toldMs !== null && elapsedMs(toldMs, nowMs) < GAP_MS)) return [];
  const isDaily = due.some(({ news }) => news === null);
  return audible.filter(({ news }) => news !== null || isDaily);
}

/** The jobs that had a problem which is over, and of which the recipient has not heard. */
export function untoldRecoveries({ members }: IncidentState): readonly string[] {
  return [...members].filter(([, { state, goneMs }]) => state === 'new' && goneMs !== null).map(([job]) => job);
}

function hasSomethingToSay(state: IncidentState): boolean {
  const { tracked, alerts } = state;
  if (tracked.isResolved) return tracked.unsent !== null;
  // The daily message has the latest errors of stray failures, even if these have just ended.
  if (tracked.incident.kind === STRAY_FAILURES && alerts.length === 0 && !tracked.isAcknowledged) return true;
  return alerts.some(({ state }) => state === 'active') || untoldRecoveries(state).length > 0;
}

function newsOf(state: IncidentState): News | null {
  const { incident, unsent, toldJobs = incident.jobs } = state.tracked;
  if (unsent !== null && unsent !== 'updated') return unsent;
  const active = state.alerts.filter(({ state }) => state === 'active');
  if (incident.isEscalated !== true && active.some(({ isEscalated }) => isEscalated)) return 'escalated';
  const hasJoined = active.some(({ job }) => job !== undefined && state.members.get(job)?.state === 'new');
  const approvals = active.reduce((sum, { kind, count }) => sum + (kind === 'pending-approval' ? count : 0), 0);
  const startsExpiring = incident.hasExpiries !== true && active.some(({ hasExpiries }) => hasExpiries);
  if (
    unsent === 'updated' ||
    hasJoined ||
    startsExpiring ||
    approvals > incident.count ||
    untoldRecoveries(state).length > 0
  )
    return 'grown';
  if (incident.kind === STRAY_FAILURES || incident.kind === DROPPED_FAILURES) return null;
  const remaining = [...state.members.values()].filter(({ isQuiet }) => !isQuiet).length;
  return remaining > 0 && remaining <= toldJobs / 2 ? 'shrunk' : null;
}

function isDue({ tracked, news }: DueIncident, waitsMs: ReadonlyMap<string, number>, nowMs: number): boolean {
  const { incident, toldMs, changedMs, updates } = tracked;
  const [silentMs, isStray] = [elapsedMs(toldMs ?? nowMs, nowMs), incident.kind === STRAY_FAILURES];
  if (news === null) return silentMs >= DAY_MS;
  if (news === 'escalated') return true;
  if (news === 'grown' || news === 'shrunk') {
    const maxMs = isStray ? UPDATE_MS.strays : news === 'grown' ? UPDATE_MS.joined : UPDATE_MS.left;
    return silentMs >= Math.min(maxMs, UPDATE_MS.first * UPDATE_MS.factor ** updates);
  }
  const waitedMs = elapsedMs(changedMs, nowMs);
  if (isStray) return incident.names.some((name) => waitedMs >= (waitsMs.get(name) ?? GATHER_MS));
  return waitedMs >= GATHER_MS;
}

/** By job. A program gets each change separately, so a long wait would save it nothing. */
function strayWaitsMs(all: readonly TrackedIncident[], readers: Audience): ReadonlyMap<string, number> {
  const { failing, recovered, troubled } = STRAYS_WAIT_MS;
  const waitsMs = new Map<string, number>();
  for (const { incident, isResolved } of all.filter(({ toldMs }) => toldMs !== null)) {
    const [openMs, endedMs] =
      readers === 'people' && incident.kind === 'failed-run' ? [failing, recovered] : [troubled, GATHER_MS];
    for (const name of incident.names)
      waitsMs.set(name, Math.max(waitsMs.get(name) ?? 0, isResolved ? endedMs : openMs));
  }
  return waitsMs;
}
