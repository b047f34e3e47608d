/** Parses the options of the `shell` executor, which are compatible with Dkron's. */

import type { ValidationError } from '../../base/errors.ts';
import type { Job } from '../job.ts';
import { JOB_DEFAULTS } from '../job-fields.ts';
import { parseWholeNumber } from '../values/scalars.ts';
import { parseSize } from '../values/size.ts';
import { readVariables, VARIABLE_NAME_SYNTAX, type Variables } from '../values/variables.ts';
import { type ExitCodeLists, readExitCodes } from './exit-code-lists.ts';
import { base64Digits } from './option.ts';
import {
  BOOLEAN_SYNTAX,
  DURATION_SYNTAX,
  type ExecutorConfig,
  OptionReader,
  type OptionsRead,
  parseGoBool,
  parseTimeLimit,
  SIZE_SYNTAX,
} from './option-reader.ts';
import { isShell, readShebang } from './shell-syntax.ts';
import { splitWords } from './split-words.ts';

export interface ShellOptions extends ExitCodeLists {
  readonly words: readonly [string, ...string[]];
  /** The interpreter from the command's shebang line, or null. Even with one, `words` passes the script to a shell. */
  readonly interpreter: readonly string[] | null;
  readonly isPipefail: boolean;
  /** Whether a command may die of SIGPIPE if its reader stops early. Absent without `pipefail` and `allow_sigpipe`. */
  readonly allowsSigpipe?: boolean;
  readonly environment: Variables;
  /** Empty for the node's working directory. */
  readonly directory: string;
  readonly timeoutMs: number | null;
  /** The memory limit for all of the command's processes together. */
  readonly memoryBytesMax: number | null;
  readonly processesMax: number;
  /** `user`, `user:group` or ''. */
  readonly user: string;
  /** Written to standard input, which is otherwise empty. */
  readonly payload: Uint8Array | null;
}

export function readShellOptions(config: ExecutorConfig): OptionsRead<ShellOptions> {
  const reader = new OptionReader('shell', config);
  const isPipefail = reader.parsed('pipefail', parseGoBool, BOOLEAN_SYNTAX) ?? false;
  const { words, interpreter } = readCommand(reader, isPipefail);
  const allowsSigpipe = reader.parsed('allow_sigpipe', parseGoBool, BOOLEAN_SYNTAX) ?? false;
  // Only validated here: the leader has put `set -e` into the command.
  reader.parsed('errexit', parseGoBool, BOOLEAN_SYNTAX);
  const environment = readEnvironment(reader);
  const directory = reader.parsed('cwd', withoutNul, 'a directory') ?? '';
  const timeoutMs = reader.parsed('timeout', parseTimeLimit, DURATION_SYNTAX);
  const limit = reader.parsed('mem_limit', parseSize, SIZE_SYNTAX);
  // Dkron's documentation says `memory_limit`, while its code reads `mem_limit`.
  const otherLimit = reader.parsed('memory_limit', parseSize, SIZE_SYNTAX);
  const processesMax = reader.parsed('processes', parseProcesses, PROCESSES) ?? JOB_DEFAULTS.processes;
  const user = reader.parsed('su', parseUser, 'user, or user:group') ?? '';
  const payload = reader.parsed('payload', parseBase64, 'base64', 'is not base64');
  const memoryBytesMax = limit ?? otherLimit;
  return reader.result({
    words,
    interpreter,
    isPipefail,
    ...(allowsSigpipe && isPipefail && { allowsSigpipe }),
    environment,
    directory,
    timeoutMs,
    memoryBytesMax,
    processesMax,
    user,
    payload,
    ...readExitCodes(reader),
  });
}

/** Stored jobs can have this mistake. They keep running the part before the operator, as in Dkron. */
export function operatorMistakes({ executor, executorConfig }: Job): readonly ValidationError[] {
  const { command, shell } = executorConfig ?? {};
  if (executor !== 'shell' || typeof command !== 'string' || command.startsWith('#!')) return [];
  const operator = parseGoBool(String(shell).trim()) ? null : (splitWords(command)?.operator ?? null);
  if (operator === null) return [];
  const message = `would end before its '${operator}', since no shell reads it`;
  const allowed = `shell: "true", or the '${operator}' in quotes`;
  return [{ field: 'executor_config.command', value: command, allowed, message }];
}

