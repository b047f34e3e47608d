/** Writes what a recipient is told of one incident, from the state at that moment. */
import { type Alert, firstNames, incidentOf, otherCausesOf, STRAY_FAILURES } from './alerts.ts';
import { type DueIncident, untoldRecoveries } from './due-changes.ts';
import { afterMessage, type Members } from './members.ts';
import type { Knowledge } from './present-states.ts';
import {
  DISCARDED_RUNS,
  DROPPED_FAILURES,
  type Incident,
  type IncidentChange,
  type Leftovers,
  RESTORE,
} from './report.ts';
import type { TrackedIncident } from './track-incident.ts';

export interface Writing extends Pick<Knowledge, 'nowMs' | 'readers' | 'destination' | 'isVisible'> {
  /** Returns why an incident has ended without a repair, such as a pause. */
  readonly caveatOf: (incident: Incident) => string | undefined;
  readonly leftoversOf: (incident: Incident) => Leftovers;
  readonly expiredOf: (incident: Incident) => Pick<IncidentChange, 'expired'>;
  /** By job: whether its only other trouble is stray failures. */
  readonly troubles: ReadonlyMap<string, boolean>;
}

export interface Written {
  /** Undefined if nothing remains that the recipient may see. */
  readonly change: IncidentChange | undefined;
  /** The state to store once the change is queued. */
  readonly tracked: TrackedIncident;
  readonly members: Members;
}

/** For the jobs that a change singles out. */
const SINGLED_OUT_MAX = { names: 10, bytes: 512 };

export function writeChange(due: DueIncident, writing: Writing): Written {
  const { tracked, news } = due;
  const { nowMs, readers, destination } = writing;
  const isUpdate = news === 'grown' || news === 'shrunk';
  const told = {
    ...{ ...tracked, unsent: null, changedMs: nowMs, toldMs: nowMs, updates: tracked.updates + Number(isUpdate) },
    ...(destination && { destination }),
  };
  // A pager only pages for a start, so programs get both that and the end. After a relapse, the end is in doubt.
  const isBrief = readers === 'people' && tracked.toldMs === null && tracked.relapses === 0 && isGone(due.alerts);
  if (!tracked.isResolved && !isBrief) {
    const kind = isUpdate || news === 'escalated' || news === 'updated' ? 'updated' : (news ?? 'repeated');
    const { change, incident, members } = writeOpen(due, kind, writing);
    if (change.isPast && change.jobs === 0) return { change: undefined, members, tracked };
    return { change, members, tracked: { ...told, incident, toldJobs: change.isPast ? 0 : change.jobs } };
  }
  const change = writeEnd(due, writing);
  return { change, members: due.members, tracked: { ...told, isResolved: true, goneMs: tracked.goneMs ?? nowMs } };
}

function visibleJobs(members: Members, { isVisible }: Writing): readonly string[] {
  return [...members].filter(([job, { state }]) => state === 'told' && isVisible(job)).map(([job]) => job);
}

function isGone(alerts: readonly Alert[]): boolean {
  return alerts.every(({ state }) => state === 'past');
}

function writeOpen(
  due: DueIncident,
  change: IncidentChange['change'],
  writing: Writing,
): Pick<Written, 'members'> & { readonly change: IncidentChange; readonly incident: Incident } {
  const known = due.tracked.incident;
  const active = due.alerts.filter(({ state }) => state === 'active');
  const failing = [...new Set(active.flatMap(({ job }) => job ?? []))];
  const untold = untoldRecoveries(due);
  // A reminder of stray failures that have just ended describes all of their jobs.
  const recovered = active.length + untold.length > 0 ? untold : visibleJobs(due.members, writing);
  const joined = failing.filter((job) => due.members.get(job)?.state === 'new');
  const pastAlerts = recovered.flatMap((job) => due.members.get(job)?.alert ?? []);
  const current = incidentOf(active) ?? withNames(incidentOf(pastAlerts) ?? known, recovered);
  const sinceMs = Math.min(current.sinceMs, known.sinceMs);
  const members = afterMessage(due.members, new Set([...failing, ...recovered]));
  const otherCauses = otherCausesOf([...active, ...pastAlerts], current);
  return {
    members,
    incident: {
      ...withNames({ ...current, sinceMs }, [...failing, ...visibleJobs(members, writing)]),
      ...(known.isEscalated && { isEscalated: known.isEscalated }),
      ...(known.hasExpiries && { hasExpiries: known.hasExpiries }),
    },
    change: {
      ...(active.length === 0
        ? { ...current, ...aftermathOf({ ...current, names: recovered }, writing), isPast: true }
        : withNames(current, [...joined, ...failing])),
      ...{ change, sinceMs, firstMs: current.sinceMs },
      ...writing.expiredOf({ ...current, sinceMs, names: active.length === 0 ? recovered : failing }),
      ...(change !== 'opened' && joined.length > 0 && { joined: singledOut(joined) }),
      ...(active.length > 0 && recovered.length > 0 && { recovered: singledOut(recovered) }),
      ...(otherCauses.length > 0 && { otherCauses }),
    },
  };
}

