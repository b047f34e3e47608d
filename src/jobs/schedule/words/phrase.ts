/**
 * Translates a schedule in English, such as "weekdays at 9:00", into an expression. A phrase is understood as a whole
 * or not at all, and its meaning never depends on the current time.
 */
import { SCHEDULE_LENGTH_MAX } from '../cron/parse-cron.ts';
import { toGoDuration } from '../time/duration.ts';
import { type Clauses, readClauses } from './clauses.ts';
import { EVERY_OTHER_MONDAY, readCycle } from './cycles.ts';
import { EVERY_DAY, writeDays } from './days.ts';
import {
  followsClock,
  intervalSeconds,
  readTimes,
  WORKING_HOURS,
  withAmount,
  writeListedTimes,
  writeTimes,
} from './times.ts';
import { itemsOf, MONTH, ORDINAL, readMonths, readOrdinal, TIME, TO, UnclearPhrase, WEEKDAY } from './vocabulary.ts';

export type Phrase =
  /** `zone` is a zone or city in lower case. Neither it nor the expression has been validated. */
  | { readonly type: 'expression'; readonly expression: string; readonly zone?: string }
  | { readonly type: 'unclear'; readonly message: string; readonly allowed: string };

/** Every phrase matches this pattern, in lower case. The test doubles of the client libraries check no more. */
export const PHRASE_PATTERN = `[^*@=?#~]*(${[
  'every|each|ly|once|twice|demand|manual|minute|hour|past|day|week|quarter|year|noon|night|first|last|tomorrow',
  'jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec',
  'mon|tue|wed|thu|fri|sat|sun|[0-9] ?(st|nd|rd|th|[ap][.]?m)|at [0-9:]|[0-9]:[0-9]|[0-9]{4}',
].join('|')})[^*@=?#~]*`;

const PHRASE = new RegExp(`^${PHRASE_PATTERN}$`, 'i');
/** A cron expression without a star, or a timestamp. */
const EXPRESSION = /^(?:(?:[\dh][\dh(),/-]*\s+){2}[\dlwh,/-]+\s|[\d-]+t\S+$)/i;
const LENGTH_MAX = 300;
const PARTS_MAX = 5;

/** Returns undefined if the text does not look like a phrase. Semicolons and line breaks separate several phrases. */
export function readPhrase(text: string): Phrase | undefined {
  // The patterns are slow on long texts.
  const start = text.slice(0, SCHEDULE_LENGTH_MAX);
  if (!PHRASE.test(start) || EXPRESSION.test(start.trim())) return undefined;
  if (text.length > LENGTH_MAX) {
    const allowed = `words of at most ${LENGTH_MAX} characters, or cron expressions of at most ${SCHEDULE_LENGTH_MAX}`;
    return { type: 'unclear', message: `the text has ${text.length} characters`, allowed };
  }
  const phrase = translated.get(text) ?? translateOrAsk(text);
  if (translated.size >= TRANSLATED_MAX) translated.clear();
  translated.set(text, phrase);
  return phrase;
}

/** A cache, since a translation may enumerate the seconds of a day. It is cleared when full. */
const translated = new Map<string, Phrase>();
const TRANSLATED_MAX = 1_024;

function translateOrAsk(text: string): Phrase {
  try {
    return translate(normalize(text));
  } catch (error) {
    if (!(error instanceof UnclearPhrase)) throw error;
    return { type: 'unclear', message: error.message, allowed: error.allowed };
  }
}

