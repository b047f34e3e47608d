/** Walks a command, and finds the failures that `set -e` and `pipefail` do not catch, or that they do not reach. */
import { readShebang } from '../options/shell-syntax.ts';
import { checkBackground, checkCurl, checkInnerShebang, checkRedirects, checkSuccessCodes } from './cautions.ts';
import { findInnerShell, PLACEHOLDERS, unquote } from './inner-shell.ts';
import { isGrep, labelOf, REPORTERS } from './programs.ts';
import { type Scope, withOptions } from './scope.ts';
import {
  type Chain,
  findProgram,
  firstWork,
  isQuestion,
  isSilent,
  type Pipeline,
  type Program,
  parseCommand,
  readsStatus,
  type Step,
} from './tree.ts';

export interface ShellSettings {
  readonly hasPipefail: boolean;
  readonly hasErrexit: boolean;
  readonly successCodes: readonly number[];
  readonly handlesBackground: boolean;
}

/** These have `&>` on every system. */
const EXTENDED_SHELL = /(?:^|\/)(?:ba|k|z)sh$/;
/** Each level parses its text again, so deeper shells are not checked. */
const INNER_SHELLS_MAX = 3;

/** Returns the problems by kind. */
export function checkScript(source: string, settings: ShellSettings): ReadonlyMap<string, string> {
  const { hasPipefail, hasErrexit, successCodes, handlesBackground } = settings;
  const steps = parseCommand(source);
  if (typeof steps === 'string') return new Map([['unchecked', `the command was not checked: ${steps}`]]);
  const problems = new Map<string, string>();
  const scope: Scope = {
    source,
    report(kind, problem) {
      if (!problems.has(kind)) problems.set(kind, problem.replace(PLACEHOLDERS, '…'));
    },
    errexit: source.startsWith('#!') ? 'unset' : hasErrexit ? 'on' : 'off',
    pipefail: hasPipefail ? 'on' : 'off',
    counts: true,
    isLast: true,
    isCaptured: false,
    successCodes,
    depth: 0,
  };
  const interpreter = readShebang(source)?.join(' ').split(/\s+/) ?? [];
  if (!handlesBackground) checkBackground(steps, scope);
  if (!hasPipefail && !interpreter.some((word) => EXTENDED_SHELL.test(word))) checkRedirects(steps, scope);
  checkStatements(steps, withOptions(scope, interpreter));
  return problems;
}

function checkStatements(steps: readonly Step[], outer: Scope): void {
  let scope = outer;
  for (const [at, step] of steps.entries()) {
    if (step.type === 'program' && step.name === 'set') scope = withOptions(scope, step.args);
    if (step.type === 'program' && step.name === 'trap' && step.args.includes('ERR'))
      scope = { ...scope, errexit: 'on' };
    const next = steps[at + 1];
    if (next !== undefined && scope.counts) (readsStatus(next, scope.source) ? checkRead : checkHidden)(step, scope);
    check(
      step,
      next === undefined ? scope : { ...scope, counts: scope.counts && scope.errexit === 'on', isLast: false },
    );
  }
}

/** Checks a statement whose status the next one reads. */
function checkRead(step: Step, { errexit, report }: Scope): void {
  if (errexit === 'on' && (step.type === 'program' || step.type === 'pipeline'))
    report(
      'status',
      'a failure ends the script before it reads $?: write COMMAND || status=$?, or set errexit to false',
    );
}

/** Checks a statement whose status the next one overwrites. */
function checkHidden(step: Step, { errexit, report }: Scope): void {
  const work = errexit === 'unset' ? firstWork([step]) : undefined;
  if (work !== undefined)
    report('hidden', `a later command hides the failure of ${labelOf(work)}: begin its script with set -e`);
  if (errexit !== 'on' || step.type !== 'chain' || step.operators.includes('||')) return;
  const last = step.steps.at(-1);
  // `check && exit` and `check && up=1` are conditions.
  if (last?.type === 'program' && (last.role === 'jump' || last.words.length === 0)) return;
  const ignored = firstWork(step.steps.slice(0, -1).filter((link) => !isQuestion(link)));
  if (ignored !== undefined)
    report('chain', `the script continues if ${labelOf(ignored)} fails before &&: write ; in place of &&`);
}

