/** Checks one statement for failures that get lost, and for failures that only mean "nothing to do". */
import { SIGPIPE_STATUS } from '../options/shell-syntax.ts';
import { checkLoop, checkStatements } from './check-statements.ts';
import { hasWildcard, mayFailWhenHealthy, raisesAlarm } from './expected-failures.ts';
import { counts, reportFalseFailure, type Scope } from './findings.ts';
import {
  baseName,
  failsWithoutInput,
  hasFlag,
  isGrep,
  labelOf,
  PREPARATIONS,
  REPORTERS,
  stopsEarly,
} from './programs.ts';
import {
  type Block,
  type Chain,
  findProgram,
  firstWork,
  isQuestion,
  isSilent,
  type Pipeline,
  type Program,
  type Step,
  workOf,
} from './tree.ts';

/** The longer a script, the likelier it is to rely on a failure that these checks do not recognise. */
const STRICT_PROGRAMS_MAX = 8;

export function checkProgram(program: Program, scope: Scope): void {
  const { findings, isProducer } = scope;
  if (!counts(scope)) return;
  if (scope.status === 'corrected') {
    if (program.role === 'work') findings.strictPrograms += 1;
    if (findings.strictPrograms > STRICT_PROGRAMS_MAX || mayFailWhenHealthy(program, scope))
      findings.isCorrectable = false;
  }
  const endsEarly = scope.successCodes.length > 0 && scope.status === 'counts' && scope.accepted.length === 0;
  if (endsEarly && program.role === 'work' && !PREPARATIONS.has(program.name))
    findings.report(
      'skipped',
      `if ${labelOf(program)} exits with a code in success_exit_codes, the run succeeds without the commands after it: write { COMMAND || [ $? = CODE ]; } to continue, or COMMAND || exit with an unlisted code to fail`,
    );
  if (failsWithoutInput(program) && !scope.accepted.includes(123)) {
    reportFalseFailure(scope, 'idle', 'without -r, xargs fails the run if its input is empty');
    findings.insert((program.words.find(({ text }) => baseName(text) === 'xargs') ?? program).end, ' -r');
  }
  // A search whose output is not used is an assertion.
  const isFilter = program.role === 'search' && (isProducer || (isGrep(program) && !isSilent(program)));
  if (!isFilter || scope.accepted.includes(1)) return;
  const when = program.name === 'diff' || program.name === 'cmp' ? 'the files differ' : 'nothing matches';
  if (scope.isGuard) findings.isCorrectable = false;
  reportFalseFailure(
    scope,
    scope.isGuard ? 'guard' : 'idle',
    `${program.name} exits with status 1 if ${when}, which fails the run (if that is intended, append || exit 1)`,
  );
  // Some shells also return 1 if a redirection fails, so trailing redirections stay outside the braces.
  findings.insert(program.pos, '{ ');
  findings.insert((program.words.at(-1) ?? program).end, ' || [ $? = 1 ]; }');
}

export function checkPipeline(pipeline: Pipeline, outer: Scope): void {
  const scope: Scope = pipeline.isNegated ? { ...outer, status: 'tested' } : outer;
  const { findings, hasPipefail } = scope;
  const { steps } = pipeline;
  const [first, last] = [steps[0], steps.at(-1)];
  if (first === undefined || last === undefined) return;
  if (first === last) return scope.check(last, scope);
  const isTested = scope.status === 'tested' && isQuestion(last);
  const isAssertion =
    last.type === 'program' && last.role === 'search' && (isSilent(last) || checksResponse(first, last));
  const mayFail = (program: Program): boolean => mayFailWhenHealthy(program, scope);
  if (isTested || (!hasPipefail && findProgram(steps.slice(0, -1), mayFail))) findings.isPipefailRisky = true;
  if (isAssertion && scope.status === 'corrected') findings.isCorrectable = false;
  if (!hasPipefail && !isTested && !isAssertion) {
    const producer =
      first.type === 'program' && first.role === 'search' && first.name !== 'pgrep' && counts(scope)
        ? first
        : firstWork(steps.slice(0, -1));
    if (producer !== undefined) {
      findings.needsPipefail = true;
      findings.report(
        'pipe',
        `the run succeeds even if ${labelOf(producer)} fails, since only the last part of a pipe counts`,
      );
    }
  }
  const readers = hasPipefail && scope.status !== 'ignored' ? readersToDrain(pipeline, scope) : [];
  for (const step of steps) {
    const isProducer = step !== last;
    const status = isAssertion || (isProducer && !hasPipefail) ? 'ignored' : scope.status;
    const stage: Scope = { ...scope, status, isProducer, mayExit: true };
    if (readers.includes(step)) findings.insert(step.pos, '{ ');
    scope.check(step, stage);
    if (readers.includes(step)) findings.insert(step.end, ' && cat >/dev/null; }');
  }
}

