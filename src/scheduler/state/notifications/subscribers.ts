/**
 * Matches notifications to subscribers and throttles them. Programs, such as a heartbeat monitor, receive everything
 * that they subscribe to. People receive ten per hour for each job and event type, and then a summary of the rest.
 */

import { HOUR_MS } from '../../../base/time-units.ts';
import type { AttentionKind } from '../../../jobs/attention.ts';
import { LATEST_DEFAULTS } from '../../../jobs/fields/defaults-field.ts';
import type { Happening } from '../../../jobs/happening.ts';
import type { Job } from '../../../jobs/job.ts';
import { matchingSubscriptions, type NotificationSubscription, type Subject } from '../../../messages/subscriptions.ts';
import { type ApplyContext, patchStatus, statusRow } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import { hasFeature } from '../model/feature-level.ts';
import type { NotificationState, NotifiedEvent } from '../model/notification-rows.ts';
import type { JobRow } from '../model/rows.ts';
import { runCounts } from '../model/run-counts.ts';
import { addCheck } from './checks.ts';
import { effectOfEvent, withoutIncidents } from './incidents.ts';
import { queueNotification } from './notification-queue.ts';

type NewEvent = Pick<NotifiedEvent, 'happening'> & Partial<NotifiedEvent>;

const PER_HOUR_MAX = 10;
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
  if (event.happening === 'succeeded' || !hasFeature(state, 'incidents') || !hasSubscribers(state, job, 'problem'))
    return event;
  const { impliedBy, ...change } = effectOfEvent(
    notificationStateOf(state, uid),
    event,
    runCounts(statusRow(state, uid)),
  );
  if (change.incidents !== undefined) patchNotificationState(state, uid, change);
  return impliedBy === undefined ? event : { ...event, impliedBy };
}

/** Lets a problem be sent as a new incident, if its current one is in this state. */
export function reportAgain(state: State, uid: string, kind: AttentionKind, current: 'open' | 'closed'): void {
  const told = notificationStateOf(state, uid);
  if (told.incidents?.[kind] === current)
    patchNotificationState(state, uid, { incidents: withoutIncidents(told, [kind]) });
}

function queueEvent(applying: ApplyContext, row: JobRow, event: NewEvent): void {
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
    ...(defaults === LATEST_DEFAULTS && { defaults }),
  };
}

/** Counts a notification against the hourly limit; false if it is over. The first excess schedules the summary. */
function passesThrottle(applying: ApplyContext, row: JobRow, happening: Happening): boolean {
  const { state, loggedMs } = applying;
  const { uid } = row;
  sendSummaries(applying, row);
  const { untilMs, counts } = notificationStateOf(state, uid);
  const endMs = untilMs === 0 ? loggedMs + HOUR_MS : untilMs;
  const count = (counts[happening] ?? 0) + 1;
  patchNotificationState(state, uid, { untilMs: endMs, counts: { ...counts, [happening]: count } });
  if (count === PER_HOUR_MAX + 1) addCheck(state, uid, { what: 'summary', nominalMs: loggedMs, atMs: endMs });
  return count <= PER_HOUR_MAX;
}

/** Sends the summaries for a throttling hour that has ended. */
export function sendSummaries(applying: ApplyContext, row: JobRow): void {
  const { state, loggedMs } = applying;
  const { untilMs, counts } = notificationStateOf(state, row.uid);
  if (untilMs === 0 || untilMs > loggedMs) return;
  patchNotificationState(state, row.uid, { untilMs: 0, counts: {} });
  for (const [summed, count] of Object.entries(counts) as [Happening, number][])
    if (count > PER_HOUR_MAX)
      queueEvent(applying, row, { happening: 'summary', summed, heldBack: count - PER_HOUR_MAX });
}
