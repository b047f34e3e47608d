/**
 * Compares one recipient's alerts with what it was last told, and decides what it is sent now.
 *
 *   alerts ─► causes ─► incidents and their jobs ─► what is due ─► changes, written from the present state
 */
import { type Alert, STRAY_FAILURES } from './alerts.ts';
import { dueIncidents, type IncidentState } from './due-changes.ts';
import type { Members } from './members.ts';
import { type Knowledge, presentStates } from './present-states.ts';
import { CHANGES_MAX, DROPPED_FAILURES, type IncidentChange, type IncidentReport, RESTORE } from './report.ts';
import { elapsedMs, type TrackedIncident } from './track-incident.ts';
import { saySame } from './undelivered.ts';
import { type Writing, type Written, writeChange } from './write-change.ts';

export interface QueuedReport {
  readonly key: string;
  readonly report: IncidentReport;
  readonly hasFailed: boolean;
}

export interface Situation extends Knowledge, Omit<Writing, 'troubles'> {
  readonly queued: readonly QueuedReport[];
}

export interface Plan {
  /** The state to store once the reports are queued, by key. */
  readonly tracked: ReadonlyMap<string, TrackedIncident>;
  readonly members: ReadonlyMap<string, Members>;
  /** Most urgent first. */
  readonly reports: readonly IncidentReport[];
  /** The queued reports that no longer describe the present. */
  readonly outdated: readonly QueuedReport[];
}

/** For one program. */
const QUEUED_MAX = 500;
/** Per round. */
const OUTDATED_MAX = 50;
/** A younger report that has not failed is probably being delivered. */
const DELIVERY_MS = 60_000;
const URGENCY: readonly IncidentChange['change'][] = ['opened', 'updated', 'resolved', 'repeated'];

export function planReports(situation: Situation): Plan {
  const { nowMs, queued, readers } = situation;
  const waiting = queued.filter(({ hasFailed, report }) => hasFailed || elapsedMs(report.atMs, nowMs) >= DELIVERY_MS);
  if (waiting.length === 0) return planInsteadOf([], situation);
  const { reports, tracked } = planInsteadOf(waiting, situation);
  const byKey = new Map(reports.map(({ changes }) => [changes[0]?.key, changes]));
  const isOutdated = ({ report: { changes } }: QueuedReport): boolean => {
    if (readers === 'people') return !saySame(changes, reports[0]?.changes ?? []);
    const { key = '', change } = changes[0] ?? {};
    const present = byKey.get(key) ?? [];
    const hasEnded = (present[0]?.change ?? tracked.get(key)?.unsent) === 'resolved';
    // A pager ignores an end alone, so the end waits behind the start, which is in the past tense by now.
    return !(change === 'opened' && hasEnded) && !saySame(changes, present);
  };
  return planInsteadOf(waiting.filter(isOutdated).slice(0, OUTDATED_MAX), situation);
}

function planInsteadOf(outdated: readonly QueuedReport[], situation: Situation): Plan {
  const { nowMs, readers } = situation;
  const states = presentStates(
    situation,
    outdated.flatMap(({ report }) => report.changes),
  );
  const due = dueIncidents([...states.values()], { nowMs, readers, isRewritten: outdated.length > 0 });
  const writing = {
    ...situation,
    troubles: troublesOf(due.length === 0 ? [] : [...states.values()], situation.alerts),
  };
  const others = situation.queued.filter((one) => !outdated.includes(one));
  const sent = admitted(
    due.map((one) => writeChange(one, writing)),
    others,
    situation,
  );
  const next = new Map<string, Omit<Written, 'change'>>(states);
  for (const one of sent) next.set(one.tracked.incident.key, one);
  const open = [...next.values()].filter(({ tracked }) => !tracked.isResolved).length;
  const changes = sent.flatMap(({ change }) => change ?? []).sort(byUrgency);
  const batches = readers === 'programs' ? changes.map((one) => [one]) : changes.length > 0 ? [changes] : [];
  return {
    tracked: new Map([...next].map(([key, { tracked }]) => [key, tracked])),
    members: new Map([...next].map(([key, { members }]) => [key, members])),
    reports: batches.map((batch) => reportOf(batch, { atMs: nowMs, open }, outdated[0]?.report)),
    outdated,
  };
}

/** People have one report in the queue at most, and programs one for each incident. The other changes wait, and stay fresh. */
function admitted(
  all: readonly Written[],
  queued: readonly QueuedReport[],
  { readers }: Situation,
): readonly Written[] {
  if (readers === 'people') return queued.length === 0 ? all : [];
  const busy = new Set(queued.map(({ report }) => report.changes[0]?.key));
  return all
    .filter(({ tracked }) => !busy.has(tracked.incident.key))
    .toSorted(({ change: left }, { change: right }) => (left && right ? byUrgency(left, right) : 0))
    .slice(0, Math.max(0, QUEUED_MAX - queued.length));
}

/** `replaced` is an undelivered report, whose omitted changes are not written again. */
export function reportOf(
  changes: readonly IncidentChange[],
  { atMs, open }: Pick<IncidentReport, 'atMs' | 'open'>,
  replaced?: IncidentReport,
): IncidentReport {
  const omitted = { open: 0, resolved: 0, ...replaced?.omitted };
  for (const { change } of changes.slice(CHANGES_MAX)) omitted[change === 'resolved' ? 'resolved' : 'open'] += 1;
  omitted.open = Math.min(open, omitted.open);
  return { id: `incident-${atMs}`, atMs, changes: changes.slice(0, CHANGES_MAX), omitted, open };
}

/** By job: whether its only other trouble is stray failures. A problem that is not reported yet counts too, but past drops do not. */
function troublesOf(states: readonly IncidentState[], alerts: readonly Alert[]): ReadonlyMap<string, boolean> {
  const troubles = new Map<string, boolean>();
  const add = (job: string, isStray: boolean): unknown => troubles.set(job, isStray && (troubles.get(job) ?? true));
  for (const { incident, isResolved } of states.map(({ tracked }) => tracked))
    if (incident.kind === STRAY_FAILURES && !isResolved) for (const job of incident.names) add(job, true);
  for (const { job, kind, state } of states.length === 0 ? [] : alerts)
    if (job !== undefined && state !== 'past' && kind !== DROPPED_FAILURES)
      add(job, kind === STRAY_FAILURES || state === 'stray');
  return troubles;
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
