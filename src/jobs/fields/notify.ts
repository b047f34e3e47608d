/** The job field `notify`: which events to report and to whom, in addition to the servers' notification rules. */

import { ALL_PROBLEMS, HAPPENINGS, type Happening, INCIDENT_EVENTS, INCIDENTS } from '../happening.ts';
import {
  count,
  duration,
  type FieldType,
  names,
  objectOf,
  orNumericString,
  splitKeywords,
  words,
} from '../values/field-types.ts';

export interface Notify {
  /** Default: problems and recoveries. */
  readonly on?: readonly Happening[];
  /** Channels from the servers' rules file, and email addresses. Default: the owner's address. */
  readonly to?: readonly string[];
  /** Notify people only after this many consecutive failures. Default: 1. */
  readonly after?: number;
  /** A run that takes longer is reported as `slow`. By default, the threshold is derived from recent runs. */
  readonly slowerThanMs?: number;
}

const FAILURES_MAX = 1_000;
const RECEIVERS_MAX = 100;
const RECEIVERS = `a list of 1 to ${RECEIVERS_MAX} names or email addresses`;

export const EVENT_TYPES = Object.keys(HAPPENINGS) as Happening[];

const eventTypes: FieldType<readonly Happening[], readonly Happening[]> = {
  ...words(...EVENT_TYPES),
  read(value, field, errors) {
    const isList = typeof value === 'string' || Array.isArray(value);
    const spelt = isList ? splitKeywords(value).map((word) => (word === INCIDENTS ? 'incident' : word)) : value;
    const given = words<string>(...EVENT_TYPES, ALL_PROBLEMS).read(spelt, field, errors);
    // The shorthand is expanded on input, so it is never stored or returned.
    const expanded = given?.flatMap<string>((word) => (word === ALL_PROBLEMS ? INCIDENT_EVENTS : word));
    return expanded && EVENT_TYPES.filter((event) => expanded.includes(event));
  },
};

const parts = objectOf({
  on: eventTypes,
  // Email addresses are stored without display names.
  to: names(parseRecipients, RECEIVERS_MAX, RECEIVERS, true),
  after: orNumericString(count(1, FAILURES_MAX)),
  slower_than: duration(),
});

export const notify: FieldType<Notify> = {
  ...parts,
  read(value, field, errors) {
    const read = parts.read(value, field, errors);
    if (read === undefined) return undefined;
    const { slower_than: slowerThanMs, ...rest } = read;
    return { ...rest, ...(slowerThanMs === undefined ? {} : { slowerThanMs }) };
  },
  write: ({ slowerThanMs, ...rest }) =>
    parts.write({ ...rest, ...(slowerThanMs === undefined ? {} : { slower_than: slowerThanMs }) }),
};

/** `ops; Ann <ann@example.org>, "Doe, Jane" <jane@example.org>` yields `ops` and the two bare addresses. */
export function parseRecipients(text: string): readonly string[] {
  return withoutQuoted(text)
    .split(/[,;]/)
    .flatMap((part) => {
      const addresses = findEmailAddresses(part);
      return addresses.length > 0 || part.trim() === '' ? addresses : [part.trim()];
    });
}

export function findEmailAddresses(text: string): readonly string[] {
  return withoutQuoted(text).match(/[^\s<>,;:"()]+@[^\s<>,;:"()]+/g) ?? [];
}

function withoutQuoted(text: string): string {
  return text.replace(/"[^"]*"/g, ' ');
}
