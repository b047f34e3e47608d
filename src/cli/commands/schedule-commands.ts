import { type Command, Option } from 'commander';
import type { Preview } from '../../api/job-schemas.ts';
import { CodedError } from '../../base/errors.ts';
import { isJobName } from '../../jobs/ids.ts';
import { table } from './common/output.ts';
import { answerOf, type ClientFlags, clientGroup, definedFields, requestAction } from './common/session.ts';

interface PreviewFlags extends ClientFlags {
  readonly timezone?: string;
  readonly tz?: string;
  readonly from?: string;
  readonly count?: string;
}

export function scheduleCommands(): Command {
  const schedule = clientGroup('schedule', 'explain and preview schedules');
  const preview = schedule
    .command('preview')
    .description('describe a schedule in words and list its next times')
    .argument('<text|job>', "a schedule such as '30 2 * * 1-5', or a job name")
    .option('--timezone <zone>', "time zone (default: the job's, or else the cluster's)")
    .addOption(new Option('--tz <zone>', 'alias for --timezone').hideHelp().conflicts('timezone'))
    .option('--from <time>', 'list times after this one, in RFC 3339 (default: now)')
    .option('--count <n>', 'number of times to list, 1 to 100 (default: 5)')
    .addHelpText(
      'after',
      "\nExamples:\n  carillon schedule preview backup --count 3\n  carillon schedule preview '30 2 * * *' --timezone Europe/Berlin --from 2027-03-26T12:00:00Z",
    );
  requestAction(
    preview.allowExcessArguments(),
    ({ tz, timezone = tz, from, count }: PreviewFlags, text, ...more) => {
      if (more.length > 0) {
        const example = "carillon schedule preview '0 3 * * *'";
        throw new CodedError('invalid', `expected one schedule; quote it if it contains spaces: ${example}`);
      }
      const query = { timezone, from, count };
      // A valid job name is never a valid schedule.
      if (isJobName(text)) return { operation: 'preview', name: text, query: definedFields(query) };
      return { operation: 'preview', query: definedFields({ ...query, schedule: text }) };
    },
    (reply) => previewText(answerOf(reply)),
  );
  return schedule;
}

/** Only the times that a clock change leaves out have a `count`. */
type PreviewedTime = Preview['times'][number] & { readonly count?: number };

function previewText({ schedule, meaning, zone, times, left_out: leftOut }: Preview): string {
  const rows = [...times, ...leftOut]
    .sort((left, right) => Date.parse(left.utc) - Date.parse(right.utc))
    .map(({ local, utc, clock_change: change, count, skipped, moved_by: calendars }: PreviewedTime) => {
      const day = new Date(`${local.slice(0, 10)}T00:00:00Z`).toLocaleDateString('en', {
        weekday: 'short',
        timeZone: 'UTC',
      });
      const more = count === undefined || count === 1 ? '' : `, and ${count - 1} more`;
      return [
        `${day} ${local}`,
        count === undefined ? utc : `left out${more}`,
        [
          ...(skipped === undefined ? [] : [`skipped: ${skipped}`]),
          ...(calendars === undefined ? [] : [`moved by the calendar ${calendars}`]),
          ...(change === null ? [] : [`the clock goes ${change}`]),
        ].join(', '),
      ];
    });
  // Child jobs, manual jobs and expired schedules have no upcoming times.
  if (rows.length === 0) return `${schedule === '' ? '' : `${schedule}: `}${meaning}\n`;
  const isUtc = zone === 'UTC';
  const hasNotes = rows.some(([, , note]) => note !== '');
  const header = isUtc ? [zone, ...(hasNotes ? [''] : [])] : [zone, 'UTC', ''];
  const shown = isUtc ? rows.map(([local = '', , note = '']) => (hasNotes ? [local, note] : [local])) : rows;
  return `${schedule}: ${meaning} (${zone})\n\n${table(header, shown, '')}`;
}