/** `curl …/health | grep OK` is meant to fail without a match. */
function checksResponse(first: Step, search: Program): boolean {
  const isRequest = first.type === 'program' && (first.name === 'curl' || first.name === 'wget');
  return isRequest && isQuestion(search) && !hasFlag(search, /^-[a-zA-Z]*v/);
}

/** Returns the early readers that must consume the rest of their input, so that no producer gets SIGPIPE. */
function readersToDrain(pipeline: Pipeline, scope: Scope): readonly Step[] {
  const [first, ...rest] = pipeline.steps;
  const producer = first?.type === 'program' ? first.name : '';
  const readers = rest.filter(
    (step): step is Program => step.type === 'program' && (producer === 'yes' || stopsEarly(step)),
  );
  const [reader] = readers;
  if (reader === undefined || producer === 'echo' || producer === 'printf') return [];
  const handlesSigpipe = pipeline.steps.some(
    (step) => step.type === 'block' && findProgram([step], ({ name, args }) => name === 'true' || args.includes('141')),
  );
  if (handlesSigpipe) return [];
  if (!scope.accepted.includes(SIGPIPE_STATUS)) {
    const problem = `${labelOf(reader)} may stop reading early, and SIGPIPE then fails its pipeline`;
    if (scope.status !== 'corrected') scope.findings.report('sigpipe', problem);
  } else {
    // The correction of a search would turn the accepted SIGPIPE into status 1.
    const before = pipeline.steps.slice(0, pipeline.steps.indexOf(readers.at(-1) ?? reader));
    if (rest.slice(-1).some(isQuestion) || !findProgram(before, ({ role }) => role === 'search')) return [];
  }
  if (MAY_BE_ENDLESS.test(scope.findings.textOf(pipeline))) scope.findings.isCorrectable = false;
  return readers;
}

const MAY_BE_ENDLESS =
  /\b(?:yes|while|until|ping|top|\w{2}stat|tcpdump|nc|watch|monitor|follow|inotifywait|\w{1,20}_sub)\s|\/dev\/(?!null)|(?:tail|journalctl|logs) [^|]{0,200}-\w{0,9}[fF]/;

export function checkChain(chain: Chain, scope: Scope): void {
  const { findings } = scope;
  const { steps, operators } = chain;
  const [before, handler] = steps.slice(-2);
  if (before === undefined || handler === undefined) return;
  const tried = steps.slice(0, -1);
  if (!counts(scope) || operators.indexOf('||') !== operators.length - 1) return checkLinks(steps, operators, scope);
  const guard = findGuard(tried);
  const isTrue = handler.type === 'program' && handler.words.length === 1 && ['true', ':'].includes(handler.name);
  const search = findProgram(tried, isGrep);
  const work = firstWork(tried.slice(guard + 1));
  if (isTrue && (guard >= 0 ? work : search && before.type === 'pipeline')) {
    findings.report('hidden', '|| true also hides real failures');
    findings.isCorrectable = false;
    return checkLinks(tried, operators.slice(0, -1), { ...scope, status: 'corrected' });
  }
  // In `last=$(cat file || echo 0)`, the handler supplies a default.
  const onlyReports =
    !scope.isCaptured &&
    work !== undefined &&
    !isQuestion(before) &&
    !findProgram([handler], (call) => !REPORTERS.has(call.name) && !hasFlag(call, /^https?:.*\/fail$/));
  if (onlyReports) findings.report('hidden', `the command after || hides the failure of ${labelOf(work)}`);
  const mayBeIntended = !raisesAlarm(handler, scope) || findProgram(tried, (call) => mayFailWhenHealthy(call, scope));
  if (onlyReports && (guard >= 0 || mayBeIntended)) findings.isCorrectable = false;
  if (onlyReports) findings.insert(handler.pos, '{ ');
  checkLinks(steps, operators, scope);
  if (onlyReports) findings.insert(handler.end, ' && false; }');
}

