/** `carillon job missed` lists scheduled times that did not run. `job backfill --missing` uses the same query. */

import type { Command } from 'commander';
import type { MissedLine } from '../../../api/job-schemas.ts';
import { CodedError } from '../../../base/errors.ts';
import { isTooLarge } from '../../../client/pagination.ts';
import { isDate } from '../../../jobs/schedule/time/instant.ts';
import { retryQuery } from '../common/bulk-action.ts';
import { metadataQuery } from '../common/name-values.ts';
import { noteOpenFailures } from '../common/open-failures.ts';
import { oneLine, pastTime, relativeTime, table } from '../common/output.ts';
import {
  type ClientFlags,
  definedFields,
  itemsOf,
  noteMore,
  type Session,
  sessionAction,
  wholeNumber,
} from '../common/session.ts';
import { noteUnlisted, type ScheduleMisses, scanScheduleMisses } from './schedule-misses.ts';

export interface MissedFlags {
  readonly label?: string;
  readonly key?: string;
  readonly paused?: boolean;
  readonly restored?: boolean;
  readonly skipped?: boolean;
  readonly asScheduled?: boolean;
}

/** `from` and `to` are passed as typed, because the server resolves them in the job's or the cluster's time zone. */
export interface MissedQuery extends MissedFlags {
  readonly name?: string | undefined;
  readonly from: string;
  readonly to?: string | undefined;
}

export function addMissedOptions(command: Command): Command {
  return command
    .option('--key <key>', 'only the queue schedule with this key')
    .option('--paused', 'include times skipped by a pause')
    .option('--restored', 'include times between a backup and its restore, although the old cluster may have run them')
    .option(
      '--skipped',
      'include all times skipped on purpose: those of --paused and --restored, and those skipped because a run overlapped, the job was disabled, or a calendar, starts_at or expires_at excluded them',
    )
    .option('--as-scheduled', 'omit days closed by a calendar, and times outside starts_at and expires_at');
}

/** Initial page size; halved whenever a response is too large for NATS. */
const JOBS_PER_CALL = 500;

/** Returns one summary per job with missed times. Times that the flags exclude are only counted, in `others`. */
export async function fetchMissed(
  { ask }: Pick<Session, 'ask'>,
  { name, label, from, to, ...flags }: MissedQuery,
  extra: Readonly<Record<string, string>> = {},
): Promise<readonly MissedLine[]> {
  const query = { ...definedFields({ from, to, also: alsoOf(flags) }), ...retryQuery(flags), ...extra };
  if (name !== undefined) return itemsOf(await ask({ operation: 'missed', name, query }));
  const lines: MissedLine[] = [];
  for (let [start, jobs, size] = [0, 1, JOBS_PER_CALL]; start < jobs;) {
    const page = { _start: String(start), _end: String(start + size) };
    const call = { operation: 'missed', query: { ...query, ...metadataQuery(label), ...page } } as const;
    const reply = await ask(call).catch((error: unknown) => {
      if (!isTooLarge(error) || size === 1) throw error;
      size = Math.ceil(size / 2);
    });
    if (reply === undefined) continue;
    jobs = Number(reply.header('X-Total-Count'));
    lines.push(...itemsOf(reply));
    start += size;
  }
  return lines;
}

/** Also returns the jobs with queue schedules, whose times take further requests. */
export async function fetchWithSchedules(
  session: Session,
  query: MissedQuery,
  limit: number,
): Promise<readonly MissedLine[]> {
  const { name, key } = query;
  if (key === '') throw new CodedError('invalid', '--key is empty');
  if (key !== undefined && name === undefined) throw new CodedError('invalid', '--key requires a job name');
  // With a key, the period is in the schedule's time zone, and may be invalid in the job's.
  const period = key === undefined ? query : { name, from: '1s' };
  const lines = await fetchMissed(session, period, { limit: String(limit), schedules: 'true' });
  if (key !== undefined && lines[0]?.schedules === undefined)
    throw new CodedError('not-found', `job ${name} has no queue schedules`);
  return lines;
}

export function scheduleSelector({ key, from, to, ...flags }: MissedQuery): ScheduleMisses['query'] {
  return { ...definedFields({ key, from, to, also: alsoOf(flags) }), ...retryQuery(flags) };
}

function alsoOf({ paused, restored, skipped }: MissedFlags): string | undefined {
  const kinds = skipped === true ? ['paused', 'restored', 'skipped'] : [];
  if (paused === true) kinds.push('paused');
  if (restored === true) kinds.push('restored');
  return kinds.length === 0 ? undefined : [...new Set(kinds)].join();
}

