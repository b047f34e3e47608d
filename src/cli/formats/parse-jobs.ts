/** Parses jobs from JSON or YAML. The format is detected from the content, because file extensions are unreliable. */

import type { Node } from 'yaml';
import { withRawTexts } from '../../api/raw-options.ts';
import type { CodedError } from '../../base/errors.ts';
import { endsOfValues, type ParsedText, parseJsonTexts } from '../../base/text/decode.ts';
import { InputMeter, requireJobCount } from '../commands/common/input-limits.ts';

export interface JobText {
  /** A job, or a list of jobs. */
  readonly value: unknown;
  readonly place: Omit<JobPosition, 'item'>;
  readonly warnings?: readonly string[];
}

interface TextSource {
  readonly file: string;
  /** Prefix for error messages. */
  readonly what: string;
}

/** Parses a job file. On a syntax error, throws an `invalid` error that includes the line number. */
export async function parseJobTexts(text: string, { file, what }: TextSource): Promise<readonly JobText[]> {
  const isNamedYaml = /\.ya?ml$/i.test(file);
  if (JSON_START.test(text)) {
    try {
      return parseJson(text, what);
    } catch (error) {
      // It may be flow-style YAML.
      if (!isNamedYaml || (error as CodedError).code === 'too-large') throw error;
    }
  } else if (!isNamedYaml && text.trim() === '') return parseJson(text, what);
  new InputMeter('yaml').require(Buffer.from(text), what);
  const { parseYamlTexts } = await import('../../jobs/files/yaml-jobs.ts');
  const parts = parseYamlTexts(text, what);
  requireJobCount(countItems(parts), what);
  return parts.map((part) => ({
    value: withRawTexts(part, true),
    place: { text, linesBefore: 0, document: part.document },
    warnings: part.warnings,
  }));
}

/** Also matches after leading `//` or `/*` comments, so that the JSON parser gets to report them as errors. */
const JSON_START = /^\s*(?:\/[/*].*\s+)*[{[]/;

/** Like `parseJsonTexts`, but refuses too many jobs. */
export function parseJsonJobs(text: string, what: string): readonly ParsedText[] {
  requireJobCount(endsOfValues(text).length, what);
  const parts = parseJsonTexts(text, what);
  requireJobCount(countItems(parts), what);
  return parts;
}

function countItems(parts: readonly { readonly value: unknown }[]): number {
  return parts.reduce((sum, { value }) => sum + (Array.isArray(value) ? value.length : 1), 0);
}

function parseJson(text: string, what: string): readonly JobText[] {
  let offset = 0;
  let linesBefore = 0;
  return parseJsonJobs(text, what).map((part) => {
    const begin = text.indexOf(part.text, offset);
    linesBefore += text.slice(offset, begin).split('\n').length - 1;
    const place = { text: part.text, linesBefore, document: 0 };
    linesBefore += part.text.split('\n').length - 1;
    offset = begin + part.text.length;
    return { value: withRawTexts(part, true), place };
  });
}

export interface JobPosition {
  readonly text: string;
  /** Number of lines in the file before `text`. */
  readonly linesBefore: number;
  /** Zero-based index of the YAML document. */
  readonly document: number;
  /** Index in the list; undefined if the document is a single job. */
  readonly item: number | undefined;
}

export interface FilePosition {
  readonly file: string;
  readonly place: JobPosition;
}

/** Returns a location such as `jobs/db.yaml:12`, or `all.json, item 7` in a very large file. */
export async function locationOf({ file, place }: FilePosition, field?: string): Promise<string> {
  const name = file === '-' ? 'standard input' : file;
  const line = await lineNumberOf(place, field);
  if (line !== undefined) return `${name}:${line}`;
  return place.item === undefined ? name : `${name}, item ${place.item + 1}`;
}

/**
 * Finds the line number of a job or field for error messages, by parsing its file again. `field` is a path such as
 * `tags.role`. For a missing field, returns the line of its closest ancestor. Undefined if the text is JSON that
 * is too large for the YAML parser.
 */
export async function lineNumberOf(
  { text, linesBefore, document, item }: JobPosition,
  field = '',
): Promise<number | undefined> {
  const source = await parsed(text);
  if (source === undefined) return undefined;
  const { isMap, isSeq, isScalar } = await import('yaml');
  const { roots, lines } = source;
  const root = roots[document];
  let node: unknown = item === undefined ? root : isSeq(root) ? root.items[item] : undefined;
  let offset = (node as Node | undefined)?.range?.[0] ?? 0;
  for (let rest = field; rest !== '' && isMap(node);) {
    const nameOf = (key: unknown) => String(isScalar(key) ? key.value : key).toLowerCase();
    const pair = node.items.find(({ key }) => {
      const [name, wanted] = [nameOf(key), rest.toLowerCase()];
      return wanted.startsWith(name) && /^(?:[.[]|$)/.test(wanted.slice(name.length));
    });
    // The file may use the top-level `command` shorthand for an executor option.
    if (pair === undefined && rest.startsWith('executor_config.')) {
      rest = rest.slice('executor_config.'.length);
      continue;
    }
    if (pair === undefined) break;
    offset = (pair.key as Node).range?.[0] ?? offset;
    rest = rest.slice(nameOf(pair.key).length + 1);
    node = pair.value;
    if (isSeq(node) && /^\d+$/.test(rest))
      offset = (node.items[Number(rest)] as Node | undefined)?.range?.[0] ?? offset;
  }
  return linesBefore + lines.linePos(offset).line;
}

/** The last parsed file. One cache entry is enough, because errors are reported file by file. */
let last: { readonly text: string; readonly parsed: ReturnType<typeof parse> } | undefined;

function parsed(text: string): ReturnType<typeof parse> {
  if (last?.text !== text) last = { text, parsed: parse(text) };
  return last.parsed;
}

async function parse(text: string) {
  if (new InputMeter('yaml').add(Buffer.from(text)) !== undefined) return undefined;
  const { parseAllDocuments, LineCounter } = await import('yaml');
  const lines = new LineCounter();
  const documents = parseAllDocuments(text.replaceAll(/\r\n?/g, '\n'), { lineCounter: lines, prettyErrors: false });
  return { lines, roots: [...documents].map(({ contents }) => contents) };
}
