/** Validates a client's job document and normalises it into the job to propose. Jobs are normalised only here. */
import { type ErrorSubject, jobSubject, type ValidationError } from '../../base/errors.ts';
import type { Field } from '../../jobs/fields/field.ts';
import type { Job, Json } from '../../jobs/job.ts';
import { checkJob, type JobCheckContext } from '../../jobs/job-check.ts';
import { JOB_DEFAULTS, JOB_FIELDS } from '../../jobs/job-fields.ts';
import type { Cron } from '../../jobs/schedule/cron/cron.ts';
import { checkCronLine } from '../../jobs/schedule/cron/cron-parser-check.ts';
import type { Schedule } from '../../jobs/schedule/schedule.ts';
import { dstAtWarnings, type TimingContext, withStoredSchedule } from '../../jobs/schedule/schedule-check.ts';
import { toExpression } from '../../jobs/schedule/schedule-words.ts';
import { hasEventTriggers, isManualOnly, triggersOf } from '../../jobs/triggers.ts';
import { text } from '../../jobs/values/field-types.ts';
import { shorten, shortenValue } from '../json.ts';
import { invalid, VALIDATION_ERRORS_MAX } from '../problem.ts';
import { type LocalTimeContext, resolveLocalTimes, type StoredTimes } from './document-times.ts';
import { unknownFieldFaults, withFieldNames } from './unknown-fields.ts';

interface ReadJob {
  readonly job: Job;
  readonly warnings: readonly string[];
}

/** `stored` is the existing job of that name. It is set only if the document has local times or a cycle. */
export interface DocumentContext extends JobCheckContext, LocalTimeContext {
  readonly stored?: StoredTimes;
  /** How to read a document without a schedule or another trigger. By default, its schedule is invalid. */
  readonly withoutTrigger?: 'manual' | 'refused' | undefined;
}

/** Throws `invalid` with all validation errors. `pathName`, from the URL, is used if the document has no name. */
export function readJobDocument(value: Json, context: DocumentContext, pathName?: string): ReadJob {
  if (value === null || typeof value !== 'object' || Array.isArray(value)) {
    const allowed = Array.isArray(value) ? 'a JSON object; a list of jobs goes to PUT /v1/jobs' : 'a JSON object';
    throw invalid('the body', [{ field: '', value: shortenValue(value), allowed, message: 'is not a job' }]);
  }
  const document = withFieldNames(value as Document);
  const { name } = document;
  const errors: ValidationError[] = [];
  const named = { ...document, name: name ?? pathName ?? null };
  const { job, declared, warnings: readings, contradictions: found } = readFields(named, context, errors);
  if (context.withoutTrigger === 'refused' && isManualOnly(job)) found.push(LOST_TRIGGER);
  /** Unparsable fields fall back to their defaults, so further errors about them would mislead. */
  const unparsable = new Set(errors.map(({ field }) => rootOf(field)));
  const check = checkJob(job, context);
  found.push(...check.faults);
  if (found.length === 0) found.push(...crossCheckCron(check.schedule));
  errors.push(...found.filter((fault) => !followsFrom(fault, unparsable)));
  // A misspelt field comes first, since it may explain why another one is missing.
  const all = [...unknownFieldFaults(document), ...nameFaults(name, pathName), ...errors];
  if (all.length > 0) throw invalid(subjectOf(document), all.slice(0, VALIDATION_ERRORS_MAX).map(withShortValue));
  return { job, warnings: [...dstAtWarnings(declared, context), ...readings, ...check.warnings] };
}

const LOST_TRIGGER: ValidationError = {
  field: 'schedule',
  value: null,
  allowed: 'a schedule or another trigger, or @manually to run the job only on request',
  message: 'is missing, so the stored job would no longer run automatically',
};

function nameFaults(name: Json | undefined, pathName: string | undefined): readonly ValidationError[] {
  if (pathName === undefined || typeof name !== 'string' || name === pathName) return [];
  const allowed = `${shorten(pathName, 60)}, or no name`;
  return [{ field: 'name', value: name, allowed, message: 'differs from the name in the URL' }];
}

/** Parses, without validation, a job that a server has already accepted. Its secrets may be redacted. */
export function readCheckedJob(document: Document, context: TimingContext): Job {
  return readFields(withFieldNames(document), { ...context, keepsCycles: true }, []).job;
}

type Document = Readonly<Record<string, Json>>;

const FIELDS = Object.entries(JOB_FIELDS) as [string, Field<unknown>][];

