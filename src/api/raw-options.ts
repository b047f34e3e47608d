/** Preserves executor options and inputs as the client wrote them, where parsing and re-serialising would change them. */
import { compactJson, membersOf, partsOf } from '../base/json/json-parts.ts';
import type { ParsedText } from '../base/text/decode.ts';
import { isJsonMap, type Json, type JsonMap } from '../jobs/values/field-types.ts';
import { inputText, WRITTEN_INPUT, withInput } from '../jobs/values/raw-input.ts';
import { type JsonOut, RawJson } from './json.ts';
import { withDeclaredTexts } from './raw-inputs.ts';

/**
 * Restores the original spelling of `executor_config` and `inputs` values. `text` lazily returns the document's JSON
 * source. For `isFile`, see `withDeclaredTexts`.
 */
export function withRawOptions(document: Json, text: () => string, isFile = false): Json {
  if (!isJsonMap(document)) return document;
  const fields = Object.entries(document).map(([name, value]) => {
    if (name.toLowerCase() === 'inputs' && isJsonMap(value))
      return [name, withDeclaredTexts(value, membersOf(text()).get(name) ?? '{}', isFile)];
    const isConfig = name.toLowerCase() === 'executor_config' && isJsonMap(value);
    if (!isConfig || !Object.values(value).some(mayDiffer)) return [name, value];
    return [name, withTexts(value, membersOf(membersOf(text()).get(name) ?? '{}'))];
  });
  return Object.fromEntries(fields);
}

/** The options for a response, with `input` in its original text. */
export function writeOptions(config: JsonMap): Readonly<Record<string, JsonOut>> {
  const { [WRITTEN_INPUT]: written, ...options } = config;
  const { input } = options;
  if (written === undefined || input === undefined) return config;
  return { ...options, input: new RawJson(inputText(input, written)) };
}

/** Applies `withRawOptions` to a parsed document, or to each document of a parsed list. */
export function withRawTexts({ value, text }: ParsedText, isFile = false): unknown {
  if (!Array.isArray(value)) return withRawOptions(value as Json, () => text, isFile);
  let items: readonly string[] | undefined;
  const textAt = (index: number) => () => {
    items ??= partsOf(text);
    return items[index] ?? '';
  };
  return value.map((item: Json, index) => withRawOptions(item, textAt(index), isFile));
}

function withTexts(config: JsonMap, texts: ReadonlyMap<string, string>): JsonMap {
  let read = config;
  for (const [name, value] of Object.entries(config)) {
    const text = texts.get(name);
    if (text === undefined || !mayDiffer(value)) continue;
    if (name === 'input') read = withInput(read, value, text);
    else read = { ...read, [name]: asWritten(value, text) };
  }
  return read;
}

/** Keeps a number's spelling (1.10, not 1.1), since options become strings. An integer such as 200.0 becomes 200. */
function asWritten(value: Json, text: string): Json {
  if (typeof value === 'number') return Number.isSafeInteger(value) ? value : compactJson(text);
  if (!isJsonMap(value) || !Object.values(value).some((own) => typeof own === 'number')) return value;
  const texts = membersOf(text);
  const digits = (name: string, own: Json): Json => {
    const written = texts.get(name);
    return typeof own === 'number' && written !== undefined && written !== String(own) ? written : own;
  };
  return Object.fromEntries(Object.entries(value).map(([name, own]) => [name, digits(name, own)]));
}

function mayDiffer(value: Json): boolean {
  return typeof value === 'number' || (typeof value === 'object' && value !== null);
}
