/** `carillon calendar`: manages calendars, the days and hours on which jobs do not run. */
import type { Command } from 'commander';
import { pluralize } from '../../base/text/pluralize.ts';
import { type ClientReply, parseItems, parseReply } from '../../client/client.ts';
import { readClosures } from '../formats/calendar-file.ts';
import { table } from './common/output.ts';
import { cellText, clientGroup, requestAction, sessionAction } from './common/session.ts';

export function calendarCommands(): Command {
  const calendar = clientGroup('calendar', 'manage calendars: days and hours on which jobs do not run');
  sessionAction(
    calendar
      .command('put')
      .description('create or replace a calendar from an iCalendar file or a list of closed days and hours')
      .argument('<name>', 'calendar name, such as holidays')
      .argument(
        '[file]',
        'path, URL, or - for standard input; a list has lines such as 2026-12-25, 12-25, sat-sun or mon-fri 18:00-24:00',
        '-',
      )
      .addHelpText(
        'after',
        "\nAll-day events become closed days, other events closed hours. Recurring events are expanded for five years.\nIf the URL cannot be fetched, the calendar is left unchanged.\n\nExample:\n  printf 'sat-sun\\n12-25\\n' | carillon calendar put holidays",
      ),
    async ({ ask, isJson, print }, _flags, name = '', file = '-') => {
      const { closed, until } = await readClosures(file);
      const reply = await ask({ operation: 'calendar-put', name, body: JSON.stringify({ closed }) });
      const extent = until === undefined ? '' : `, with ${pluralize(closed.length, 'closure')} until ${until}`;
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
    (reply) => (parseReply(reply)['closed'] as string[]).map((line) => `${line}\n`).join(''),
  );
  requestAction(
    calendar.command('delete').description('delete calendars that no job uses').argument('<name...>', 'calendar names'),
    (_flags, name) => ({ operation: 'calendar-delete', name }),
    (_reply, _session, name) => `${name} is deleted\n`,
  );
  return calendar;
}

function listText(reply: ClientReply): string {
  const rows = parseItems(reply).map((calendar) => [
    cellText(calendar['name']),
    String((calendar['closed'] as unknown[]).length),
    cellText(calendar['modified_at']),
    cellText(calendar['by']),
  ]);
  return rows.length === 0 ? 'there are no calendars\n' : table(['NAME', 'LINES', 'CHANGED', 'BY'], rows, '');
}
