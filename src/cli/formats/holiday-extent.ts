/** Reads how much a row of a holiday list closes from the text beside its date: part of the day, or several days. */

export interface ClosedHours {
  /** In closure syntax with a leading space, such as ` 14:00-24:00`. Empty for the whole day. */
  readonly hours: string;
  /** Only one end is given, as in `from 14:00`. */
  readonly isOpenEnded: boolean;
  /** The cells without the text that was read. */
  readonly rest: readonly string[];
}

export const HOURS_ADVICE = 'write the closed hours as 2026-12-24 14:00-18:00';

const TIME = String.raw`(?:\d\d?(?:[:.]\d\d)? ?(?:[ap]\.?m\b\.?|uhr\b)|\d\d?:\d\d(?::00)?|(?:12 )?noon\b)`;
/** A bare `from` must start a phrase: `Parade from 10:00` says nothing about closing. */
const FROM = String.raw`(?:(?<=^|[(,;:–—-] ?)|\b(?:closed|geschlossen) )(?:from|after|ab)`;
const CLOSES = String.raw`\b(?:(?:early )?clos(?:es?|ing|ure)(?: early)?(?: at)?|closed at|open (?:until|till))`;
const OPENS = String.raw`\b(?:late open(?:ing)?(?: at)?|opens(?: at)?|open from|closed (?:until|till|before))`;
const RANGE = `(?<=^|\\s|\\()(?:(?:from|von) )?(?<from>${TIME})(?: ?[-–] ?| (?:to|until|bis) )(?<to>${TIME})`;
/** The first form that matches wins. */
const FORMS = [RANGE, `${OPENS}:? (?<to>${TIME})`, `(?:${FROM}|${CLOSES}):? (?<from>${TIME})`].map(
  (form) => new RegExp(String.raw`${form}(?<offset> (?:Z|[+-]\d\d:\d\d))?(?=[\s),;]|\.?$)`, 'i'),
);
const ANY_TIME = new RegExp(TIME, 'i');
const OPENING_HOURS = /\b(?:open(?:ing)?|early clos\w+|(?:trading|business|office|working) hours)\b|öffn/i;
const DAYS_COLUMN = /^(?:(?:number|num|no|#|total|duration|length|anzahl|dauer|of|in|calendar)\W+)*(?:days|tage)\)?$/;
const QUALIFIERS = [
  /\b(?:half(?![- ]term)|partial|early(?! may)|late|morning|afternoon|noon|reduced|short(?:ened)?|halb\w*|\w*mittags?)\b|½/i,
  /\b(?:open|work(?:ing)? ?day|cancell?ed|tentative|optional|only|except|until|through|onwards?|not)\b/i,
  /^(?:no|false|nein|am|pm)$|\b(?:two|three|four|five) days\b|\b(?:a|one|two|all|whole) weeks?\b/i,
  // Time zones.
  /\b(?:UTC|GMT|[ECMP][SD]?T|[CEW]ES?T|MES?Z|[BIJ]ST)\b|\b(?:America|Europe|Asia|Africa|Australia|Pacific)\//,
];

/** Returns an error message if the hours have several readings. */
export function closedHoursIn(cells: readonly string[], header: readonly string[]): ClosedHours | string {
  const matches = cells.map((cell) => FORMS.map((form) => form.exec(withoutComment(cell))).find(Boolean));
  const column = matches.findIndex(Boolean);
  const match = matches[column];
  if (!match) return { hours: '', isOpenEnded: false, rest: cells };
  const { from, to, offset = '' } = match.groups ?? {};
  const rest = cells.map((cell, at) => (at === column ? cell.replace(match[0], '').replace('  ', ' ').trim() : cell));
  const isOpenEnded = from === undefined || to === undefined;
  const isExplicit = /clos|open|geschlossen/i.test(match[0]) || /\bclosed\b/i.test(rest[column] ?? '');
  const context = [header[column] ?? '', ...rest.map(withoutComment)];
  if (!isExplicit && context.some((text) => OPENING_HOURS.test(text)))
    return `is ambiguous: '${match[0]}' may be the open or the closed hours; ${HOURS_ADVICE}`;
  if (matches.filter(Boolean).length > 1 || ANY_TIME.test(withoutComment(rest[column] ?? '')))
    return `has several times of day: ${HOURS_ADVICE}, one range per line`;
  // As in `closes at 1:00` and `1:00-5:00 pm`.
  if (/^[1-7]:\d\d$/.test(from ?? to ?? '') && (isOpenEnded || /p/i.test(to ?? '')))
    return `is ambiguous: '${from ?? to}' may be before or after noon; ${HOURS_ADVICE}`;
  return { hours: ` ${clockTime(from ?? '00:00')}-${clockTime(to ?? '24:00')}${offset}`, isOpenEnded, rest };
}

/** Reads a whole number in a column such as `Days`, or a cell such as `7 days`. */
export function dayCountIn(cell: string, columnName: string): number | undefined {
  const [, count, unit] = /^\(?(?:for )?([1-9]\d{0,2})(?:[.,]0{1,2})?( days?| tage?)?\)?$/i.exec(cell) ?? [];
  const isLength = unit !== undefined && /^(?:|date|duration|length|dauer)$/.test(columnName);
  return count !== undefined && (isLength || DAYS_COLUMN.test(columnName)) ? Number(count) : undefined;
}

/** Whether a text may be more than a name: it has a word such as `half`, or a number that is no ordinal or year. */
export function mayQualifyDate(text: string): boolean {
  const words = withoutComment(text).replace(/\b\d+(?:st|nd|rd|th|er?)\b|\b\d\d?\.(?!\d)|\b(?:19|20)\d\d\b/g, '');
  return /\d/.test(words) || QUALIFIERS.some((pattern) => pattern.test(words));
}

function withoutComment(text: string): string {
  return text.replace(/(?:^| )# .*/, '');
}

function clockTime(text: string): string {
  const [, hour = '12', minute = '00', half] = /^(\d+)(?:[:.](\d\d))? ?([ap])?/.exec(text.toLowerCase()) ?? [];
  if (half === undefined || Number(hour) > 12) return `${hour}:${minute}`;
  return `${(Number(hour) % 12) + (half === 'p' ? 12 : 0)}:${minute}`;
}
