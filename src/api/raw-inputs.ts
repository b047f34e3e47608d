/** Keeps the text of input values that were written as JSON numbers, so that version 1.10 does not become 1.1. */
import { membersOf, partsOf } from '../base/json/json-parts.ts';
import { isJsonMap, type Json, type JsonMap } from '../jobs/values/field-types.ts';
import type { Inputs } from '../jobs/values/inputs.ts';

/** JSON libraries write floats as `2.0` or `1e-05`, so in a request these spellings do not show that text was meant. */
const SERIALIZED_FLOAT = /^-?\d+\.0$|e/i;

/**
 * Reads the job field `inputs`, whose JSON source is `text`. An input without a declared type becomes text if parsing
 * would change one of its numbers. `isFile` says that a person wrote the source, in which case `2.0` is kept too.
 */
export function withDeclaredTexts(inputs: JsonMap, text: string, isFile: boolean): JsonMap {
  const sources = membersOf(text);
  const read = (input: Json, source: string): Json => {
    if (!isJsonMap(input)) return isAltered(input, source, isFile) ? source : input;
    const { type = null, default: value = null, allowed } = input;
    if (type !== null && type !== 'text') return input;
    const members = membersOf(source);
    const values = [value, ...(Array.isArray(allowed) ? allowed : [])];
    const texts = [members.get('default') ?? '', ...partsOf(members.get('allowed') ?? '')];
    if (!values.some((one, at) => isAltered(one, texts[at] ?? '', isFile || type === 'text'))) return input;
    const [first = null, ...others] = values.map((one, at) => (typeof one === 'number' ? (texts[at] ?? one) : one));
    return { ...input, default: first, ...(Array.isArray(allowed) ? { allowed: others } : {}) };
  };
  return Object.fromEntries(Object.entries(inputs).map(([name, own]) => [name, read(own, sources.get(name) ?? '')]));
}

/** Replaces the numbers in a run's `inputs` by their text, where it differs. `text` lazily returns the run's JSON. */
export function withSuppliedTexts(known: Inputs | null, run: JsonMap, text: () => string): JsonMap {
  const { inputs } = run;
  if (!isJsonMap(inputs) || !Object.values(inputs).some((value) => typeof value === 'number')) return run;
  const sources = membersOf(membersOf(text()).get('inputs') ?? '{}');
  const values = Object.entries(inputs).map(([name, value]) => {
    const source = sources.get(name) ?? '';
    return [name, isAltered(value, source, known?.[name]?.type === 'text') ? source : value];
  });
  return { ...run, inputs: Object.fromEntries(values) };
}

function isAltered(value: Json, source: string, keepsFloats: boolean): boolean {
  return typeof value === 'number' && source !== String(value) && (keepsFloats || !SERIALIZED_FLOAT.test(source));
}
