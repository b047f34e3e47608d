/**
 * The definitions of all job fields. These tables generate the type `Job`, the API's JSON, the stored form, the flags
 * of `carillon job put` and the table in the manual. To add a field, define it in the matching file in `fields/`, and
 * append its key to `FIELD_ORDER`. Never change an existing default: rows, commands and frames omit default values.
 */
import { DEFAULTS_FIELD } from './fields/defaults-field.ts';
import { DESCRIPTION_FIELD } from './fields/description-field.ts';
import { DKRON_FIELDS } from './fields/dkron-fields.ts';
import { EVENT_FIELDS } from './fields/event-fields.ts';
import { type Field, field } from './fields/field.ts';
import { FIELD_ORDER } from './fields/field-order.ts';
import { QUEUE_FIELDS } from './fields/queue-fields.ts';
import { RUN_FIELDS } from './fields/run-fields.ts';
import { START_FIELDS } from './fields/start-fields.ts';
import { WORKFLOW_FIELDS } from './fields/workflow-fields.ts';
import { text } from './values/field-types.ts';

const DEFINITIONS = {
  ...DKRON_FIELDS,
  ...RUN_FIELDS,
  ...START_FIELDS,
  ...QUEUE_FIELDS,
  ...WORKFLOW_FIELDS,
  ...EVENT_FIELDS,
  defaults: DEFAULTS_FIELD,
  description: DESCRIPTION_FIELD,
} as const;

type Fields = typeof DEFINITIONS;
type OrderedKey = (typeof FIELD_ORDER)[number];
type UnorderedKey = Exclude<keyof Fields, OrderedKey>;

// The compiler's error for a missing property shows this instruction.
FIELD_ORDER satisfies Record<`append ${UnorderedKey} to src/jobs/fields/field-order.ts`, never>;

export const JOB_FIELDS = Object.fromEntries(FIELD_ORDER.map((key) => [key, DEFINITIONS[key]])) as unknown as Fields;

/** A shorthand that is expanded to `executor` and `executor_config`, and not stored itself. */
const COMMAND = field({
  json: 'command',
  kind: text,
  standard: '',
  standardText: 'none',
  meaning: 'shorthand for `executor` and `executor_config`: a command to run with `/bin/sh -c`',
});

const { name, schedule, ...others } = JOB_FIELDS;
export const DOCUMENT_FIELDS = [
  name,
  schedule,
  COMMAND,
  ...Object.values(others),
] as readonly unknown[] as readonly Field<unknown>[];

type ValueOf<Entry> = Entry extends Field<infer Value, infer Default> ? Value | Default : never;

/** A normalised job definition: defaults filled in, strings validated, times converted to numbers. */
export type Job = { readonly [Key in keyof Fields]: ValueOf<Fields[Key]> };

type Written<Entry> =
  Entry extends Field<infer _Value, infer Default, infer Name, infer Json>
    ? { readonly [Key in Name]: null extends Default ? Json | null : Json }
    : never;
type All<Union> = (Union extends unknown ? (one: Union) => void : never) extends (all: infer Each) => void
  ? Each
  : never;

type KeysAfter<Last, Keys> = Keys extends readonly [infer First, ...infer Rest]
  ? First extends Last
    ? Rest[number]
    : KeysAfter<Last, Rest>
  : never;

/** Appended fields are optional, so that a new field does not stop an application's documents from compiling. */
type OptionalKey = KeysAfter<'gatherPayloads', typeof FIELD_ORDER>;

export type JobDocument = All<Written<Fields[Exclude<keyof Fields, OptionalKey>]>> &
  Partial<All<Written<Fields[OptionalKey]>>>;

export const JOB_DEFAULTS = Object.fromEntries(
  Object.entries(JOB_FIELDS).map(([key, { standard }]) => [key, standard]),
) as unknown as Job;

/** New fields are always appended, so the last field of a release identifies all its fields. */
export function fieldsUpTo(last: OrderedKey): ReadonlySet<string> {
  return new Set(FIELD_ORDER.slice(0, FIELD_ORDER.indexOf(last) + 1));
}

export const FIRST_RELEASE_FIELDS = fieldsUpTo('keepRuns');
