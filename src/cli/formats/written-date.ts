/** Finds dates in text as people and spreadsheets write them: `2026/12/25`, `25.12.2026`, `Fri, Dec 25th`, `25-Dec-26`. */

export interface WrittenDate {
  /** The text that was matched, and its position. */
  readonly text: string;
  readonly index: number;
  readonly year: number | undefined;
  readonly month: number;
  readonly day: number;
  /** As in `05/06/2027`. `month` is then the first number, and `day` the second. */
  readonly isOrderUnknown: boolean;
  /** As in `05/06/27`, which may also start with its year. */
  readonly hasShortYear: boolean;
}

/** English, German, French, Spanish, Italian, Portuguese and Dutch, without accents. */
const MONTHS = [
  'january januar janner janvier enero gennaio janeiro januari',
  'february februar fevrier febrero febbraio fevereiro februari',
  'march marz maerz mrz mars marzo marco maart mrt',
  'april avril abril aprile',
  'may mai mayo maggio maio mei',
  'june juni juin junio giugno junho',
  'july juli juillet julio luglio julho',
  'august aout agosto augustus',
  'september septembre septiembre settembre setembro',
  'october oktober octobre octubre ottobre outubro',
  'november novembre noviembre novembro',
  'december dezember decembre diciembre dicembre dezembro',
].map((names) => names.split(' '));

/** Full names, and their first three or four letters. */
const MONTH_NAMES = MONTHS.flat().flatMap((name) => [name, name.slice(0, 4), name.slice(0, 3)]);
const NAME = String.raw`(?<name>${[...new Set(MONTH_NAMES)].filter((name) => name !== 'jui').join('|')})(?!\p{L})\.?`;
const YEAR = String.raw`(?<year>(?:19|2\d)\d\d)`;
const DAY = String.raw`(?<day>\d\d?)(?:st|nd|rd|th|er)?`;
const MONTH = String.raw`(?<month>\d\d?)`;
/** Databases and spreadsheets export a date with the time 00:00. */
const MIDNIGHT = String.raw`(?:[t ](?:00?:00:00(?:\.0+)?(?:z| ?utc| ?[+-]\d\d:?\d\d)?|00?:00z?|12:00(?::00)? ?am)(?![:\d]|\s*[-–]\s*\d\d?:))?`;

/** The first form that matches wins. `first` and `second` are day and month in an unknown order. */
const FORMS = [
  `${YEAR}(?:[-/]|[.年년] ?)${MONTH}(?:[-/]|[.月월] ?)${DAY}[日일]?`,
  String.raw`${YEAR}(?<month>0[1-9]|1[0-2])(?<day>[0-3]\d)`,
  `${YEAR}[- ]${NAME}[- ]${DAY}`,
  String.raw`${DAY}\. ?${MONTH}\.(?: ?${YEAR}|(?<short>\d\d))?`,
  String.raw`(?<first>\d\d?)(?<mark>[-/])(?<second>\d\d?)\k<mark>(?:${YEAR}|(?<short>\d\d))`,
  String.raw`${DAY}(?<mark>[-/])${NAME}\k<mark>(?:${YEAR}|(?<short>\d\d))`,
  String.raw`${DAY}\.?(?: of | de |[-/ ])?${NAME}(?:(?:,? | de )?${YEAR})?`,
  `${NAME}[-/ ]?${DAY}(?:(?:, ?|[-/ ])${YEAR})?`,
  String.raw`(?<month>\d\d)-(?<day>\d\d)`,
  String.raw`(?<first>\d\d?)/(?<second>\d\d?)`,
].map((form) => String.raw`(?<![\p{L}\d:/]|\d\.)${form}${MIDNIGHT}(?![\p{L}\d]|[:/.]\d)`);
const PATTERNS = FORMS.map((form) => new RegExp(form, 'giu'));

/** Returns the dates in a text from left to right. They may not exist, like 30 February. */
export function datesIn(text: string): readonly WrittenDate[] {
  if (!/\d/.test(text)) return [];
  // Removing accents from one character at a time keeps the positions.
  let rest = text.replace(/[À-ž]/g, (letter) => letter.normalize('NFD').charAt(0));
  const dates: WrittenDate[] = [];
  for (const pattern of PATTERNS)
    for (const { 0: found, index = 0, groups = {} } of rest.matchAll(pattern)) {
      const { year, short, month, name, day, first, second } = groups;
      dates.push({
        ...{ text: text.slice(index, index + found.length), index },
        year: (year ?? short) === undefined ? undefined : Number(year ?? `20${short}`),
        month: name === undefined ? Number(month ?? first) : monthNamed(name),
        day: Number(day ?? second),
        ...{ isOrderUnknown: first !== undefined, hasShortYear: short !== undefined },
      });
      rest = rest.slice(0, index) + '_'.repeat(found.length) + rest.slice(index + found.length);
    }
  return dates.sort((one, other) => one.index - other.index);
}

/** Finds only full names, in a text in lower case. */
export function hasMonthName(text: string): boolean {
  return text.split(/\P{L}+/u).some((word) => MONTHS.some((names) => names.includes(word)));
}

function monthNamed(name: string): number {
  return MONTHS.findIndex((names) => names.some((full) => full.startsWith(name.toLowerCase()))) + 1;
}
