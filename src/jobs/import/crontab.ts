/** Converts a crontab to jobs, one per entry, that behave as they did under cron. */
import {
  commandFor,
  environmentOf,
  noteOnVariable,
  receiversOf,
  redirectsOutput,
  splitCommand,
  userVariableIn,
} from './crontab-command.ts';
import { type CrontabEntry, mayBeWeekday, readCrontabLines } from './crontab-lines.ts';
import { hasFixedTime, readCrontabSchedule } from './crontab-schedule.ts';
import { faithfulDocumentOf, type Imported, type ImportedJob, type Note, withoutEmpty } from './import.ts';
import { NameAllocator, nameOfCommand, slug } from './job-names.ts';
import { LABEL } from './previous-jobs.ts';

export interface CrontabOptions {
  /** Cron's time zone, unless the file sets `CRON_TZ`. */
  readonly zone: string;
  readonly hasUsers: boolean;
  /** The crontab's owner. Defaults to the user that runs the node. */
  readonly user?: string | undefined;
  /** The user's home directory, in which cron starts commands. */
  readonly home?: string | undefined;
  readonly tags?: Readonly<Record<string, string>> | undefined;
  /** The host name, used as a prefix for job names. */
  readonly host?: string | undefined;
  /** Identifies the crontab in the jobs' `crontab` label. */
  readonly source?: string | undefined;
  /** Where the user sets these options, for advice. Default: the CLI's flags. */
  readonly where?: typeof FLAGS;
}

const FLAGS = { user: 'with --user', home: 'with --home', tags: 'with --tag name=value' };

export function importCrontab(text: string, options: CrontabOptions): Imported {
  const { entries, unread, variables } = readCrontabLines(text);
  const notes: Note[] = unread.map(({ line, text: fault }) => skippedNote(line, fault));
  for (const { name, value, line } of variables) {
    const note = noteOnVariable(name, value);
    if (note !== undefined) notes.push({ place: line, text: note });
  }
  const names = new NameAllocator();
  const jobs: ImportedJob[] = [];
  const mailLines = new Set<number>();
  for (const entry of entries) {
    const read = readEntry(entry, options, names);
    if (typeof read === 'string') notes.push(skippedNote(entry.line, read));
    else {
      jobs.push(read.job);
      if (read.mailLine !== undefined) mailLines.add(read.mailLine);
    }
  }
  notes.push(...[...mailLines].map((place) => ({ place, text: MAILS_OUTPUT })));
  return { jobs, notes, crontab: options.source };
}

function skippedNote(place: number, text: string): Note {
  return { place, text, isLeftOut: true };
}

interface ReadEntry {
  readonly job: ImportedJob;
  /** The `MAILTO` line, if cron can email the output of a successful run. */
  readonly mailLine: number | undefined;
}

