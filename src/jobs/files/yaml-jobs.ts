/**
 * Reads and writes YAML 1.2 job files. `no` and `on` are strings, and numbers keep their exact digits. The library is
 * large, so import this module on first use.
 */
import { LineCounter, parseAllDocuments, type ScalarTag, stringify, visit } from 'yaml';
import { CodedError, messageOf } from '../../base/errors.ts';
import { DOCUMENT_FIELDS } from '../job-fields.ts';
import { adviceFor, findMistakes } from './yaml-mistakes.ts';

export interface YamlValue {
  readonly value: unknown;
  /** The value as JSON. */
  readonly text: string;
  /** Zero-based index of the YAML document. */
  readonly document: number;
  /** Warnings, with line numbers, about values that may have been cut short. */
  readonly warnings: readonly string[];
}

/** Skips empty documents. On a syntax error, throws an `invalid` error with `what` and the line number. */
export function parseYamlTexts(written: string, what: string): readonly YamlValue[] {
  // The library does not accept a lone carriage return as a line ending.
  const text = written.replaceAll(/\r\n?/g, '\n');
  const lines = new LineCounter();
  const refuse = (offset: number, message: string, cause: unknown): never => {
    const { line } = lines.linePos(offset);
    const advice = message.startsWith('Excessive') ? undefined : adviceFor(text.split('\n')[line - 1] ?? '');
    const reason = advice ?? message.replace(/\s+/g, ' ');
    throw new CodedError('invalid', `${what} is not YAML: line ${line}: ${reason}`, { cause });
  };
  const documents = [...parseAllDocuments(text, { lineCounter: lines, merge: true, prettyErrors: false })];
  return documents.flatMap((document, place) => {
    // Treat warnings as errors: an unknown tag is only a warning, but would drop its value.
    const [fault] = [...document.errors, ...document.warnings].sort((left, right) => left.pos[0] - right.pos[0]);
    if (fault !== undefined) return refuse(fault.pos[0], fault.message, fault);
    const slips = findMistakes(document, text).map((slip) => ({
      ...slip,
      at: `line ${lines.linePos(slip.offset).line}`,
    }));
    const sure = slips.find(({ isDefinite }) => isDefinite);
    if (sure !== undefined) throw new CodedError('invalid', `${what}: ${sure.at}: ${sure.message}`);
    const warnings = slips.map(({ at, message }) => `${what}: ${at}: ${message}`);
    const aliases = new Map<string, number>();
    visit(document, {
      Alias: (_key, { source, range }) => void (aliases.has(source) || aliases.set(source, range?.[0] ?? 0)),
      Scalar: (key, node) => {
        const { value, source } = node;
        if (key !== 'key' && (typeof value === 'number' || typeof value === 'boolean'))
          node.value = new SourceScalar(value, source ?? String(value));
      },
    });
    let value: unknown;
    try {
      value = document.toJS({ maxAliasCount: ALIASES_MAX });
    } catch (cause) {
      const message = messageOf(cause);
      const alias = [...aliases].find(([name]) => message.endsWith(`: ${name}`)) ?? [...aliases][0];
      return refuse(alias?.[1] ?? 0, message, cause);
    }
    if (value === null || value === undefined) return [];
    const json = Array.isArray(value) ? `[${value.map(jobOf).join()}]` : jobOf(value);
    return [{ value: JSON.parse(json), text: json, document: place, warnings }];
  });
}

/** `rawTextOf` returns the JSON text of a value that must be written verbatim, and undefined for any other. */
export function writeYamlJob(document: unknown, rawTextOf: (value: unknown) => string | undefined): string {
  const rawJson: ScalarTag = {
    tag: '!json',
    default: true,
    identify: (value) => rawTextOf(value) !== undefined,
    resolve: (text) => text,
    stringify: ({ value }) => rawTextOf(value) ?? '',
  };
  // YAML 1.1 parsers read an unquoted `no` as false.
  return stringify(document, { compat: 'yaml-1.1', lineWidth: 0, customTags: [rawJson] });
}

/** YAML keeps the digits of a function's input, but not duplicate keys or the order of numeric ones. */
export function isExactInYaml(input: string): boolean {
  try {
    return parseYamlTexts(`input: ${input}`, 'input')[0]?.text === `{"input":${input}}`;
  } catch {
    return false;
  }
}

class SourceScalar {
  readonly value: number | boolean;
  readonly source: string;

  constructor(value: number | boolean, source: string) {
    this.value = value;
    this.source = source;
  }
}

/** Bounds the exponential expansion of nested aliases. */
const ALIASES_MAX = 100_000;

/** Converts a job to JSON text. In string fields, a scalar such as `1.10` keeps its source text. */
function jobOf(value: unknown): string {
  return isMap(value) ? objectOf(value, (own, name) => fieldOf(name.toLowerCase(), own)) : jsonOf(value);
}

function fieldOf(name: string, value: unknown): string {
  if (name !== 'executor_config' || !isMap(value)) return jsonOf(value, STRING_FIELDS.has(name));
  return objectOf(value, (own, option) => jsonOf(own, false, option === 'input'));
}

const STRING_FIELDS: ReadonlySet<string> = new Set(
  DOCUMENT_FIELDS.filter(({ kind }) => kind.type === 'string' || kind.type === 'object of strings').map(
    ({ json }) => json,
  ),
);

const JSON_NUMBER = /^-?(?:0|[1-9][0-9]*)(?:\.[0-9]+)?(?:[eE][+-]?[0-9]+)?$/;

function jsonOf(value: unknown, isText = false, isInput = false): string {
  if (value instanceof SourceScalar) {
    if (isText) return JSON.stringify(value.source);
    if (typeof value.value === 'boolean') return String(value.value);
    if (JSON_NUMBER.test(value.source)) return value.source;
    // Keep the source text, or the mode 0644 would become 644. Only a function's input accepts all YAML number formats.
    return JSON.stringify(isInput ? value.value : value.source);
  }
  if (Array.isArray(value)) return `[${value.map((item) => jsonOf(item, isText, isInput)).join()}]`;
  return isMap(value) ? objectOf(value, (own) => jsonOf(own, isText, isInput)) : JSON.stringify(value);
}

function objectOf(map: object, write: (value: unknown, name: string) => string): string {
  const members = Object.entries(map).map(([name, own]) => `${JSON.stringify(name)}:${write(own, name)}`);
  return `{${members.join()}}`;
}

function isMap(value: unknown): value is Readonly<Record<string, unknown>> {
  return value !== null && typeof value === 'object' && !Array.isArray(value) && !(value instanceof SourceScalar);
}
