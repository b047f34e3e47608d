/** Splits JSON text without parsing the values, so that they can be passed on exactly as written. */

const STRING = String.raw`"(?:[^"\\]+|\\.)*"`;
const WHITESPACE = new RegExp(`(${STRING})|\\s+`, 'gs');
/** `JSON.stringify` may write a string with an escape or a surrogate differently. */
const RESPELLED = /[\\\ud800-\udfff]/;

/** Returns the source text of each array item or object member. `text` must be valid JSON. */
export function partsOf(text: string): readonly string[] {
  const parts: string[] = [];
  let depth = 0;
  let start = 0;
  for (let at = 0; at < text.length; at += 1) {
    const char = text[at];
    if (char === '"') at = endOfString(text, at);
    else if (char === '{' || char === '[') {
      depth += 1;
      if (depth === 1) start = at + 1;
    } else if (char === ',' || char === '}' || char === ']') {
      if (depth === 1) {
        const part = text.slice(start, at).trim();
        if (part !== '') parts.push(part);
        start = at + 1;
      }
      if (char !== ',') depth -= 1;
    }
  }
  return parts;
}

/** Returns the position of the quote that closes the string that opens at `start`. */
export function endOfString(text: string, start: number): number {
  for (let at = text.indexOf('"', start + 1); at !== -1; at = text.indexOf('"', at + 1)) {
    let backslashes = 0;
    while (text[at - backslashes - 1] === '\\') backslashes += 1;
    if (backslashes % 2 === 0) return at;
  }
  return text.length;
}

/** Returns the source text of an object's values by key. The last duplicate key wins, as in `JSON.parse`. */
export function membersOf(text: string): ReadonlyMap<string, string> {
  const members = new Map<string, string>();
  for (const part of partsOf(text)) {
    const end = part.startsWith('"') ? endOfString(part, 0) : part.length;
    const colon = part.indexOf(':', end);
    if (colon === -1) continue;
    const name = part.slice(1, end);
    members.set(name.includes('\\') ? JSON.parse(`"${name}"`) : name, part.slice(colon + 1).trimStart());
  }
  return members;
}

/** Like `JSON.parse`, but integers beyond 2^53 become `bigint`. */
export function parseExactly(text: string): unknown {
  const value = text.trim();
  if (value.startsWith('[')) return partsOf(value).map(parseExactly);
  if (value.startsWith('{'))
    return Object.fromEntries([...membersOf(value)].map(([name, member]) => [name, parseExactly(member)]));
  const read: unknown = JSON.parse(value);
  return typeof read === 'number' && !Number.isSafeInteger(read) && /^-?\d+$/.test(value) ? BigInt(value) : read;
}

/** Formats like `JSON.stringify`, but preserves number literals, member order and duplicate keys. */
export function compactJson(text: string): string {
  if (isCompact(text)) return text;
  return text.replace(WHITESPACE, (_all, quoted: string = '') =>
    RESPELLED.test(quoted) ? JSON.stringify(JSON.parse(quoted)) : quoted,
  );
}

function isCompact(text: string): boolean {
  if (RESPELLED.test(text)) return false;
  for (let at = 0; at < text.length; at += 1) {
    const code = text.charCodeAt(at);
    if (code === 0x22) at = endOfString(text, at);
    else if (code <= 0x20 || code > 0x7e) return false;
  }
  return true;
}
