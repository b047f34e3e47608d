/**
 * Splits a command line into words like a shell, without running one. Whitespace separates words, `'…'` is literal,
 * `"…"` is literal except for `\"`, `\\`, `\$` and `` \` ``, and a backslash escapes the next character. Nothing is
 * expanded. Returns undefined for an unclosed quote or a trailing backslash.
 *
 * A shell operator ends the line, as in Dkron. Otherwise a `> /dev/null` that Dkron has ignored for years would turn
 * into arguments, such as files to delete.
 */
export function splitWords(line: string): SplitLine | undefined {
  const words: string[] = [];
  let word = '';
  let isInWord = false;
  let quote = '';
  for (let index = 0; index < line.length; index += 1) {
    const character = line[index] as string;
    if (quote === "'") {
      if (character === "'") quote = '';
      else word += character;
    } else if (character === '\\') {
      const next = line[index + 1];
      if (next === undefined) return undefined;
      word += quote === '"' && !ESCAPED_IN_QUOTES.has(next) ? `\\${next}` : next;
      isInWord = true;
      index += 1;
    } else if (quote === '"') {
      if (character === '"') quote = '';
      else word += character;
    } else if (character === "'" || character === '"') {
      quote = character;
      isInWord = true;
    } else if (WHITESPACE.has(character)) {
      if (isInWord) words.push(word);
      word = '';
      isInWord = false;
    } else if (OPERATORS.has(character)) {
      // The `2` in `2>` belongs to the operator.
      if (isInWord && !(character === '>' && /^[0-9]+$/.test(word))) words.push(word);
      return { words, operator: character };
    } else {
      word += character;
      isInWord = true;
    }
  }
  if (quote !== '') return undefined;
  if (isInWord) words.push(word);
  return { words, operator: null };
}

export interface SplitLine {
  readonly words: readonly string[];
  /** The operator at which parsing stopped, or null if the whole line was read. */
  readonly operator: string | null;
}

const WHITESPACE: ReadonlySet<string> = new Set([' ', '\t', '\n', '\r']);
const OPERATORS: ReadonlySet<string> = new Set([';', '&', '|', '<', '>']);
const ESCAPED_IN_QUOTES: ReadonlySet<string> = new Set(['"', '\\', '$', '`']);

export function shellQuote(word: string): string {
  return /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}