function writeEnd({ tracked, members }: DueIncident, writing: Writing): IncidentChange | undefined {
  const { incident: known, toldMs, goneMs, destination, isMerged } = tracked;
  const ended = { change: 'resolved', endedMs: goneMs ?? writing.nowMs } as const;
  if (known.kind === RESTORE || known.kind === DISCARDED_RUNS) return { ...known, ...ended };
  const isSameReader = destination === undefined || destination === writing.destination;
  const hasHeard = toldMs !== null && (isSameReader || [...members.keys()].every(writing.isVisible));
  const jobs = [...members].filter(([job, { state }]) => state !== 'left' && (hasHeard || writing.isVisible(job)));
  // A page is closed even if its jobs have been silenced.
  const names = jobs.length === 0 && hasHeard && isSameReader ? known.names : jobs.map(([job]) => job);
  if (known.jobs > 0 && names.length === 0) return undefined;
  const alerts = jobs.flatMap(([, { alert }]) => (alert?.kind === known.kind ? alert : []));
  const latest = incidentOf(alerts) ?? known;
  // A job's last alert may already have had the error of its next incident.
  const described = hasHeard && known.kind !== STRAY_FAILURES ? known : latest;
  const whole = {
    ...{ ...described, names, sinceMs: Math.min(known.sinceMs, latest.sinceMs) },
    count: Math.max(latest.count, hasHeard ? known.count : 0),
    jobs: Math.max(names.length, hasHeard ? known.jobs : 0),
  };
  const otherCauses = toldMs === null || known.kind === STRAY_FAILURES ? otherCausesOf(alerts, latest) : [];
  return {
    ...{ ...whole, ...ended, names: firstNames(names) },
    ...writing.expiredOf(whole),
    ...(toldMs === null && { isPast: true }),
    ...(isMerged ? { caveat: 'it continues as part of a larger incident' } : aftermathOf(whole, writing)),
    ...(otherCauses.length > 0 && { otherCauses }),
  };
}

/** `incident.names` has all jobs that the leader knows of. */
function aftermathOf(incident: Incident, writing: Writing): Pick<IncidentChange, 'caveat' | 'count' | 'leftovers'> {
  const { kind, count, names, jobs } = incident;
  const leftovers = writing.leftoversOf(incident);
  if (kind === DROPPED_FAILURES) {
    const dropped = Math.max(count, leftovers.dropped);
    return { count: dropped, leftovers: { ...leftovers, dropped }, caveat: 'the dropped runs cannot be retried' };
  }
  const caveat =
    writing.caveatOf(incident) ??
    (kind === 'unretried-failures' && leftovers.kept > 0 ? 'failed runs remain' : undefined) ??
    otherTrouble(incident, writing.troubles) ??
    (names.length < jobs ? `only ${names.length} of the jobs could be checked after a change of leader` : undefined);
  return { count, ...(caveat && { caveat }), ...(leftovers.kept + leftovers.dropped > 0 && { leftovers }) };
}

function otherTrouble({ names, jobs }: Incident, troubles: ReadonlyMap<string, boolean>): string | undefined {
  const troubled = names.filter((name) => troubles.has(name));
  if (troubled.length === 0) return undefined;
  if (troubled.every((name) => troubles.get(name)))
    return `${jobs === 1 ? 'the job still fails' : 'some of the jobs still fail'} now and then`;
  return `${jobs === 1 ? 'the job has' : 'some of the jobs have'} another problem`;
}

function withNames(incident: Incident, names: readonly string[]): Incident {
  const distinct = new Set(names);
  return { ...incident, jobs: distinct.size, names: firstNames(distinct) };
}

function singledOut(names: readonly string[]): Pick<Incident, 'jobs' | 'names'> {
  return { jobs: names.length, names: firstNames(names.slice(0, SINGLED_OUT_MAX.names), SINGLED_OUT_MAX.bytes) };
}