function translate(phrase: string): Phrase {
  const fixed = readFixedForm(phrase);
  if (fixed !== undefined) return { type: 'expression', expression: fixed };
  for (const [pattern, question, example] of QUESTIONS)
    if (pattern.test(phrase)) throw new UnclearPhrase(question, example);
  const parts = phrase.split(/ ?; ?/).map(readClauses);
  if (parts.length > PARTS_MAX) throw new UnclearPhrase(`has more than ${PARTS_MAX} phrases`);
  // In "hourly; except Sunday", the second part must not become a schedule of its own at midnight.
  if (parts.length > 1 && parts.some(({ times, interval, minutes }) => (times ?? interval ?? minutes) === undefined))
    throw new UnclearPhrase(
      'is this one schedule? Then omit the semicolon or line break. Otherwise, give each part a time',
      'hourly except Sunday',
    );
  const zone = parts.at(-1)?.zone;
  if (parts.some((part) => (part.zone ?? zone) !== zone))
    throw new UnclearPhrase('all phrases share one time zone, which comes last');
  const lines = parts.map((part) => writeOnce(part) ?? writeInterval(part, parts.length === 1) ?? writeCron(part));
  const expression = lines.join('\n');
  if (expression.length > SCHEDULE_LENGTH_MAX)
    throw new UnclearPhrase(
      `its cron expressions would have ${expression.length} characters, and the limit is ${SCHEDULE_LENGTH_MAX}`,
      WORKING_HOURS,
    );
  return { type: 'expression', expression, ...(zone !== undefined && { zone }) };
}

const NUMBERS = 'one two three four five six seven eight nine ten eleven twelve'.split(' ');

