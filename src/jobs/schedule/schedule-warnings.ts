/** Warns about valid cron expressions that are probably mistakes, and suggests what was meant. */
import { withoutComments } from './cron/crontab-mistakes.ts';
import { splitCycle } from './cron/day-cycle.ts';
import { describeSchedule } from './describe-schedule.ts';
import type { Schedule } from './schedule.ts';
import { dependsOnName, parseSchedule } from './schedule.ts';

interface Part {
  readonly name: string;
  readonly low: number;
  readonly high: number;
  /** The corresponding `@every` unit, or null if there is none. */
  readonly unit: string | null;
}

const PARTS: readonly Part[] = [
  { name: 'seconds', low: 0, high: 59, unit: 's' },
  { name: 'minutes', low: 0, high: 59, unit: 'm' },
  { name: 'hours', low: 0, high: 23, unit: 'h' },
  { name: 'days', low: 1, high: 31, unit: null },
  { name: 'months', low: 1, high: 12, unit: null },
  { name: 'weekdays', low: 0, high: 6, unit: null },
];

export function scheduleWarnings(text: string, schedule: Schedule): readonly string[] {
  if (schedule.type !== 'cron') return [];
  const { lines } = schedule;
  // Use the values that `H` and `~` resolved to for this job.
  const written = dependsOnName(text) ? lines.map((line) => line.text).join('\n') : withoutComments(text).trim();
  return (lines.length > 1 ? written.split('\n') : [written]).flatMap(expressionWarnings);
}

function expressionWarnings(written: string): readonly string[] {
  const [line] = splitCycle(written.trim().replace(/^(?:CRON_)?TZ=\S+\s+/i, ''));
  if (line.startsWith('@') || line === '') return [];
  // The year field does not affect these checks.
  const fields = line.split(/\s+/).slice(0, 6);
  const parts = PARTS.slice(-fields.length);
  const warnings = [
    tooOften(fields),
    ...fields.flatMap((field, index) => field.split(',').map((item) => misleadingStep(item, parts[index] as Part))),
    weekdayOfMonth(fields),
    weekdaysOfQuartz(fields),
  ];
  return warnings.filter((warning) => warning !== undefined);
}

const STAR = /^[*?](?:\/1)?$/;
/** A range of hours or days suggests that the whole period is intended. */
const SPAN = /^[^/]*-[^/]*$/;

/** Detects a `*` that was probably meant as 0, as in `* 3 * * *`, which fires 60 times from 03:00. */
function tooOften(fields: readonly string[]): string | undefined {
  const short = fields.slice(-5);
  const meantShort = withZeros(short);
  const isSeconds = fields.length === 6 && STAR.test(fields[0] ?? '') && !short.every((field) => STAR.test(field));
  if (!isSeconds && meantShort === short) return undefined;
  const meant = [...(fields.length === 6 ? [isSeconds ? '0' : (fields[0] ?? '')] : []), ...meantShort].join(' ');
  return suggestInstead(fields, '', meant);
}

/** Describes what the expression does (followed by `why`) and what `meant` would do. Undefined if either is invalid. */
function suggestInstead(fields: readonly string[], why: string, meant: string): string | undefined {
  const line = fields.join(' ');
  const [does, wanted] = [parseSchedule(line), parseSchedule(meant)];
  if (does.type === 'fault' || wanted.type === 'fault') return undefined;
  return `'${line}' fires ${describeSchedule(does.schedule)}${why}; '${meant}' fires ${describeSchedule(wanted.schedule)}`;
}

/** Detects Quartz's weekday numbers, where Sunday is 1, as in `0 9 ? * 2-6` and `0 9 ? * 6L`. */
function weekdaysOfQuartz(fields: readonly string[]): string | undefined {
  const weekdays = fields.at(-1) ?? '';
  if (fields.at(-3) !== '?' || !/^[1-7](?:L|#\d|[-,/][1-7])*$/i.test(weekdays)) return undefined;
  // Steps and the number after `#` are not weekdays.
  const meant = [...fields.slice(0, -1), weekdays.replace(/(?<![/#])\d/g, (day) => String(Number(day) - 1))].join(' ');
  return suggestInstead(fields, ', since 0 is Sunday and 1 is Monday, unlike in Quartz', meant);
}

/** Replaces leading wildcard minute and hour fields with 0 if a specific hour or day follows. */
function withZeros(fields: readonly string[]): readonly string[] {
  const open = fields.findIndex((field) => !STAR.test(field));
  const first = fields[open] ?? '';
  if (open < 1 || first.split(',').some((item) => SPAN.test(item))) return fields;
  return fields.map((field, index) => (index < Math.min(open, 2) ? '0' : field));
}

/** Detects steps that are not intervals: `0/90` matches only the first value, and `*\/45` leaves a 15-minute gap. */
function misleadingStep(item: string, { name, low, high, unit }: Part): string | undefined {
  const [, span = '', firstText, lastText, stepText] = /^([*?]|(\d+)(?:-(\d+))?)\/(\d+)$/.exec(item) ?? [];
  const step = Number(stepText ?? 1);
  const first = Number(firstText ?? low);
  const size = Number(lastText ?? high) - first + 1;
  const every = unit === null || !/^[*?]$/.test(span) ? '' : `: '@every ${step}${unit}' does`;
  if (step > size) return `'${item}' in the ${name} matches only ${first}, since its step exceeds the range${every}`;
  const isUneven = every !== '' && step < size && 2 * step > size;
  return isUneven
    ? `'${item}' in the ${name} matches ${first} and ${first + step}, not every ${step} ${name}${every}`
    : undefined;
}

const WEEKS: ReadonlyMap<string, string> = new Map([
  ['1-7', '#1'],
  ['8-14', '#2'],
  ['15-21', '#3'],
  ['22-28', '#4'],
  ['25-31', 'L'],
]);

/** Detects `0 3 1-7 * 1`, which is not the first Monday: a day matches if either field does. */
function weekdayOfMonth(fields: readonly string[]): string | undefined {
  const [days = '', month = '', weekday = ''] = fields.slice(-3);
  const week = WEEKS.get(days);
  if (week === undefined || !/^(?:\d|[a-z]{3})$/i.test(weekday)) return undefined;
  return suggestInstead(fields, '', [...fields.slice(0, -3), '*', month, `${weekday}${week}`].join(' '));
}
