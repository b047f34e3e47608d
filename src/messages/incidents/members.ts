/**
 * Follows the jobs of one incident of one recipient, in the leader's memory. A stored incident has only a few names.
 *
 *   an alert ─► new ─► a message lists it ─► told ─► it stays away, and a message omits it ─► left
 *                ▲──────────────────────────────────── an alert, after it has stayed away ────┘
 */
import { DAY_MS } from '../../base/time-units.ts';
import { type Alert, isReportable } from './alerts.ts';
import { elapsedMs, quietMsOf, type TrackedIncident } from './track-incident.ts';

export interface Member {
  readonly state: 'new' | 'told' | 'left';
  /** Its latest alert that could be reported, if this leader has seen one. */
  readonly alert?: Alert;
  /** Since when it has had no problem. */
  readonly goneMs: number | null;
  /** It has stayed away for as long as an incident must. */
  readonly isQuiet: boolean;
  readonly relapses: number;
}

/** By job name. */
export type Members = ReadonlyMap<string, Member>;

interface Round {
  readonly tracked: TrackedIncident;
  readonly alerts: readonly Alert[];
  readonly nowMs: number;
  /** False for a job that the recipient may not be told of now. */
  readonly isAudible: (job: string) => boolean;
}

const NEW: Member = { state: 'new', goneMs: null, isQuiet: false, relapses: 0 };

export function trackMembers(before: Members | undefined, round: Round): Members {
  const { tracked, alerts, nowMs, isAudible } = round;
  const members = new Map(before ?? storedMembers(round));
  const present = new Set(alerts.filter(({ state }) => state !== 'past').map(({ job }) => job));
  const reportable = new Map(alerts.filter(isReportable).map((alert) => [alert.job, alert]));
  for (const [job, alert] of reportable) {
    if (job === undefined) continue;
    const member = members.get(job) ?? NEW;
    const hasRecurred = alert.state === 'past' && (alert.lastMs ?? 0) > (member.goneMs ?? 0);
    if (alert.state === 'past' && !hasRecurred) members.set(job, { ...member, alert });
    else if (member.isQuiet) members.set(job, { ...NEW, alert, relapses: member.relapses + 1 });
    else members.set(job, { ...member, alert, goneMs: null });
  }
  for (const [job, member] of members) {
    if (present.has(job)) {
      if (!member.isQuiet) members.set(job, { ...member, goneMs: null });
      continue;
    }
    const goneMs = member.goneMs ?? nowMs;
    const isQuiet =
      elapsedMs(goneMs, nowMs) >= quietMsOf(tracked.incident, Math.max(tracked.relapses, member.relapses));
    const isForgotten =
      member.state === 'left' ? elapsedMs(goneMs, nowMs) >= DAY_MS : member.state === 'new' && !isAudible(job);
    if (isForgotten) members.delete(job);
    else members.set(job, { ...member, goneMs, isQuiet: isQuiet || member.isQuiet });
  }
  return members;
}

/** `listed` are the jobs that a message has just reported. */
export function afterMessage(members: Members, listed: ReadonlySet<string>): Members {
  const stateOf = (job: string, { state, isQuiet }: Member): Member['state'] =>
    listed.has(job) ? 'told' : isQuiet && state === 'told' ? 'left' : state;
  return new Map([...members].map(([job, member]) => [job, { ...member, state: stateOf(job, member) }]));
}

/** Undoes `afterMessage` for jobs whose message has not arrived. */
export function asUntold(members: Members, jobs: Iterable<string>): Members {
  const untold = new Map(members);
  for (const job of jobs) untold.set(job, { ...(members.get(job) ?? NEW), state: 'new' });
  return untold;
}

/** A new leader takes the jobs beyond the stored names to be known if their problems began before the latest message. */
function storedMembers({ tracked: { incident, toldMs, unsent }, alerts }: Round): Members {
  if (toldMs === null || unsent === 'opened') return new Map(incident.names.map((name) => [name, NEW]));
  const unnamed = incident.jobs > incident.names.length ? alerts.filter(({ sinceMs }) => sinceMs <= toldMs) : [];
  const names = [...new Set([...incident.names, ...unnamed.flatMap(({ job }) => job ?? [])])].slice(0, incident.jobs);
  return new Map(names.map((name) => [name, { ...NEW, state: 'told' }]));
}
