/** Splits a crontab into entries and variables, and detects whether it has a user column. */
import { isWellKnownUser } from '../schedule/cron/crontab-mistakes.ts';
import { WRAPPERS } from './job-names.ts';

export interface CrontabEntry {
  readonly line: number;
  readonly schedule: string;
  /** In a system crontab, this starts with the user name. */
  readonly command: string;
  /** The variables set by earlier lines. */
  readonly variables: ReadonlyMap<string, Variable>;
  readonly comment: string;
  /** The part of the comment that describes this entry, and not its section. */
  readonly ownComment: string;
}

export interface Variable {
  readonly value: string;
  readonly line: number;
}

export interface CrontabLines {
  readonly entries: readonly CrontabEntry[];
  readonly unread: readonly UnparsedLine[];
  readonly variables: readonly (Variable & { readonly name: string })[];
}

interface UnparsedLine {
  readonly line: number;
  readonly text: string;
}

/** Matches a schedule and its command. A leading hyphen only suppresses cron's logging, and is ignored. */
const ENTRY = /^-?(@\S+|(?:[^\s#]\S*\s+){4}\S+)(?:\s+(.*))?$/s;
const SET = /^(?:"([^"=]+)"|'([^'=]+)'|([^\s="'][^\s=]*))\s*=\s*(?:"([^"]*)"|'([^']*)'|([^"'].*|))\s*$/s;

export function readCrontabLines(text: string): CrontabLines {
  const entries: CrontabEntry[] = [];
  const unread: UnparsedLine[] = [];
  const all: (Variable & { name: string })[] = [];
  let variables: ReadonlyMap<string, Variable> = new Map();
  let comments: string[] = [];
  for (const [index, raw] of text.split(/\r\n|\n|\r/).entries()) {
    const line = index + 1;
    const content = raw.trim();
    if (content.startsWith('#')) {
      // A line of `#` stays, since it separates a banner from the comment below.
      comments.push(/^#{3,}$/.test(content) ? content : content.replace(/^#+\s?/, '').trimEnd());
      continue;
    }
    const [comment, ownComment] = [commentOf(comments), ownCommentOf(comments)];
    comments = [];
    if (content === '') continue;
    const foreign = foreignLine(content);
    if (foreign !== undefined) {
      unread.push({ line, text: foreign });
      continue;
    }
    const set = SET.exec(content);
    if (set !== null) {
      const [, ...parts] = set;
      const [name = '', value = ''] = [parts.slice(0, 3), parts.slice(3)].map((own) =>
        own.find((part) => part !== undefined),
      );
      variables = new Map(variables).set(name, { value, line });
      all.push({ name, value, line });
      continue;
    }
    const [, schedule, command = ''] = ENTRY.exec(content) ?? [];
    if (schedule === undefined) unread.push({ line, text: `no schedule with a command: ${content}` });
    else {
      const split = withExtraFields(schedule, command);
      if (typeof split === 'string') unread.push({ line, text: split });
      else entries.push({ line, ...split, variables, comment, ownComment });
    }
  }
  return { entries, unread, variables: all };
}

const DAY = '(?:[0-7]|sun|mon|tue|wed|thu|fri|sat)';
const WEEKDAYS = new RegExp(`^(?:[*?]|${DAY})L?(?:[-,/#]${DAY}L?)*$`, 'i');
const YEARS = /^(?:[*?]|(?:19|2\d)\d\d)(?:[-,/]\d+)*$/;

/**
 * Moves a sixth and seventh field from the command to the schedule, or returns why the line is ambiguous: a sixth field
 * adds seconds in Quartz and Spring, but the year in Supercronic.
 */
function withExtraFields(schedule: string, command: string): Pick<CrontabEntry, 'schedule' | 'command'> | string {
  if (schedule.startsWith('@')) return { schedule, command };
  const [, sixth = '', afterSixth = '', seventh = '', rest = ''] = /^(\S*)\s*((\S*)\s*(.*))$/s.exec(command) ?? [];
  const six = `${schedule.replace(/\s+/g, ' ')} ${sixth}`;
  if (!WEEKDAYS.test(sixth))
    return YEARS.test(sixth) ? { schedule: `0 ${six}`, command: afterSixth } : { schedule, command };
  if (schedule.includes('?') && /(?:^|[-,])\d/.test(sixth))
    return `the weekday ${sixth} is ambiguous, because Quartz counts from Sunday as 1: write names, such as MON-FRI`;
  if (YEARS.test(seventh)) return { schedule: `${six} ${seventh}`, command: rest };
  if (mayBeWeekday(sixth)) return { schedule, command };
  return `the schedule has six fields, but cron has five: write "${six} *" if it starts with seconds, or remove the sixth`;
}

/** Whether an entry's command starts with a word such as `mon`, which may also be a program or a user. */
export function mayBeWeekday(command: string): boolean {
  return /^(?:sun|mon|tue|wed|thu|fri|sat)(?:\s|$)/.test(command);
}

/** Recognizes lines from systemd units and anacrontabs, which would otherwise be misread. */
function foreignLine(line: string): string | undefined {
  if (/^(?:\[[A-Z]\w+\]$|On[A-Z]\w+Sec=|OnCalendar=|ExecStart=)/.test(line))
    return `a line of a systemd unit, not of a crontab: write a schedule and a command, such as 0 3 * * * /srv/run`;
  const [, period = '', command] = /^(\d+|@[a-z]+)\s+\d+\s+[a-z][\w.-]+\s+(\S.*)$/i.exec(line) ?? [];
  if (command === undefined) return undefined;
  const schedule = PERIODS.get(period) ?? (period.startsWith('@') ? period : `@every ${Number(period) * 24}h`);
  return `a line of an anacrontab, which counts days: write ${schedule} ${command}`;
}

const PERIODS: ReadonlyMap<string, string> = new Map([
  ['1', '@daily'],
  ['7', '@weekly'],
  ['30', '@monthly'],
]);

/** Extracts an entry's comment, ignoring the crontab template's boilerplate and commented-out entries. */
function commentOf(lines: readonly string[]): string {
  const template = lines.findLastIndex((line) => /\bdom\s+mon\s+dow\b|^\*(?:\s+\*){4}/i.test(line));
  const own = lines
    .slice(template + 1)
    .filter((line) => /\p{L}/u.test(line) && !COMMENTED_ENTRY.test(line) && !HEADER.test(line));
  return own.join('\n');
}

/** Returns the text below the last banner. Of several texts between lines of dashes, the last is the entry's. */
function ownCommentOf(all: readonly string[]): string {
  const lines = all.filter((line) => !(BANNER.test(line) && NOTICE.test(line)));
  const below = lines.slice(lines.findLastIndex((line) => BANNER.test(line) && /\p{L}/u.test(line)) + 1);
  const lastText = below.findLastIndex((line) => commentOf([line]) !== '');
  const start = below.findLastIndex((line, at) => at < lastText && BANNER.test(line)) + 1;
  return commentOf(below.slice(start));
}

/** As in `=== BACKUPS ===`, `--- BACKUPS` or, without its leading `#`, `## Backups ##`. */
const BANNER = /^\s*[-=#*~_─━═]{3}|(?:[-=#*~_─━═]{3}|\s[-=#*~─━═]{2})$/;
/** As in `*** DO NOT REMOVE ***`, which looks like a banner, but starts no section. */
const NOTICE = /^\P{L}*(?:do not|don['’]?t|never|please|important|warning|caution|attention|note)\b/iu;

/** The header that some cron implementations add to every crontab. */
const HEADER = /^(?:DO NOT EDIT THIS FILE|\(\S+ installed on |\(Cron version )/;
const COMMENTED_ENTRY = /^(?:@[a-z]+\s+\S|(?:[\d*][\d*,/-]*\s+){3}(?:[\d*a-z][\w*,/-]*\s+){2}\S)/i;

const USER = /^[a-z_][a-z0-9_-]{0,31}\$?$/;
/** Common program names, which must not be mistaken for a user name when a path or another program follows them. */
const TOOLS =
  /^(?:apt|apt-get|aws|cat|cd|chmod|chown|composer|cp|curl|date|docker|du|echo|find|git|kubectl|ls|make|mkdir|mv|mysqldump|npm|npx|pg_dump|podman|psql|restic|rclone|rm|rsync|run-parts|service|source|systemctl|tar|test|touch|wget|yarn)$/;

/**
 * Detects whether a crontab has a user column, as `/etc/crontab` and `/etc/cron.d` do. `commands` holds the text after
 * each entry's schedule. Returns undefined if the crontab is ambiguous.
 */
export function hasUserColumn(path: string, text: string, commands: readonly string[]): boolean | undefined {
  if (/(?:^|\/)(?:etc\/crontab|cron\.d\/[^/]+)$/.test(path)) return true;
  const header = /^#.*\bdow\s+(user(?:-?name)?\s+)?command/im.exec(text);
  if (header?.[1] !== undefined) return true;
  const words = commands.map((command) => command.split(/\s+/));
  const named = words.filter(([user = '', next]) => isWellKnownUser(user) && next !== undefined);
  if (named.length > 0)
    return words.every(([user = '', next]) => USER.test(user) && next !== undefined) ? true : undefined;
  return header === null && words.every(mayNameUser) && words.some(([, next = '']) => beginsCommand(next))
    ? undefined
    : false;
}

/** Whether the first word could be a user name: `ann /srv/run` may run `/srv/run` as ann, or a program called `ann`. */
function mayNameUser([user = '', next = '']: readonly string[]): boolean {
  return USER.test(user) && !isProgram(user) && /^[^-]/.test(next);
}

function beginsCommand(word: string): boolean {
  return /^(?:[/[(.~]|[A-Z_]+=)/.test(word) || isProgram(word);
}

function isProgram(word: string): boolean {
  // Strip a version suffix, as in php8.2.
  const program = word.replace(/[\d.]+$/, '');
  return WRAPPERS.has(program) || TOOLS.test(program);
}
