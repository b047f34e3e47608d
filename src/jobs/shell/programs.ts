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

const setOf = (names: string): ReadonlySet<string> => new Set(names.split(' '));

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
  if (call.name.endsWith('awk')) return hasFlag(call, /\bexit\b/);
  return call.name === 'read' || call.name === 'head';
}
