/** Limits `allow_sigpipe` to a command's last pipeline: in `script && ls | head`, status 141 may be the script's own. */
import { findInnerShell, unquote } from './inner-shell.ts';
import { parseCommand, type Step } from './tree.ts';

/**
 * Returns a script that itself turns its last pipeline's status 141 into 0. Returns undefined if the command is only that
 * pipeline, or cannot be parsed.
 */
export function acceptingLastSigpipe(command: string, isInner = false): string | undefined {
  const steps = parseCommand(command, Number.POSITIVE_INFINITY);
  if (typeof steps === 'string') return undefined;
  const last = lastOf(steps);
  if (last === undefined) return command;
  if (last.type === 'program' && last.words.length > 0 && last.name !== 'eval') {
    const script = findInnerShell(last)?.script;
    if (script === undefined) return command;
    const { text, requote } = unquote(script);
    // Only one level, which bounds the work.
    const inner = isInner ? undefined : acceptingLastSigpipe(text, true);
    const word = inner && requote(inner);
    if (word) return command.slice(0, script.pos) + word + command.slice(script.end);
  }
  if (last === steps[0]) return undefined;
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
