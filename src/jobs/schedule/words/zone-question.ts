/** Explains a time zone that a phrase cannot use: an abbreviation, a UTC offset, or a zone that does not come last. */
import { looksLikeZone, zoneOfAbbreviation } from '../time/zone-names.ts';
import { UnclearPhrase } from './vocabulary.ts';

const OFFSET = /^(?:UTC|GMT)?[+-]\d\d?(?::?\d\d)?$/;
/** Any other abbreviation is recognised only as the last word. */
const ABBREVIATION = /^(?!but|not|test)[a-z]{2}[sd]?t$/;

/** `rest` starts at the first word of a phrase that is not understood. Returns undefined if that word is not a zone. */
export function zoneQuestion(rest: string): UnclearPhrase | undefined {
  const [, word = ''] = /^(?:in )?((?:utc|gmt) ?[+-] ?[\d:]+|[^ ,]+)/.exec(rest) ?? [];
  const name = word.replaceAll(' ', '').toUpperCase();
  if (looksLikeZone(name))
    return new UnclearPhrase('the time zone must be the last part of the schedule', 'weekdays at 9am UTC');
  const zone = zoneOfAbbreviation(name);
  if (zone === undefined && !OFFSET.test(name) && !ABBREVIATION.test(rest)) return undefined;
  const meant = zone === undefined ? '' : `, such as ${zone}${name === 'GMT' ? ' or UTC' : ''}`;
  return new UnclearPhrase(
    `which time zone is '${name}'? An abbreviation or offset does not say whether daylight saving time applies, so write the zone's name${meant}`,
    `every day at 9am ${zone ?? 'Europe/Berlin'}`,
  );
}
