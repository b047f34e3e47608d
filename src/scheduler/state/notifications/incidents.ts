/**
 * Lets the subscribers of `problem` hear once of an incident's start, and once of its end. An incident can have several
 * of a job's problems, and either an event of a run or the leader's attention rule can be the first to see it.
 *
 *   `failed`, `slow`, … ─► announced ─► the rule finds it too ─┐        ┌─► the rule finds it gone: `resolved`
 *   the rule finds it first: `problem` ────────────────────────┴► open ─┴─► a run succeeds: `recovered`
 *
 * `closed` is a problem that is still listed, such as a kept failure after a recovery, but needs no further notification.
 */

import { ATTENTION_KINDS, type AttentionKind } from '../../../jobs/attention.ts';
import type { Incidents, NotificationState, NotifiedEvent } from '../model/notification-rows.ts';
import type { RunCounts } from '../model/run-counts.ts';

type Kinds = readonly AttentionKind[];
type RunEvent = Pick<NotifiedEvent, 'happening' | 'approvalIn' | 'endOf'>;

/** What an event changes, or the event type whose subscribers already know what it says. */
export type EventEffect = Pick<NotificationState, 'incidents' | 'isResolved'> & Pick<NotifiedEvent, 'impliedBy'>;

/** A problem that returns within this time continues its incident. */
export const QUIET_MS = 300_000;

/** They stay listed after the job has recovered. */
const LEFTOVERS: Kinds = ['missed', 'unretried-failures'];
/** Problems of the job's runs. One turns into another, so only the end of the last is sent. */
const OF_RUNS: Kinds = [
  ...LEFTOVERS,
  'failing-attempts',
  'unattended-backlog',
  'slow-run',
  'failed-run',
  'missed-deadline',
  'growing-backlog',
];
/** They stop a job's work, although single runs may succeed. */
const BLOCKAGES: Kinds = ['broken-source', 'full-queue', 'snoozed-runs'];
/** A problem is no new incident while one of these is ongoing. */
const EXPLANATIONS: Readonly<Partial<Record<AttentionKind, Kinds>>> = {
  'failing-attempts': ['failed-run', 'unretried-failures'],
  'unattended-backlog': ['missed', 'missed-deadline'],
  'slow-run': ['growing-backlog', 'missed-deadline'],
  'growing-backlog': ['failing-attempts', 'unattended-backlog', 'slow-run', 'missed', 'missed-deadline'],
};

export function isNewIncident(told: NotificationState, kind: AttentionKind): boolean {
  return told.incidents?.[kind] === undefined && !EXPLANATIONS[kind]?.some((other) => isOngoing(told, other));
}

/** Whether `resolved` is due once this problem is gone. */
export function endsIncident(told: NotificationState, kind: AttentionKind): boolean {
  const others = isOfRuns(kind) ? OF_RUNS.filter((other) => other !== kind) : [];
  return isOpen(told, kind) && !others.some((other) => isOpen(told, other) && isOngoing(told, other));
}

export function isOfRuns(kind: AttentionKind): boolean {
  return OF_RUNS.includes(kind);
}

/** Each failed run, missed time and missed deadline is news. A further slow or waiting run is not. */
export function effectOfEvent(told: NotificationState, event: RunEvent, runs: RunCounts): EventEffect {
  if (event.approvalIn !== undefined)
    return event.happening === 'waiting'
      ? { incidents: announced(told, ['pending-approval']) }
      : { incidents: { ...told.incidents, 'pending-approval': 'closed' } };
  const announce = (...kinds: Kinds): EventEffect => ({ incidents: announced(told, kinds), isResolved: false });
  switch (event.happening) {
    case 'failed':
      return announce('failed-run', 'unretried-failures');
    case 'missed':
      return announce('missed', 'unretried-failures');
    case 'not-started':
    case 'not-succeeded':
      return announce('missed-deadline');
    case 'slow':
    case 'waiting': {
      const kind = event.happening === 'slow' ? 'slow-run' : 'growing-backlog';
      return isNewIncident(told, kind) ? announce(kind) : { impliedBy: 'problem' };
    }
    case 'recovered':
      return effectOfRecovery(told, event, runs);
    default:
      return {};
  }
}

/** The open problems that a success does not end, since it says nothing about the job's other runs. */
function lastingProblems(told: NotificationState, { running, waiting }: RunCounts): Kinds {
  return OF_RUNS.filter(
    (kind) =>
      isOpen(told, kind) && ((kind === 'slow-run' && running > 0) || (kind === 'growing-backlog' && waiting > 0)),
  );
}

export function outlastsSuccess(told: NotificationState, runs: RunCounts): boolean {
  return lastingProblems(told, runs).length > 0 || BLOCKAGES.some((kind) => isOpen(told, kind));
}

export function hasOngoingProblem(told: NotificationState): boolean {
  return (told.isTroubled && !told.isResolved) || ATTENTION_KINDS.some((kind) => isOngoing(told, kind));
}

function effectOfRecovery(told: NotificationState, { endOf }: RunEvent, runs: RunCounts): EventEffect {
  const lasting = lastingProblems(told, runs);
  if (told.isResolved || (endOf !== undefined && lasting.length > 0)) return { impliedBy: 'resolved' };
  const ended = OF_RUNS.filter((kind) => told.incidents?.[kind] !== undefined && !lasting.includes(kind));
  const closed = ended.filter((kind) => LEFTOVERS.includes(kind)).map((kind) => [kind, 'closed']);
  return { incidents: { ...withoutIncidents(told, ended), ...Object.fromEntries(closed) } };
}

export function withoutIncidents({ incidents = {} }: NotificationState, kinds: Kinds): Incidents {
  const left = ATTENTION_KINDS.filter((kind) => kind in incidents && !kinds.includes(kind));
  return Object.fromEntries(left.map((kind) => [kind, incidents[kind]]));
}

function announced(told: NotificationState, kinds: Kinds): Incidents {
  const added = kinds.filter((kind) => !isOpen(told, kind)).map((kind) => [kind, 'announced']);
  return { ...told.incidents, ...Object.fromEntries(added) };
}

function isOpen({ incidents }: NotificationState, kind: AttentionKind): boolean {
  return incidents?.[kind] === 'open';
}

/** A leftover can be listed for weeks, during which it must not hide other problems. */
function isOngoing({ incidents, isTroubled }: NotificationState, kind: AttentionKind): boolean {
  return (incidents?.[kind] ?? 'closed') !== 'closed' && (isTroubled || !LEFTOVERS.includes(kind));
}
