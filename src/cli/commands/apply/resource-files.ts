/** Reads the documents in job files that define a calendar or a limit, which their field `kind` marks. */
import { dirname, isAbsolute, join, resolve } from 'node:path';
import { CodedError, type ValidationError } from '../../../base/errors.ts';
import { withNearestName } from '../../../base/text/nearest-name.ts';
import { validationErrorText } from '../../../client/client.ts';
import { type Definitions, RESOURCE_KINDS, type ResourceKind, readDefinition } from '../../../jobs/resources.ts';
import { calendarEnd, declaredEnd, isEnding } from '../../../jobs/schedule/calendar-end.ts';
import { withMonthHint } from '../../../jobs/schedule/time/months.ts';
import { isJsonMap, type JsonMap } from '../../../jobs/values/field-types.ts';
import { readClosures } from '../../formats/calendar-file.ts';
import { EVENT_CHOICES, endWarnings } from '../../formats/icalendar.ts';
import { type FilePosition, locationOf } from '../../formats/parse-jobs.ts';
import { withEnd } from '../common/with-end.ts';
import { declaresQueue } from '../job/put-documents.ts';

export interface LoadedResource extends FilePosition {
  readonly kind: ResourceKind;
  readonly definition: Definitions[ResourceKind];
  /** The file that a calendar's days were read from. */
  readonly source?: string;
}

interface Collected {
  readonly faults: string[];
  readonly warnings: string[];
}

const FIELDS: Readonly<Record<ResourceKind, readonly string[]>> = {
  calendar: ['kind', 'name', 'closed', 'file', 'ends', 'observances', 'timed_events'],
  limit: ['kind', 'name', 'units', 'rate'],
};
/** Exported calendars and limits have these fields too. */
const READ_ONLY_FIELDS: readonly string[] = ['created_at', 'modified_at', 'by', 'ends_on', 'used'];

/** Whether the document is meant as a calendar or limit. Kubernetes manifests have a `kind` too, and are not. */
export function isResource(value: unknown): value is JsonMap {
  if (!isJsonMap(value) || declaresQueue(value)) return false;
  const has = (...fields: readonly string[]) => Object.keys(value).some((key) => fields.includes(key.toLowerCase()));
  return has('kind', 'closed', 'units') && !has('apiversion', 'command', 'executor');
}

/** Records errors, but still returns a resource with a valid name, so that its jobs cause no further errors. */
export async function readResource(
  value: JsonMap,
  at: FilePosition,
  { faults, warnings }: Collected,
): Promise<LoadedResource | undefined> {
  const document = Object.fromEntries(Object.entries(value).map(([key, own]) => [key.toLowerCase(), own]));
  const kind = RESOURCE_KINDS.find((one) => one === String(document['kind']).toLowerCase());
  if (kind === undefined) {
    const given =
      document['kind'] === undefined ? 'kind is missing' : `unknown kind ${JSON.stringify(document['kind'])}`;
    faults.push(
      `${await locationOf(at, 'kind')}: ${given}: write kind: calendar, kind: limit or kind: queue; a job has no kind`,
    );
    return undefined;
  }
  const { name, file = null, closed = null, ends = null } = document;
  const fail = async (field: string, message: string): Promise<void> => {
    faults.push(
      `${await locationOf(at, field)}: ${typeof name === 'string' ? `${kind} ${name}` : `a ${kind}`}: ${message}`,
    );
  };
  const fields = FIELDS[kind];
  for (const field of Object.keys(document).filter((one) => !fields.includes(one) && !READ_ONLY_FIELDS.includes(one)))
    await fail(field, `unknown field ${withNearestName(field, fields)}; fields of a ${kind}: ${fields.join(', ')}`);

  const choiceOf = async (field: string) => {
    const given = document[field] ?? null;
    const choice = EVENT_CHOICES.find((one) => one === given);
    if (given !== null && choice === undefined) await fail(field, `${field} ${given}: must be skip or keep`);
    return choice;
  };
  const choices = { observances: await choiceOf('observances'), timedEvents: await choiceOf('timed_events') };
  const source = kind === 'calendar' && file !== null ? sourceOf(String(file), at.file) : undefined;
  if (source !== undefined && closed !== null) await fail('file', 'closed and file cannot be used together');
  else if (source !== undefined) {
    try {
      const read = await readClosures(source, choices);
      document['closed'] = read.closed;
      const own = [...(read.warnings ?? []), ...(ends === null ? [] : endWarnings(read.cutAfter, String(ends)))];
      warnings.push(...own.map((warning) => `calendar ${name}: ${warning}`));
    } catch (error) {
      if (!(error instanceof CodedError) || error.code === 'too-large') throw error;
      await fail('file', error.message);
      document['closed'] = [];
    }
  }
  const errors: ValidationError[] = [];
  let definition = readDefinition(kind, document, errors);
  for (const error of errors) await fail(error.field, validationErrorText(withMonthHint(error)));
  if ('closed' in definition) {
    if (ends !== null && declaredEnd(`# ends: ${ends}`) === undefined)
      await fail('ends', `ends ${ends}: must be a date such as 2027-12-31, or never`);
    else if (ends !== null) definition = { ...definition, closed: withEnd(definition.closed, String(ends)) };
    const end = calendarEnd(definition.closed);
    if (isEnding(end, Date.now()))
      warnings.push(
        `${await locationOf(at)}: calendar ${name} has no dates after ${end}: add them, or set ends: never`,
      );
  }
  return definition.name === '' ? undefined : { ...at, kind, definition, ...(source === undefined ? {} : { source }) };
}

/** A path is relative to the file that contains it. */
function sourceOf(path: string, file: string): string {
  if (/^[a-z]+:\/\//i.test(path) || isAbsolute(path)) return path;
  const relative = join(dirname(file), path);
  return relative === '-' ? resolve(relative) : relative;
}
