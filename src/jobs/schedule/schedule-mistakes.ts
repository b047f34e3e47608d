/** Finds schedules that can be parsed, but do not mean what their author meant. Stored schedules keep their meaning. */
import type { ValidationError } from '../../base/errors.ts';
import { withoutComments } from './cron/crontab-mistakes.ts';
import { splitCycle } from './cron/day-cycle.ts';
import { SCHEDULE_LENGTH_MAX } from './cron/parse-cron.ts';
import { isInterval, monthMistakes } from './time/months.ts';

export function scheduleMistakes(written: unknown): readonly ValidationError[] {
  if (typeof written !== 'string' || written.length > SCHEDULE_LENGTH_MAX) return [];
  const text = withoutComments(written).trim();
  return isInterval(text) ? monthMistakes('schedule', text) : text.split('\n').flatMap(awsMistakes);
}

/** AWS has no seconds and ends with the year, as in `0 9 ? * 2-6 *`, so its `?` would be the hour or the month. */
function awsMistakes(line: string): readonly ValidationError[] {
  const [expression] = splitCycle(line.trim().replace(/^(?:CRON_)?TZ=\S+\s+/i, ''));
  const fields = expression.split(/\s+/);
  if (fields.length !== 6 || (fields[2] !== '?' && fields[4] !== '?')) return [];
  // There, Sunday is 1. Steps and the number after `#` are not weekdays.
  const weekdays = (fields[4] ?? '').replace(/(?<![/#])[1-7]/g, (day) => String(Number(day) - 1));
  const meant = [...fields.slice(0, 4), weekdays].join(' ').replaceAll('?', '*');
  const message = 'is in the format of AWS, but here the first of six fields is the second, and Sunday is 0';
  return [{ field: 'schedule', value: expression, allowed: `'${meant}'`, message }];
}
