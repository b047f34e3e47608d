/**
 * Parses the regular expression in `expectBody`. Dkron users wrote theirs for Go, but Carillon runs them in JavaScript.
 * Syntax common to both is accepted, leading flags are converted, and syntax that JavaScript would misread is rejected.
 */

export interface Pattern {
  readonly source: string;
  /** Any of `i`, `m` and `s`. */
  readonly flags: string;
}

export type PatternRead =
  { readonly type: 'pattern'; readonly pattern: Pattern } | { readonly type: 'fault'; readonly message: string };

const CHARACTERS_MAX = 1_000;
/** Nested repeat counts multiply, as in Go. They are expanded at compile time, which no timeout can interrupt. */
const REPEATS_MAX = 1_000;

export const PATTERN_SYNTAX =
  `a regular expression of at most ${CHARACTERS_MAX} characters, with (?i), (?m), (?s) in front only, ` +
  `and repeats of at most ${REPEATS_MAX}`;

export function parsePattern(text: string): PatternRead {
  if (text.length > CHARACTERS_MAX) return invalid('is too long');
  const [front = '', flags = ''] = /^\(\?([a-zA-Z]*)\)/.exec(text) ?? [];
  if (/[^ims]/.test(flags)) return invalid(`JavaScript has no ${front}`);
  const source = text.slice(front.length);
  const goOnly = findGoOnlySyntax(source);
  if (goOnly !== undefined) return invalid(`JavaScript has no ${goOnly}`);
  if (repeatsOf(source) > REPEATS_MAX) return invalid('repeats too often');
  const pattern = { source, flags: [...new Set(flags)].join('') };
  try {
    new RegExp(pattern.source, pattern.flags);
  } catch {
    return invalid('is not a regular expression');
  }
  return { type: 'pattern', pattern };
}

/** Finds Go syntax that JavaScript reads differently, or that only some JavaScript versions support. */
function findGoOnlySyntax(source: string): string | undefined {
  for (const { 0: token, index } of source.matchAll(TOKENS)) {
    const [group] = token === '(' ? (GO_ONLY_GROUP.exec(source.slice(index)) ?? []) : [];
    if (group !== undefined) return group;
    if (token === '[]' || token === '[^]') return token;
    const [, namedClass] = NAMED_CLASS.exec(token) ?? [];
    if (namedClass !== undefined) return namedClass;
    for (const [escaped] of token.matchAll(/\\x\{|\\[\s\S]/g)) if (GO_ONLY_ESCAPES.has(escaped)) return escaped;
  }
  return undefined;
}

/** Returns how often the most repeated atom occurs once all counts are expanded. */
function repeatsOf(source: string): number {
  /** The highest repeat count so far in each open group. */
  const open: number[] = [1];
  let last = 1;
  for (const { 0: token, 1: least, 2: comma, 3: most } of source.matchAll(TOKENS)) {
    if (token === '(') open.push(1);
    else if (token === ')') last = open.length > 1 ? (open.pop() as number) : 1;
    else if (least === undefined) last = 1;
    else last *= Math.max(1, Number(comma === undefined ? least : most || least));
    const top = open.length - 1;
    if (token !== '(') open[top] = Math.max(open[top] as number, last);
  }
  return Math.max(...open);
}

function invalid(message: string): PatternRead {
  return { type: 'fault', message };
}

/** Start and end of text, literal quoting, a byte, the bell, Unicode classes, and a long code point. */
const GO_ONLY_ESCAPES: ReadonlySet<string> = new Set(
  ['A', 'z', 'Q', 'E', 'C', 'a', 'p', 'P', 'x{'].map((rest) => `\\${rest}`),
);
const GO_ONLY_GROUP = /^\(\?(P<|[a-zA-Z-]+[:)])/;
const NAMED_CLASS = /^\[.*(?<!\\)(\[:\^?[a-z]+:\])$/s;
/** Matches an escape, a character class (by JavaScript's rules), a repeat count, or a single character. */
const TOKENS = /\\x\{|\\[\s\S]|\[(?:\\[\s\S]|[^\]\\])*\]|\{([0-9]+)(,([0-9]*))?\}|[\s\S]/g;