type Command = Pick<ShellOptions, 'words' | 'interpreter'>;

/** The result is discarded if there is a validation error. */
function readCommand(reader: OptionReader, isPipefail: boolean): Command {
  const line = reader.needed('command');
  const isForShell = reader.parsed('shell', parseGoBool, BOOLEAN_SYNTAX) ?? false;
  if (line.trim() === '') return NO_COMMAND;
  if (line.includes('\0')) {
    reader.addError('command', 'a text without NUL characters', 'contains a NUL character');
    return NO_COMMAND;
  }
  const interpreter = readShebang(line);
  if (!isForShell && interpreter === null) return { words: readWords(reader, line, isPipefail), interpreter };
  checkLength(reader, 'command', line);
  const isShellScript = interpreter === null || isShell(interpreter);
  if (isShellScript && /\r(?:\n|$)/.test(line)) reader.warn(WINDOWS_LINES);
  if (isPipefail && !isShellScript) reader.warn(`pipefail has no effect: ${interpreter.join(' ')} reads the command`);
  return { words: ['/bin/sh', '-c', line], interpreter };
}

/** Splits a command that is run without a shell. */
function readWords(reader: OptionReader, line: string, isPipefail: boolean): ShellOptions['words'] {
  const split = splitWords(line);
  const [program = '', ...rest] = split?.words ?? [];
  if (split === undefined) reader.addError('command', CLOSED, 'a quote or backslash is left open');
  else if (program === '') reader.addError('command', 'a line that begins with a program', 'names no program');
  if (isPipefail) reader.warn('pipefail has no effect: no shell reads the command, unless shell is "true"');
  for (const word of [program, ...rest]) checkLength(reader, 'command', word);
  return [program, ...rest];
}

/** A longer argument would make every run fail with E2BIG. */
function checkLength(reader: OptionReader, option: string, argument: string): void {
  const bytes = Buffer.byteLength(argument);
  if (bytes <= ARGUMENT_BYTES_MAX) return;
  const allowed = `at most ${ARGUMENT_BYTES_MAX} bytes, the limit of the Linux kernel: put a long script into a file on the nodes, or into payload`;
  reader.addError(option, allowed, `has ${bytes} bytes in one piece`, `${argument.slice(0, PAIR_CHARACTERS_MAX)}…`);
}

function readEnvironment(reader: OptionReader): Variables {
  const read = readVariables(reader.text('env'));
  if (typeof read === 'string') {
    reader.addError('env', ENVIRONMENT, `cannot read ${JSON.stringify(read.slice(0, PAIR_CHARACTERS_MAX))}`);
    return {};
  }
  for (const [name, value] of Object.entries(read)) checkLength(reader, 'env', `${name}=${value}`);
  return read;
}

function parseProcesses(text: string): number | undefined {
  return parseWholeNumber(text, 1, 999_999, 6);
}

function withoutNul(text: string): string | undefined {
  return text.includes('\0') ? undefined : text;
}

function parseUser(text: string): string | undefined {
  return /^[^:\s\0]+(:[^:\s\0]*)?$/.test(text) ? text : undefined;
}

function parseBase64(text: string): Uint8Array | undefined {
  const digits = base64Digits(text);
  return digits === undefined ? undefined : Buffer.from(digits, 'base64');
}

/** MAX_ARG_STRLEN is 128 KiB including the trailing NUL. It applies to each argument and each `NAME=value` pair. */
const ARGUMENT_BYTES_MAX = 128 * 1_024 - 1;
const WINDOWS_LINES =
  'command has Windows line endings (CRLF): a shell treats each CR as part of the last word, so use LF';
const PAIR_CHARACTERS_MAX = 40;
const NO_COMMAND: Command = { words: [''], interpreter: null };
const ENVIRONMENT = `NAME=value,NAME=value, or an object of strings; ${VARIABLE_NAME_SYNTAX}`;
const PROCESSES = 'a whole number above 0';
const CLOSED = 'a line whose quotes are closed, or one for a shell, with "shell": "true"';
