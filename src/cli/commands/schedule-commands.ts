import type { Command } from 'commander';
import type { Preview } from '../../api/job-schemas.ts';
import { CodedError } from '../../base/errors.ts';
import { isJobName } from '../../jobs/ids.ts';
import { readPhrase } from '../../jobs/schedule/words/phrase.ts';
import { table } from './common/output.ts';
import { answerOf, type ClientFlags, clientGroup, definedFields, sessionAction } from './common/session.ts';

interface PreviewFlags extends ClientFlags {
  readonly timezone?: string;
  readonly from?: string;
  readonly count?: string;
}

export function scheduleCommands(): Command {
  const schedule = clientGroup('schedule', 'explain and preview schedules');
  const preview = schedule
    .command('preview')
    .description('describe a schedule in words and list its next times')
    .argument('<text|job>', "a schedule such as '30 2 * * 1-5' or 'weekdays at 9am', or a job name")
    .option('--timezone <zone>', "time zone (default: the job's, or else the cluster's)")
    .option('--from <time>', 'list times after this one, in RFC 3339 (default: now)')
    .option('--count <n>', 'number of times to list, 1 to 100 (default: 5)')
    .addHelpText(
      'after',
      "\nExamples:\n  carillon schedule preview backup --count 3\n  carillon schedule preview '30 2 * * *' --timezone Europe/Berlin --from 2027-03-26T12:00:00Z",
    );
  sessionAction<PreviewFlags>(
    preview.allowExcessArguments(),
    async ({ ask, isJson, note, print }, { timezone, from, count }, text, ...more) => {
      if (more.length > 0) {
        const example = "carillon schedule preview '0 3 * * *'";
        throw new CodedError('invalid', `expected one schedule; quote it if it contains spaces: ${example}`);
      }
      const query = definedFields({ timezone, from, count });
      const ofText = () => ask({ operation: 'preview', query: { ...query, schedule: text } });
      // A word such as "daily" is a schedule only if no job has that name.
      const reply = isJobName(text)
        ? await ask({ operation: 'preview', name: text, query }).catch((error: unknown) => {
            const isUnknown = error instanceof CodedError && error.code === 'not-found';
            if (!isUnknown || readPhrase(text)?.type !== 'expression') throw error;
            note(`there is no job '${text}', so this is the schedule '${text}'`);
            return ofText();
          })
        : await ofText();
      print(isJson ? `${reply.text}\n` : previewText(answerOf(reply)));
      return 0;
    },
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
