/**
 * The job field `inputs`: typed parameters with a default and allowed values, which a manual run can override. A
 * command receives them as environment variables, a function as fields of its input.
 */
import type { ValidationError } from '../../base/errors.ts';
import { membersOf } from '../../base/json/json-parts.ts';
import * as shapes from '../../base/json/shape.ts';
import { type FieldType, isJsonMap, type Json, type JsonMap, mapOf } from './field-types.ts';
import { inputText, WRITTEN_INPUT, withInput } from './raw-input.ts';
import { VARIABLE_NAME, VARIABLE_NAME_SYNTAX } from './variables.ts';

type Value = string | number | boolean;
export type InputValues = Readonly<Record<string, Value>>;
const TYPES = ['text', 'number', 'boolean'] as const;

export interface Input {
  readonly type: (typeof TYPES)[number];
  /** If absent, every run must supply a value. */
  readonly default?: Value;
  /** If absent, any value of the type is allowed. */
  readonly allowed?: readonly Value[];
}
export type Inputs = Readonly<Record<string, Input>>;

const ALLOWED = 'a default, several values such as "Rome|Paris", or {"type": …, "default": …, "allowed": […]}';

const input: Pick<FieldType<Input, Input>, 'read' | 'write' | 'shape'> = {
  shape: shapes.object({
    type: shapes.word(TYPES),
    default: shapes.optional(shapes.anything()),
    allowed: shapes.optional(shapes.listOf(shapes.anything())),
  }) as shapes.Shape<Input>,
  read(given, field, errors) {
    const name = field.slice(field.indexOf('.') + 1);
    const fail = (value: Json, allowed: string, message: string, part = ''): undefined => {
      errors.push({ field: `${field}${part}`, value, allowed, message });
      return undefined;
    };
    if (!VARIABLE_NAME.test(name)) return fail(name, VARIABLE_NAME_SYNTAX, 'is not a valid input name');
    const { type: ownType, default: defaultValue, allowed, ...others } = expandShorthand(given);
    const [unknown] = Object.keys(others);
    if (unknown !== undefined) return fail(given, ALLOWED, 'is not allowed');
    const list = allowed === undefined || Array.isArray(allowed) ? (allowed as readonly Json[] | undefined) : null;
    if (list === null || list?.length === 0)
      return fail(allowed ?? null, 'a list of values', 'is not a list', '.allowed');
    const type = TYPES.find((one) => one === (ownType ?? typeOf(defaultValue ?? list?.[0] ?? '')));
    if (type === undefined) return fail(ownType ?? given, TYPES.join(', '), 'is not an input type', '.type');
    const values = list?.map((one) => coerceValue(type, one));
    if (values?.includes(undefined))
      return fail(list as Json, `a list of values of the type ${type}`, 'is not allowed', '.allowed');
    const own: Input = { type, ...(values === undefined ? {} : { allowed: values as readonly Value[] }) };
    if (defaultValue === undefined || defaultValue === null) return own;
    const value = coerceValue(type, defaultValue);
    if (value === undefined || !isAllowed(own, value))
      return fail(defaultValue, allowedText(own), 'is not allowed', '.default');
    return { ...own, default: value };
  },
  write: (value) => value as unknown as Json,
};

/** Expands shorthands: `Rome` is a default, `Rome|Paris` lists allowed values (default first), '' has no default. */
function expandShorthand(given: Json): JsonMap {
  if (isJsonMap(given)) return given;
  if (typeof given !== 'string') return { default: given };
  if (given === '') return {};
  const values = given.split('|');
  return values.length === 1 ? { default: given } : { default: values[0] as string, allowed: values };
}

export const inputs = mapOf(input, { type: 'object of inputs', allowed: 'an object with an entry for each input' });

function typeOf(value: Json): string {
  return typeof value === 'string' ? 'text' : typeof value;
}

/** Converts a value to the type, or returns undefined. The command line sends all values as strings. */
function coerceValue(type: Input['type'], value: Json): Value | undefined {
  if (type === 'text')
    return typeof value === 'string'
      ? value.includes('\0')
        ? undefined
        : value
      : typeof value === 'number'
        ? String(value)
        : undefined;
  const read = typeof value === 'string' ? READ[type](value.trim()) : value;
  return typeof read === type && (type === 'boolean' || Number.isFinite(read)) ? (read as Value) : undefined;
}

const READ = {
  number: (text: string) => (text === '' ? undefined : Number(text)),
  boolean: (text: string) => (/^(true|yes)$/i.test(text) ? true : /^(false|no)$/i.test(text) ? false : undefined),
};

