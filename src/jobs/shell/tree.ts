/** Parses a shell command, and reduces its syntax tree to the parts that decide the exit status. */
import {
  type AndOr,
  type Command,
  type CompoundList,
  type ParsedScript,
  type PipelineNode,
  parse,
  type Redirection,
  type Word,
  type WordPart,
} from 'unbash';
import { type Call, FILTERS, hasFlag, PREPARATIONS, type Role, readCall, roleOf } from './programs.ts';

export interface Span {
  readonly pos: number;
  readonly end: number;
}

export interface Program extends Span, Call {
  readonly type: 'program';
  readonly role: Role;
  readonly words: readonly Word[];
  readonly redirects: readonly Redirection[];
}

export interface Pipeline extends Span {
  readonly type: 'pipeline';
  readonly steps: readonly Step[];
  readonly isNegated: boolean;
}

export interface Chain extends Span {
  readonly type: 'chain';
  readonly steps: readonly Step[];
  readonly operators: readonly ('&&' | '||')[];
}

export interface Block extends Span {
  readonly type: 'block';
  /** `each` loops over items; `repeat` is any other loop. An `assignment` has the status of its `$(…)`. */
  readonly kind: 'group' | 'subshell' | 'assignment' | 'background' | 'branch' | 'each' | 'repeat' | 'function';
  /** Only a function has one. */
  readonly name?: string;
  readonly conditions: readonly Step[];
  readonly bodies: readonly (readonly Step[])[];
  readonly redirects: readonly Redirection[];
}

export type Step = Program | Pipeline | Chain | Block;

/** Parsing blocks its thread, so a longer or deeper command is not checked. */
const CHARACTERS_MAX = 8_000;
/** The parser may scan the rest of the command again for each one. */
const SUBSTITUTIONS_MAX = 64;
const DEPTH_MAX = 30;

