/**
 * Validates time zone names. Any IANA name is accepted, case-insensitively. Node also knows some three-letter names
 * inherited from early Java. Most of these, such as `JST`, mean what people expect and only cause a warning. A few do
 * not: to Node, `BST` is Bangladesh and `AST` is Alaska. Those are rejected in new jobs; existing jobs and settings
 * keep them, with a warning.
 */
import { nearestName } from '../../../base/text/nearest-name.ts';
import { zoneOfWindows } from './windows-zones.ts';
import type { Zones } from './zone.ts';

export const ZONE_SYNTAX = 'an IANA time zone name, such as Europe/Berlin';

/** Returns why a new job may not use the zone, or undefined if it may. */
export function zoneError(zones: Zones, name: string): string | undefined {
  return isMisread(zones, name) ? notKnown(zones, name) : unknownZone(zones, name);
}

/** Returns an error only if the zone cannot be loaded at all. Existing node settings get only this check. */
export function unknownZone(zones: Zones, name: string): string | undefined {
  return zones.table(name) === undefined ? notKnown(zones, name) : undefined;
}

/** Warns if a job or the cluster default uses an abbreviation instead of a zone name. */
export function legacyZoneWarning(zones: Zones, name: string): string | undefined {
  const read = isLegacyName(name) ? zones.table(name)?.zone : undefined;
  if (read === undefined) return undefined;
  if (!isMisread(zones, name)) return `the time zone ${name} is interpreted as ${read}: use that name instead`;
  return `the time zone ${name} is interpreted as ${read}, and is not allowed in new jobs: use ${read} or ${suggestion(zones, name)}`;
}

/** Warns about valid names that are often misunderstood. */
export function misleadingZoneWarning(name: string): string | undefined {
  const [, sign, hours = '0'] = /^Etc\/GMT([+-])([0-9]+)$/i.exec(name) ?? [];
  if (Number(hours) > 0) return `the zone ${name} is ${hours} h ${sign === '+' ? 'behind' : 'ahead of'} UTC`;
  const withDst = new Map([
    ['EST', 'America/New_York'],
    ['MST', 'America/Denver'],
  ]).get(name.toUpperCase());
  return withDst && `the zone ${name} has no daylight saving time: for local time, use ${withDst}`;
}

/** All three-letter names in the IANA data. ICU adds 25 more, and the `SystemV/` zones. */
const THREE_LETTERS = /^(?:CET|EET|EST|GMT|HST|MET|MST|PRC|ROC|ROK|UCT|UTC|WET)$/i;

function isLegacyName(name: string): boolean {
  return (/^[a-z]{3}$/i.test(name) && !THREE_LETTERS.test(name)) || /^SystemV\//i.test(name);
}

/** Whether Node maps the abbreviation to an unexpected zone, or the name is an obsolete `SystemV/` one. */
function isMisread(zones: Zones, name: string): boolean {
  if (!isLegacyName(name)) return false;
  const meant = ABBREVIATIONS.get(name.toUpperCase());
  return name.length > 3 || (meant !== undefined && zones.table(meant)?.zone !== zones.table(name)?.zone);
}

function notKnown(zones: Zones, name: string): string {
  const meant = suggestion(zones, name);
  return `is not a known time zone${meant === undefined ? '' : `: did you mean ${meant}?`}`;
}

function suggestion(zones: Zones, name: string): string | undefined {
  const meant = ABBREVIATIONS.get(name.toUpperCase()) ?? zoneOfWindows(name) ?? fixedOffset(name);
  if (meant !== undefined) return meant;
  if (name.length === 3) return zones.table(name)?.zone;
  const city = name.toLowerCase().replace(/[\s-]+/g, '_');
  return zones.names.find((known) => known.toLowerCase().endsWith(`/${city}`)) ?? nearestName(name, zones.names);
}

/** Whether a word has the form of a zone name. The zone need not exist. */
export function looksLikeZone(word: string): boolean {
  return /^(?:UTC|(?:Africa|America|Asia|Atlantic|Australia|Etc|Europe|Indian|Pacific)\/[\w/+-]+)$/i.test(word);
}

/** Returns the zone that people usually mean by an abbreviation or offset in upper case, such as `CET` or `UTC+2`. */
export function zoneOfAbbreviation(name: string): string | undefined {
  return ABBREVIATIONS.get(name) ?? EVERYDAY_ABBREVIATIONS.get(name) ?? fixedOffset(name);
}

/** Converts `UTC+2` or `+02:00` to an IANA name. IANA inverts the sign: `Etc/GMT-2` is two hours ahead of UTC. */
function fixedOffset(name: string): string | undefined {
  const [, sign, hours] = /^(?:UTC|GMT)?([+-])0?([1-9]|1[0-4])(?::?00)?$/i.exec(name) ?? [];
  return hours === undefined ? undefined : `Etc/GMT${sign === '+' ? '-' : '+'}${hours}`;
}

/** In a sentence, these mean a region's local time, although some of them are also the names of zones. */
const EVERYDAY_ABBREVIATIONS: ReadonlyMap<string, string> = new Map([
  ['CET', 'Europe/Berlin'],
  ['CST', 'America/Chicago'],
  ['CT', 'America/Chicago'],
  ['EET', 'Europe/Athens'],
  ['EST', 'America/New_York'],
  ['ET', 'America/New_York'],
  ['GMT', 'Europe/London'],
  ['HST', 'Pacific/Honolulu'],
  ['JST', 'Asia/Tokyo'],
  ['MST', 'America/Denver'],
  ['MT', 'America/Denver'],
  ['PST', 'America/Los_Angeles'],
  ['PT', 'America/Los_Angeles'],
  ['WET', 'Europe/Lisbon'],
]);

/** Common abbreviations that Node does not know, or maps to a different zone. */
const ABBREVIATIONS: ReadonlyMap<string, string> = new Map([
  ['ACST', 'Australia/Adelaide'],
  ['AEDT', 'Australia/Sydney'],
  ['AEST', 'Australia/Sydney'],
  ['AKST', 'America/Anchorage'],
  ['ART', 'America/Argentina/Buenos_Aires'],
  ['AST', 'America/Halifax'],
  ['AWST', 'Australia/Perth'],
  ['BRT', 'America/Sao_Paulo'],
  ['BST', 'Europe/London'],
  ['CDT', 'America/Chicago'],
  ['CEST', 'Europe/Berlin'],
  ['ECT', 'America/Guayaquil'],
  ['EDT', 'America/New_York'],
  ['EEST', 'Europe/Athens'],
  ['HKT', 'Asia/Hong_Kong'],
  ['IST', 'Asia/Kolkata'],
  ['KST', 'Asia/Seoul'],
  ['MDT', 'America/Denver'],
  ['MSK', 'Europe/Moscow'],
  ['NST', 'America/St_Johns'],
  ['NZDT', 'Pacific/Auckland'],
  ['NZST', 'Pacific/Auckland'],
  ['PDT', 'America/Los_Angeles'],
  ['SAST', 'Africa/Johannesburg'],
  ['SGT', 'Asia/Singapore'],
  ['SST', 'Pacific/Pago_Pago'],
  ['WEST', 'Europe/Lisbon'],
]);
