/**
 * Matches notifications to subscribers and throttles them. Programs, such as a heartbeat monitor, receive everything
 * that they subscribe to. People receive ten per hour for each job and event type, and then a summary of the rest.
 */
import type { Happening } from '../../jobs/happening.ts';
import type { Job } from '../../jobs/job.ts';
import { type Readers, type Subject, type Wish, wishesFor } from '../../messages/wishes.ts';
import { type Applying, patchStatus, statusRow } from './applying.ts';
import { addCheck } from './checks.ts';
import { putMessage } from './message-queue.ts';
import type { News, Told } from './message-rows.ts';
import type { JobRow } from './rows.ts';
import type { State } from './state.ts';

const PER_HOUR_MAX = 10;
const HOUR_MS = 3_600_000;
const NOTHING: Told = { untilMs: 0, counts: {}, failures: 0, isTroubled: false };

/** Stores the subscriptions that the leader's messenger reports. */
export function noteWishes(state: State, wishes: readonly Wish[]): void {
  const { wishes: _past, ...meta } = state.meta;
  state.meta = wishes.length === 0 ? meta : { ...meta, wishes };
}

/** A cheap check that rules out most jobs. */
export function mayBeTold({ meta }: State, { notify }: Job): boolean {
  return notify !== null || meta.wishes !== undefined;
}

export function isWanted(state: State, job: Job, happening: Happening): boolean {
  return mayBeTold(state, job) && readersOf(state, job, { happening }).size > 0;
}

function readersOf({ meta }: State, { notify, metadata, ownerEmail }: Job, subject: Subject): ReadonlySet<Readers> {
  const wishes = wishesFor(meta.wishes ?? [], subject, { labels: metadata ?? {}, ownerEmail, notify });
  return new Set(wishes.map(({ readers }) => readers));
}

export function toldOf(state: State, uid: string): Told {
  return statusRow(state, uid).told ?? NOTHING;
}

export function patchTold(state: State, uid: string, change: Partial<Told>): void {
  patchStatus(state, uid, { told: { ...toldOf(state, uid), ...change } });
}

/** Queues a notification for its subscribers. With `isEarly`, only programs are notified. */
export function tell(
  applying: Applying,
  row: JobRow,
  news: Pick<News, 'happening'> & Partial<News>,
  isEarly = false,
): void {
  const { state } = applying;
  const readers = readersOf(state, row.job, news);
  const isForPeople = !isEarly && readers.has('people') && hasTurn(applying, row, news.happening);
  if (isForPeople || readers.has('programs')) put(applying, row, isForPeople ? news : { ...news, isForPrograms: true });
}

function put(applying: Applying, row: JobRow, news: Pick<News, 'happening'> & Partial<News>): void {
  putMessage(applying, {
    type: 'news',
    uid: row.uid,
    atMs: applying.loggedMs,
    job: toldJob(row),
    nominalMs: null,
    run: null,
    reason: '',
    failures: 0,
    heldBack: 0,
    ...news,
  });
}

export function toldJob({ job, zone }: Pick<JobRow, 'job' | 'zone'>): News['job'] {
  const { name, displayName, owner, ownerEmail, metadata, notify } = job;
  return { name, displayName, owner, ownerEmail, labels: metadata ?? {}, zone, notify };
}

/** Counts a notification against the hourly limit; false if it is over. The first excess schedules the summary. */
function hasTurn(applying: Applying, row: JobRow, happening: Happening): boolean {
  const { state, loggedMs } = applying;
  const { uid } = row;
  sumUp(applying, row);
  const { untilMs, counts } = toldOf(state, uid);
  const endMs = untilMs === 0 ? loggedMs + HOUR_MS : untilMs;
  const count = (counts[happening] ?? 0) + 1;
  patchTold(state, uid, { untilMs: endMs, counts: { ...counts, [happening]: count } });
  if (count === PER_HOUR_MAX + 1) addCheck(state, uid, { what: 'summary', nominalMs: loggedMs, atMs: endMs });
  return count <= PER_HOUR_MAX;
}

/** Sends the summaries for a throttling hour that has ended. */
export function sumUp(applying: Applying, row: JobRow): void {
  const { state, loggedMs } = applying;
  const { untilMs, counts } = toldOf(state, row.uid);
  if (untilMs === 0 || untilMs > loggedMs) return;
  patchTold(state, row.uid, { untilMs: 0, counts: {} });
  for (const [summed, count] of Object.entries(counts) as [Happening, number][])
    if (count > PER_HOUR_MAX) put(applying, row, { happening: 'summary', summed, heldBack: count - PER_HOUR_MAX });
}
