/** The flags of `carillon job put`, generated from the table of job fields. */
import { type Command, Option } from 'commander';
import { CodedError } from '../../../base/errors.ts';
import { isJson } from '../../../base/text/decode.ts';
import { withNearestName } from '../../../base/text/nearest-name.ts';
import type { Json } from '../../../jobs/job.ts';
import { DOCUMENT_FIELDS } from '../../../jobs/job-fields.ts';
import { admits, type FieldType } from '../../../jobs/values/field-types.ts';
import { deprecatedFlag } from '../../deprecated-names.ts';
import { pairs } from '../common/name-values.ts';
import { collect, wholeNumber } from '../common/session.ts';

/** Keyed by commander's attribute names: `startWithin` for `--start-within`. */
export type JobFlags = Readonly<Record<string, unknown>>;

const OPTIONS = DOCUMENT_FIELDS.flatMap(({ json, kind, meaning, option, isHidden }) => {
  const name = option === undefined ? json.replaceAll('_', '-') : option;
  return name === null ? [] : [{ json, kind, meaning, name, isHidden }];
});

/** `only` lists the fields to add flags for; default: all. */
export function addJobOptions(command: Command, only?: readonly string[]): void {
  for (const { json, kind, meaning, name, isHidden } of OPTIONS) {
    if (only?.includes(json) === false) continue;
    const { placeholder } = kind;
    const isLong = placeholder.length > PLACEHOLDER_MAX;
    const words = `--${name} ${isLong ? '<word>' : placeholder}`.trim();
    const help = `${isLong ? `${placeholder.slice(1, -1).replaceAll('|', ', ')}: ` : ''}${plainText(meaning)}`;
    if (isHidden) command.addOption(new Option(words).hideHelp());
    else if (admits(kind, 'object')) command.option(words, `${help} (repeatable; <name>- removes an entry)`, collect);
    else if (admits(kind, 'array')) command.option(words, help, joined);
    else command.option(words, help);
  }
  if (only?.includes('metadata') !== false)
    command.addOption(deprecatedFlag('job update').argParser(collect).conflicts('metadata'));
  if (only?.includes('executor_config') === false) return;
  for (const name of EXECUTOR_OPTIONS) command.addOption(new Option(`--${name} <value>`).hideHelp());
}

/** Longer placeholders move into the description, because the longest flag sets the column width. */
const PLACEHOLDER_MAX = 30;

/** List flags such as `--after` accumulate when repeated. */
function joined(text: string, earlier: string | undefined): string {
  return earlier === undefined ? text : `${earlier}, ${text}`;
}

function keyOf(option: string): string {
  return new Option(`--${option}`).attributeName();
}

/** Converts Markdown to help text: drops backticks and link targets, and shows objects as `name=value`. */
function plainText(meaning: string): string {
  return meaning
    .replaceAll('`', '')
    .replace(/\[([^\]]+)\]\([^)]+\)/g, '$1')
    .replace(/\{"(.+)": (.+)\}/, '$1=$2');
}

/** Shell executor options that users try as flags. Registered only so that the error can show the right syntax. */
const EXECUTOR_OPTIONS = ['cwd', 'su'];

export function fieldsOf(flags: JobFlags): Record<string, unknown> {
  for (const name of EXECUTOR_OPTIONS) {
    if (flags[name] === undefined) continue;
    const meant = `--executor-config '${name}=${flags[name]}'`;
    throw new CodedError('invalid', `--${name} is an option of the executor: write ${meant}`);
  }
  const fields: Record<string, unknown> = {};
  for (const { json, kind, name } of OPTIONS) {
    const given = flags[keyOf(name)] ?? (json === 'metadata' ? flags['label'] : undefined);
    if (given === undefined) continue;
    // Node replaces invalid UTF-8 in arguments with U+FFFD.
    if (JSON.stringify(given).includes('\ufffd')) {
      const remedy = 'use a UTF-8 terminal, or read the job from a file';
      throw new CodedError('invalid', `--${name} ${JSON.stringify(given)}: its text is not UTF-8; ${remedy}`);
    }
    fields[json] = fieldValue(`--${name}`, kind, given);
  }
  return fields;
}

/** The flags that set these fields, as in `--timeout VALUE`, for hints. */
export function flagsFor(fields: readonly string[]): string {
  return OPTIONS.filter(({ json }) => fields.includes(json))
    .map(({ name, kind }) => (admits(kind, 'boolean') ? `--${name}` : `--${name} VALUE`))
    .join(' ');
}

/** Returns the field for `--reset`, which takes its name or that of its flag. */
export function fieldNamed(word: string): string {
  const option = OPTIONS.find(({ json, name }) => word === json || word === name);
  if (option !== undefined) return option.json;
  const names = OPTIONS.map(({ name }) => name);
  throw new CodedError('invalid', `--reset: a job has no field ${withNearestName(word, names)}`);
}

/** The value that marks a map entry for removal, as in `--tag zone-`. It cannot occur in JSON. */
export const REMOVED = undefined;

export function removedAsNull(_key: string, value: unknown): unknown {
  return value === REMOVED ? null : value;
}

const NOTIFY_SYNTAX =
  "--notify takes no URL: define it as a receiver in the servers' --notifications-file, and run: carillon job update NAME --notify to=RECEIVER";

/** Parses `name=value` pairs. For `--processors`, a value is JSON (`files={"log_dir": "/logs"}`) or empty (`log=`). */
function valuesOf(flag: string, set: readonly string[]): Readonly<Record<string, Json>> {
  if (flag === '--notify' && set.some((text) => /^https?:/.test(text))) throw new CodedError('invalid', NOTIFY_SYNTAX);
  const values = pairs(flag, set);
  if (flag !== '--processors') return values;
  const read = ([name, value]: readonly [string, Json]) => {
    const text = String(value) || '{}';
    if (isJson(text)) return [name, JSON.parse(text) as Json] as const;
    throw new CodedError('invalid', `${flag} ${name}=${text}: write options as JSON, such as '${name}={"a": "b"}'`);
  };
  return Object.fromEntries(Object.entries(values).map(read));
}

function fieldValue(flag: string, kind: Pick<FieldType<unknown>, 'shape'>, given: unknown): unknown {
  if (admits(kind, 'object')) {
    const [gone, set] = [true, false].map((isGone) =>
      (given as readonly string[]).filter((text) => /^[^=]+-$/.test(text) === isGone),
    ) as [string[], string[]];
    return { ...Object.fromEntries(gone.map((text) => [text.slice(0, -1), REMOVED])), ...valuesOf(flag, set) };
  }
  // If the flag also accepts keywords, the server validates them.
  const isNumber = admits(kind, 'integer') && (!admits(kind, 'string') || /^[0-9]+$/.test(String(given)));
  return isNumber ? wholeNumber(flag, String(given)) : given;
}
