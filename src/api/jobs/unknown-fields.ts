/** Detects unknown fields in job documents. Most are typos, so a similar missing field is suggested. */
import { type CodedError, type ErrorSubject, errorAbout, type ValidationError } from '../../base/errors.ts';
import { equivalentOf, withEquivalent } from '../../base/text/foreign-names.ts';
import { nearestName, withNearestName } from '../../base/text/nearest-name.ts';
import { DOCUMENT_FIELDS } from '../../jobs/job-fields.ts';
import { READ_ONLY_FIELDS } from '../job-json.ts';
import { shorten } from '../json.ts';
import { VALIDATION_ERRORS_MAX } from '../problem.ts';

type Document = Readonly<Record<string, unknown>>;

const NAMES: readonly string[] = DOCUMENT_FIELDS.map(({ json }) => json);
const KNOWN: ReadonlySet<string> = new Set([...NAMES, ...READ_ONLY_FIELDS]);
const SHOWN_MAX = 10;

/** Normalises the case of field names, since Dkron accepts `Name` for `name`. An exact match takes precedence. */
export function withFieldNames<Value>(document: Readonly<Record<string, Value>>): Readonly<Record<string, Value>> {
  const nameOf = (key: string): string => {
    const name = key.toLowerCase();
    return KNOWN.has(name) && !Object.hasOwn(document, name) ? name : key;
  };
  return Object.fromEntries(Object.entries(document).map(([key, value]) => [nameOf(key), value]));
}

export function unknownFieldFaults(document: Document): ValidationError[] {
  const names = unknownFields(document).slice(0, VALIDATION_ERRORS_MAX);
  const missing = names.length === 0 ? [] : missingFields(document);
  return names.map((field) => {
    const allowed =
      equivalentOf('job', field) ?? nearestName(field, missing) ?? 'job fields; put your own data in metadata';
    return { field, value: null, allowed, message: 'is not a field of a job' };
  });
}

/** For callers that check a document before it is parsed. `subject` is the job or the document's source. */
export function unknownFieldsError(document: Document, about: string | ErrorSubject): CodedError | undefined {
  const names = unknownFields(document);
  if (names.length === 0) return undefined;
  if (Array.isArray(document['jobs']))
    return errorAbout('invalid', about, 'expected a plain list of jobs, not an object with a jobs field');
  const fields = names.length === 1 ? 'field' : 'fields';
  const missing = missingFields(document);
  const hasHints = names.every((name) => equivalentOf('job', name) ?? nearestName(name, missing));
  const allowed = hasHints ? '' : `; fields of a job: ${NAMES.join(', ')}`;
  return errorAbout('invalid', about, `unknown ${fields} ${shownNames(names, document)}${allowed}`);
}

export function unknownFields(document: Document): string[] {
  return Object.keys(document).filter((key) => !KNOWN.has(key));
}

function shownNames(names: readonly string[], document: Document): string {
  const missing = missingFields(document);
  const shown = names
    .slice(0, SHOWN_MAX)
    .map((name) => shorten(name, 60))
    .map((name) => withEquivalent('job', name) ?? withNearestName(name, missing));
  return `${shown.join(', ')}${names.length > shown.length ? ` and ${names.length - shown.length} more` : ''}`;
}

function missingFields(document: Document): readonly string[] {
  return NAMES.filter((field) => document[field] === undefined || document[field] === null);
}