/** Describes the excluded times and the flags that would include them. Returns '' if there are none. */
export function excludedText(lines: readonly Pick<MissedLine, 'others'>[]): string {
  const sum = (kind: keyof MissedLine['others']) => lines.reduce((total, { others }) => total + others[kind], 0);
  const texts = [
    [sum('paused'), '--paused', 'skipped by a pause'],
    [sum('restored'), '--restored', 'between a backup and its restore, which may have run'],
    [sum('skipped'), '--skipped', 'skipped on purpose'],
  ] as const;
  return texts.flatMap(([count, flag, which]) => (count === 0 ? [] : [`${flag} adds ${count} ${which}`])).join('; ');
}

export function whyText({ outcome, reason }: Pick<ListedRange, 'outcome' | 'reason'>): string {
  if (outcome === 'lost') return 'lost with its node';
  return `${outcome}: ${reason}`;
}

interface ListFlags extends ClientFlags, MissedFlags {
  readonly since: string;
  readonly until?: string;
  readonly limit?: string;
}

const LIMIT = '100';

export function addMissed(job: Command): void {
  const missed = job
    .command('missed')
    .description('list scheduled times that did not run and have not been backfilled, newest first')
    .argument('[name]', 'job name (default: all jobs)')
    .option('--label <name=value>', 'filter by label')
    .option('--since <time>', 'start of the period: 24h, 18:00 (cluster time zone) or RFC 3339', '24h')
    .option('--until <time>', 'end of the period (default: now)');
  addMissedOptions(missed)
    .option('--limit <n>', `maximum number of entries (default: ${LIMIT})`)
    .addHelpText('after', '\nTo run the listed times: carillon job backfill --all --missing, with the same flags');
  sessionAction(missed, listMissed);
}

type ListedRange = Pick<MissedLine['stretches'][number], 'first' | 'last' | 'count' | 'outcome'> & {
  readonly job: string;
  readonly key?: string;
  readonly reason: string;
};

async function listMissed(
  session: Session,
  { since, until, limit, ...flags }: ListFlags,
  name?: string,
): Promise<number> {
  const { isJson, note, print } = session;
  const most = wholeNumber('--limit', limit ?? LIMIT);
  // The operation reads its period like a backfill, for which a date means 00:00.
  const to = until && (isDate(until) ? `${until.trim()} 23:59:59` : pastTime('--until', until));
  const query = { ...flags, name, from: pastTime('--since', since), to };
  const lines = await fetchWithSchedules(session, query, Math.min(most + 1, 1_000));
  const own = flags.key === undefined ? lines : [];
  let ranges: ListedRange[] = own.flatMap(({ job, stretches }) => stretches.map((range) => ({ job, ...range })));
  let total = ranges.length;
  const newest = (): ListedRange[] =>
    ranges.sort((left, right) => Date.parse(right.last) - Date.parse(left.last)).slice(0, most);
  const keyed = new Map<string, ScheduleMisses>();
  for (const { job } of lines.filter(({ schedules }) => schedules !== undefined)) {
    const misses = await scanScheduleMisses(session, job, scheduleSelector(query), (items) => {
      total += items.length;
      if (ranges.push(...items.map((item) => ({ job, ...item }))) > 2 * most) ranges = newest();
    });
    keyed.set(job, misses);
  }
  const hasUnlisted = [...keyed.values()].some(
    ({ others, heldSince }) => heldSince !== undefined || others.earlier + others.dropped > 0,
  );
  if (isJson) for (const range of newest()) print(`${JSON.stringify(range)}\n`);
  else if (total > 0 || !hasUnlisted) print(missedText(newest()));
  if (total > most) noteMore(session, `${most} of ${total}; --limit shows more`, limit);
  const others = excludedText([...own, ...keyed.values()]);
  if (others !== '' && !isJson) note(others);
  for (const [job, misses] of keyed) noteUnlisted(session, job, misses, '--since');
  await noteOpenFailures(session, query);
  return 0;
}

function missedText(ranges: readonly ListedRange[]): string {
  const nowMs = Date.now();
  const hasKeys = ranges.some(({ key }) => key !== undefined);
  const rows = ranges.map(({ job, key = '-', first, last, count, ...why }) => [
    job,
    ...(hasKeys ? [oneLine(key)] : []),
    relativeTime(first, nowMs),
    last === first ? '-' : relativeTime(last, nowMs),
    String(count),
    whyText(why),
  ]);
  return table(
    ['JOB', ...(hasKeys ? ['KEY'] : []), 'SCHEDULED', 'UNTIL', 'COUNT', 'WHY'],
    rows,
    'no times were missed',
  );
}
