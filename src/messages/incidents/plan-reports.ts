/** Compares one recipient's alerts with what it was last told, and decides what it is sent now. */
import { DAY_MS, HOUR_MS, MINUTE_MS } from '../../base/time-units.ts';
import type { Audience } from '../subscriptions.ts';
import { type Alert, groupAlerts, STRAY_FAILURES } from './alerts.ts';
import { type Circumstances, catchUp } from './catch-up.ts';
import {
  CHANGES_MAX,
  DROPPED_FAILURES,
  type Incident,
  type IncidentChange,
  type IncidentReport,
  type Leftovers,
  RESTORE,
} from './report.ts';
import { currentIncident, elapsedMs, type TrackedIncident, trackIncident } from './track-incident.ts';

export interface Situation extends Circumstances {
  readonly alerts: readonly Alert[];
  /** By key. */
  readonly known: ReadonlyMap<string, { readonly tracked: TrackedIncident }>;
  /** By key: all jobs that this leader has seen in the incident, which itself keeps only a few names. */
  readonly members?: ReadonlyMap<string, ReadonlySet<string>>;
  /** Returns why an incident has ended without a repair, such as a pause. */
  readonly caveatOf: (incident: Incident) => string | undefined;
  readonly leftoversOf?: (incident: Incident) => Leftovers;
}

export interface Plan {
  /** All incidents to remember, before anything is sent. */
  readonly tracked: ReadonlyMap<string, TrackedIncident>;
  /** Most urgent first, each with what to remember once it is queued. */
  readonly due: readonly { readonly change: IncidentChange; readonly told: TrackedIncident }[];
  readonly open: number;
}

/** The victims of one fault rarely all fail within the same round. */
const GATHER_MS = 4_000;
/** Between two messages to people. */
const GAP_MS = 20_000;
const UPDATE_MS = { first: MINUTE_MS, factor: 5, max: HOUR_MS };
/** How long the start or end of a job's stray failures waits to share another message, by what the recipient knows of the job. */
const STRAYS_WAIT_MS = { failing: DAY_MS, recovered: HOUR_MS, troubled: 10 * MINUTE_MS };
const URGENCY: readonly IncidentChange['change'][] = ['opened', 'updated', 'resolved', 'repeated'];

export function planReports(situation: Situation): Plan {
  const { nowMs, readers, known, destination } = situation;
  // While cluster time is ahead of the clock, a past problem would look new in every round.
  const groups = groupAlerts(situation.alerts.filter(({ lastMs = 0 }) => lastMs <= nowMs));
  const tracked = new Map<string, TrackedIncident>();
  for (const key of new Set([...known.keys(), ...groups.keys()])) {
    const next = trackIncident(known.get(key)?.tracked, groups.get(key) ?? [], nowMs);
    if (next !== undefined) tracked.set(key, next);
  }
  catchUp(tracked, situation);
  const all = [...tracked.values()];
  const open = all.filter(({ isResolved }) => !isResolved);
  const due = dueIncidents(all, readers, nowMs);
  const troubles = troublesOf(due.length === 0 ? [] : open, groups);
  const planned = due.map((one) => {
    const { unsent, goneMs } = one;
    const change = unsent === 'escalated' ? 'updated' : (unsent ?? 'repeated');
    const incident = refreshed(one, currentIncident(groups.get(one.incident.key) ?? []));
    return {
      change: {
        ...incident,
        change,
        ...(change === 'resolved' && { endedMs: goneMs ?? nowMs }),
        ...(change === 'resolved' && incident.kind !== RESTORE && endOf(incident, situation, troubles)),
      },
      told: {
        ...one,
        incident,
        unsent: null,
        toldMs: nowMs,
        updates: one.updates + Number(unsent === 'updated'),
        ...(destination && { destination }),
      },
    };
  });
  return { tracked, due: planned.sort((left, right) => byUrgency(left.change, right.change)), open: open.length };
}

/** `undelivered` is an earlier report that this one replaces. */
export function reportOf(
  changes: readonly IncidentChange[],
  { atMs, open }: Pick<IncidentReport, 'atMs' | 'open'>,
  undelivered?: IncidentReport,
): IncidentReport {
  const latest = new Map(undelivered?.changes.map((one) => [one.key, one]));
  for (const one of changes) {
    const isNew = latest.get(one.key)?.change === 'opened' && one.change !== 'resolved';
    latest.set(one.key, isNew ? { ...one, change: 'opened' } : one);
  }
  const all = [...latest.values()].sort(byUrgency);
  const omitted = { open: 0, resolved: 0, ...undelivered?.omitted };
  for (const { change } of all.slice(CHANGES_MAX)) omitted[change === 'resolved' ? 'resolved' : 'open'] += 1;
  omitted.open = Math.min(open, omitted.open);
  return { id: `incident-${atMs}`, atMs, changes: all.slice(0, CHANGES_MAX), omitted, open };
}

