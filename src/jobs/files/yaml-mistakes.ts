/** Detects common YAML mistakes: shell-style values that YAML rejects, truncates or misreads. */
import { type Document, isCollection, isPair, isScalar, type Scalar, visit } from 'yaml';
import { DOCUMENT_FIELDS } from '../job-fields.ts';

export interface Mistake {
  readonly offset: number;
  readonly message: string;
  /** True for a definite error, false if it may be intended. */
  readonly isDefinite: boolean;
}

/** Finds values in a valid document that YAML silently truncates or misreads. */
export function findMistakes(document: Document.Parsed, text: string): readonly Mistake[] {
  const mistakes: Mistake[] = [];
  visit(document, {
    Pair(_place, { key, value }, path) {
      const name = isScalar(key) ? String(key.value) : '';
      if (isScalar(value) && value.type === 'PLAIN') {
        const mistake = scalarMistake(name, value, text);
        if (mistake !== undefined) mistakes.push(mistake);
      } else if (
        isCollection(value) &&
        value.flow === true &&
        STRING_FIELDS.has(name.toLowerCase()) &&
        !path.some(isPair)
      ) {
        const [offset = 0] = value.range ?? [];
        mistakes.push({ offset, message: needsQuotes(name, restOfLine(text, offset)), isDefinite: true });
      }
    },
  });
  return mistakes;
}

const STRING_FIELDS: ReadonlySet<string> = new Set(
  DOCUMENT_FIELDS.filter(({ kind }) => kind.type === 'string').map(({ json }) => json),
);

/** A trailing `#text` in these fields is not suspicious: comments are common there, and a shell would drop it too. */
const COMMENTED: ReadonlySet<string> = new Set(['schedule', 'timezone', 'command']);

function scalarMistake(name: string, { value, tag, comment, range }: Scalar, text: string): Mistake | undefined {
  const [offset = 0, end = 0] = range ?? [];
  if (tag === '!') return { offset, message: needsQuotes(name, `! ${restOfLine(text, offset)}`), isDefinite: true };
  // A real comment usually has a space after the `#`.
  if (typeof comment !== 'string' || !/^\S/.test(comment) || !/^\s*#/.test(restOfLine(text, end))) return undefined;
  const isCut = name === 'command' && /["']/.test(String(value).replaceAll(/(["']).*?\1/gs, ''));
  // An empty value followed by `#text` may be commented out on purpose.
  const mayContinue = value === null || (typeof value === 'string' && !COMMENTED.has(name.toLowerCase()));
  if (!isCut && !mayContinue) return undefined;
  const written = restOfLine(text, offset).trim();
  const sign = `#${comment.split(/\s/)[0]}`;
  const advice = `write ${name}: ${quoted(written)}, or put a space after the # of a comment`;
  return { offset, message: `${sign} starts a comment and is not part of the value: ${advice}`, isDefinite: isCut };
}

/** Suggests a fix for a line that the parser rejected. */
export function adviceFor(line: string): string | undefined {
  if (/^ *\t/.test(line)) return 'YAML does not allow tabs here: indent with spaces';
  if (/^\s*```/.test(line)) return 'this is a Markdown code fence: remove the lines with ```';
  if (/[\u00a0\u2000-\u200b\u202f]/.test(line))
    return 'this line contains a non-breaking space: replace it with a normal one';
  const [, name = '', value = ''] = /^\s*(?:- +)*([\w.-]+) *:\s+(.*?)\s*$/.exec(line) ?? [];
  const [, field, glued = ''] = /^\s*(?:- +)*([a-z_]+):(\S.*?)\s*$/.exec(line) ?? [];
  if (field !== undefined) return `a space is missing after the colon: write ${field}: ${quoted(glued)}`;
  const isRefused = /^[&!@%`*,]|^[|>?-]\s*[^\s#]|^(?:"[^"]*"|'[^']*'|\[.*\]|\{.*\})\s*[^\s#]|^[^'"[{#].*:(?: |$)/.test(
    value,
  );
  return isRefused ? needsQuotes(name, value) : undefined;
}

function needsQuotes(name: string, value: string): string {
  const [, string] = /^(["'])/.exec(value) ?? [];
  const reason =
    string !== undefined
      ? 'a value that continues after its closing quote'
      : /^[^\w\s/.~$]/.test(value)
        ? `a value that begins with ${value[0]}`
        : "a value with ': ' in it";
  return `${reason} needs quotes${string === undefined ? '' : ' around all of it'}: write ${name}: ${quoted(value)}`;
}

function quoted(value: string): string {
  return `'${value.replaceAll("'", "''")}'`;
}

function restOfLine(text: string, offset: number): string {
  return text.slice(offset).split('\n', 1)[0] ?? '';
}
