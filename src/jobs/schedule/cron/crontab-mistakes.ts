/**
 * Recognises crontab content pasted in place of a schedule (a whole line with its command, a variable, a comment), so
 * that the validation error can say which job field each part belongs in.
 */
import { looksLikeZone, zoneOfAbbreviation } from '../time/zone-names.ts';

export interface CrontabMistake {
  readonly message: string;
  readonly allowed: string;
}

/** Diagnoses a text that failed to parse as a schedule. Returns undefined if it does not look like crontab content. */
export function crontabMistake(text: string, isSchedule: (text: string) => boolean): CrontabMistake | undefined {
  const quoted = /^(["'`])(.*)\1$/.exec(text)?.[2];
  if (quoted !== undefined && isSchedule(quoted)) return { message: 'is enclosed in quotes', allowed: quoted };

  const lines = withoutComments(text)
    .split('\n')
    .map((line) => line.trim())
    .filter((line) => line !== '');
  if (lines.length === 0) return { message: 'is a crontab comment', allowed: 'the schedule too' };
  const mistake = lines.map((line) => variableMistake(line) ?? commandMistake(line, isSchedule)).find(Boolean);
  if (mistake === undefined || lines.length === 1) return mistake;
  return {
    message: `has ${lines.length} lines, as a crontab`,
    allowed: 'schedules alone: each line with a command is a job',
  };
}

/** Only a `#` at the start of a word begins a comment, so `5#3` is kept. */
export function withoutComments(text: string): string {
  return text.replace(/(?<!\S)#.*/g, '');
}

function variableMistake(line: string): CrontabMistake | undefined {
  const [, name = 'TZ'] = /^([a-z_][a-z0-9_]*)\s*=/i.exec(line) ?? [];
  if (/^(?:CRON_)?TZ$/i.test(name)) return undefined;
  const message = `sets ${name.slice(0, 40)}, like a crontab line`;
  return { message, allowed: 'the schedule alone; environment variables belong in executor_config.env' };
}

function commandMistake(line: string, isSchedule: (text: string) => boolean): CrontabMistake | undefined {
  for (const form of [SIX_FIELDS, FIVE_FIELDS, DESCRIPTOR]) {
    const [, schedule = '', rest = ''] = form.exec(line) ?? [];
    const zone = looksLikeZone(rest) ? rest : zoneOfAbbreviation(rest.toUpperCase());
    if (zone !== undefined && isSchedule(`TZ=${zone} ${schedule}`))
      return { message: 'has a time zone at its end', allowed: `a schedule such as 'TZ=${zone} ${schedule}'` };
    if (!isCommand(rest) || !isSchedule(schedule)) continue;
    const [, first = '', own = ''] = USER.exec(rest) ?? [];
    const user = isWellKnownUser(first) ? first : undefined;
    // In a crontab, percent signs are escaped.
    const command = (user === undefined ? rest : own).replaceAll('\\%', '%');
    const shown = command.length > COMMAND_SHOWN_MAX ? `${command.slice(0, COMMAND_SHOWN_MAX)}…` : command;
    const allowed = `schedule ${JSON.stringify(schedule)}, and command ${JSON.stringify(shown)}`;
    const su = user === undefined ? '' : ` with executor_config {"su": "${user}"}`;
    return { message: 'is a whole crontab line', allowed: `${allowed}${su}` };
  }
  return undefined;
}

const COMMAND_SHOWN_MAX = 100;
const SIX_FIELDS = /^((?:(?:CRON_)?TZ=\S+\s+)?(?:\S+\s+){5}\S+)\s+(\S.*)$/i;
const FIVE_FIELDS = /^((?:(?:CRON_)?TZ=\S+\s+)?(?:\S+\s+){4}\S+)\s+(\S.*)$/i;
const DESCRIPTOR = /^((?:(?:CRON_)?TZ=\S+\s+)?@[a-z]+)\s+(\S.*)$/i;
/** Splits off the first word, which in `/etc/crontab` is the user. Only well-known users are recognised as such. */
const USER = /^(\S+)\s+(\S.*)$/;
/** Common user names that are not also program names. */
const USERS =
  /^(?:root|nobody|daemon|www-data|postgres|apache|ubuntu|debian|admin|deploy|centos|ec2-user|munin|smmsp|logcheck|debian-spamd|list|uucp|amavis|clamav)$/;

export function isWellKnownUser(word: string): boolean {
  return USERS.test(word);
}

/** Distinguishes a command from a seventh field, a misspelled weekday or an invalid cycle. */
function isCommand(text: string): boolean {
  if (/^every\s/i.test(text)) return false;
  if (/^(?:sun|mon|tue|wed|thu|fri|sat)[a-z]*(?:[-,/#]\S*)?(?:\s|$)/i.test(text)) return false;
  return /^[a-z_./~$([{"'\\!:]/i.test(text) && text.length > TYPO_LENGTH_MAX;
}

const TYPO_LENGTH_MAX = 3;
