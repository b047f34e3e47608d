/** Compares two versions of a job field by field, for the audit log and `plan`. Secret values are redacted. */

import { isDeepStrictEqual } from 'node:util';
import { readOptions } from '../../jobs/executor-kinds/read-options.ts';
import { OLD_DEFAULTS } from '../../jobs/fields/defaults-field.ts';
import type { Field } from '../../jobs/fields/field.ts';
import { type Job, shortJob } from '../../jobs/job.ts';
import { JOB_FIELDS } from '../../jobs/job-fields.ts';
import { keptValuesOf } from '../../jobs/kept-values.ts';
import { parseTags } from '../../jobs/placement/placement.ts';
import { DEFAULT_RETRY } from '../../jobs/runs/retry.ts';
import { parseSchedule } from '../../jobs/schedule/schedule.ts';
import { plainSecrets } from '../../jobs/secrets/plain-secrets.ts';
import { isJsonMap, type Json, type JsonMap } from '../../jobs/values/field-types.ts';
import { WRITTEN_INPUT } from '../../jobs/values/raw-input.ts';
import { changedFields } from '../../scheduler/state/audit/audit-records.ts';
import { type JsonOut, writeJson } from '../json.ts';
import { writeOptions } from '../raw-options.ts';

const FIELDS = JOB_FIELDS as Readonly<Record<string, Field<unknown>>>;

export type ChangeJson = {
  readonly field: string;
  /** Null if the field is unset. */
  readonly before: JsonOut;
  readonly after: JsonOut;
  readonly secret?: true;
};

export function jobChanges(before: Job, after: Job): readonly ChangeJson[] {
  return shownFields(changedFields(before, after)).map((field) => {
    return withoutSecret({
      field: nameOfField(field),
      before: writeField(before, field),
      after: writeField(after, field),
    });
  });
}

export function withoutSecret({ field, before, after }: ChangeJson): ChangeJson {
  const isSecret = [before, after].some(
    (value) => plainSecrets(field, JSON.parse(writeJson(value)) as Json).length > 0,
  );
  return isSecret ? { field, before: null, after: null, secret: true } : { field, before, after };
}

/** Maps stored field names to those shown: the internal copy of the input's JSON text is reported as `input`. */
export function shownFields(fields: readonly string[]): readonly string[] {
  const shown = fields.filter((field) => field !== 'defaults');
  return [...new Set(shown.map((field) => (field === `${OPTIONS}${WRITTEN_INPUT}` ? `${OPTIONS}input` : field)))];
}

export function nameOfField(field: string): string {
  if (field.startsWith(OPTIONS)) return `${JOB_FIELDS.executorConfig.json}.${field.slice(OPTIONS.length)}`;
  return FIELDS[field]?.json ?? field;
}

/** The job as a document that can be put again, without default values. */
export function writeDocument(job: Job): Readonly<Record<string, JsonOut>> {
  const fields = Object.keys(shortJob(job)).map((field) => [nameOfField(field), writeField(job, field)]);
  return { ...Object.fromEntries(fields), ...(job.defaults !== OLD_DEFAULTS && keptValuesOf(job)) };
}

const OPTIONS = 'executorConfig.';

function writeField(job: Job, field: string): JsonOut {
  if (field === 'executorConfig') return writeOptions(job.executorConfig ?? {});
  if (field.startsWith(OPTIONS)) {
    const options = new Map(Object.entries(writeOptions(job.executorConfig ?? {})));
    return options.get(field.slice(OPTIONS.length)) ?? null;
  }
  const value = (job as unknown as Readonly<Record<string, unknown>>)[field];
  return value === null || value === undefined || value === '' ? null : (FIELDS[field]?.kind.write(value) as JsonOut);
}

const { name: _name, defaults: _defaults, ...OTHERS } = JOB_FIELDS;
const COMPARED_FIELDS = Object.entries(OTHERS) as [keyof Job, Field<unknown>][];

/**
 * A semantic diff: `@daily` equals `0 0 * * *`, and tag order is ignored. Maps are compared key by key. If `before` is
 * undefined, the job is new and every field it sets is a change.
 */
export function plannedChanges(before: Job | undefined, after: Job): readonly ChangeJson[] {
  const changes = COMPARED_FIELDS.flatMap(([key, field]) => {
    const old = before === undefined ? field.standard : before[key];
    if (isDeepStrictEqual(old, after[key]) || (before !== undefined && isEquivalent(key, before, after))) return [];
    const shown = before === undefined ? null : writtenOf(field, old);
    return changesIn(field.json, shown, writtenOf(field, after[key]));
  });
  const shown = after.executor === 'shell' ? withCommandLine(changes, before === undefined) : changes;
  return shown.map(withoutSecret);
}

/** Canonical forms of the fields that have several equivalent spellings. */
const CANONICAL_FORMS: Partial<Readonly<Record<keyof Job, (job: Job) => unknown>>> = {
  schedule: ({ schedule, name }) => parseSchedule(schedule, name),
  tags: ({ tags }) => parseTags(tags),
  concurrency: ({ concurrency }) => concurrency || 'allow',
  retry: ({ retry }) => retry ?? DEFAULT_RETRY,
  executorConfig: ({ executor, executorConfig }) => optionsOf(executor, executorConfig ?? {}),
};

function isEquivalent(key: keyof Job, before: Job, after: Job): boolean {
  const meaning = CANONICAL_FORMS[key];
  return meaning !== undefined && isDeepStrictEqual(meaning(before), meaning(after));
}

/** The options as the executor parses them; unknown options are kept as they are. */
function optionsOf(executor: string, config: JsonMap): unknown {
  const read = readOptions(executor, config);
  if (read.type === 'faults') return config;
  return [executor, read.options, Object.fromEntries(read.ignored.keys.map((key) => [key, config[key]]))];
}

function writtenOf(field: Field<unknown>, value: unknown): JsonOut {
  if (value === null || value === '') return null;
  return field.json === 'executor_config' ? writeOptions(value as JsonMap) : field.kind.write(value);
}

function changesIn(field: string, before: JsonOut, after: JsonOut): readonly ChangeJson[] {
  const isMap = (value: JsonOut) => value === null || isJsonMap(value as Json);
  if (!isMap(before) || !isMap(after)) return [{ field, before, after }];
  const [old, now] = [new Map(Object.entries(before ?? {})), new Map(Object.entries(after ?? {}))];
  return [...new Set([...old.keys(), ...now.keys()])].flatMap((name) => {
    const change = { field: `${field}.${name}`, before: old.get(name) ?? null, after: now.get(name) ?? null };
    return name === WRITTEN_INPUT || isDeepStrictEqual(change.before, change.after) ? [] : [change];
  });
}

function withCommandLine(changes: readonly ChangeJson[], isNew: boolean): readonly ChangeJson[] {
  return changes.flatMap((change) => {
    if (change.field === 'executor_config.command') return [{ ...change, field: 'command' }];
    const isImpliedByCommand =
      (change.field === 'executor_config.shell' && change.before === null && change.after === 'true') ||
      (change.field === 'executor' && isNew);
    return isImpliedByCommand ? [] : [change];
  });
}
