/** Implements `allow_sigpipe`: in `sort file | head`, SIGPIPE ends `sort` although nothing went wrong. */
import { findInnerShell, unquote } from './inner-shell.ts';
import { stopsEarly } from './programs.ts';
import { allSteps, findProgram, type Program, parseTrusted, type Span, type Step } from './tree.ts';

/** Setting a trap overwrites these parameters, and a subshell can trigger an `ERR` trap twice. */
const OBSERVES_TRAP = /\$\{?(?:\?|_\b|(?:pipe)?status\b)|\btrap\b[\s\S]{0,1000}\bZ?ERR\b/i;
const ACCEPT = 'exit $(($? == 141 ? 0 : $?))';

interface Edit extends Span {
  readonly text: string;
}

/**
 * Returns a script in which status 141 counts as 0 for each command that writes to an early reader. Any other status
 * 141 stays a failure. A command that cannot be parsed is returned as it is.
 */
export function allowingSigpipe(command: string, isInner = false): string {
  const parsed = parseTrusted(command);
  if (typeof parsed === 'string') return command;
  const steps = allSteps(parsed);
  const functions = new Set(steps.flatMap((step) => (step.type === 'block' ? (step.name ?? []) : [])));
  const mayTrap = !OBSERVES_TRAP.test(command);
  const accept = (step: Step): readonly Edit[] => {
    // On the left of `||`, a shell ignores `set -e`, which matters only if the step has several commands.
    const traps = mayTrap && (step.type !== 'program' || functions.has(step.name));
    return [
      { pos: step.pos, end: step.pos, text: traps ? ` ( trap '${ACCEPT}' EXIT; ( ` : ' { ( ' },
      { pos: step.end, end: step.end, text: traps ? ' ) )' : ` ) || ${ACCEPT}; }` },
    ];
  };
  const edits = steps.flatMap((step) => {
    if (step.type === 'pipeline') return producersOf(step.steps).flatMap(accept);
    if (step.type !== 'program' || isInner) return [];
    return startsStrictShell(step) ? editInnerShell(step) : [];
  });
  return applyEdits(command, edits);
}

/** The stages before the last one that may stop reading. Any reader stops before the end of `yes`. */
function producersOf(stages: readonly Step[]): readonly Step[] {
  const isEndless = stages[0]?.type === 'program' && stages[0].name === 'yes';
  const reader = stages.findLastIndex((stage, at) => (at === 1 && isEndless) || findProgram([stage], stopsEarly));
  return stages.slice(0, Math.max(reader, 0));
}

function startsStrictShell({ words }: Program): boolean {
  return words.some(({ text }) => text.includes('pipefail')) && words.some(({ text }) => text.includes('|'));
}

/** Only one level, which bounds the work. Wrappers keep their arguments: sudo and ssh may allow only an exact command. */
function editInnerShell(program: Program): readonly Edit[] {
  const { words, pos, end, role } = program;
  const inner = findInnerShell(program);
  const isExec = words[0]?.text === 'exec';
  if (inner !== undefined && inner.shell === words[isExec ? 1 : 0]) {
    const { text, requote } = unquote(inner.script);
    const word = requote(allowingSigpipe(text, true));
    if (word !== undefined) return [{ pos: inner.script.pos, end: inner.script.end, text: word }];
  }
  if (isExec || role !== 'work' || program.name === 'eval') return [];
  return [
    { pos, end: pos, text: ' { ' },
    { pos: end, end, text: ` || (${ACCEPT}); }` },
  ];
}

/** Insertions at one position keep their order. */
function applyEdits(source: string, edits: readonly Edit[]): string {
  let result = '';
  let from = 0;
  for (const { pos, end, text } of edits.toSorted((left, right) => left.pos - right.pos)) {
    result += source.slice(from, pos) + text;
    from = end;
  }
  return result + source.slice(from);
}