/** Returns the job, or the reason why the entry cannot be imported. */
function readEntry(entry: CrontabEntry, options: CrontabOptions, names: NameAllocator): ReadEntry | string {
  const [, user, line = ''] = options.hasUsers
    ? (/^(\S+)\s+(.*)$/s.exec(entry.command) ?? [])
    : ['', options.user, entry.command];
  // Options of BSD and Red Hat cron: -n mails only failures, -q does not log, and -s forbids overlaps.
  const [flags = ''] = /^(?:-[nqs]+\s+)+/.exec(line) ?? [];
  const { command: own, input } = splitCommand(line.slice(flags.length));
  if (own === '') return options.hasUsers ? 'a user and a command are missing' : 'a command is missing';
  const read = user === undefined ? userVariableIn(own) : undefined;
  const { where = FLAGS } = options;
  if (read !== undefined) return `the command reads ${read}: specify the owner of the crontab ${where.user}`;
  const value = (name: string): string => entry.variables.get(name)?.value ?? '';
  const zone = value('CRON_TZ') || options.zone;
  const { schedule, notes } = readCrontabSchedule(entry.schedule);
  const home = value('HOME') || (options.hasUsers ? undefined : options.home);
  const directory = home ?? (user === 'root' ? '/root' : undefined);
  const setsDirectory = /^cd\s+\//.test(own);
  const isRelative = HOME.test(own) || (!setsDirectory && RELATIVE.test(own));
  const goesHome = directory === undefined && user !== undefined && !setsDirectory;
  const command = commandFor(own, { shell: value('SHELL'), change: goesHome ? changeHome(isRelative) : '' });
  if (command === undefined)
    return `${value('SHELL')} is not a shell, so the job cannot change to the home directory as cron does`;
  const isTimeless = schedule === '@reboot';
  const document = faithfulDocumentOf({
    name: names.take(
      `${options.host ? `${slug(options.host)}-` : ''}${nameOfCommand(own) || slug(entry.comment) || 'job'}`,
    ),
    displayname: titleOf(entry.ownComment),
    schedule,
    // Intervals and `@reboot` have no time zone.
    timezone: schedule.startsWith('@every') || isTimeless ? undefined : zone,
    command,
    concurrency: flags.includes('s') ? 'forbid' : undefined,
    executor_config: nonEmpty(withoutEmpty({ su: user, cwd: directory, payload: input && base64Of(input) })),
    env: environmentOf(entry.variables, home),
    notify: receiversOf(value('MAILTO')),
    metadata: nonEmpty(withoutEmpty({ [LABEL]: options.source })),
    tags: options.tags,
    // Cron runs on one machine and does not catch up.
    targets: 1,
    catch_up: isTimeless ? undefined : 'none',
    clock_change: hasFixedTime(entry.schedule) && zone !== 'UTC' ? { missing: 'next', repeated: 'once' } : undefined,
  });
  const needsDirectory = isRelative || (!/\bcd\s+["']?[/$]/.test(own) && USES_DIRECTORY.some((use) => use.test(own)));
  const warnings = [
    ...(directory === undefined && user === undefined && needsDirectory ? [`${HOME_NEEDED} ${where.home}`] : []),
    ...(mayBeWeekday(entry.command) ? [WEEKDAY] : []),
    ...(input === undefined ? [] : [INPUT]),
    ...(own.includes('\\\\') ? [BACKSLASHES] : []),
    ...(isTimeless && options.tags === undefined ? [`${EVERY_NODE} ${where.tags}`] : []),
  ];
  const isMailed = 'notify' in document && !flags.includes('n') && !redirectsOutput(own, value('SHELL'));
  return {
    job: { place: entry.line, document, comment: entry.comment, notes: [...notes, ...warnings] },
    mailLine: isMailed ? entry.variables.get('MAILTO')?.line : undefined,
  };
}

/** Matches relative paths. */
const RELATIVE = /(?:^|[\s;&|(<>=])(?:\.{1,2}(?:[\s/;]|$)|[\w.*-]+\/|\*)|>\s*[\w.]/;
/** Commands that depend on the working directory, although they contain no relative path with a slash. */
const USES_DIRECTORY: readonly RegExp[] = [
  /(?:^|[\s;&(/])(?:cd|source|(?:ba)?sh|python[\d.]*|php[\d.]*|perl|ruby|node|Rscript)\s+(?:-[fqu]\s+)?["']?[\w.]/,
  /(?<![;&|]|-i?name)\s[\w.-]+\.(?:py|php|js|rb|jar|sql|ya?ml|json|conf|ini|txt|csv|log|db|gz|tgz|zip)(?:[\s;]|$)/,
  /(?:^|[;&|(]\s*|bin\/)(?:git|make|npm|yarn|bundle|rake|composer|poetry|docker[ -]compose)(?:$|\s+[a-z])/,
];
const HOME = /(?:^|[\s;&|(<>=])~|\$\{?HOME\b/;

/** Users such as `nobody` have no home directory; most cron implementations then run the command elsewhere. */
function changeHome(isRelative: boolean): string {
  return isRelative ? 'cd || exit' : 'cd || cd /';
}

const HOME_NEEDED = 'cron starts the command in the home directory of the user, but a node does not: set it';
const MAILS_OUTPUT =
  'MAILTO: cron mails any output, but Carillon does not mail that of a successful run: a command that reports a problem must exit with a non-zero status';
const WEEKDAY =
  'the word after the schedule looks like a weekday: if the line starts with seconds, add * for the year after that word';
const EVERY_NODE = '@reboot runs on every node whose machine boots: select the nodes';
const BACKSLASHES = 'the command keeps \\\\, as cron does on Red Hat: if it comes from Debian, write one backslash';
const INPUT =
  'the command ends at its first % and reads the rest as input, as in cron; for a percent sign, the crontab needs \\%';

/** Avoids `Buffer`, because the web UI imports crontabs too. */
function base64Of(text: string): string {
  return btoa(Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join(''));
}

function nonEmpty(fields: Readonly<Record<string, unknown>>): Readonly<Record<string, unknown>> | undefined {
  return Object.keys(fields).length === 0 ? undefined : fields;
}

const TITLE_CHARACTERS_MAX = 100;

function titleOf(comment: string): string {
  const whole = comment.replaceAll('\n', ' ').trim();
  const title = whole.length <= TITLE_CHARACTERS_MAX ? whole : (comment.split('\n')[0] ?? '').trim();
  return title.length <= TITLE_CHARACTERS_MAX ? title : `${title.slice(0, TITLE_CHARACTERS_MAX)}…`;
}