/** Returns the position of a test that decides whether there is work, or -1. After some work, a test verifies it instead. */
function findGuard(steps: readonly Step[]): number {
  const at = steps.findIndex((step) => isQuestion(step) || !PREPARATIONS.has(workOf(step)?.name ?? 'cd'));
  const guard = steps[at];
  return guard !== undefined && isQuestion(guard) && at < steps.length - 1 ? at : -1;
}

function checkLinks(steps: readonly Step[], operators: Chain['operators'], scope: Scope): void {
  const { findings } = scope;
  const lastOr = operators.lastIndexOf('||');
  const from = counts(scope) && lastOr < 0 && !scope.accepted.includes(1) ? findGuard(steps) : -1;
  const to = from < 0 ? -1 : steps.findIndex((step, at) => at > from && !isQuestion(step));
  const [guard, lastGuard, body] = [steps[from], steps[to - 1], steps[to]];
  if (guard && lastGuard && body) {
    reportFalseFailure(
      scope,
      'idle',
      'the run fails if the test before && is false or nothing matches (if that is intended, append || exit 1)',
    );
    findings.insert(guard.pos, 'if ');
    findings.replace({ pos: lastGuard.end, end: body.pos }, '; then ');
  }
  for (const [at, step] of steps.entries()) {
    const isHandled = at <= lastOr;
    const status = isHandled || isQuestion(step) ? 'tested' : scope.status;
    if (scope.status === 'corrected' && !isHandled && at >= to && isQuestion(step)) findings.isCorrectable = false;
    if (at === steps.length - 1) scope.check(step, scope);
    else
      scope.check(step, {
        ...scope,
        status,
        ignoresErrexit: true,
        isGuard: true,
        mayExit: scope.mayExit && !isHandled,
        accepted: [],
      });
  }
  if (body === undefined) return;
  const mayFail = findProgram(steps.slice(from, to), ({ role }) => role === 'search');
  findings.insert((steps.at(-1) ?? body).end, mayFail ? '; else [ $? = 1 ]; fi' : '; fi');
}

export function checkBlock(block: Block, scope: Scope): void {
  const { kind, conditions, bodies } = block;
  const { findings } = scope;
  if (block.name !== undefined) {
    scope.functions.set(block.name, bodies.flat());
    scope.functionNames.add(block.name);
  }
  // If no file matches, the loop runs once with the pattern itself.
  if (kind === 'each' && hasWildcard(findings.source.slice(block.pos, bodies[0]?.[0]?.pos)))
    findings.isCorrectable = false;
  for (const condition of conditions) {
    scope.check(condition, { ...scope, status: 'tested', ignoresErrexit: true, accepted: [] });
    for (const part of condition.type === 'chain' ? condition.steps : [condition]) {
      const producer = kind === 'branch' && part.type === 'pipeline' && isQuestion(part) && workOf(part);
      // An `else` that does more than test the status handles the failure.
      if (!producer || findProgram(bodies.slice(1).flat(), ({ role }) => role === 'work' || role === 'jump')) continue;
      findings.report(
        'condition',
        `the condition takes a failure of ${labelOf(producer)} for no match: run it before the pipeline, and search its saved output`,
      );
      findings.isCorrectable = false;
    }
  }
  for (const body of bodies) {
    if (kind === 'each') checkLoop(block, body, scope);
    else if (kind === 'function') checkStatements(body, { ...scope, status: 'tested', ignoresErrexit: true });
    else if (kind === 'background' || kind === 'repeat') checkStatements(body, { ...scope, status: 'ignored' });
    else if (kind === 'assignment') checkStatements(body, { ...scope, mayExit: true, isCaptured: true });
    else checkStatements(body, { ...scope, mayExit: scope.mayExit || kind === 'subshell' });
  }
}
