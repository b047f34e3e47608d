/**
 * Parses the manifest of a custom executor, which is a program installed on the nodes. The manifest declares how to
 * start it and which options it takes. Every custom executor also has `timeout`, `mem_limit` and `payload`.
 */
import type { ValidationError } from '../../base/errors.ts';
import { tryParseJson } from '../../base/json/try-parse.ts';
import { withNearestName } from '../../base/text/nearest-name.ts';
import {
  choice,
  duration,
  type Option,
  type OptionValues,
  parsed,
  requiredOption,
  size,
  text,
} from '../options/option.ts';
import { BOOLEAN_SYNTAX, parseGoBool, parseTimeLimit } from '../options/option-reader.ts';
import { splitWords } from '../options/split-words.ts';
import { isJsonMap, type Json, type JsonMap } from '../values/field-types.ts';
import type { ExecutorKind } from './executor-kind.ts';

export interface ProgramManifest {
  readonly words: readonly [string, ...string[]];
  /** `user`, `user:group`, or '' for the node's own user. */
  readonly user: string;
  readonly kind: ExecutorKind;
}

export type ManifestRead =
  | { readonly type: 'manifest'; readonly manifest: ProgramManifest }
  | { readonly type: 'faults'; readonly faults: readonly ValidationError[] };

const COMMON = {
  timeout: duration({ meaning: 'how long an attempt may take' }),
  mem_limit: size({ meaning: 'how much memory all its processes may use together' }),
  payload: text({ meaning: 'the payload of a run' }),
};

export type ProgramValues = OptionValues<typeof COMMON> & Readonly<Record<string, unknown>>;

const FIELDS = ['command', 'meaning', 'user', 'options'];

/** `name` is the executor name that jobs use. */
export function readManifest(name: string, document: Json): ManifestRead {
  const errors: ValidationError[] = [];
  const fail: Fail = (field, value, allowed, message) => void errors.push({ field, value, allowed, message });
  const fields = isJsonMap(document) ? document : {};
  if (!isJsonMap(document)) fail('', document, `an object with the fields ${FIELDS.join(', ')}`, 'is not an object');
  else checkFields(document, '', FIELDS, fail);
  const { command = null, meaning = '', user = '', options: declared = {} } = fields;
  const words = readWords(command);
  if (words === undefined)
    fail('command', command, 'a program and its arguments, as a list or a line', 'is missing or invalid');
  if (typeof meaning !== 'string') fail('meaning', meaning, 'a text', 'is not a string');
  if (typeof user !== 'string') fail('user', user, 'user, or user:group', 'is not a string');
  if (!isJsonMap(declared)) fail('options', declared, 'an object with a field for each option', 'is not an object');
  const own = Object.entries(isJsonMap(declared) ? declared : {}).map(([option, described]) => {
    if (Object.hasOwn(COMMON, option)) fail(`options.${option}`, described, 'another name', 'is a built-in option');
    return [option, readProgramOption(`options.${option}`, described, fail)] as const;
  });
  if (errors.length > 0 || words === undefined) return { type: 'faults', faults: errors };
  const kind: ExecutorKind = {
    label: name,
    meaning: meaning as string,
    task: own[0]?.[0] ?? 'payload',
    payload: { option: 'payload' },
    hasMemoryLimit: true,
    options: { ...Object.fromEntries(own), ...COMMON },
  };
  return { type: 'manifest', manifest: { words, user: user as string, kind } };
}

function readWords(command: Json): ProgramManifest['words'] | undefined {
  const words = typeof command === 'string' ? splitWords(command)?.words : command;
  const isGood = Array.isArray(words) && words.every((word) => typeof word === 'string' && !word.includes('\0'));
  const [program = '', ...rest] = isGood ? (words as readonly string[]) : [];
  return program === '' ? undefined : [program, ...rest];
}

type Fail = (field: string, value: ValidationError['value'], allowed: string, message: string) => void;

interface Type {
  readonly parse: (text: string) => Json | undefined;
  readonly allowed: string;
}