function check(step: Step, scope: Scope): void {
  if (step.type === 'pipeline' || step.type === 'program') checkSuccessCodes(step, scope);
  if (step.type === 'pipeline') return checkPipeline(step, scope);
  if (step.type === 'chain') return checkChain(step, scope);
  if (step.type === 'program') return checkProgram(step, scope);
  const { kind, conditions, bodies } = step;
  checkStatements(conditions, { ...scope, counts: false });
  const counts = scope.counts && kind !== 'background' && kind !== 'function';
  const isCaptured = scope.isCaptured || kind === 'assignment';
  // A loop's next pass overwrites the status of its last statement.
  if (kind === 'each' && counts) for (const last of bodies.flat().slice(-1)) checkHidden(last, scope);
  for (const body of bodies) checkStatements(body, { ...scope, counts, isCaptured });
}

function checkPipeline(pipeline: Pipeline, scope: Scope): void {
  const { steps, isNegated } = pipeline;
  const last = steps.at(-1);
  // `report | grep -q done` and `curl …/health | grep OK` are meant to fail without a match.
  const isRequest = steps[0]?.type === 'program' && ['curl', 'wget'].includes(steps[0].name);
  const isAssertion = last?.type === 'program' && isQuestion(last) && (isSilent(last) || isRequest);
  const counts = scope.counts && !isNegated && !isAssertion;
  const producer = counts && scope.pipefail === 'unset' ? firstWork(steps.slice(0, -1)) : undefined;
  if (producer !== undefined)
    scope.report(
      'pipe',
      `a pipeline in an inner shell hides the failure of ${labelOf(producer)}: run it with bash -o pipefail -c`,
    );
  const ofProducer = { ...scope, counts: counts && scope.pipefail === 'on', isCaptured: true };
  for (const step of steps) check(step, step === last ? { ...scope, counts } : ofProducer);
}

function checkChain({ steps, operators }: Chain, scope: Scope): void {
  const lastOr = operators.lastIndexOf('||');
  const work = scope.counts && !scope.isCaptured ? firstWork(steps.slice(0, lastOr + 1)) : undefined;
  const handler = steps.slice(lastOr + 1);
  const onlyReports = !findProgram(handler, ({ name }) => !REPORTERS.has(name));
  if (work !== undefined && onlyReports && !steps.slice(0, lastOr + 1).some(isQuestion))
    scope.report('handler', `the command after || hides the failure of ${labelOf(work)}: write || { …; exit 1; }`);
  for (const [at, step] of steps.entries()) {
    const counts = scope.counts && at > lastOr && !isQuestion(step);
    check(step, at === steps.length - 1 ? scope : { ...scope, counts, isLast: false });
  }
}

function checkProgram(program: Program, scope: Scope): void {
  checkCurl(program, scope);
  const isAccepted = scope.isLast && scope.successCodes.includes(1);
  // A search whose output is not used is an assertion.
  const isFilter = program.role === 'search' && (scope.isCaptured || isGrep(program)) && !isSilent(program);
  if (scope.counts && isFilter && !isAccepted) {
    const { name } = program;
    const when = name === 'diff' || name === 'cmp' ? 'the files differ' : 'nothing matches';
    scope.report(
      'no-match',
      `${name} fails the run if ${when}: write { ${name} … || [ $? = 1 ]; }, or append || exit 1 if that is intended`,
    );
  }
  const inner = scope.depth < INNER_SHELLS_MAX ? findInnerShell(program) : undefined;
  if (inner === undefined) return;
  const { text: source } = unquote(inner.script);
  checkInnerShebang(source, inner.shell?.text ?? 'sh', scope);
  const steps = parseCommand(source);
  if (typeof steps === 'string')
    return scope.report('unchecked', `the script that ${labelOf(program)} runs was not checked: ${steps}`);
  const shell: Scope = { ...scope, source, errexit: 'unset', pipefail: 'unset', depth: scope.depth + 1 };
  checkStatements(steps, withOptions(shell, inner.flags));
}
