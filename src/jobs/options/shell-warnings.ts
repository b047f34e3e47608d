/** Warns about likely mistakes in shell jobs: variables that nothing expands, and commands that outlive the run. */
import type { Job } from '../job.ts';
import { readVariables } from '../values/variables.ts';
import { parseGoBool } from './option-reader.ts';
import { findBackgroundCommand, isShell, readShebang } from './shell-syntax.ts';

/** Matches only upper-case names or names in braces, because `$2b$10$…` is a password hash. */
const VARIABLE = /\$(?:\{[A-Za-z_]\w*\}|[A-Z_][A-Z0-9_]{2,}\b)/;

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
function lineForShell(command: unknown, shell: unknown): string {
  if (typeof command !== 'string') return '';
  const interpreter = readShebang(command);
  const isForShell = interpreter === null ? parseGoBool(String(shell ?? '')) === true : isShell(interpreter);
  return isForShell ? command : '';
}

const SHOWN_MAX = 60;
const WARNINGS_MAX = 5;
