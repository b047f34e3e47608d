/** Records: named tokens, secrets, calendars and receivers. To add a kind, extend `Records` and `RECORDS_MAX`. */

import { noSuch } from '../../../base/errors.ts';
import { isSameJson } from '../../../base/json/same-json.ts';
import { INCIDENT_EVENTS } from '../../../jobs/happening.ts';
import type { Job } from '../../../jobs/job.ts';
import { RECORD_NAME_PATTERN, RECORD_NAME_SYNTAX } from '../../../jobs/names.ts';
import { isClusterEvent } from '../../../jobs/problems/cluster-events.ts';
import type { ScheduleExceptions } from '../../../jobs/schedule/schedule-settings.ts';
import { OWNER } from '../../../messages/subscriptions.ts';
import { type Applied, type ApplyContext, refused } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import type { RowSource } from '../model/reader.ts';
import {
  type CalendarRecord,
  type RecordChange,
  type RecordKind,
  type Records,
  SIGN_OUTS_MAX,
} from '../model/record-rows.ts';
import { keys } from '../model/row-keys.ts';
import type { MetaRow } from '../model/rows.ts';
import { queueOpenProblems } from '../notifications/cluster-problems.ts';

const RECORDS_MAX: Readonly<Record<RecordKind, number>> = {
  token: 1_000,
  secret: 1_000,
  calendar: 1_000,
  receiver: 32,
  dismissal: 1,
  'sign-out': SIGN_OUTS_MAX,
};

const NAME = new RegExp(`^${RECORD_NAME_PATTERN}$`);

export function setRecord(applying: ApplyContext, change: RecordChange): Applied {
  const { state, index, loggedMs, signature } = applying;
  const { kind, name, value, isNew, instead } = change;
  const key = keys.record(kind, name);
  const known = state.get(key);
  const calendar = kind === 'calendar' ? (known?.value as CalendarRecord | undefined) : undefined;
  const changed = nextCalendarVersion(state.meta, loggedMs, calendar);
  const { [kind]: count = 0 } = state.meta.records ?? {};
  if (isNew === true && known !== undefined) return refused('conflict', `there is a ${kind} '${name}' already`);
  if (instead !== undefined) {
    const isSame = known !== undefined && 'sealed' in known.value && known.value.sealed === instead;
    if (isSame && value !== null) state.put(key, { ...known, value });
  } else if (value === null) {
    if (known === undefined) return refused('not-found', noSuch(kind, name));
    if (kind === 'calendar' && isCalendarInUse(state.meta, name))
      return refused('conflict', `jobs name calendar '${name}': change these first`);
    state.delete(key);
  } else {
    if (kind !== 'sign-out' && !NAME.test(name))
      return refused('invalid', `'${name.slice(0, 80)}' is no name of a ${kind}: ${RECORD_NAME_SYNTAX}`);
    if (known === undefined && count >= RECORDS_MAX[kind])
      return refused('overloaded', `there are ${RECORDS_MAX[kind]} ${kind}s already: delete one first`);
    // Calendars are often re-uploaded daily; an identical one must not cause replanning.
    if ('closed' in value && isSameJson(calendar?.closed, value.closed)) return DONE;
    const createdMs = known?.createdMs ?? loggedMs;
    const stored = 'closed' in value ? nextVersion(calendar, value, changed) : value;
    state.put(key, { type: 'record', name, value: stored, createdMs, modifiedMs: loggedMs, ...signature });
    if (kind === 'receiver') subscribe(applying, name, value, known?.value as Records['receiver'] | undefined);
  }
  if (kind === 'calendar') state.meta = { ...state.meta, calendarsChanged: changed };
  const added = Number(state.get(key) !== undefined) - Number(known !== undefined);
  state.meta = { ...state.meta, records: { ...state.meta.records, [kind]: count + added, index } };
  return DONE;
}

/** Beyond this many, a new receiver waits for the leader's next sweep. */
const SUBSCRIPTIONS_MAX = 200;

