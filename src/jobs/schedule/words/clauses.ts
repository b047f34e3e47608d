/** Splits a phrase into clauses, which may come in any order. Every word must belong to a clause. */
import { AND, listOf, MONTH, ORDINAL, rangesOf, TIME, TO, UnclearPhrase, WEEKDAY } from './vocabulary.ts';
import { zoneQuestion } from './zone-question.ts';

type ClauseName =
  | 'interval'
  | 'cycle'
  | 'start'
  | 'firstTime'
  | 'from'
  | 'to'
  | 'minutes'
  | 'times'
  | 'dayPart'
  | 'count'
  | 'period'
  | 'weekdays'
  | 'exceptDays'
  | 'nth'
  | 'nthDay'
  | 'monthDays'
  | 'dateMonth'
  | 'months'
  | 'year'
  | 'date'
  | 'once'
  | 'zone';

/** The words of each clause, from the named groups of the patterns below. */
export type Clauses = Readonly<Partial<Record<ClauseName, string>>>;

export function readClauses(phrase: string): Clauses {
  const clauses: Record<string, string> = {};
  for (let rest = phrase; rest !== '';) {
    const match = firstMatch(rest);
    if (match === undefined)
      throw (
        zoneQuestion(rest) ?? new UnclearPhrase(`is not a complete schedule: '${rest.slice(0, 40)}' is not understood`)
      );
    for (const [name, words] of Object.entries(match.groups ?? {})) {
      if (words === undefined) continue;
      if ((clauses[name] ?? words) !== words)
        throw new UnclearPhrase(`has both '${clauses[name]}' and '${words}': are these two schedules?`, TWO_SCHEDULES);
      clauses[name] = words;
    }
    rest = rest.slice(match[0].length);
  }
  return clauses;
}

export const TWO_SCHEDULES = 'weekdays at 9am; Saturdays at noon';

function firstMatch(text: string): RegExpExecArray | undefined {
  return PATTERNS.find((pattern) => pattern.test(text))?.exec(text) ?? undefined;
}

const AMOUNT = '[0-9]+(?:\\.[0-9]+)? ?(?:s|secs?|seconds?|m|mins?|minutes?|h|hrs?|hours?|d|days?|w|weeks?)';
const DAYS = listOf(`(?:weekdays?|weekends?|${WEEKDAY}(?:${TO}${WEEKDAY})?)`);
const DAY_NUMBER = `(?:${ORDINAL}|[0-9]{1,2})`;
const YEAR = '(?:,? (?<year>[0-9]{4}))?';
const PERIOD = '(?<period>day|week|month|quarter|year)';
const DATE = `[0-9]{4}-[0-9]{2}-[0-9]{2}|(?:${MONTH} DAY|(?:the )?DAY (?:of )?${MONTH}),? [0-9]{4}`.replaceAll(
  'DAY',
  '[0-9]{1,2}(?:st|nd|rd|th)?',
);

const PATTERNS: readonly RegExp[] = [
  `(?:on |every )?(?:the )?(?<nth>${ORDINAL}(?:${AND}(?:the )?${ORDINAL})*) (?<nthDay>${WEEKDAY}|weekday)`,
  `(?:once |of )?every (?<cycle>other (?:day|week)|[0-9]+ ?(?:d|days?|w|weeks?))(?!(?: and | )?${AMOUNT})`,
  `(?:(?:counted )?from|(?:starting|beginning)(?: on| from)?) (?<start>${DATE})(?:t(?<times>${TIME}))?`,
  `(?:once |of )?every (?<interval>second|minute|hour|${AMOUNT}(?:(?: and | )?${AMOUNT})*)`,
  `the first time at (?<firstTime>${TIME})`,
  '(?:on |at )?(?<date>[0-9]{4}-[0-9]{2}-[0-9]{2})',
  `(?:on )?(?<dateMonth>${MONTH}) (?:the )?(?<monthDays>${listOf(DAY_NUMBER)})${YEAR}`,
  `(?:on )?(?:the )?(?<monthDays>${listOf(DAY_NUMBER)})(?: day)?(?: of)? (?<dateMonth>${listOf(MONTH)})${YEAR}`,
  `(?:on )?days? (?<monthDays>${rangesOf('[0-9]{1,2}')})`,
  `(?:on |every (?=(?:last day|first day|${ORDINAL}) of))?(?<monthDays>${rangesOf(`(?:the )?${ORDINAL}`)})(?: days?)?`,
  `between (?<from>${TIME}) and (?<to>${TIME})`,
  `(?:from )?(?<from>${TIME})${TO}(?<to>${TIME})`,
  `at (?<minutes>${listOf(':[0-5][0-9]')})`,
  `at minutes? (?<minutes>${listOf('[0-5]?[0-9]')})`,
  `(?:at )?(?<minutes>${listOf('[0-5]?[0-9]')})(?: minutes?)? past(?: the hour)?`,
  `(?<count>once|twice|[0-9]+ times) (?:a|per|every) ${PERIOD}`,
  // A bare number is a time only after "at".
  `(?:at |(?=[0-9]+(?::|[ap]m)|noon|midnight))(?<times>${listOf(TIME)})`,
  `(?:every|of|(?:of|in) (?:the|every)) ${PERIOD}`,
  '(?:in the |at )?(?<dayPart>morning|afternoon|evening|night)s?',
  `(?:except|but not|excluding) (?:on |for )?(?<exceptDays>${DAYS})`,
  `(?:only )?(?:on (?:the )?|every |from (?=${WEEKDAY}${TO}))?(?<weekdays>${DAYS})(?: only)?`,
  `(?:only )?(?:in|of|during|from(?= ${MONTH}${TO})) (?<months>${rangesOf(MONTH)})`,
  '(?:only )?in (?<year>[0-9]{4})',
  '(?<once>once)',
  '(?:in )?(?<zone>utc|[a-z]+/[a-z0-9_/+-]+)(?: time)?$',
  '(?:in )?(?<zone>[a-z]+(?: [a-z]+){0,2}) time$',
].map((pattern) => new RegExp(`^(?:${pattern})(?:,? |$)`));
