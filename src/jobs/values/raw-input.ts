/**
 * Preserves the exact JSON text of a function's `input`. Parsing it in JavaScript would round 12345678901234567890,
 * turn 1.0 into 1 and reorder some keys. In those cases the text is stored next to the parsed value.
 */
import { compactJson } from '../../base/json/json-parts.ts';
import type { Json } from './field-types.ts';

type Config = Readonly<Record<string, Json>>;

/** The key of the text in the stored `executor_config`. Clients see the text in place of `input`. */
export const WRITTEN_INPUT = 'input as written';

/** `text` is the JSON that `input` was parsed from. The CLI cannot serialise all numbers, so it sends the text too. */
export function withInput(config: Config, input: Json, text: string): Config {
  const { [WRITTEN_INPUT]: sent, ...others } = config;
  const plain = JSON.stringify(input);
  const read = text === plain ? plain : compactJson(text);
  const written = read === plain ? inputText(input, sent) : read;
  return { ...others, input, ...(written === plain ? {} : { [WRITTEN_INPUT]: written }) };
}

/** Returns `input` as JSON. Ignores a stored text that no longer matches because a client has changed the value. */
export function inputText(input: Json, written: Json | undefined): string {
  const text = JSON.stringify(input);
  if (typeof written !== 'string' || written === '') return text;
  try {
    return JSON.stringify(JSON.parse(written)) === text ? written : text;
  } catch {
    return text;
  }
}
