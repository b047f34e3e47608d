/** Classifies well-known programs by the meaning of their exit status. */

export type Role =
  /** Its failure is the job's failure. The role of every unknown program. */
  | 'work'
  /** Prints or sets something, and hardly ever fails. */
  | 'harmless'
  /** Its status is the answer to a question. */
  | 'test'
  /** Status 1 is an answer, and a higher one is a failure. */
  | 'search'
  | 'jump';

export interface Call {
  /** Without its directory, and without prefixes such as `sudo`. */
  readonly name: string;
  readonly args: readonly string[];
}

export const setOf = (names: string): ReadonlySet<string> => new Set(names.split(' '));

const HARMLESS = setOf(
  ': true echo printf yes seq date sleep logger export local readonly declare unset set shopt shift trap umask ulimit ' +
    'alias wait exec env pwd basename dirname hostname uname whoami id uptime free ps',
);
const TESTS = setOf('test [ [[ read let expr getopts type which hash pidof kill pkill killall');
const GREPS = setOf('grep egrep fgrep zgrep zegrep bzgrep xzgrep rg');
const SEARCHES = setOf('pgrep diff cmp');
const JUMPS = setOf('exit return break continue');
const PREFIXES = setOf('sudo env nice ionice nohup timeout stdbuf exec command busybox');
const INTERPRETERS = setOf('sh bash php python python3 perl ruby node . source');
const NEEDS_OPERAND = setOf('rm rmdir kill chmod chown chgrp mv cp touch renice');
/** These hardly ever fail while they read a pipe. */
export const FILTERS = setOf('cat sort uniq head tail cut tr wc sed awk');
export const REPORTERS = setOf('echo printf logger mail mailx sendmail mutt cat tail');
/** These prepare the work, and are not part of it. */
export const PREPARATIONS = setOf('cd . source mkdir');

export function readCall(words: readonly string[]): Call {
  let at = 0;
  while (PREFIXES.has(baseName(words[at] ?? ''))) {
    if (words[at] === 'command' && words[at + 1] === '-v') return { name: 'which', args: [] };
    let next = at + 1;
    while (/^[-\d]|=/.test(words[next] ?? '')) next += /^-[ugs]$/.test(words[next] ?? '') ? 2 : 1;
    if (next >= words.length) break;
    at = next;
  }
  return { name: baseName(words[at] ?? ':'), args: words.slice(at + 1) };
}

export function baseName(path: string): string {
  return path.slice(path.lastIndexOf('/') + 1);
}

export function roleOf({ name, args }: Call): Role {
  if (HARMLESS.has(name)) return 'harmless';
  if (JUMPS.has(name)) return 'jump';
  if (GREPS.has(name) || SEARCHES.has(name)) return 'search';
  const isServiceQuery = (name === 'systemctl' || name === 'service') && args.some((arg) => /^(status$|is-)/.test(arg));
  return TESTS.has(name) || isServiceQuery ? 'test' : 'work';
}

/** The program's name for a warning. It omits the arguments, which may contain passwords. */
export function labelOf({ name, args: [script = ''] }: Call): string {
  const label = INTERPRETERS.has(name) && /^[\w./~][\w./-]*$/.test(script) ? `${name} ${baseName(script)}` : name;
  return JSON.stringify(label.slice(0, 60));
}

export function isGrep({ name }: Call): boolean {
  return GREPS.has(name);
}

export function hasFlag({ args }: Call, flag: RegExp): boolean {
  return args.some((arg) => flag.test(arg));
}

/** Whether it may exit before the end of its input, which ends its producer with SIGPIPE. */
export function stopsEarly(call: Call): boolean {
  if (isGrep(call)) return hasFlag(call, /^(?:-[a-zA-Z]*[qml]|--quiet|--silent|--max-count)/);
  if (call.name === 'sed') return hasFlag(call, /(?:^|[\d/;{ ])q(?:$|[;} ])/);
  if (call.name.endsWith('awk')) return hasFlag(call, /\bexit\b/) && !hasFlag(call, /\bEND\b/);
  return call.name === 'read' || (call.name === 'head' && !/-[nc] ?-\d/.test(call.args.join(' ')));
}

export function failsWithoutInput(call: Call): boolean {
  if (call.name !== 'xargs') return false;
  const at = call.args.findIndex((arg) => NEEDS_OPERAND.has(baseName(arg)));
  if (at < 0 || call.args.slice(0, at).some((arg) => /^(?:-[0t]*[rIi]|--no-run|--replace)/.test(arg))) return false;
  return !(call.args[at] === 'rm' || call.args[at]?.endsWith('/rm')) || !hasFlag(call, /^(?:-[a-zA-Z]*f|--force)/);
}

const UNDOES =
  /^(?:[^/]*[-_:=])?(?:start|startup|restart|up|on|off|resume|enable|disable|thaw|CONT|lvremove|un(?:lock|pause|freeze)|un?mount|fusermount|p?kill)(?:[-_.][^/]*)?$/;
const SUSPENDS = /(?:^|[-_:])(?:stop|shutdown|down|pause|suspend|freeze)(?:$|[-_.])/;
const TEMPORARY = /(?<![a-z])(?:lock(?:file|dir)?|pid|lck|flag|running|maintenance|te?mp(?:file|dir)?)(?![a-z])/i;

/** Whether it seems to stop a service, which any later command may start again. */
export function suspends(call: Call): boolean {
  return !HARMLESS.has(call.name) && (SUSPENDS.test(call.name) || hasFlag(call, SUSPENDS));
}

/** Whether it seems to undo a preparation, and so must also run after a failure. */
export function cleansUp(call: Call): boolean {
  const { name, args } = call;
  if (['rm', 'rmdir', 'shred'].includes(name)) return hasFlag(call, TEMPORARY);
  return !HARMLESS.has(name) && [name, ...args].some((word) => word.length < 100 && UNDOES.test(word));
}

/** Whether it deletes or replaces files other than temporary ones. */
export function destroys(call: Call): boolean {
  if (call.name === 'rm') return call.args.some((arg) => !arg.startsWith('-') && !TEMPORARY.test(arg));
  return call.name === 'mv' || hasFlag(call, /^(?:--?delete|(?:\S*\/)?rm|prune|forget)$/);
}

/** `rm old` and `mkdir dir` are expected to fail at times, and a profile ends with any status. */
export function mayFailHarmlessly(call: Call): boolean {
  if (call.name === '.' || call.name === 'source') return hasFlag(call, /(?:profile|rc)$/);
  return ['rm', 'rmdir', 'mkdir'].includes(call.name);
}