/** Once one change is due for people, all others go with it. So do the reminders, which thus become one daily message. */
function dueIncidents(all: readonly TrackedIncident[], readers: Audience, nowMs: number): readonly TrackedIncident[] {
  const audible = all.filter(({ isAcknowledged, isResolved, unsent }) =>
    isResolved ? unsent !== null : !isAcknowledged,
  );
  const waitsMs = strayWaitsMs(all, readers);
  const due = audible.filter((one) => isDue(one, waitsMs, nowMs));
  if (readers === 'programs' || due.length === 0) return due;
  if (all.some(({ toldMs }) => toldMs !== null && elapsedMs(toldMs, nowMs) < GAP_MS)) return [];
  const isDaily = due.some(({ unsent }) => unsent === null);
  return audible.filter(({ unsent }) => unsent !== null || isDaily);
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

function isDue(tracked: TrackedIncident, waitsMs: ReadonlyMap<string, number>, nowMs: number): boolean {
  const { incident, unsent, toldMs, changedMs, goneMs, updates } = tracked;
  const [silentMs, isStray] = [elapsedMs(toldMs ?? nowMs, nowMs), incident.kind === STRAY_FAILURES];
  if (unsent === null) return silentMs >= DAY_MS && goneMs === null;
  if (unsent === 'updated')
    return silentMs >= Math.min(isStray ? DAY_MS : UPDATE_MS.max, UPDATE_MS.first * UPDATE_MS.factor ** updates);
  const waitedMs = elapsedMs(changedMs, nowMs);
  if (isStray) return incident.names.some((name) => waitedMs >= (waitsMs.get(name) ?? GATHER_MS));
  return waitedMs >= GATHER_MS;
}

/** A reminder lists today's victims. Other changes also list those that have recovered since. */
function refreshed({ incident, unsent }: TrackedIncident, current: Incident | undefined): Incident {
  if (current === undefined || unsent === 'resolved' || (unsent !== null && current.jobs < incident.jobs))
    return incident;
  const { isEscalated, isUndercounted, sinceMs } = incident;
  return {
    ...current,
    sinceMs: Math.min(sinceMs, current.sinceMs),
    ...(isEscalated && { isEscalated }),
    ...(isUndercounted && { isUndercounted }),
  };
}

/** By job: whether its only other trouble is stray failures. A problem that is not reported yet counts too, but past drops do not. */
function troublesOf(
  open: readonly TrackedIncident[],
  groups: ReadonlyMap<string, readonly Alert[]>,
): ReadonlyMap<string, boolean> {
  const troubles = new Map<string, boolean>();
  const add = (job: string, isStray: boolean): unknown => troubles.set(job, isStray && (troubles.get(job) ?? true));
  for (const { incident } of open)
    if (incident.kind === STRAY_FAILURES) for (const job of incident.names) add(job, true);
  for (const alerts of groups.values())
    for (const { job, kind, state } of alerts)
      if (job !== undefined && state !== 'past' && kind !== DROPPED_FAILURES)
        add(job, kind === STRAY_FAILURES || state === 'stray');
  return troubles;
}

function endOf(
  incident: Incident,
  situation: Situation,
  troubles: ReadonlyMap<string, boolean>,
): Pick<IncidentChange, 'caveat' | 'count' | 'leftovers'> {
  const unnamed = incident.jobs > incident.names.length ? situation.members?.get(incident.key) : [];
  const whole = { ...incident, names: [...new Set([...incident.names, ...(unnamed ?? [])])] };
  const unchecked = `only ${whole.names.length} of the jobs could be checked after a change of leader`;
  const leftovers = situation.leftoversOf?.(whole) ?? { kept: 0, dropped: 0 };
  const { kind, count } = incident;
  if (kind === DROPPED_FAILURES) {
    const dropped = Math.max(count, leftovers.dropped);
    return { count: dropped, leftovers: { ...leftovers, dropped }, caveat: 'the dropped runs cannot be retried' };
  }
  const caveat =
    situation.caveatOf(whole) ??
    (kind === 'unretried-failures' && leftovers.kept > 0 ? 'failed runs remain' : undefined) ??
    otherTrouble(whole, troubles) ??
    (whole.names.length < whole.jobs ? unchecked : undefined);
  return { count, ...(caveat && { caveat }), ...(leftovers.kept + leftovers.dropped > 0 && { leftovers }) };
}

function otherTrouble({ names, jobs }: Incident, troubles: ReadonlyMap<string, boolean>): string | undefined {
  const troubled = names.filter((name) => troubles.has(name));
  if (troubled.length === 0) return undefined;
  if (troubled.every((name) => troubles.get(name)))
    return `${jobs === 1 ? 'the job still fails' : 'some of the jobs still fail'} now and then`;
  return `${jobs === 1 ? 'the job has' : 'some of the jobs have'} another problem`;
}

/** Among equals, the cluster's problems come first, then the largest incidents, then the newest. Stray failures come last. */
function byUrgency(left: IncidentChange, right: IncidentChange): number {
  return (
    // A restore explains the other changes.
    Number(right.kind === RESTORE) - Number(left.kind === RESTORE) ||
    URGENCY.indexOf(left.change) - URGENCY.indexOf(right.change) ||
    Number(left.kind === STRAY_FAILURES) - Number(right.kind === STRAY_FAILURES) ||
    Number(left.jobs > 0) - Number(right.jobs > 0) ||
    right.jobs - left.jobs ||
    right.sinceMs - left.sinceMs
  );
}