/** The leader stores the servers' subscriptions only every few seconds, and the next failure may come sooner. */
export function subscribe(
  applying: ApplyContext,
  name: string,
  { type, on, labels, mailsOwners }: Records['receiver'],
  replaced?: Records['receiver'],
): void {
  const { state } = applying;
  if (on.includes('cluster-problem') && !replaced?.on.includes('cluster-problem')) queueOpenProblems(applying, name);
  const { wishes = [] } = state.meta;
  const happenings = on.flatMap((event) => (isClusterEvent(event) ? [] : [event]));
  const readers = type === 'webhook' ? 'programs' : 'people';
  const added = [
    ...(happenings.length === 0 ? [] : [{ labels, readers, happenings } as const]),
    ...(mailsOwners ? [{ labels: {}, readers, happenings: INCIDENT_EVENTS, to: OWNER } as const] : []),
  ];
  if (added.length > 0 && wishes.length < SUBSCRIPTIONS_MAX)
    state.meta = { ...state.meta, wishes: [...wishes, ...added] };
}

const DONE: Applied = { result: { type: 'record' }, answer: { type: 'record' } };

// Calendars are records that keep their recent versions. A job uses the version that it was planned with until the
// leader replans it, so past decisions stay valid and moved times can still be found.

/** Lookups of a dropped version fall back to the oldest one kept. */
const EARLIER_MAX = 10;

type Source = Pick<RowSource, 'get'>;

/** Returns a version number for a calendar change: its cluster time, or slightly later to keep it unique. */
export function nextCalendarVersion(
  { calendarsChanged = 0 }: Pick<MetaRow, 'calendarsChanged'>,
  loggedMs: number,
  known?: CalendarRecord,
): number {
  return Math.max(loggedMs, calendarsChanged + 1, (known?.version ?? 0) + 1);
}

function nextVersion(known: CalendarRecord | undefined, { closed }: CalendarRecord, version: number): CalendarRecord {
  if (known === undefined) return { closed, version };
  const { earlier = [], ...newest } = known;
  return { closed, version, earlier: [newest, ...earlier].slice(0, EARLIER_MAX) };
}

function calendarRow(source: Source, name: string): CalendarRecord | undefined {
  return source.get(keys.record('calendar', name))?.value;
}

export function closuresAt(source: Source, name: string, version: number): readonly string[] {
  // The calendar did not exist when the job was planned.
  if (version === 0) return [];
  const row = calendarRow(source, name);
  const versions = row === undefined ? [] : [row, ...(row.earlier ?? [])];
  return (versions.find((one) => one.version === version) ?? versions.at(-1))?.closed ?? [];
}

type CalendarFields = Pick<Job, 'calendars' | 'blackout'>;

/** Updates the reference counts of a job's calendars when it is added or removed. */
export function countCalendars(state: Pick<State, 'meta'>, job: CalendarFields, change: 1 | -1): void {
  const names = calendarsOf(job);
  if (names.length === 0) return;
  const counts = new Map(Object.entries(state.meta.calendarJobs ?? {}));
  for (const name of names) {
    const count = (counts.get(name) ?? 0) + change;
    if (count > 0) counts.set(name, count);
    else counts.delete(name);
  }
  state.meta = { ...state.meta, calendarJobs: Object.fromEntries(counts) };
}

function isCalendarInUse({ calendarJobs = {} }: Pick<MetaRow, 'calendarJobs'>, name: string): boolean {
  return Object.hasOwn(calendarJobs, name);
}

export function calendarsOf({ calendars, blackout }: CalendarFields): readonly string[] {
  return [...new Set([...(calendars ?? []), ...(blackout ?? [])])];
}

/** Returns each calendar's current version, or 0 if it does not exist. */
export function currentVersions(
  source: Source,
  names: readonly string[],
): NonNullable<ScheduleExceptions['calendars']> {
  return Object.fromEntries(names.map((name) => [name, calendarRow(source, name)?.version ?? 0]));
}

/** Whether one of its calendars has changed since a job was planned. */
export function isOutdated(source: Source, { calendars = {} }: ScheduleExceptions = {}): boolean {
  const now = currentVersions(source, Object.keys(calendars));
  return Object.entries(calendars).some(([name, version]) => now[name] !== version);
}

/** Returns an error message if the job refers to a missing calendar. */
export function unknownCalendar(source: Source, job: CalendarFields): string | undefined {
  const name = calendarsOf(job).find((candidate) => calendarRow(source, candidate) === undefined);
  return name && `there is no calendar '${name}': carillon calendar put ${name} FILE makes one`;
}
