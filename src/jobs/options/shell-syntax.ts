/** Shell job checks that do not parse the command. `jobs/shell/` has the checks that need the parser. */
import type { Job } from '../job.ts';
import { readVariables } from '../values/variables.ts';
import { parseGoBool } from './option-reader.ts';
import { shellQuote, splitWords } from './split-words.ts';

export const SIGPIPE_STATUS = 141;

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

/** Warns about variables that nothing expands. */
export function shellWarnings({ executor, executorConfig, env }: Job): readonly string[] {
  if (executor !== 'shell') return [];
  const { cwd, env: own } = executorConfig ?? {};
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
  return warnings.slice(0, WARNINGS_MAX);
}

/** Returns '' if the command is not run by a shell. */
export function lineForShell(command: unknown, shell: unknown): string {
  if (typeof command !== 'string') return '';
  const interpreter = readShebang(command);
  const isForShell = interpreter === null ? parseGoBool(String(shell ?? '')) === true : isShell(interpreter);
  return isForShell ? command : '';
}

/** The executor option takes precedence over the job field of the same name. */
export function isShellOptionOn(
  job: Pick<Job, 'executorConfig' | 'pipefail' | 'errexit'>,
  name: 'pipefail' | 'errexit',
): boolean {
  return parseGoBool(String(job.executorConfig?.[name]).trim()) ?? job[name];
}

/** Returns the text that the shell checks would read, or '' if the job is too simple to need them. */
export function textToCheck({ executor, executorConfig }: Pick<Job, 'executor' | 'executorConfig'>): string {
  const { command, entrypoint, manifest } = executorConfig ?? {};
  if (executor === 'container' || executor === 'kubernetes') {
    const text = [entrypoint, command, manifest].join(' ');
    return /sh\b|curl/.test(text) ? text : '';
  }
  if (executor !== 'shell' || typeof command !== 'string' || !/[|;&\n'"`(){]|grep|curl/.test(command)) return '';
  return command.includes('#!') || commandToCheck({ executorConfig }) !== '' ? command : '';
}

/** Returns a shell job's command in shell syntax, or '' if there is nothing for the parser to check. */
export function commandToCheck({ executorConfig }: Pick<Job, 'executorConfig'>): string {
  const { command, shell } = executorConfig ?? {};
  if (typeof command !== 'string') return '';
  const line = lineForShell(command, shell);
  if (line !== '' || command.startsWith('#!')) return line;
  // No shell reads the command, but it may start one.
  const split = splitWords(command);
  return split?.operator === null && split.words.some((word) => /(?:sh|su|runuser|flock|curl)$/.test(word))
    ? split.words.map(shellQuote).join(' ')
    : '';
}

const SHOWN_MAX = 60;
const WARNINGS_MAX = 5;
