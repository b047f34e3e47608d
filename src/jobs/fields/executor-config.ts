/** Parses the job fields `executor` and `executor_config`. */
import { anything, type Schema, type Shape } from '../../base/json/shape.ts';
import type { ExecutorKind } from '../executor-kinds/executor-kind.ts';
import { EXECUTORS, kindOf } from '../executor-kinds/executor-kinds.ts';
import { type FieldType, type Json, mapOf, text } from '../values/field-types.ts';
import { variablesText } from '../values/variables.ts';

/** Built-in executor names are trimmed and lower-cased. Names of custom executors are file names and stay as given. */
export const executorName: FieldType<string, string> = {
  ...text,
  read(value, field, faults) {
    const name = text.read(value, field, faults);
    const word = name?.trim().toLowerCase() ?? '';
    return kindOf(word) === undefined ? name : word;
  },
};

const OPTIONS = { type: 'object', allowed: 'an object whose values are strings' };

const OPTIONS_SHAPE: Shape<Readonly<Record<string, Json>>> = {
  schema: { type: 'object', properties: describeOptions(), additionalProperties: {} },
};

export const executorConfig = {
  ...mapOf<Json, unknown>({ read: optionOf, write: (value) => value, shape: anything() }, OPTIONS),
  shape: OPTIONS_SHAPE,
};

/** Dkron clients can only read string options, so `true` is stored as "true" and null as "". */
function optionOf(value: Json, path: string): Json {
  // `input` accepts any JSON value unchanged.
  if (typeof value === 'string' || path === 'executor_config.input') return value;
  if (value === null) return '';
  if (path === 'executor_config.env') return variablesText(value);
  if (path === 'executor_config.expectCode' && Array.isArray(value)) return value.join();
  return typeof value !== 'object' || WRITTEN_AS_JSON.has(path) ? JSON.stringify(value) : value;
}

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
