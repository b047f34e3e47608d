/**
 * Splits a shell command into operators and the text between them, for warnings about common mistakes. This is not a
 * full parser: quoted text stays in one piece, and here-documents and comments are dropped. Long scripts yield no
 * tokens.
 */
import type { Job } from '../job.ts';
import { readVariables } from '../values/variables.ts';
import { parseGoBool } from './option-reader.ts';

function* shellTokens(line: string): Generator<string> {
  if (line.length > READ_CHARACTERS_MAX) return;
  for (const [token] of line.replace(HERE_DOCUMENTS, '$3').matchAll(TOKENS)) if (!token.startsWith('#')) yield token;
}

/** Finding the ends of here-documents is O(n²), and could take minutes for a long script. */
const READ_CHARACTERS_MAX = 5_000;
const HERE_DOCUMENTS = /<<-?\s*(['"]?)(\w+)\1(.*)\n[\s\S]*?^\s*\2$/gm;
/** Matches escapes, quoted text, comments, redirections that contain an operator, operators, and single characters. */
const TOKENS = /\\.|'[^']*'|"(?:\\.|[^"\\])*"|(?<=^|\s)#.*|>\||[<>]&|&>|\|\||&&|\|&|[\s\S]/g;
const OPERATORS: ReadonlySet<string> = new Set(['|', '|&', '||', '&&', ';', '&', '\n', '(', ')']);

/**
 * Returns the first pipeline stage whose failure would go unnoticed, because a shell reports only the last stage's
 * status. Returns undefined if there is none or the command sets `pipefail`. Ignores `case` patterns.
 */
export function findMaskedPipeFailure(line: string): string | undefined {
  if (/\bset\s.*pipefail/.test(line)) return undefined;
  let found: string | undefined;
  let part = '';
  let depth = 0;
  for (const token of shellTokens(line)) {
    if (!OPERATORS.has(token)) {
      part += token;
      continue;
    }
    if (token === '|' || token === '|&') {
      if (!CANNOT_FAIL.test(part)) found ??= part.trim();
    } else if (token === '(') depth += 1;
    else if (token === ')' && depth > 0) depth -= 1;
    // This was a `case` pattern, in which `|` means "or".
    else if (token === ')') found = undefined;
    else if (found !== undefined) return found;
    part = '';
  }
  return found;
}

/** Commands that only print, including `cat` with a here-document. */
const CANNOT_FAIL = /^\s*((echo|printf|yes|true|:)(\s|$)|cat\s*$|$)/;

/**
 * Returns the first command started with `&` that is neither waited for nor redirected, so that the run ends without
 * it. Returns undefined if there is none.
 */
export function findBackgroundCommand(line: string): string | undefined {
  let found: string | undefined;
  let part = '';
  for (const token of shellTokens(line.replace(ARITHMETIC, ''))) {
    if (!OPERATORS.has(token)) {
      part += token;
      continue;
    }
    if (token === '&' && !part.includes('>')) found ??= part.replace(WORDS_BEFORE, '').trim();
    if (WAITS.test(part)) found = undefined;
    // A subshell's redirections follow its closing parenthesis.
    if (token !== ')') part = '';
  }
  return WAITS.test(part) ? undefined : found;
}

const WORDS_BEFORE = /^\s*(?:(?:do|then|else|\{)\s+)*/;
const WAITS = /^\s*(?:(?:do|then|else|\{)\s+)*wait(?:\s|$)/;
const ARITHMETIC = /\(\([^()]*\)\)/g;

/**
 * Returns the interpreter in a shebang line, with the single argument that the kernel would pass. Returns null if there
 * is no shebang, or for a plain `#!/bin/sh`, which is the default anyway.
 */
export function readShebang(command: string): readonly string[] | null {
  const [, program, argument = ''] = /^#![ \t]*([^\s]+)[ \t]*(.*)/.exec(command) ?? [];
  if (program === undefined) return null;
  // Trimming also removes the CR of a Windows line ending, which would break the program lookup.
  const words = argument.trim() === '' ? [program] : [program, argument.trim()];
  return words.join(' ') === '/bin/sh' ? null : words;
}

/** Whether the interpreter is compatible with `/bin/sh`. */
export function isShell(interpreter: readonly string[]): boolean {
  return /^\S*?(\/env (-S\s*)?(\S*\/)?|\/)(ba|da|a|k|z)?sh(\s|$)/.test(interpreter.join(' '));
}

/** Matches only upper-case names or names in braces, because `$2b$10$…` is a password hash. */
const VARIABLE = /\$(?:\{[A-Za-z_]\w*\}|[A-Z_][A-Z0-9_]{2,}\b)/;

/** Warns about likely mistakes in shell jobs: variables that nothing expands, and commands that outlive the run. */
export function shellWarnings({ executor, executorConfig, env, background }: Job): readonly string[] {
  if (executor !== 'shell') return [];
  const { cwd, env: own, command, shell } = executorConfig ?? {};
  const read = readVariables(typeof own === 'string' ? own : '');
  const variables = [...Object.entries(typeof read === 'string' ? {} : read), ...Object.entries(env ?? {})];
  const warnings = variables.flatMap(([variableName, value]) => {
    const [variable] = VARIABLE.exec(value) ?? [];
    if (variable === undefined) return [];
    const name = variableName.slice(0, SHOWN_MAX);
    return [
      `env: ${name} holds the text ${variable.slice(0, SHOWN_MAX)}, which is not expanded: set ${name} in the command`,
    ];
  });
  if (typeof cwd === 'string' && /^\s*(?:~|\$)/.test(cwd))
    warnings.push(
      `cwd '${cwd.trim().slice(0, SHOWN_MAX)}' is used literally, since no shell expands it: write the full path`,
    );
  const left =
    background === 'end' || background === 'wait' ? undefined : findBackgroundCommand(lineForShell(command, shell));
  if (left !== undefined) {
    const shown = left.length > SHOWN_MAX ? `${left.slice(0, SHOWN_MAX)}…` : left;
    warnings.unshift(
      `the run ends without waiting for ${JSON.stringify(shown)}, which its '&' starts in the background: end the command with wait, or send the output of a service elsewhere, as in > /dev/null 2>&1 &`,
    );
  }
  return warnings.slice(0, WARNINGS_MAX);
}

/** Returns '' if the command is not run by a shell. */
export function lineForShell(command: unknown, shell: unknown): string {
  if (typeof command !== 'string') return '';
  const interpreter = readShebang(command);
  const isForShell = interpreter === null ? parseGoBool(String(shell ?? '')) === true : isShell(interpreter);
  return isForShell ? command : '';
}

const SHOWN_MAX = 60;
const WARNINGS_MAX = 5;
