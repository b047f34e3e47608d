/**
 * Matches notifications to subscribers and throttles them. Programs, such as a heartbeat monitor, receive everything
 * that they subscribe to. People receive ten per hour for each job and event type, and then a summary of the rest.
 * The first problem after a recovery is exempt, so that the recovery is not the last word.
 */

import { HOUR_MS } from '../../../base/time-units.ts';
import type { AttentionKind } from '../../../jobs/attention.ts';
import { OLD_DEFAULTS } from '../../../jobs/fields/defaults-field.ts';
import type { Happening } from '../../../jobs/happening.ts';
import type { Job } from '../../../jobs/job.ts';
import { matchingSubscriptions, type NotificationSubscription, type Subject } from '../../../messages/subscriptions.ts';
import { type ApplyContext, patchStatus, statusRow } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import type { NotificationState, NotifiedEvent } from '../model/notification-rows.ts';
import type { JobRow } from '../model/rows.ts';
import { runCounts } from '../model/run-counts.ts';
import { addCheck } from './checks.ts';
import { effectOfEvent, hasOngoingProblem, outlastsSuccess, QUIET_MS, withoutIncidents } from './incidents.ts';
import { queueNotification } from './notification-queue.ts';

type NewEvent = Pick<NotifiedEvent, 'happening'> & Partial<NotifiedEvent>;

const PER_HOUR_MAX = 10;
const RECOVERIES: readonly Happening[] = ['recovered', 'resolved'];
const ROUTINE: readonly Happening[] = ['started', 'succeeded'];
export const INITIAL_STATE: NotificationState = { untilMs: 0, counts: {}, failures: 0, isTroubled: false };

/** Stores the subscriptions from the leader's notification rules. `wishes` is their stored name. */
export function setSubscriptions(state: State, wishes: readonly NotificationSubscription[]): void {
  const { wishes: _past, ...meta } = state.meta;
  state.meta = wishes.length === 0 ? meta : { ...meta, wishes };
}

/** A cheap check that rules out most jobs. */
export function mayHaveSubscribers({ meta }: Pick<State, 'meta'>, { notify }: Job): boolean {
  return notify !== null || meta.wishes !== undefined;
}

export function hasSubscribers(state: Pick<State, 'meta'>, job: Job, happening: Happening): boolean {
  return mayHaveSubscribers(state, job) && subscriptionsOf(state, job, { happening }).length > 0;
}

export function subscriptionsOf(
  { meta }: Pick<State, 'meta'>,
  { notify, metadata, ownerEmail, defaults }: Job,
  subject: Subject,
): ReturnType<typeof matchingSubscriptions> {
  return matchingSubscriptions(meta.wishes ?? [], subject, { labels: metadata ?? {}, ownerEmail, notify, defaults });
}

export function notificationStateOf(state: State, uid: string): NotificationState {
  return statusRow(state, uid).told ?? INITIAL_STATE;
}

export function patchNotificationState(state: State, uid: string, change: Partial<NotificationState>): void {
  patchStatus(state, uid, { told: { ...notificationStateOf(state, uid), ...change } });
}

/** Queues a notification. With `isEarly` (too few failures in a row to alert people), only programs get it. */
export function notifySubscribers(applying: ApplyContext, row: JobRow, given: NewEvent, isEarly = false): void {
  const { state } = applying;
  const event = isEarly ? given : trackIncident(state, row, given);
  const readers = new Set(subscriptionsOf(state, row.job, event).map((one) => one.readers));
  const isForPeople = !isEarly && readers.has('people') && passesThrottle(applying, row, event.happening);
  if (isForPeople || readers.has('programs'))
    queueEvent(applying, row, isForPeople ? event : { ...event, isForPrograms: true });
}

/** Records what the subscribers of `problem` learn from the event, or marks it as known to them. */
function trackIncident(state: State, { uid, job }: JobRow, event: NewEvent): NewEvent {
  if (event.happening === 'succeeded' || !hasSubscribers(state, job, 'problem')) return event;
  const [told, runs] = [notificationStateOf(state, uid), runCounts(statusRow(state, uid))];
  const { impliedBy, ...change } = effectOfEvent(told, event, runs);
  if (change.incidents !== undefined) patchNotificationState(state, uid, change);
  if (event.happening === 'recovered' && outlastsSuccess(told, runs)) return { ...event, impliedBy: 'resolved' };
  // A job that sets its own limit asks to hear of each run that exceeds it.
  const isRequested = event.happening === 'slow' && job.notify?.slowerThanMs !== undefined;
  return impliedBy === undefined || isRequested ? event : { ...event, impliedBy };
}