const SYNONYMS: readonly (readonly [RegExp, string])[] = [
  [/\s*\n\s*/g, '; '],
  [/[\s()]+/g, ' '],
  [/ ?, ?(?!\d{3}\b)/g, ', '],
  [/(?<=[a-z]): /g, ' '],
  [/–/g, '-'],
  [/ & /g, ' and '],
  [/(\d) ?([ap])\.?m\b\.?/g, '$1$2m'],
  [/^runs? |[. ]+$| o'clock/g, ''],
  [/\beach\b/g, 'every'],
  [/\bfifteen\b/g, '15'],
  [/\bthirty\b/g, '30'],
  [/\b(?:12 noon|midday)\b/g, 'noon'],
  [/\b(?:every half(?: an)?[ -]hour|half[ -]hourly)\b/g, 'every 30 minutes'],
  [/\bevery quarter(?: of an)?[ -]hour\b/g, 'every 15 minutes'],
  [/\b(?:daily|everyday)\b/g, 'every day'],
  [/\bannually\b/g, 'every year'],
  [/\bevery 1 (month|quarter|year)s?\b/g, 'every $1'],
  [/\b(?:fortnightly|(?:every|once a) fortnight)\b/g, 'every other week'],
  [/\bevery other (minute|hour)\b/g, 'every 2 $1s'],
  [/\bevery other (morning|afternoon|evening|night)\b/g, 'every other day $1'],
  [new RegExp(`\\b(?:on )?(?:every other|alternate) (?=(?:${WEEKDAY}|weekends?)\\b)`, 'g'), 'every other week on '],
  [/\b(minute|hour|night|week|month|quarter|year)ly\b/g, 'every $1'],
  [/\bonce (?:an?|per) (second|minute|hour)\b/g, 'every $1'],
  [/\bevery (morning|afternoon|evening|night)\b/g, 'every day $1'],
  [new RegExp(`\\bevery (${MONTH} \\d)`, 'g'), 'every year on $1'],
  [/\bon the hour\b/g, 'at :00'],
  [/\bstarting on the minute\b/g, 'the first time at 00:00'],
];

function normalize(text: string): string {
  const withDigits = text
    .trim()
    .toLowerCase()
    .replace(/[a-z]+/g, (word) => String(NUMBERS.indexOf(word) + 1 || word));
  return SYNONYMS.reduce((phrase, [pattern, replacement]) => phrase.replace(pattern, replacement), withDigits);
}

type Question = readonly [pattern: RegExp, question: string, example: string];

const BUSINESS_DAY = '(?:business |working |work ?)days?\\b';

/** Only a calendar knows the holidays, so the first or last business day of a period is a day that `on_closed` moves. */
function businessDayQuestions(period: string): readonly Question[] {
  const ends = [
    ['first', '(?:first|1st)', 'next'],
    ['last', '(?<!(?:to|second|third|2nd|3rd)[ -])last', 'previous'],
  ];
  return ends.map(([end, pattern, direction]) => [
    new RegExp(`^(?=.*\\b${pattern} ${BUSINESS_DAY})${period === 'month' ? '' : `.*${period}`}`),
    `do holidays count? To skip them, use 'the ${end} day of the ${period} at 9am' with on_closed: ${direction} and a calendar of weekends and holidays. To skip only weekends, write 'weekday'`,
    `the ${end} weekday of the ${period} at 9am`,
  ]);
}

const QUESTIONS: readonly Question[] = [
  [
    /\bevery (?:other|\d+ (?:day|week)).*\b(?:today|tonight|tomorrow|next|this|now)\b/,
    'would mean other days whenever it is saved: from which date?',
    EVERY_OTHER_MONDAY,
  ],
  [
    /\b(?:today|tonight|tomorrow|next|now)\b|^in (?:an?|\d{1,3}) ?[a-z]/,
    'would mean another time whenever it is saved: on which date?',
    'once on 2030-01-31 at 3pm',
  ],
  [/\bevery (?:other|\d+) (?:month|year)/, 'in which months?', 'on the 1st in January and July at 9am'],
  [/\bbi-?month|\bbi-every month/, 'twice a month, or in which months?', 'on the 1st and 15th at 9am'],
  [/\bevery other (?!(?:day|week)\b)|\bbi-?(?:every|week)/, 'at what interval, and on which days?', EVERY_OTHER_MONDAY],
  [/\b(?:business|office|working|work) hours\b/, 'which hours and days are those?', WORKING_HOURS],
  [
    new RegExp(`${BUSINESS_DAY} (?:of|in) (?:the|every) week\\b`),
    'on which day of the week? A calendar and on_closed move it to the next or previous business day',
    'Fridays at 9am',
  ],
  ...['quarter', 'year', 'month'].flatMap(businessDayQuestions),
  [
    new RegExp(
      `(?<!\\b(?:every|each|all) )${BUSINESS_DAY}.*\\b(?:month|quarter|year|before|after)|(?:${ORDINAL}) ${BUSINESS_DAY}`,
    ),
    'business days cannot be counted: is a fixed day enough? A calendar and on_closed move it to the next or previous business day',
    'monthly on the 3rd at 9am',
  ],
  [
    /\b(?:business |working |work ?|holi)days?\b/,
    'do you mean weekdays, from Monday to Friday? To skip holidays, add a calendar',
    'weekdays at 9am',
  ],
  [
    /\b(?:second|third|2nd|3rd)[ -](?:to[ -])?last\b/,
    'words cannot count back from the end of a month: do you mean the last day, or a fixed day?',
    'the last Friday of the month at 9am',
  ],
  [
    /\bevery second (?:of|day|week|first|\d+(?:st|nd|rd|th))/,
    'is that a day of the month?',
    'monthly on the 2nd at 9am',
  ],
  [
    new RegExp(`\\b(?:except|but not|excluding) [^;]*(?:between|during|(?:in|of|from) ${MONTH}|${TIME}${TO}${TIME})`),
    'are whole days excluded? Then put the exception last',
    'hourly from 9am to 5pm except Sunday',
  ],
];

const INSTANT = String.raw`\d{4}-\d\d-\d\d[t ]\d\d:\d\d[\d:.z+-]*`;
const COUNTED = new RegExp(
  `^every (.+?),? (?:counted from when the job was first stored|(?:counted from|from|starting) (${INSTANT}))$`,
);
const ONCE = new RegExp(`^once,? at (${INSTANT})$`);

function readFixedForm(phrase: string): string | undefined {
  if (/^(?:(?:only )?on demand|manual(?:ly)?)$/.test(phrase)) return '@manually';
  const at = ONCE.exec(phrase)?.[1];
  if (at !== undefined) return `@at ${at.toUpperCase()}`;
  const [, interval, first] = COUNTED.exec(phrase) ?? [];
  // "Every day" follows the local clock, whereas 24 hours do not.
  if (interval === undefined || interval === 'day' || interval === 'week') return undefined;
  const every = toGoDuration(withAmount(interval));
  return every && `@every ${every}${first === undefined ? '' : ` from ${first.toUpperCase()}`}`;
}

function hasOnly(clauses: Clauses, ...names: readonly (keyof Clauses)[]): boolean {
  return Object.keys(clauses).every((name) => name === 'zone' || names.includes(name as keyof Clauses));
}

function writeOnce(clauses: Clauses): string | undefined {
  const { date, once, year, dateMonth = '', monthDays = '' } = clauses;
  if ((date ?? once) === undefined && (year === undefined || dateMonth === '')) return undefined;
  const dateClauses = date === undefined ? (['year', 'dateMonth', 'monthDays'] as const) : (['date'] as const);
  const isOneDate = dateClauses.every((name) => name in clauses && itemsOf(clauses[name] ?? '').length === 1);
  const times =
    isOneDate && hasOnly(clauses, 'once', 'times', 'dayPart', ...dateClauses) ? readTimes(clauses, false) : [];
  const [time] = times;
  if (time === undefined || times.length > 1)
    throw new UnclearPhrase('on which single date, and at what time?', 'once on 2030-01-31 at 3pm');
  const pad = (part: unknown): string => String(part).padStart(2, '0');
  const clock = [Math.floor(time / 3_600), Math.floor(time / 60) % 60, ...(time % 60 === 0 ? [] : [time % 60])];
  const day = date ?? [year, readMonths(dateMonth)[0], readOrdinal(monthDays)].map(pad).join('-');
  return `@at ${day}T${clock.map(pad).join(':')}`;
}

/** An `@every` cannot be combined with other lines. */
function writeInterval(clauses: Clauses, isAlone: boolean): string | undefined {
  // Without a time, a day or a start date, "every 2 weeks" is a fixed interval.
  const { interval = clauses.cycle } = clauses;
  if (!isAlone || interval === undefined || interval.startsWith('other')) return undefined;
  if (!hasOnly(clauses, 'interval') && !hasOnly(clauses, 'cycle')) return undefined;
  return followsClock(intervalSeconds(interval))
    ? undefined
    : `@every ${toGoDuration(withAmount(interval)) ?? interval}`;
}

function writeCron(given: Clauses): string {
  const { clauses, cycle } = readCycle(given);
  const { count, period, year } = clauses;
  // A cycle of weeks requires explicit days of the week.
  const days = cycle?.includes('weeks') ? writeDays(clauses).replace(/\*$/, 'mon-sun') : writeDays(clauses);
  const times = readTimes(clauses, days === EVERY_DAY && cycle === undefined);
  if (count !== undefined && readCount(count) !== new Set(times).size * daysPerPeriod(clauses))
    throw period === 'day'
      ? new UnclearPhrase(`${count} a day, at which times?`, 'every day at 9am and 5pm')
      : new UnclearPhrase(`${count} a ${period}, on which days?`, 'Mondays and Thursdays at 9am');
  const fields = clauses.times === undefined ? writeTimes(times) : writeListedTimes(times);
  return fields
    .map((time) => (year === undefined ? `${time.replace(/^0 /, '')} ${days}` : `${time} ${days} ${year}`))
    .map((line) => (cycle === undefined ? line : `${line} ${cycle}`))
    .join('\n');
}

function readCount(count: string): number {
  return ['once', 'twice'].indexOf(count) + 1 || Number.parseInt(count, 10);
}

/** NaN if the days include a range. */
function daysPerPeriod(clauses: Clauses): number {
  if (clauses.period === 'day') return 1;
  const [days = 1, months = 1, weekdays = 1] = writeDays(clauses)
    .split(' ')
    .map((field) => (field.includes('-') ? Number.NaN : field.split(',').length));
  return days * weekdays * (clauses.period === 'year' ? months : 1);
}
