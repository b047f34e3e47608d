/** `carillon calendar`: manages calendars, the days and hours on which jobs do not run. */
import { type Command, Option } from 'commander';
import { pluralize } from '../../base/text/pluralize.ts';
import { calendarEnd } from '../../jobs/schedule/calendar-end.ts';
import { readClosures } from '../formats/calendar-file.ts';
import { EVENT_CHOICES, type EventChoices, endWarnings } from '../formats/icalendar.ts';
import { addSuggestions } from './common/command-group.ts';
import { table } from './common/output.ts';
import {
  answerOf,
  type ClientFlags,
  cellText,
  clientGroup,
  itemsOf,
  requestAction,
  sessionAction,
} from './common/session.ts';
import type { Reply } from './common/typed-calls.ts';
import { withEnd } from './common/with-end.ts';

export function calendarCommands(): Command {
  const calendar = clientGroup('calendar', 'manage calendars: days and hours on which jobs do not run');
  sessionAction<ClientFlags & EventChoices & { readonly ends?: string }>(
    calendar
      .command('put')
      .description(
        'create or replace a calendar from an iCalendar file, a CSV file of holidays, or a list of closed days and hours',
      )
      .argument('<name>', 'calendar name, such as holidays')
      .argument(
        '[file]',
        'path, URL, or - for standard input; a list has lines such as 2026-12-25, 12-25, sat-sun or mon-fri 18:00-24:00',
        '-',
      )
      .option(
        '--ends <date>',
        'last day that the calendar covers, or never; warnings start 60 days before (default: its last date)',
      )
      .addOption(
        new Option(
          '--observances <choice>',
          "skip or keep the days that Google's holiday feeds mark as observances; required if the file has any",
        ).choices(EVENT_CHOICES),
      )
      .addOption(
        new Option(
          '--timed-events <choice>',
          'skip events with times, or keep them as closed hours; required if an iCalendar file also has whole days',
        ).choices(EVENT_CHOICES),
      )
      .addHelpText(
        'after',
        "\nAll-day events become closed days, and timed events closed hours. Events are imported for the next five years.\nIf the URL cannot be fetched, the calendar is left unchanged.\n\nExamples:\n  carillon calendar put holidays holidays.ics\n  printf 'sat-sun\\n12-25\\n' | carillon calendar put holidays",
      ),
    async ({ ask, isJson, print, warn }, { ends, observances, timedEvents }, name = '', file = '-') => {
      const { closed: read, cutAfter, warnings = [] } = await readClosures(file, { observances, timedEvents });
      for (const warning of warnings) warn(warning);
      const closed = ends === undefined ? read : withEnd(read, ends);
      if (ends !== undefined) for (const warning of endWarnings(cutAfter, ends)) warn(warning);
      const reply = await ask({ operation: 'calendar-put', name, body: JSON.stringify({ closed }) });
      const until = calendarEnd(closed);
      const count = closed.filter((line) => /^\s*[^\s#]/.test(line)).length;
      const extent = until === null ? '' : `, with ${pluralize(count, 'closure')} until ${until}`;
      print(isJson ? `${reply.text}\n` : `${name} is set${extent}: jobs refer to it in calendars\n`);
      return 0;
    },
  );
  requestAction(calendar.command('list').description('list calendars'), () => ({ operation: 'calendars' }), listText);
  requestAction(
    calendar
      .command('show')
      .description('show the closed days and hours of a calendar')
      .argument('<name>', 'calendar name'),
    (_flags, name) => ({ operation: 'calendar', name }),
    (reply, { note }, name) => {
      const { closed } = answerOf(reply);
      const end = calendarEnd(closed);
      if (end !== null && reply.header('Carillon-Warning') === undefined) note(`calendar ${name} ends on ${end}`);
      return closed.map((line) => `${line}\n`).join('');
    },
  );
  requestAction(
    calendar.command('delete').description('delete calendars that no job uses').argument('<name...>', 'calendar names'),
    (_flags, name) => ({ operation: 'calendar-delete', name }),
    (_reply, _session, name) => `${name} is deleted\n`,
  );
  addSuggestions(calendar, { add: CREATE, create: CREATE, set: CREATE });
  return calendar;
}

const CREATE =
  'echo 12-25 | carillon calendar put NAME creates or replaces a calendar, with one date per line, and carillon job update JOB --calendars NAME skips those dates';

function listText(reply: Reply<'calendars'>): string {
  const rows = itemsOf(reply).map((calendar) => [
    cellText(calendar.name),
    String(calendar.closed.length),
    cellText(calendar.modified_at),
    cellText(calendar.by),
    calendarEnd(calendar.closed) ?? 'never',
  ]);
  return rows.length === 0 ? 'there are no calendars\n' : table(['NAME', 'LINES', 'CHANGED', 'BY', 'ENDS'], rows, '');
}