/** Lets a problem that is still listed be sent as a new incident. */
export function reportAgain(state: State, uid: string, kind: AttentionKind): void {
  const told = notificationStateOf(state, uid);
  if (told.incidents?.[kind] !== undefined)
    patchNotificationState(state, uid, { incidents: withoutIncidents(told, [kind]) });
}

/** Call for lost work that has no event of its own. Losses stay listed for days, so only those in a row share an incident. */
export function noteLoss({ state, loggedMs }: ApplyContext, uid: string, kind: AttentionKind, previousMs = 0): void {
  const isClosed = notificationStateOf(state, uid).incidents?.[kind] === 'closed';
  if (isClosed || loggedMs - previousMs >= QUIET_MS) reportAgain(state, uid, kind);
}

/** Bypasses the hourly limit. */
export function queueEvent(applying: ApplyContext, row: JobRow, event: NewEvent): void {
  queueNotification(applying, {
    type: 'news',
    uid: row.uid,
    atMs: applying.loggedMs,
    job: summarizeJob(row),
    nominalMs: null,
    run: null,
    reason: '',
    failures: 0,
    heldBack: 0,
    ...event,
  });
}

export function summarizeJob({ job, zone }: Pick<JobRow, 'job' | 'zone'>): NotifiedEvent['job'] {
  const { name, displayName, owner, ownerEmail, metadata, notify, defaults } = job;
  return {
    name,
    displayName,
    owner,
    ownerEmail,
    labels: metadata ?? {},
    zone,
    notify,
    ...(defaults !== OLD_DEFAULTS && { defaults }),
  };
}

/** Counts a notification against the hourly limit; false if it is over. The first excess schedules the summary. */
function passesThrottle(applying: ApplyContext, row: JobRow, happening: Happening): boolean {
  const { state, loggedMs } = applying;
  const { uid } = row;
  sendSummaries(applying, row);
  const { untilMs, counts, exempt } = notificationStateOf(state, uid);
  if (exempt?.includes(happening)) {
    patchNotificationState(state, uid, { exempt: exempt.filter((one) => one !== happening) });
    return true;
  }
  const endMs = untilMs === 0 ? loggedMs + HOUR_MS : untilMs;
  const count = (counts[happening] ?? 0) + 1;
  patchNotificationState(state, uid, { untilMs: endMs, counts: { ...counts, [happening]: count } });
  if (count === PER_HOUR_MAX + 1) addCheck(state, uid, { what: 'summary', nominalMs: loggedMs, atMs: endMs });
  if (count > PER_HOUR_MAX) return false;
  if (RECOVERIES.includes(happening)) {
    const exhausted = typesAbove(counts, PER_HOUR_MAX - 1).filter(isProblem);
    if (exhausted.length > 0) patchNotificationState(state, uid, { exempt: exhausted });
  }
  return true;
}

function typesAbove(counts: NotificationState['counts'], limit: number): readonly Happening[] {
  return (Object.keys(counts) as Happening[]).filter((happening) => (counts[happening] ?? 0) > limit);
}

function isProblem(happening: Happening): boolean {
  return !RECOVERIES.includes(happening) && !ROUTINE.includes(happening);
}

/** Orders the summaries so that the last agrees with the job's state. Recoveries are omitted if they would be last. */
function inOrderOfState(types: readonly Happening[], told: NotificationState): readonly Happening[] {
  const [problems, others] = [types.filter(isProblem), types.filter((one) => !isProblem(one))];
  if (!hasOngoingProblem(told)) return [...problems, ...others];
  return problems.length > 0 ? [...others, ...problems] : others.filter((one) => !RECOVERIES.includes(one));
}

/** Sends the summaries for a throttling hour that has ended. */
export function sendSummaries(applying: ApplyContext, row: JobRow): void {
  const { state, loggedMs } = applying;
  const told = notificationStateOf(state, row.uid);
  const { untilMs, counts, exempt } = told;
  if (untilMs === 0 || untilMs > loggedMs) return;
  patchNotificationState(state, row.uid, { untilMs: 0, counts: {}, ...(exempt && { exempt: [] }) });
  const types = typesAbove(counts, PER_HOUR_MAX);
  for (const summed of inOrderOfState(types, told))
    queueEvent(applying, row, { happening: 'summary', summed, heldBack: (counts[summed] ?? 0) - PER_HOUR_MAX });
}
