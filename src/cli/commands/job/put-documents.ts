/**
 * Builds the job documents for `job put` from a file, flags, or both; flags take precedence. A file may hold several
 * jobs, as a list or as consecutive documents, and flags then apply to each.
 */
import { existsSync } from 'node:fs';
import { unknownFieldsError, withFieldNames } from '../../../api/jobs/unknown-fields.ts';
import { mergeFields, QUEUE_DEFAULTS } from '../../../api/queues/queue-document.ts';
import { CodedError, errorAbout } from '../../../base/errors.ts';
import { withNearestName } from '../../../base/text/nearest-name.ts';
import { sortParentsFirst } from '../../../jobs/dependencies.ts';
import { kindOf } from '../../../jobs/executor-kinds/executor-kinds.ts';
import { DOCUMENT_FIELDS } from '../../../jobs/job-fields.ts';
import { parseSchedule } from '../../../jobs/schedule/schedule.ts';
import { readPhrase } from '../../../jobs/schedule/words/phrase.ts';
import { admits, isJsonMap, type JsonMap } from '../../../jobs/values/field-types.ts';
import { parseJobTexts } from '../../formats/parse-jobs.ts';
import { readText } from '../common/read-input.ts';
import { type ClientFlags, createReporter, type Document } from '../common/session.ts';
import { fieldsOf, flagsFor, type JobFlags, REMOVED } from './put-options.ts';

type PutFlags = JobFlags & Pick<ClientFlags, 'json'>;

/**
 * Returns the jobs to store, parents first. For a single job, throws on an unknown field, which is probably a typo. For
 * a list, `putJobs` makes that check instead, so that only the affected job is rejected.
 */
export async function jobDocuments(file: string | undefined, flags: PutFlags): Promise<readonly Document[]> {
  const fields = fieldsOf(flags);
  const hasFlags = Object.keys(fields).length > 0;
  if (file === undefined) {
    if (hasFlags) return [requireCompleteJob(withoutRemoved({ document: {}, fields }).fields)];
    const message = 'no job given: specify a file, - for standard input, or flags such as --name and --schedule';
    throw new CodedError('invalid', message);
  }
  const values = await readValues(file, flags);
  const [value] = values;
  if (values.length === 1 && !Array.isArray(value)) {
    const document = readDocument(`job file ${file}`, value);
    const error = unknownFieldsError(document, `job file ${file}`);
    if (error !== undefined) throw error;
    return [mergeFlags(document, fields)];
  }
  if (fields['name'] !== undefined)
    throw new CodedError('invalid', `job file ${file} contains a list: --name cannot be used with several jobs`);
  const documents = values.flat().map((item, place) => readDocument(`job file ${file}, job ${place + 1}`, item));
  return sortParentsFirst(hasFlags ? documents.map((document) => mergeFlags(document, fields)) : documents);
}

/** Hint for an unquoted schedule, whose remaining words look like file arguments. */
export const QUOTE_SCHEDULE = "a schedule with spaces must be quoted, as in --schedule '@every 5m'";

/**
 * Merges flags into a document. Its `executor_config` options are kept if the flags change only the command, or set
 * options other than the one that says what to run (such as `command` or `url`). Otherwise they are replaced.
 */
function mergeFlags(before: Document, given: Document): Document {
  const { document, fields } = withoutRemoved({ document: before, fields: given });
  const { executor, executor_config: config } = document;
  const task = kindOf(String(executor))?.task;
  const isOther = fields['executor'] !== undefined && fields['executor'] !== executor;
  if (task === undefined || isOther || !isJsonMap(config) || config[task] === undefined)
    return { ...document, ...fields };
  const options = fields['executor_config'] as Document | undefined;
  if (fields['command'] !== undefined && executor === 'shell') {
    const { command: _command, shell: _shell, ...others } = config;
    return { ...document, ...fields, executor_config: { ...others, ...options } };
  }
  if (options === undefined || options[task] !== undefined) return { ...document, ...fields };
  return { ...document, ...fields, executor_config: { ...config, ...options } };
}

/** Checks that the flags describe a whole job. Users may expect a partial update, or paste a crontab line. */
function requireCompleteJob(fields: Document): Document {
  if (fields['command'] !== undefined || fields['executor'] !== undefined) return fields;
  const name = fields['name'] ?? 'NAME';
  const schedule = String(fields['schedule'] ?? '@manually');
  const parsed = parseSchedule(schedule);
  if (parsed.type === 'fault' && readPhrase(schedule) === undefined) {
    const { value, message, allowed } = parsed.fault;
    throw new CodedError('invalid', `job ${name}: schedule ${JSON.stringify(value)}: ${message}; allowed: ${allowed}`);
  }
  const flags = flagsFor(Object.keys(fields).filter((field) => field !== 'name')) || '--FIELD VALUE';
  const change = `carillon job update ${name} ${flags}`;
  throw new CodedError(
    'invalid',
    `job ${name}: --command or --executor is missing, and put replaces a job as a whole; to change one field: ${change}`,
  );
}