const PROGRAM_TYPES: Readonly<Record<string, Type>> = {
  string: { parse: (text) => text, allowed: 'a text' },
  number: { parse: parseNumber, allowed: 'a number' },
  boolean: { parse: parseGoBool, allowed: BOOLEAN_SYNTAX },
  duration: { parse: parseSeconds, allowed: 'a duration such as 90s or 1h30m' },
  json: { parse: tryParseJson<Json>, allowed: 'JSON' },
};

const OPTION_FIELDS = ['type', 'values', 'meaning', 'required', 'default'];

/** `field` is the option's path in the manifest. The result is discarded if there is a validation error. */
function readProgramOption(field: string, document: Json, fail: Fail): Option {
  if (!isJsonMap(document))
    fail(field, document, `an object with some of the fields ${OPTION_FIELDS.join(', ')}`, 'is not an object');
  const fields = isJsonMap(document) ? document : {};
  checkFields(fields, `${field}.`, OPTION_FIELDS, fail);
  const { type: typeName = 'string', values, meaning = '', required = false, default: defaultValue } = fields;
  if (typeof meaning !== 'string') fail(`${field}.meaning`, meaning, 'a text', 'is not a string');
  if (typeof required !== 'boolean') fail(`${field}.required`, required, 'true or false', 'is not a boolean');
  const word = textOf(typeName);
  const type = Object.hasOwn(PROGRAM_TYPES, word) ? PROGRAM_TYPES[word] : undefined;
  if (type === undefined) fail(`${field}.type`, typeName, Object.keys(PROGRAM_TYPES).join(', '), 'is not a known type');
  const isList = Array.isArray(values) && values.length > 0 && values.every((value) => typeof value === 'string');
  if (values !== undefined && !isList) fail(`${field}.values`, values, 'a list of strings', 'is not a list of strings');
  const words = {
    meaning: textOf(meaning),
    ...(defaultValue === undefined ? {} : { standard: `\`${textOf(defaultValue)}\`` }),
  };
  const { parse, allowed } = type ?? (PROGRAM_TYPES['string'] as Type);
  const known = isList ? (values as readonly string[]) : null;
  const otherwise = defaultValue === undefined ? null : parse(textOf(defaultValue));
  if (
    otherwise === undefined ||
    (known !== null && defaultValue !== undefined && !known.includes(textOf(defaultValue)))
  )
    fail(`${field}.default`, defaultValue, known?.join(', ') ?? allowed, 'is not a valid value for this option');
  const option = known === null ? typed() : chosen(known);
  return required === true ? requiredOption<unknown>(option) : option;

  /** Converts the chosen value to the option's type, since the manifest lists strings. */
  function chosen(texts: readonly string[]): Option {
    const one = choice<string>(words, texts, defaultValue === undefined ? '' : textOf(defaultValue));
    return { ...one, read: (reader, name) => parse(one.read(reader, name)) ?? null };
  }

  function typed(): Option {
    const one = parsed<Json, Json>(words, { type: word, parse, allowed, otherwise: otherwise ?? null });
    // Do not trim strings: leading and trailing whitespace may be significant.
    return typeName === 'string' ? { ...one, read: (reader, name) => reader.text(name) || otherwise } : one;
  }
}

function checkFields(given: JsonMap, before: string, known: readonly string[], fail: Fail): void {
  for (const field of Object.keys(given)) {
    if (known.includes(field)) continue;
    fail(`${before}${field}`, given[field], known.join(', '), `there is no field ${withNearestName(field, known)}`);
  }
}

function textOf(value: Json): string {
  return typeof value === 'string' ? value : JSON.stringify(value);
}

function parseNumber(text: string): number | undefined {
  return text !== '' && Number.isFinite(Number(text)) ? Number(text) : undefined;
}

/** Custom executors receive durations in seconds. */
function parseSeconds(text: string): number | undefined {
  const durationMs = parseTimeLimit(text);
  return durationMs === undefined ? undefined : (durationMs ?? 0) / 1_000;
}
