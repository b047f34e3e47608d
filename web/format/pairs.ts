/**
 * Parses and formats key-value pairs, such as `role=web, zone=a` or one pair per line. A colon may replace the equals
 * sign. Text that contains a separator is quoted as in JSON.
 */

export type PairsRead =
  | { readonly type: 'pairs'; readonly pairs: Readonly<Record<string, string>> }
  | { readonly type: 'fault'; readonly message: string; readonly allowed: string };

export interface PairsStyle {
  /** Characters that end a pair. */
  readonly ends: string;
  readonly allowed: string;
}

export const BY_COMMA: PairsStyle = {
  ends: ',;\\n',
  allowed: 'name=value pairs separated by commas; quote values that contain a comma',
};
export const BY_LINE: PairsStyle = { ends: '\\n', allowed: 'NAME=value, one per line' };

export function readPairs(text: string, style: PairsStyle): PairsRead {
  const { ends, allowed } = style;
  const pairs = new Map<string, string>();
  const invalid = (message: string): PairsRead => ({ type: 'fault', message, allowed });
  const blank = new RegExp(`[\\s${ends}]*`, 'y');
  const patterns = SEPARATORS.map(({ sign, notInName }) => pairPattern(sign, notInName, ends));
  for (let at = skip(blank, text, 0); at < text.length; at = skip(blank, text, at)) {
    const piece =
      text
        .slice(at)
        .split(new RegExp(`[${ends}]`), 1)[0]
        ?.trim() ?? '';
    const found = patterns.map((pattern) => matchAt(pattern, text, at)).find((match) => match !== null);
    if (!found) return invalid(`“${piece}” has no value`);
    const [whole, quotedName, name = '', quotedValue, value = ''] = found;
    if (style === BY_COMMA && TWO_PAIRS.test(value)) return invalid(`“${piece}” looks like more than one pair`);
    const key = unquote(quotedName) ?? name;
    if (pairs.has(key)) return invalid(`${key} is set more than once`);
    pairs.set(key, unquote(quotedValue) ?? value.trim());
    at += whole.length;
  }
  return { type: 'pairs', pairs: Object.fromEntries(pairs) };
}

/** Detects a missing comma, as in `role=web zone=a`. */
const TWO_PAIRS = /\s[^\s=]+=/;
const QUOTED = `"(?:[^"\\\\]|\\\\.)*"|'[^'\\n]*'`;

/** Separators in order of precedence: `url: http://host/?a=b`, `role=web`, `role:web`. */
const SEPARATORS = [
  { sign: ':(?=[^\\S\\n])', notInName: ':=' },
  { sign: '=', notInName: '=' },
  { sign: ':', notInName: ':' },
] as const;

function pairPattern(sign: string, notInName: string, ends: string): RegExp {
  const name = `(?:export\\s+)?(?:(${QUOTED})|([^${notInName}${ends}"']+?))`;
  const value = `(?:(${QUOTED})[^\\S\\n]*|([^${ends}]*))`;
  return new RegExp(`${name}[^\\S\\n]*${sign}[^\\S\\n]*${value}(?=[${ends}]|$)`, 'y');
}

function matchAt(pattern: RegExp, text: string, at: number): RegExpExecArray | null {
  pattern.lastIndex = at;
  return pattern.exec(text);
}

function skip(blank: RegExp, text: string, at: number): number {
  return at + (matchAt(blank, text, at)?.[0].length ?? 0);
}

/** Parses double-quoted text as JSON if possible. Otherwise follows shell quoting rules. */
function unquote(text: string | undefined): string | undefined {
  if (text === undefined) return undefined;
  if (text.startsWith("'")) return text.slice(1, -1);
  try {
    return String(JSON.parse(text));
  } catch {
    return text.slice(1, -1).replace(/\\(["\\$`])/g, '$1');
  }
}
