/**
 * Detects unknown fields in job documents. The API ignores them with a warning, because Dkron clients may send some;
 * the CLI rejects them. Most are typos, so a similar missing field is suggested.
 */
import { CodedError, type ValidationError } from '../../base/errors.ts';
import { equivalentOf, withEquivalent } from '../../base/text/foreign-names.ts';
import { nearestName, withNearestName } from '../../base/text/nearest-name.ts';
import { DEFAULTS_SYNTAX } from '../../jobs/fields/defaults-field.ts';
import { isForeignDescription } from '../../jobs/fields/description-field.ts';
import { DOCUMENT_FIELDS } from '../../jobs/job-fields.ts';
import { READ_ONLY_FIELDS } from '../job-json.ts';
import { shorten, shortenValue } from '../json.ts';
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

export function unknownFieldWarnings(document: Document): string[] {
  const names = unknownFields(document);
  return names.length === 0 ? [] : [`unknown fields were ignored: ${shownNames(names, document)}`];
}

/** For a rejected document: a misspelt field may explain why another one is missing. */
export function misspeltFields(document: Document): ValidationError[] {
  const missing = missingFields(document);
  return unknownFields(document)
    .slice(0, VALIDATION_ERRORS_MAX)
    .flatMap((field) => {
      const allowed = nearestName(equivalentOf('job', field)?.split(',')[0] ?? field, missing);
      if (allowed === undefined) return [];
      return [{ field, value: shortenValue(document[field]), allowed, message: 'is not a field of a job' }];
    });
}

/** For callers that reject unknown fields. `subject` is the job or the document's source. */
export function unknownFieldsError(document: Document, subject: string): CodedError | undefined {
  const names = unknownFields(document);
  if (names.length === 0) return undefined;
  if (Array.isArray(document['jobs']))
    return new CodedError('invalid', `${subject}: expected a plain list of jobs, not an object with a jobs field`);
  if (names.includes('defaults')) return new CodedError('invalid', `${subject}: defaults must be ${DEFAULTS_SYNTAX}`);
  if (names.includes('description')) return new CodedError('invalid', `${subject}: description must be a string`);
  const fields = names.length === 1 ? 'field' : 'fields';
  const missing = missingFields(document);
  const hasHints = names.every((name) => equivalentOf('job', name) ?? nearestName(name, missing));
  const allowed = hasHints ? '' : `; fields of a job: ${NAMES.join(', ')}`;
  return new CodedError('invalid', `${subject}: unknown ${fields} ${shownNames(names, document)}${allowed}`);
}

export function unknownFields(document: Document): string[] {
  return Object.keys(document).filter(
    (key) =>
      !KNOWN.has(key) ||
      (key === 'defaults' && hasForeignDefaults(document)) ||
      (key === 'description' && isForeignDescription(document[key])),
  );
}

/** Up to 0.13.0, clients could send a `defaults` field of their own. What resembles a year is validated instead. */
export function hasForeignDefaults({ defaults }: Document): boolean {
  if (typeof defaults !== 'string' && typeof defaults !== 'number') return defaults !== undefined && defaults !== null;
  return ![defaults, Number(defaults)].some((value) => /^(?:2\w{2,4}|\d{4})$/.test(String(value)));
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
