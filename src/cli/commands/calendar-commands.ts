/** `carillon calendar`: manages calendars, the days and hours on which jobs do not run. */
import type { Command } from 'commander';
import { counted } from '../../base/counted.ts';
import { type ClientReply, parseItems, parseReply } from '../../client/client.ts';
import { acts, asks, clientGroup, textOf } from './client-command.ts';
import { readClosures } from './closures-file.ts';
import { table } from './output.ts';

export function calendarCommands(): Command {
  const calendar = clientGroup('calendar', 'days and hours on which jobs that name a calendar do not run');
  acts(
    calendar
      .command('put')
      .description(
        'make a calendar, or replace it, by the events of an iCalendar file, or by lines with closed days and hours',
      )
      .argument('<name>', 'such as holidays')
      .argument(
        '[file]',
        'its path or URL; - reads standard input. Lines are such as 2026-12-25, 12-25, sat-sun or mon-fri 18:00-24:00',
        '-',
      )
      .addHelpText(
        'after',
        "\nWhole-day events are closed days, others closed hours. Repeating events are written out for five years. If an address does not answer,\nthe calendar stays as it is.\n\nExample:\n  printf 'sat-sun\\n12-25\\n' | carillon calendar put holidays",
      ),
    async ({ ask, isJson, print }, _flags, name = '', file = '-') => {
      const { closed, until } = await readClosures(file);
      const reply = await ask({ operation: 'calendar-put', name, body: JSON.stringify({ closed }) });
      const extent = until === undefined ? '' : `, with ${counted(closed.length, 'closure')} until ${until}`;
      print(isJson ? `${reply.text}\n` : `${name} is set${extent}: jobs name it in calendars\n`);
      return 0;
    },
  );
  asks(calendar.command('list').description('list the calendars'), () => ({ operation: 'calendars' }), listText);
  asks(
    calendar.command('show').description('show the closed days and hours of a calendar').argument('<name>', 'its name'),
    (_flags, name) => ({ operation: 'calendar', name }),
    (reply) => (parseReply(reply)['closed'] as string[]).map((line) => `${line}\n`).join(''),
  );
  asks(
    calendar.command('delete').description('delete calendars that no job names').argument('<name...>', 'their names'),
    (_flags, name) => ({ operation: 'calendar-delete', name }),
    (_reply, _session, name) => `${name} is deleted\n`,
  );
  return calendar;
}

function listText(reply: ClientReply): string {
  const rows = parseItems(reply).map((calendar) => [
    textOf(calendar['name']),
    String((calendar['closed'] as unknown[]).length),
    textOf(calendar['modified_at']),
    textOf(calendar['by']),
  ]);
  return rows.length === 0 ? 'there are no calendars\n' : table(['NAME', 'LINES', 'CHANGED', 'BY'], rows, '');
}