/** Returns the statements, or the reason why there are none. The reason never quotes the command. */
export function parseCommand(text: string, charactersMax = CHARACTERS_MAX): readonly Step[] | string {
  if (text.length > charactersMax) return `it has more than ${charactersMax} characters`;
  if ((text.match(/[$<>]\(/g)?.length ?? 0) > SUBSTITUTIONS_MAX)
    return `it has more than ${SUBSTITUTIONS_MAX} substitutions`;
  return parseTrusted(text);
}

/** Like `parseCommand`, without limits on the size. For the node that is about to run the command. */
export function parseTrusted(text: string): readonly Step[] | string {
  try {
    const script = parse(text);
    const error = script.errors?.[0];
    if (error === undefined) return readList(script, 0);
    return `line ${text.slice(0, error.pos).split('\n').length} cannot be parsed`;
  } catch (error) {
    return error instanceof RangeError ? 'it is nested too deeply' : 'it cannot be parsed';
  }
}

/** Returns the first matching program at any depth. */
export function findProgram(steps: readonly Step[], matches: (program: Program) => boolean): Program | undefined {
  for (const step of steps) {
    const found = step.type === 'program' ? matches(step) && step : findProgram(childrenOf(step), matches);
    if (found) return found;
  }
  return undefined;
}

/** Returns the steps at every depth, each before its children. */
export function allSteps(steps: readonly Step[]): readonly Step[] {
  return steps.flatMap((step) => (step.type === 'program' ? step : [step, ...allSteps(childrenOf(step))]));
}

export function childrenOf(step: Pipeline | Chain | Block): readonly Step[] {
  return step.type === 'block' ? step.conditions.concat(...step.bodies) : step.steps;
}

/** Returns the first program whose failure is meant to be the step's failure. */
function workOf(step: Step): Program | undefined {
  switch (step.type) {
    case 'program':
      return step.role === 'work' ? step : undefined;
    case 'pipeline':
      return step.isNegated ? undefined : firstWork(step.steps);
    case 'chain': {
      const last = step.steps.at(-1);
      if (last?.type === 'program' && last.role === 'jump') return undefined;
      return firstWork(step.steps.slice(step.operators.lastIndexOf('||') + 1));
    }
    case 'block':
      return ['background', 'function', 'repeat'].includes(step.kind) ? undefined : firstWork(step.bodies.flat());
  }
}

/** Prefers the work itself to a preparation such as `cd`. */
export function firstWork(steps: readonly Step[]): Program | undefined {
  let preparation: Program | undefined;
  for (const step of steps) {
    const work = workOf(step);
    if (work !== undefined && !PREPARATIONS.has(work.name)) return work;
    preparation ??= work;
  }
  return preparation;
}

/** Whether the step's status is an answer, if `&&`, `||` or `if` uses it. */
export function isQuestion(step: Step): boolean {
  if (step.type === 'pipeline') return step.isNegated || step.steps.slice(-1).some(isQuestion);
  if (step.type !== 'program') return false;
  return step.role === 'test' || (step.role === 'search' && (isSilent(step) || outputOf(step) === undefined));
}

/** Only the first program of a statement sees the previous status. */
export function readsStatus(step: Step | undefined, source: string): boolean {
  if (step === undefined) return false;
  const { end } = findProgram([step], () => true) ?? step;
  return /\$\{?(?:\?|PIPESTATUS)/.test(source.slice(step.pos, end));
}

export function outputOf({ redirects }: Program): string | undefined {
  const output = redirects.findLast(
    ({ operator, descriptor }) =>
      operator.endsWith('>') && (descriptor?.type !== 'FileDescriptor' || descriptor.value === 1),
  );
  return output?.type === 'Redirect' ? output.target?.text : undefined;
}

export function isSilent(program: Program): boolean {
  return hasFlag(program, /^(?:-[a-zA-Z]*q|--quiet|--silent)/) || outputOf(program) === '/dev/null';
}

function readList({ commands }: CompoundList | ParsedScript, depth: number): readonly Step[] {
  return commands.map(({ command, background }) => {
    const step = readStep(command, depth + 1);
    return background ? block(step, 'background', [[step]]) : step;
  });
}

function readStep(node: PipelineNode | AndOr | CompoundList, depth: number, readsPipe = false): Step {
  if (depth > DEPTH_MAX) throw new RangeError('nested too deeply');
  const { pos, end } = node;
  switch (node.type) {
    case 'Command':
      return readProgram(node, depth, readsPipe);
    case 'Pipeline': {
      const steps = node.commands.map((stage, at) => readStep(stage, depth, at > 0));
      return { type: 'pipeline', pos, end, steps, isNegated: node.prefixes.some(({ type }) => type === 'Negation') };
    }
    case 'AndOr':
      return {
        type: 'chain',
        pos,
        end,
        steps: node.commands.map((part) => readStep(part, depth)),
        operators: node.operators,
      };
    case 'Redirected': {
      const step = readStep(node.command, depth);
      return step.type === 'block' ? { ...step, end, redirects: node.redirects } : { ...step, end };
    }
    case 'BraceGroup':
    case 'Subshell':
      return block(node, node.type === 'Subshell' ? 'subshell' : 'group', [readList(node.body, depth)]);
    case 'If': {
      const branches = [node, ...node.elif];
      const bodies = [...branches.map(({ then }) => then), ...(node.else ? [node.else] : [])];
      const conditions = branches.flatMap(({ clause }) => readList(clause, depth));
      return block(
        node,
        'branch',
        bodies.map((body) => readList(body, depth)),
        conditions,
      );
    }
    case 'Case':
      return block(
        node,
        'branch',
        node.items.map(({ body }) => readList(body, depth)),
      );
    case 'For':
    case 'ArithmeticFor':
    case 'Select':
    case 'While': {
      const conditions = node.type === 'While' ? readList(node.clause, depth) : [];
      const isEach = node.type !== 'While' || findProgram(conditions, ({ name }) => name === 'read');
      return block(node, isEach ? 'each' : 'repeat', [readList(node.body, depth)], conditions);
    }
    case 'Function':
      return { ...block(node, 'function', [[readStep(node.body, depth + 1)]]), name: node.name.text };
    case 'Coproc':
      return block(node, 'function', [[readStep(node.body, depth + 1)]]);
    case 'CompoundList':
      return block(node, 'group', [readList(node, depth)]);
    case 'TestCommand':
    case 'ArithmeticCommand':
      return { type: 'program', pos, end, name: '[[', args: [], role: 'test', words: [], redirects: [] };
  }
}

function readProgram(node: Command, depth: number, readsPipe: boolean): Step {
  const { pos, end, redirects } = node;
  const assigned = node.name === undefined ? assignedScript(node) : undefined;
  if (assigned?.errors?.length) throw new SyntaxError('invalid command substitution');
  // With its own `source`, a script's positions do not refer to the command.
  if (assigned !== undefined && assigned.source === undefined)
    return block(node, 'assignment', [readList(assigned, depth)]);
  const words = node.name === undefined ? [] : [node.name];
  for (const word of node.suffix) if (word.type === 'Word') words.push(word);
  // Reading `value` parses the word's expansions, which few words need.
  const call = readCall(words.map((word) => (/^["'\\]/.test(word.text) ? word.value : word.text)));
  const isFilter = FILTERS.has(call.name) && (readsPipe || redirects.some(({ type }) => type !== 'Redirect'));
  const role = isFilter ? 'harmless' : roleOf(call);
  return { type: 'program', pos, end, name: call.name, args: call.args, role, words, redirects };
}

function assignedScript({ prefix }: Command): ParsedScript | undefined {
  const last = prefix.at(-1);
  if (last?.type !== 'Assignment' || last.value.type !== 'Word') return undefined;
  return last.value.parts
    ?.flatMap((part): readonly WordPart[] => (part.type === 'DoubleQuoted' ? part.parts : [part]))
    .findLast((part) => part.type === 'CommandExpansion')?.script;
}

function block(
  { pos, end }: Span,
  kind: Block['kind'],
  bodies: Block['bodies'],
  conditions: readonly Step[] = [],
): Block {
  return { type: 'block', pos, end, kind, conditions, bodies, redirects: [] };
}
