/** Serialises JSON with exact numbers. */

/** JSON text that is emitted verbatim, such as numbers that JavaScript would round. */
export class RawJson {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

/** A response value: JSON, plus `bigint` for integers above 2^53. */
export type JsonOut =
  | RawJson
  | null
  | boolean
  | number
  | string
  | bigint
  | readonly JsonOut[]
  | { readonly [key: string]: JsonOut | undefined };

/** Like `JSON.stringify`, but supports `bigint` and `RawJson`. Undefined fields are omitted. */
export function writeJson(value: JsonOut): string {
  switch (typeof value) {
    case 'string':
      return quote(value);
    case 'number':
      return Number.isFinite(value) ? String(value) : 'null';
    case 'boolean':
    case 'bigint':
      return String(value);
    default:
  }
  if (value === null) return 'null';
  if (value instanceof RawJson) return value.text;
  let text = '';
  if (isArray(value)) {
    for (const item of value) text += text === '' ? writeJson(item) : `,${writeJson(item)}`;
    return `[${text}]`;
  }
  for (const key of Object.keys(value)) {
    const field = value[key];
    if (field === undefined) continue;
    text += text === '' ? `${keyText(key)}${writeJson(field)}` : `,${keyText(key)}${writeJson(field)}`;
  }
  return `{${text}}`;
}

/** For `?pretty`. Indents by four spaces, like Dkron. */
export function writePrettyJson(value: JsonOut, indent = ''): string {
  if (value === null || typeof value !== 'object' || value instanceof RawJson) return writeJson(value);
  const deeper = `${indent}    `;
  const isList = isArray(value);
  const items = isList
    ? value.map((item) => deeper + writePrettyJson(item, deeper))
    : Object.entries(value).flatMap(([key, field]) =>
        field === undefined ? [] : [`${deeper}${JSON.stringify(key)}: ${writePrettyJson(field, deeper)}`],
      );
  const [open, close] = isList ? ['[', ']'] : ['{', '}'];
  return items.length === 0 ? `${open}${close}` : `${open}\n${items.join(',\n')}\n${indent}${close}`;
}

/** Caches `"key":` for the few keys that responses use. Client-supplied keys are cached while there is room. */
const KEY_TEXTS = new Map<string, string>();
const KEY_TEXTS_MAX = 1_000;
const KEY_LENGTH_MAX = 64;

function keyText(key: string): string {
  const known = KEY_TEXTS.get(key);
  if (known !== undefined) return known;
  const text = `${JSON.stringify(key)}:`;
  if (KEY_TEXTS.size < KEY_TEXTS_MAX && key.length <= KEY_LENGTH_MAX) KEY_TEXTS.set(key, text);
  return text;
}

/** Printable ASCII without quote and backslash. */
const PLAIN = /^[ !#-[\]-~]*$/;
/** Up to this length, the regex test is faster than `JSON.stringify`. */
const PLAIN_LENGTH_MAX = 200;

function quote(text: string): string {
  return text.length <= PLAIN_LENGTH_MAX && PLAIN.test(text) ? `"${text}"` : JSON.stringify(text);
}

function isArray(value: JsonOut): value is readonly JsonOut[] {
  return Array.isArray(value);
}
