/** The job fields that Carillon shares with Dkron, under Dkron's names. */

import { anything, type Schema, type Shape } from '../../base/json/shape.ts';
import type { ExecutorKind } from '../executor-kinds/executor-kind.ts';
import { EXECUTORS, kindOf } from '../executor-kinds/executor-kinds.ts';
import {
  choice,
  count,
  type FieldType,
  flag,
  type Json,
  mapOf,
  orNull,
  text,
  texts,
  time,
} from '../values/field-types.ts';
import { variablesText } from '../values/variables.ts';
import { field } from './field.ts';

/** Built-in executor names are trimmed and lower-cased. Names of custom executors are file names and stay as given. */
const executorName: FieldType<string, string> = {
  ...text,
  read(value, field, faults) {
    const name = text.read(value, field, faults);
    const word = name?.trim().toLowerCase() ?? '';
    return kindOf(word) === undefined ? name : word;
  },
};

const OPTIONS = { type: 'object', allowed: 'an object whose values are strings' };

/** Older Dkron jobs have `"forward": true`. Booleans are stored as text, like every other option. */
const processorOption: FieldType<string, string> = {
  ...text,
  read: (value, field, faults) => text.read(typeof value === 'boolean' ? String(value) : value, field, faults),
};
const processorOptions = mapOf(orNull(processorOption, ''), OPTIONS);

const OPTIONS_SHAPE: Shape<Readonly<Record<string, Json>>> = {
  schema: { type: 'object', properties: describeOptions(), additionalProperties: {} },
};

const executorConfig = {
  ...mapOf<Json, unknown>({ read: optionOf, write: (value) => value, shape: anything() }, OPTIONS),
  shape: OPTIONS_SHAPE,
};

/** Dkron clients can only read string options, so `true` is stored as "true" and null as "". */
function optionOf(value: Json, path: string): Json {
  // `input` accepts any JSON value unchanged.
  if (typeof value === 'string' || path === 'executor_config.input') return value;
  if (value === null) return '';
  if (path === 'executor_config.env') return variablesText(value);
  if (CODE_LISTS.has(path) && Array.isArray(value)) return value.join();
  return typeof value !== 'object' || WRITTEN_AS_JSON.has(path) ? JSON.stringify(value) : value;
}

/** Options that also accept a list, which is stored with commas. */
const CODE_LISTS: ReadonlySet<string> = new Set(
  ['expectCode', 'success_exit_codes', 'no_retry_exit_codes'].map((option) => `executor_config.${option}`),
);

/** Options that also accept a list or an object, which is stored as JSON text. */
const WRITTEN_AS_JSON: ReadonlySet<string> = new Set(
  ['headers', 'volumes', 'manifest'].map((option) => `executor_config.${option}`),
);

/** The schemas have no types because clients may also send numbers and lists, which are converted to strings. */
function describeOptions(): Readonly<Record<string, Schema>> {
  const meanings = new Map<string, string[]>();
  for (const [executor, { options }] of Object.entries<ExecutorKind>(EXECUTORS)) {
    for (const [name, { meaning }] of Object.entries(options))
      meanings.set(name, [...(meanings.get(name) ?? []), `${executor}: ${meaning}`]);
  }
  return Object.fromEntries([...meanings].map(([name, texts]) => [name, { description: texts.join('\n') }]));
}

/** The range that Dkron clients can send. The value is stored as given, but `RETRIES_MADE_MAX` caps actual retries. */
const RETRIES_MAX = 0xffff_ffff;

export const DKRON_FIELDS = {
  name: field({
    json: 'name',
    kind: text,
    standard: '',
    standardText: 'required',
    meaning: 'unique name: lower-case letters of any alphabet, digits, `_` and `-`; at most 255 bytes',
  }),
  displayName: field({ json: 'displayname', kind: text, standard: '', meaning: 'display name' }),
  timezone: field({
    json: 'timezone',
    kind: text,
    standard: '',
    standardText: "the cluster's, `UTC`",
    meaning: 'IANA time zone of the schedule, such as `Europe/London`',
  }),
  schedule: field({
    json: 'schedule',
    kind: text,
    standard: '',
    standardText: '`@manually`',
    meaning:
      'cron expression or words, such as `0 3 * * *`, `@every 5m` or `daily at 3am`; required to replace a job that has a trigger with one that has none',
  }),
  owner: field({ json: 'owner', kind: text, standard: '', meaning: 'person or team responsible for the job' }),
  ownerEmail: field({
    json: 'owner_email',
    kind: text,
    standard: '',
    meaning: "email address of the owner, who receives the job's notifications",
  }),
  disabled: field({
    json: 'disabled',
    kind: flag,
    standard: false,
    meaning:
      'turns the schedule off. A disabled job also rejects manual runs, unless it has a parent (as in Dkron). Its waiting runs start once it is enabled',
  }),
  tags: field({
    json: 'tags',
    kind: texts,
    standard: null,
    standardText: 'none: every node',
    meaning:
      'selects nodes that have all of these tags; `web:1` means one node with the value `web`, and `!web` means nodes without it',
    option: 'tag',
  }),
  metadata: field({ json: 'metadata', kind: texts, standard: null, meaning: 'labels for finding and filtering jobs' }),
  retries: field({
    json: 'retries',
    kind: count(0, RETRIES_MAX),
    standard: 0,
    meaning:
      'how many times to retry an attempt that failed or timed out (at most 1,000 retries are made). An attempt can ask for a longer delay than `retry` sets, up to one day',
  }),
  parentJob: field({
    json: 'parent_job',
    kind: text,
    standard: '',
    meaning: 'run after each successful run of this parent job, instead of on a schedule',
  }),
  processors: field({
    json: 'processors',
    kind: mapOf(orNull(processorOptions, {}), { type: 'object', allowed: 'an object of objects' }),
    standard: null,
    meaning:
      'output processors that receive the full output of each attempt, by name with their options, such as `{"files": {}}`',
  }),
  concurrency: field({
    json: 'concurrency',
    // Dkron clients may send '' and expect to read it back.
    kind: choice('allow', 'forbid', '', 'queue', 'replace', 'queue-all'),
    standard: 'allow',
    meaning:
      'what to do with a scheduled time or an event while the job has an active run: run it anyway (`allow`), skip it (`forbid`), wait until no run is active (`queue`), or replace the active run (`replace`). `queue-all` also queues manual and event-triggered runs, in order. For a queued run, `start_within` counts from its turn',
  }),
  executor: field({
    json: 'executor',
    kind: executorName,
    standard: '',
    meaning: 'the [executor](executors.md) that runs the job',
  }),
  executorConfig: field({
    json: 'executor_config',
    kind: executorConfig,
    standard: null,
    meaning: "executor options; all values are strings, except a function's `input`, which can be any JSON",
  }),
  ephemeral: field({
    json: 'ephemeral',
    kind: flag,
    standard: false,
    meaning:
      'delete the job after its first successful run, once the manual and enqueued runs that it has accepted have ended',
  }),
  startsAtMs: field({
    json: 'starts_at',
    kind: time,
    standard: null,
    meaning:
      "scheduled times before this are skipped. A time without an offset, such as `2026-12-24 18:00`, is in the job's time zone",
  }),
  expiresAtMs: field({
    json: 'expires_at',
    kind: time,
    standard: null,
    meaning: 'scheduled times after this are skipped; same format as `starts_at`. A date includes that day',
  }),
} as const;
