/** Limits `allow_sigpipe` to a command's last pipeline: in `script && ls | head`, status 141 may be the script's own. */
import { findInnerShell, unquote } from './inner-shell.ts';
import { findProgram, parseCommand, type Step } from './tree.ts';

/** Setting a trap overwrites these parameters, and a subshell can trigger an `ERR` trap twice. */
const OBSERVES_WRAPPING = /\$\{?(?:\?|_\b|(?:pipe)?status\b)|\btrap\b[\s\S]{0,1000}\bZ?ERR\b/i;
/** With these, text from before the last pipeline can run inside or after it. */
const DEFERS_CODE = /\(\s*\)|\b(?:function|trap|eval|alias)\b/;
/** The end of `{ grep x || [ $? = 1 ]; }`, which reads a status from inside its own group. */
const OWN_STATUS = /\|\| \[ \$\? = \d+ \]; \}/g;

/**
 * Returns a script that itself turns its last pipeline's status 141 into 0. Returns undefined if the command is only that
 * pipeline, cannot be parsed, or could behave differently as a result.
 */
export function acceptingLastSigpipe(command: string, isInner = false): string | undefined {
  const steps = parseCommand(command, Number.POSITIVE_INFINITY);
  if (typeof steps === 'string') return undefined;
  const last = lastOf(steps);
  if (last === undefined) return command;
  if (last.type === 'program' && last.words.length > 0 && last.name !== 'eval') {
    const inner = findInnerShell(last);
    if (inner === undefined && !command.includes('pipefail', last.pos)) return command;
    // Only one level, which bounds the work. Wrappers keep their arguments: sudo and ssh may allow only an exact command.
    if (inner !== undefined && inner.shell === last.words[0] && !isInner) {
      const { text, requote } = unquote(inner.script);
      const script = acceptingLastSigpipe(text, true);
      const word = script && requote(script);
      if (word) return command.slice(0, inner.script.pos) + word + command.slice(inner.script.end);
    }
  }
  const affected = DEFERS_CODE.test(command) ? command : command.slice(last.pos);
  if (last === steps[0] || OBSERVES_WRAPPING.test(affected.replace(OWN_STATUS, ''))) return undefined;
  // `exec` would discard the trap.
  if (last.type === 'program' && last.words[0]?.text === 'exec') return undefined;
  // The command's trap would miss a variable that is assigned in a subshell.
  if (last.type !== 'pipeline' && findProgram(steps, ({ name }) => name === 'trap')) return undefined;
  // A trap in a subshell leaves `set -e`, the command's own traps and its line numbers as they are.
  const wrapped = ` ( trap '[ $? != 141 ] || exit 0' EXIT; ${command.slice(last.pos, last.end)} )`;
  return command.slice(0, last.pos) + wrapped + command.slice(last.end);
}

function lastOf(steps: readonly Step[]): Step | undefined {
  const last = steps.at(-1);
  if (last?.type === 'chain') return lastOf(last.steps);
  return last?.type === 'block' && (last.kind === 'group' || last.kind === 'subshell')
    ? lastOf(last.bodies.flat())
    : last;
}
