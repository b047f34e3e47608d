/** Detects whether a crontab has a user column, as `/etc/crontab` and `/etc/cron.d` do. */
import { isWellKnownUser } from '../../jobs/schedule/cron/crontab-mistakes.ts';
import { WRAPPERS } from './job-names.ts';

const USER = /^[a-z_][a-z0-9_-]{0,31}\$?$/;
/** Common programs whose first argument is often a path or another program. */
const TOOLS =
  /^(?:apt|apt-get|aws|cat|cd|chmod|chown|composer|cp|curl|date|docker|du|echo|find|git|kubectl|ls|make|mkdir|mv|mysqldump|npm|npx|pg_dump|podman|psql|restic|rclone|rm|rsync|run-parts|service|source|systemctl|tar|test|touch|wget|yarn)$/;

/** `commands` holds the text after each entry's schedule. Returns undefined if the crontab is ambiguous. */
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

/** `ann /srv/run` could run `/srv/run` as ann, or a program called `ann`. */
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