/** `declared` is the job before its command and schedule are normalised. */
function readFields(
  document: Document,
  context: LocalTimeContext & Pick<DocumentContext, 'stored' | 'withoutTrigger'>,
  errors: ValidationError[],
) {
  const given = readEach(document, context.withoutTrigger !== undefined, errors);
  const translated = { ...given, schedule: toExpression(given.schedule, context.zones) };
  const { job: declared, warnings } = resolveLocalTimes(translated, document, context, context.stored);
  const command = document['command'] ?? null;
  const line = command === null ? '' : (text.read(command, 'command', errors) ?? '');
  const contradictions: ValidationError[] = [];
  const job = withStoredSchedule(line === '' ? declared : withCommand(declared, line, contradictions), context);
  return { job, declared, warnings, contradictions };
}

/** An unparsable field keeps its default, so that the other fields can still be validated. */
function readEach(document: Document, mayBeManual: boolean, errors: ValidationError[]): Job {
  const read: Record<string, unknown> = { ...JOB_DEFAULTS };
  for (const [key, { json, kind }] of FIELDS) {
    const value = document[json] ?? null;
    const meant = value === null ? undefined : kind.read(value, json, errors);
    if (meant !== undefined) read[key] = meant;
  }
  const declared = read as unknown as Job;
  // Workers share a job's runs, so each run goes to one worker by default.
  const job = declared.executor === 'worker' ? { ...declared, targets: declared.targets ?? 1 } : declared;
  if (job.schedule.trim() !== '') return job;
  return {
    ...job,
    schedule: (mayBeManual || hasEventTriggers(job)) && triggersOf(job).parents.length === 0 ? '@manually' : '',
  };
}

/** Fields whose validity depends on others. If one of those was unparsable, the error may be spurious. */
const DEPENDS_ON: Readonly<Record<string, readonly string[]>> = {
  schedule: ['parent_job', 'after'],
  executor: ['command'],
  executor_config: ['executor', 'command'],
};

function followsFrom({ field }: ValidationError, unparsable: ReadonlySet<string>): boolean {
  const root = rootOf(field);
  return unparsable.has(root) || (DEPENDS_ON[root] ?? []).some((judge) => unparsable.has(judge));
}

/** Maps a path such as `tags.web` to its field, `tags`. */
function rootOf(field: string): string {
  return field.split(/[.[]/, 1)[0] ?? field;
}

/** cron-parser takes about 100 µs per expression, and most jobs share a few. Cleared when full. */
const crossChecks = new Map<string, ValidationError | undefined>();
const CROSS_CHECKS_MAX = 4_096;

export function crossCheckCron(schedule: Schedule | null): readonly ValidationError[] {
  if (schedule?.type !== 'cron') return [];
  return schedule.lines.flatMap((line) => crossCheckExpression(line) ?? []);
}

function crossCheckExpression(line: Cron): ValidationError | undefined {
  if (crossChecks.has(line.text)) return crossChecks.get(line.text);
  if (crossChecks.size >= CROSS_CHECKS_MAX) crossChecks.clear();
  const fault = checkCronLine(line);
  crossChecks.set(line.text, fault);
  return fault;
}

/** Expands the `command` shorthand into the shell executor, and reports settings that conflict with it. */
function withCommand(job: Job, command: string, errors: ValidationError[]): Job {
  const config = job.executorConfig ?? {};
  const conflict = (field: string, value: unknown, allowed: string): void => {
    errors.push({ field, value: shortenValue(value), allowed, message: 'conflicts with the top-level command' });
  };
  if (job.executor !== '' && job.executor !== 'shell') conflict('executor', job.executor, 'shell, or none');
  const ownCommand = config['command'] ?? command;
  const ownShell = config['shell'] ?? 'true';
  if (ownCommand !== command) conflict('executor_config.command', ownCommand, 'the same command, or none');
  if (ownShell !== 'true') conflict('executor_config.shell', ownShell, 'true, or none');
  return { ...job, executor: 'shell', executorConfig: { ...config, command, shell: 'true' } };
}

function subjectOf(value: object): ErrorSubject | string {
  const { name } = value as { readonly name?: Json };
  return typeof name === 'string' && name !== '' ? jobSubject(name) : 'job';
}

/** Field paths include client-supplied map keys of any length. */
const FIELD_LENGTH_MAX = 200;

export function withShortValue(fault: ValidationError): ValidationError {
  return { ...fault, field: shorten(fault.field, FIELD_LENGTH_MAX), value: shortenValue(fault.value) };
}
