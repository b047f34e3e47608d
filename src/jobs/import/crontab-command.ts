/** Converts the command and variables of a crontab entry to job fields. */
import { findEmailAddresses } from '../fields/notify.ts';
import { VARIABLE_NAME } from '../values/variables.ts';
import type { Variable } from './crontab-lines.ts';

export interface CommandParts {
  readonly command: string;
  readonly input?: string;
}

/** The first unescaped `%` starts the command's stdin, and later ones become newlines. `\%` is a literal `%`. */
export function splitCommand(text: string): CommandParts {
  const end = /^(?:[^\\%]|\\.|\\$)*/s.exec(text)?.[0].length ?? text.length;
  const command = text.slice(0, end).replaceAll('\\%', '%').trimEnd();
  if (end === text.length) return { command };
  const input = text.slice(end + 1).replace(/\\%|%/g, (found) => (found === '%' ? '\n' : '%'));
  return { command, input: input === '' || input.endsWith('\n') ? input : `${input}\n` };
}

interface CommandNeeds {
  /** The crontab's SHELL; '' means `/bin/sh`. */
  readonly shell: string;
  /** A line that changes to the user's home directory, or '' if none is needed. */
  readonly change: string;
}

/** Builds the job's script. Returns undefined if it needs a `cd` line but the crontab's SHELL is not a shell. */
export function commandFor(command: string, { shell, change }: CommandNeeds): string | undefined {
  const lines = change === '' ? [command] : [change, command];
  if (shell === '' || /^(?:\/usr)?\/bin\/sh$/.test(shell)) return lines.join('\n');
  const isShell = /sh$/.test(shell);
  return lines.length > 1 && !isShell ? undefined : [`#!${shell}`, ...lines].join('\n');
}

/** Variables that configure cron itself and are not copied to the job. */
const CRON_VARIABLES: ReadonlySet<string> = new Set([
  'CRON_TZ',
  'HOME',
  'LOGNAME',
  'USER',
  'RANDOM_DELAY',
  'CONTENT_TYPE',
  'CONTENT_TRANSFER_ENCODING',
]);

const CRON_DEFAULTS = { SHELL: '/bin/sh', PATH: '/usr/bin:/bin' };

export function environmentOf(
  variables: ReadonlyMap<string, Variable>,
  home: string | undefined,
): Readonly<Record<string, string>> {
  const named = [...variables].filter(([name]) => !CRON_VARIABLES.has(name) && VARIABLE_NAME.test(name));
  const own = Object.fromEntries(named.map(([name, { value }]) => [name, value]));
  return { ...CRON_DEFAULTS, ...own, ...(home === undefined ? {} : { HOME: home }) };
}

/** Finds `$USER` or `$LOGNAME`. They are empty if the job has no user: `rm -r /srv/$LOGNAME` would delete too much. */
export function userVariableIn(command: string): string | undefined {
  return /\$(?:(?:LOGNAME|USER)\b|\{(?:LOGNAME|USER)\})/.exec(command)?.[0];
}

export function receiversOf(mailTo: string): Readonly<Record<string, unknown>> | undefined {
  const to = findEmailAddresses(mailTo);
  return to.length === 0 ? undefined : { to };
}

/** Whether a single command, perhaps after a `cd`, redirects both stdout and stderr, so that cron has nothing to mail. */
export function redirectsOutput(command: string, shell: string): boolean {
  const line = command
    .replace(/'[^']*'|"[^"]*"|\([^()]*\)|\{[^{}]*\}/g, 'x')
    .replace(/^cd\s+\S+\s*(?:&&|;)|\s#.*/g, '');
  if (/[;|]|&&/.test(line)) return false;
  if (line.includes('&>')) return /(?:ba|z)sh$/.test(shell);
  const stdout = line.search(/(?<!\s2|>)>(?!&)/);
  return stdout >= 0 && (/\s2>(?!&)/.test(line) || line.includes('2>&1', stdout));
}

export function noteOnVariable(name: string, value: string): string | undefined {
  if (name === 'MAILTO' && value !== '' && findEmailAddresses(value).length === 0)
    return `MAILTO: ${value} is a local mailbox: use an email address for failure notifications`;
  if (name === 'MAILFROM' && value !== '') return "MAILFROM: the sender of notifications is the servers' --mail-from";
  if (name === 'USER')
    return "USER: this line was dropped, because the variable names the job's user: use another name";
  if (name === 'RANDOM_DELAY') return 'RANDOM_DELAY: the jobs start at their time, without a delay';
  if (name === 'CRON_TZ')
    return `CRON_TZ: the times below are read in ${value}, as cron does on Red Hat; on Debian it ignores this line: if it does, remove the line and import again`;
  if (!VARIABLE_NAME.test(name)) return `${name}: no shell can read a variable of that name`;
  return undefined;
}
