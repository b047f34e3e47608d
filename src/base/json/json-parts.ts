/** Splits JSON text without parsing the values, so that they can be passed on exactly as written. */

const STRING = String.raw`"(?:[^"\\]+|\\.)*"`;
const NAME = new RegExp(`^(${STRING})\\s*:\\s*(.*)$`, 's');
const WHITESPACE = new RegExp(`(${STRING})|\\s+`, 'gs');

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
function endOfString(text: string, start: number): number {
  let at = start + 1;
  while (at < text.length && text[at] !== '"') at += text[at] === '\\' ? 2 : 1;
  return at;
}

/** Returns the source text of an object's values by key. The last duplicate key wins, as in `JSON.parse`. */
export function membersOf(text: string): ReadonlyMap<string, string> {
  return new Map(
    partsOf(text).map((part) => {
      const [, name = '""', value = ''] = NAME.exec(part) ?? [];
      return [JSON.parse(name) as string, value];
    }),
  );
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
  return text.replace(WHITESPACE, (_all, quoted: string | undefined) =>
    quoted === undefined ? '' : JSON.stringify(JSON.parse(quoted)),
  );
}
