/** The words of a schedule phrase, as patterns for lower-case text, and their values. */

/** Thrown for a phrase that is incomplete or ambiguous. `readPhrase` turns it into a return value. */
export class UnclearPhrase extends Error {
  readonly allowed: string;

  constructor(message: string, example?: string) {
    super(message);
    this.allowed = example === undefined ? EXAMPLES : `a schedule such as '${example}'`;
  }
}

const EXAMPLES =
  "words such as 'weekdays at 9:00', 'every 15 minutes' or 'monthly on the last day at 6pm', or a cron expression";

export const AND = '(?:,? and |, |/)';
export const TO = '(?: ?- ?| to | through | thru | until | till )';

/** Starts with Sunday, as in cron. */
const WEEKDAYS = 'sun(?:day)? mon(?:day)? tue(?:sday)? wed(?:nesday)? thu(?:r|rsday)? fri(?:day)? sat(?:urday)?';
const MONTHS =
  'jan(?:uary)? feb(?:ruary)? mar(?:ch)? apr(?:il)? may june? july? aug(?:ust)? sep(?:t|tember)? oct(?:ober)? nov(?:ember)? dec(?:ember)?';
const ORDINALS = ['first', 'second', 'third', 'fourth', 'fifth'];

export const WEEKDAY = `(?:${WEEKDAYS.replaceAll(' ', '|')})s?`;
export const MONTH = `(?:${MONTHS.replaceAll(' ', '|')})`;
export const ORDINAL = String.raw`(?:\d\d?(?:st|nd|rd|th)|${ORDINALS.join('|')}|last)`;
export const TIME = String.raw`(?:\d\d?(?::\d\d){0,2}(?:[ap]m)?|noon|midnight)`;

export function listOf(item: string): string {
  return `${item}(?:${AND}${item})*`;
}

export function rangesOf(item: string): string {
  return listOf(`${item}(?:${TO}${item})?`);
}

export function itemsOf(list: string): readonly string[] {
  return list.split(new RegExp(AND));
}

/** Sunday is 0. */
export function readWeekdays(list: string): readonly number[] {
  return readNames(list.replace(/weekdays?/g, 'mon-fri').replace(/weekends?/g, 'sat-sun'), WEEKDAYS.split(' '));
}

/** January is 1. */
export function readMonths(list: string): readonly number[] {
  return readNames(list, MONTHS.split(' ')).map((index) => index + 1);
}

/** A range may wrap, as from Friday to Monday. */
function readNames(list: string, names: readonly string[]): readonly number[] {
  const indexOf = (word: string): number => names.findIndex((name) => name.startsWith(word.slice(0, 3)));
  const distance = (from: number, to: number): number => (to - from + names.length) % names.length;
  const ranges = itemsOf(list).map((range) => range.split(new RegExp(TO)).map(indexOf));
  return [...names.keys()].filter((index) =>
    ranges.some(([first = 0, last = first]) => distance(first, index) <= distance(first, last)),
  );
}

/** Returns the number as cron writes it: "last" is `L`. */
export function readOrdinal(text: string): string {
  const word = text.replace(/^the /, '');
  return word === 'last' ? 'L' : String(ORDINALS.indexOf(word) + 1 || Number.parseInt(word, 10));
}

/** Writes a cron field that has `size` possible values. `values` must be sorted. */
export function writeField(values: readonly number[], size: number): string {
  if (values.length === size) return '*';
  const [first = 0] = values;
  const isRange = values.length > 3 && values.every((value, index) => value === first + index);
  return isRange ? `${first}-${values.at(-1)}` : values.join();
}
