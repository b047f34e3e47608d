/** Converts a crontab schedule to a Carillon schedule, with notes where the two differ. */
export interface ReadSchedule {
  readonly schedule: string;
  readonly notes: readonly string[];
}

const DESCRIPTORS: ReadonlyMap<string, string> = new Map([
  ['@yearly', '@yearly'],
  ['@annually', '@yearly'],
  ['@monthly', '@monthly'],
  ['@weekly', '@weekly'],
  ['@daily', '@daily'],
  ['@midnight', '@daily'],
  ['@hourly', '@hourly'],
  ['@reboot', '@reboot'],
  ['@every_minute', '@minutely'],
  ['@every_second', '@every 1s'],
]);

const HIGHEST = [59, 23, 31, 12, 6];
const NAMES = ['minute', 'hour', 'day of month', 'month', 'day of week'];

export function readCrontabSchedule(text: string): ReadSchedule {
  if (text.startsWith('@')) return readDescriptor(text.toLowerCase());
  if (hasSeconds(text)) return { schedule: text, notes: [`${text}: ${SEVEN_FIELDS}`] };
  const notes: string[] = [];
  const fields = text.split(/\s+/).map((field, place) => readField(field, place, notes));
  return { schedule: withBothDays(fields).join(' '), notes };
}

/**
 * Whether cron adjusts the entry for DST: it runs a skipped time right after the change, and a repeated time only once.
 * Entries whose minute or hour starts with `*` follow the wall clock, as Carillon does by default.
 */
export function hasFixedTime(text: string): boolean {
  const [minute = '', hour = ''] = text.split(/\s+/).slice(hasSeconds(text) ? 1 : 0);
  if (text.startsWith('@')) return /^@(?:yearly|annually|monthly|weekly|daily|midnight)$/i.test(text);
  return !minute.startsWith('*') && !hour.startsWith('*');
}

const SEVEN_FIELDS = 'unlike in cron, the first field is seconds and the last is the year; weekday 1 is Monday';

function hasSeconds(text: string): boolean {
  return text.split(/\s+/).length === 7;
}

function readDescriptor(text: string): ReadSchedule {
  const seconds = /^@(\d+)$/.exec(text)?.[1];
  return { schedule: DESCRIPTORS.get(text) ?? (seconds === undefined ? text : `@every ${seconds}s`), notes: [] };
}

function readField(field: string, place: number, notes: string[]): string {
  const items = field.split(',').map((item) => {
    if (item.includes('~')) {
      notes.push(
        `${NAMES[place]} ${item}: cron picks a random value at start-up; Carillon derives a fixed one from the job name`,
      );
    }
    const [, single] = /^(\w+)\/\d+$/.exec(item) ?? [];
    if (single !== undefined) {
      notes.push(
        `${NAMES[place]} ${item}: cron reads ${single} alone, or refuses the line; for steps write ${single}-${HIGHEST[place]}${item.slice(single.length)}`,
      );
      return single;
    }
    // Write Sunday as 7 at the end of a range: `5-0` becomes `5-7`.
    return place === WEEKDAY ? item.replace(/^([1-6]|[a-z]{3})-0(?=\/|$)/i, '$1-7') : item;
  });
  return items.join();
}

const DAY = 2;
const WEEKDAY = 4;

/**
 * Cron normally fires when either the day of month or the weekday matches. If one of them starts with `*`, even with a
 * step, both must match. Carillon expresses "both" with a `+` before the weekday.
 */
function withBothDays(fields: readonly string[]): readonly string[] {
  const days = [fields[DAY] ?? '*', fields[WEEKDAY] ?? '*'];
  const isStar = (field: string): boolean => field.split(',').some((item) => /^\*(?:\/0*1)?$/.test(item));
  if (!days.some((field) => field.startsWith('*')) || days.some(isStar)) return fields;
  return fields.with(WEEKDAY, `+${days[1]}`);
}