function isAllowed({ allowed }: Input, value: Value): boolean {
  return allowed === undefined || allowed.includes(value);
}

function allowedText({ type, allowed }: Input): string {
  if (allowed !== undefined) return allowed.join(', ');
  return { text: 'a text', number: 'a number', boolean: 'true or false' }[type];
}

/** Validates the input values of one run. A missing input without a default is an error. */
export function readInputs(
  known: Inputs | null,
  given: Json,
  errors: ValidationError[],
): Readonly<Record<string, Value>> {
  const all = known ?? {};
  const names = Object.keys(all).join(', ') || 'none: the job has no inputs';
  if (!isJsonMap(given)) {
    errors.push({
      field: 'inputs',
      value: given,
      allowed: names,
      message: 'is not an object with a value for each input',
    });
    return {};
  }
  const values = Object.entries(given).flatMap(([name, sent]) => {
    const own = Object.hasOwn(all, name) ? all[name] : undefined;
    const value = own && coerceValue(own.type, sent);
    if (own !== undefined && value !== undefined && isAllowed(own, value)) return [[name, value] as const];
    const allowed = own === undefined ? names : allowedText(own);
    errors.push({
      field: `inputs.${name}`,
      value: sent,
      allowed,
      message: own === undefined ? 'is not an input of the job' : 'is not allowed',
    });
    return [];
  });
  for (const name of requiredInputs(known))
    if (!Object.hasOwn(given, name))
      errors.push({
        field: `inputs.${name}`,
        value: null,
        allowed: allowedText(all[name] as Input),
        message: 'is missing',
      });
  return Object.fromEntries(values);
}

export function requiredInputs(known: Inputs | null): readonly string[] {
  return Object.entries(known ?? {}).flatMap(([name, own]) => (own.default === undefined ? [name] : []));
}

export function defaultInputs(known: Inputs | null): Readonly<Record<string, Value>> {
  const pairs = Object.entries(known ?? {}).map(([name, own]) => [name, own.default] as const);
  return Object.fromEntries(pairs.filter((pair): pair is [string, Value] => pair[1] !== undefined));
}

export function asVariables(values: Readonly<Record<string, Value>>): Readonly<Record<string, string>> {
  return Object.fromEntries(Object.entries(values).map(([name, value]) => [name, String(value)]));
}

/** Without leading zeros, which a shell would read as octal. */
const DECIMAL = /^-?(?:0|[1-9]\d*)(?:\.\d+)?$/;

/**
 * Converts the `values` that `readInputs` found in `given` to variables. A number keeps the digits it was given with,
 * unless it selects one of the allowed values.
 */
export function asWrittenVariables(
  known: Inputs | null,
  given: Json,
  values: InputValues,
): Readonly<Record<string, string>> {
  const textOf = (name: string, value: Value): string => {
    const sent = isJsonMap(given) ? given[name] : undefined;
    const isKept = typeof value === 'number' && typeof sent === 'string' && known?.[name]?.allowed === undefined;
    return isKept && DECIMAL.test(sent) ? sent : String(value);
  };
  return Object.fromEntries(Object.entries(values).map(([name, value]) => [name, textOf(name, value)]));
}

interface Fields {
  /** Defaults for fields that `input` does not set. */
  readonly before?: Readonly<Record<string, Value>>;
  /** Values that override the fields of `input`. */
  readonly after?: Readonly<Record<string, Value>>;
}

/** Merges fields into a function's `input` option. An `input` that is not an object is left unchanged. */
export function withInputFields(config: JsonMap, { before = {}, after = {} }: Fields): JsonMap {
  const { input: own = '', [WRITTEN_INPUT]: written, ...others } = config;
  if (own !== '' && !isJsonMap(own)) return config;
  const texts = (values: object) =>
    Object.entries(values).map(([name, value]) => [name, JSON.stringify(value)] as const);
  const members = new Map([
    ...texts(before),
    ...membersOf(own === '' ? '{}' : inputText(own, written)),
    ...texts(after),
  ]);
  const text = `{${[...members].map(([name, value]) => `${JSON.stringify(name)}:${value}`).join()}}`;
  return withInput(others, JSON.parse(text) as Json, text);
}

/** Returns the `input` option for one run of a function: the one in `config`, with the run's inputs merged in. */
export function withRunInputs(config: JsonMap, values: InputValues): JsonMap {
  const { input, [WRITTEN_INPUT]: written = '' } = config;
  return {
    [WRITTEN_INPUT]: '',
    ...withInputFields({ input: input ?? '', [WRITTEN_INPUT]: written }, { after: values }),
  };
}