async function readValues(file: string, { name, schedule, json = false }: PutFlags): Promise<readonly unknown[]> {
  try {
    const parsed = await parseJobTexts(readText(file, 'job file', 'jobs'), { file, what: `job file ${file}` });
    if (parsed.length === 0) throw new CodedError('invalid', `job file ${file} holds no job`);
    for (const warning of parsed.flatMap(({ warnings = [] }) => warnings)) createReporter(json).warn(warning);
    return parsed.map(({ value }) => value);
  } catch (cause) {
    if (!(cause instanceof CodedError)) throw cause;
    const isName = name === undefined && /^\w[\w-]*$/.test(file) && !existsSync(file);
    if (!isName && (name === undefined || schedule === undefined)) throw cause;
    const hint = isName
      ? `to create a job of that name, pass the options to: carillon job add ${file}`
      : QUOTE_SCHEDULE;
    throw new CodedError(cause.code, `${cause.message}; ${hint}`, { cause });
  }
}

export function readDocument(subject: string, value: unknown): Document {
  if (!isJsonMap(value))
    throw errorAbout('invalid', subject, 'a job is a JSON object such as {"name": "a", "schedule": "@hourly"}');
  const document = declaresQueue(value) ? jobOfQueue(value) : withFieldNames(value);
  return Object.fromEntries(Object.entries(document).map(([name, own]) => [name, withoutQuotes(name, own)]));
}

/** Whether the document has `kind: queue`, in any letter case. */
export function declaresQueue(document: JsonMap): boolean {
  return Object.entries(document).some(isQueueKind);
}

function isQueueKind([field, value]: readonly [string, unknown]): boolean {
  return field.toLowerCase() === 'kind' && typeof value === 'string' && value.toLowerCase() === 'queue';
}

/** A queue is a job with other defaults, so servers and saved plans see only the job. */
function jobOfQueue(document: JsonMap): Document {
  const fields = Object.fromEntries(Object.entries(document).filter((entry) => !isQueueKind(entry)));
  return mergeFields(QUEUE_DEFAULTS, withFieldNames(fields));
}

/** Converts a quoted value such as "3" or "true" if the field expects a number or a boolean. */
function withoutQuotes(name: string, value: unknown): unknown {
  if (typeof value !== 'string') return value;
  if (NUMBERS.has(name) && /^[0-9]{1,15}$/.test(value)) return Number(value);
  return BOOLEANS.has(name) && /^(?:true|false)$/.test(value) ? value === 'true' : value;
}

const namesOf = (type: string): ReadonlySet<string> =>
  new Set(DOCUMENT_FIELDS.filter(({ kind }) => admits(kind, type)).map(({ json }) => json));
const NUMBERS = namesOf('integer');
const BOOLEANS = namesOf('boolean');

interface FlagChanges {
  readonly document: Document;
  readonly fields: Document;
}

/** Applies removals such as `--tag zone-` to the document, and returns it with the fields that remain to be set. */
function withoutRemoved({ document, fields }: FlagChanges): FlagChanges {
  const left: Record<string, unknown> = { ...document };
  const toSet: Record<string, unknown> = { ...fields };
  for (const [field, given] of Object.entries(fields)) {
    const removed = isJsonMap(given) ? Object.keys(given).filter((name) => given[name] === REMOVED) : [];
    if (removed.length === 0) continue;
    const map: Record<string, unknown> = { ...(isJsonMap(document[field]) ? document[field] : {}) };
    for (const name of removed) {
      if (!Object.hasOwn(map, name)) throw missingEntryError(document, field, name, Object.keys(map));
      delete map[name];
    }
    left[field] = map;
    const set = Object.entries(given as Document).filter(([name]) => !removed.includes(name));
    if (set.length === 0) delete toSet[field];
    // `mergeFlags` decides which executor options are kept.
    else toSet[field] = field === 'executor_config' ? Object.fromEntries(set) : { ...map, ...Object.fromEntries(set) };
  }
  return { document: left, fields: toSet };
}

export function missingEntryError(
  document: Document,
  field: string,
  name: string,
  known: readonly string[],
): CodedError {
  const has = known.length === 0 ? 'none' : known.join(', ');
  const job = typeof document['name'] === 'string' ? `job ${document['name']}: ` : '';
  return new CodedError('invalid', `${job}${field} has no ${withNearestName(name, known)} to remove; it has ${has}`);
}
