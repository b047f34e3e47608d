/** Recognises commands that can fail in a healthy run, such as the first one. A correction must not make that fatal. */
import type { Scope } from './findings.ts';
import { failsWithoutInput, hasFlag, isGrep, setOf } from './programs.ts';
import { isSilent, type Program, type Step } from './tree.ts';

/** These probe something, or fail if their work is already done. */
const PROGRAMS = setOf(
  'mv ln unlink mkfifo crontab createdb dropdb createuser useradd adduser groupadd iptables ipset screen tmux stat ' +
    'ping ping6 nc host nslookup mountpoint lsof fuser getent pg_isready tput clear smartctl clamscan rkhunter aide',
);
const SUBCOMMAND =
  /^(?:init|create|mb|commit|stash|describe|rev-parse|inspect|rm|rmi|del|delete|remove|destroy|drop|status|diff|outdated|audit|check-update|-checkend)$/;
const FILE_PROGRAMS = setOf(
  'cat head tail ls cp diff cmp comm wc sort cut sed awk jq gzip find du chmod chown readlink md5sum sha256sum . source',
);

export function mayFailWhenHealthy(program: Program, { findings, isCaptured, functionNames }: Scope): boolean {
  const { name, role, args, words } = program;
  if (role === 'harmless' || role === 'jump') return false;
  if (role === 'test' || (role === 'search' && isSilent(program))) return true;
  if (PROGRAMS.has(name) || functionNames.has(name) || hasFlag(program, SUBCOMMAND)) return true;
  if (/^(?:docker|podman)/.test(name) && hasFlag(program, /^(?:stop|kill)$/)) return true;
  if (name === 'xargs' && !failsWithoutInput(program) && !hasFlag(program, /^(?:-[0t]*[rIi]|--no-run)/)) return true;
  // A pattern or a substitution may yield nothing to work on.
  if (words.some(({ text }) => /^(?:\$\(|`|timeout$)/.test(text) || hasWildcard(text))) return true;
  if (DISCARDS_ERRORS.test(findings.textOf(program))) return true;
  if (isCaptured && ['cat', 'head', 'tail', 'ls'].includes(name)) return true;
  // A file that the script mentions again may be its own state, which the first run has yet to write.
  const inputs = program.redirects.flatMap((one) => (one.operator === '<' ? (one.target?.value ?? []) : []));
  const rest = findings.source.slice(program.end);
  return [...inputs, ...(FILE_PROGRAMS.has(name) || isGrep(program) ? args : [])].some(
    (file) => /^[^-+]../.test(file) && rest.includes(file),
  );
}

const DISCARDS_ERRORS = /[2&]> ?\/dev\/null|\/dev\/null 2>&1|2>&-/;

export function hasWildcard(text: string): boolean {
  return text.replace(/'[^']*'|"[^"]*"/g, '').includes('*');
}

/** Whether the command after `||` calls the failure an error, unlike `echo "no changes"` or `echo 0 > count`. */
export function raisesAlarm(handler: Step, { findings }: Scope): boolean {
  const text = findings.textOf(handler);
  return /fail|error|fatal|mail|mutt/i.test(text) && !/continu|ignor|skip|warn|optional|already|\bnon?\b/i.test(text);
}
