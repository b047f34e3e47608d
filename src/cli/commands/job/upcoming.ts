/** `carillon job upcoming` lists the jobs that are due in a window. */
import type { Command } from 'commander';
import type { Upcoming } from '../../../api/upcoming/schemas.ts';
import { describeDelayed, describeSkipped, NOT_SHOWN } from '../../../jobs/schedule/not-shown.ts';
import { metadataQuery } from '../common/name-values.ts';
import { duration, formatTime, requireUnit } from '../common/output.ts';
import {
  answerOf,
  type ClientFlags,
  collect,
  definedFields,
  noteMore,
  type Session,
  sessionAction,
  wholeNumber,
} from '../common/session.ts';
import { narrowedTable } from './list-table.ts';

interface UpcomingFlags extends ClientFlags {
  readonly from?: string;
  readonly to?: string;
  readonly label?: readonly string[];
  readonly start?: string;
  readonly limit?: string;
}

export function addUpcoming(job: Command): void {
  const upcoming = job
    .command('upcoming')
    .description(
      'list the jobs that are scheduled to run in a window, the rarest first, and its delayed runs and retries',
    )
    .option('--from <time>', "start: 2h, 22:00, 'Saturday 22:00' (cluster time zone) or RFC 3339 (default: now)")
    .option(
      '--to <time>',
      'end: a time (exclusive) or a day (inclusive); 2h and 06:00 count from the start (default: 7d)',
    )
    .option('--label <name=value>', 'filter by label (repeatable)', collect)
    .option('--start <n>', 'skip the first n jobs')
    .option('--limit <n>', 'maximum number of jobs (default and maximum: 1000)');
  sessionAction(upcoming, listUpcoming);
}

async function listUpcoming(session: Session, flags: UpcomingFlags): Promise<number> {
  const { from, to, limit } = flags;
  requireUnit('--from', from ?? '');
  requireUnit('--to', to ?? '');
  const start = wholeNumber('--start', flags.start ?? '0');
  const end = limit === undefined ? undefined : String(start + wholeNumber('--limit', limit));
  const query = { ...definedFields({ from, to, _start: String(start), _end: end }), ...metadataQuery(flags.label) };
  const reply = await session.ask({ operation: 'upcoming', query });
  const answer = answerOf(reply);
  const { items, total } = answer;
  session.print(session.isJson ? `${reply.text}\n` : upcomingText(start === 0 ? answer : { ...answer, delayed: [] }));
  const next = start + items.length;
  if (next < total) noteMore(session, `${items.length} of ${total} jobs; --start ${next} shows the next ones`, limit);
  for (const { reason, jobs, examples } of session.isJson ? [] : answer.not_shown) {
    const names = `${examples.join(', ')}${jobs > examples.length ? ', …' : ''}`;
    session.note(`not shown: ${jobs} ${jobs === 1 ? 'job' : 'jobs'} ${NOT_SHOWN[reason]}: ${names}`);
  }
  return 0;
}

function upcomingText({ from, to, zone, total, items, delayed }: Upcoming): string {
  const hasSeconds = items.some(({ first, last }) => !first.endsWith(':00Z') || !last.endsWith(':00Z'));
  const local = (instant: string, length = hasSeconds ? 19 : 16): string => {
    const [date, time] = formatTime(Date.parse(instant), zone).slice(0, length).split('T');
    return `${WEEKDAYS[new Date(`${date}T00:00Z`).getUTCDay()]} ${date} ${time}`;
  };
  const jobs = total === 1 ? '1 job is' : `${total || 'no'} jobs are`;
  const heading = `${jobs} ${delayed.length === 0 ? 'due' : 'scheduled'} from ${local(from, 16)} to ${local(to, 16)} (${zone})\n`;
  const rows = items.map(
    ({ job, count, first, last, schedule, zone: own, jitter_ms: jitterMs, mean_duration_ms: meanMs, skipped }) => [
      job,
      String(count),
      local(first),
      count === 1 ? '-' : local(last),
      meanMs === undefined ? '-' : duration(meanMs),
      own === zone ? schedule : `${schedule} (${own})`,
      [...describeSkipped(skipped), ...(jitterMs ? [`starts up to ${duration(jitterMs)} later`] : [])].join(', '),
    ],
  );
  const header = ['JOB', 'RUNS', 'FIRST', 'LAST', 'TAKES', 'SCHEDULE', 'NOTE'];
  const delayedRows = delayed.map((work) => [
    work.job,
    describeDelayed(work),
    local(work.first, 19),
    work.is_cut || work.last === work.first ? '-' : local(work.last, 19),
  ]);
  return [
    heading,
    ...(rows.length === 0 ? [] : [narrowedTable(header, rows, ['LAST', 'TAKES', 'SCHEDULE', 'NOTE'])]),
    ...(delayed.length === 0 ? [] : [narrowedTable(['JOB', 'ALSO DUE', 'FIRST', 'LAST'], delayedRows, ['LAST'])]),
  ].join('\n');
}

const WEEKDAYS = ['Sun', 'Mon', 'Tue', 'Wed', 'Thu', 'Fri', 'Sat'];
