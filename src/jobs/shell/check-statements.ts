/** Finds failures that a later statement, or the next pass of a loop, hides. */
import { counts, type Findings, type Scope } from './findings.ts';
import {
  cleansUp,
  destroys,
  hasFlag,
  isGrep,
  labelOf,
  mayFailHarmlessly,
  PREPARATIONS,
  REPORTERS,
  suspends,
} from './programs.ts';
import { findProgram, firstWork, isQuestion, isSilent, type Program, type Step, workOf } from './tree.ts';

const LABELS_MAX = 3;
const REMEMBER = 'failed=$?';
const RECALL = ` && (exit \${failed:-0})`;

/** The correction stops at the first failure, unless a later statement must run anyway. */
export function checkStatements(steps: readonly Step[], outer: Scope, isWholeScript = false): void {
  const [first, last] = [steps[0], steps.at(-1)];
  if (first === undefined || last === undefined) return;
  if (first === last) return outer.check(last, outer);
  const { findings } = outer;
  const statements = readStatements(steps, outer, false);
  const labels = [...new Set(statements.flatMap(({ hidden }) => (hidden ? [labelOf(hidden)] : [])))];
  const hasHidden = labels.length > 0;
  if (hasHidden)
    findings.report('hidden', `a later command hides the failure of ${labels.slice(0, LABELS_MAX).join(' or ')}`);
  const required = findRequired(statements, findings);
  const lastRequired = required.lastIndexOf(true);
  const usesErrexit = hasHidden && isWholeScript && lastRequired <= 0 && statements.every(suitsErrexit);
  if (usesErrexit) findings.insert(first.pos, findings.source.trim().includes('\n') ? 'set -e\n' : 'set -e; ');
  let remembers = false;
  for (const [at, { step, scope, hidden, isStatusRead }] of statements.entries()) {
    const isLeadingCd: boolean = step.type === 'program' && step.name === 'cd' && !remembers && !isStatusRead;
    const mayExit: boolean = outer.mayExit && (at >= lastRequired || isLeadingCd);
    const isAssignment = step.type === 'block' && step.kind === 'assignment';
    const isSkipped =
      remembers &&
      !required[at] &&
      !isAssignment &&
      (findProgram([step], destroys) || !PREPARATIONS.has(workOf(step)?.name ?? 'cd'));
    if (isSkipped) findings.insert(step.pos, `if [ -z "\${failed-}" ]; then `);
    outer.check(step, { ...scope, mayExit });
    if (isSkipped) findings.insert(step.end, hidden || step === last ? '; fi' : '; fi || true');
    if (isSkipped && (scope.status === 'tested' || (step.type === 'block' && step.kind === 'background')))
      findings.isCorrectable = false;
    if (!hidden || usesErrexit) continue;
    findings.insert(step.end, mayExit ? ' || exit' : remember(isStatusRead));
    remembers ||= !mayExit;
  }
  if (remembers) recall(findings, steps, last.end);
}

/** The correction skips the rest of a failed pass, and fails the loop after its last pass. */
export function checkLoop(loop: Step, steps: readonly Step[], outer: Scope): void {
  const { findings } = outer;
  const statements = readStatements(steps, { ...outer, mayExit: false }, true);
  const work = statements.find(({ hidden }) => hidden)?.hidden;
  const lastRequired = findRequired(statements, findings).lastIndexOf(true);
  // Such a pass continues after a failure.
  if (work && lastRequired > 0 && findProgram(steps, destroys)) findings.isCorrectable = false;
  if (work) findings.report('hidden', `the loop continues after a failure of ${labelOf(work)}, and hides it`);
  if (work) findings.insert(loop.pos, '{ ');
  for (const [at, { step, scope, hidden, isStatusRead }] of statements.entries()) {
    outer.check(step, scope);
    const skipsRest = at >= lastRequired && at < steps.length - 1;
    if (hidden) findings.insert(step.end, skipsRest ? ` || { ${REMEMBER}; continue; }` : remember(isStatusRead));
  }
  if (!work) return;
  recall(findings, steps, loop.end);
  findings.insert(loop.end, '; }');
}

/** Applies the arguments of `set`, or the flags of a shell. */
export function withOptions(scope: Scope, flags: readonly string[]): Scope {
  let { hasPipefail, errexit } = scope;
  for (const [at, flag] of flags.entries()) {
    if (flag === '--') break;
    const isOn = (/^[-+]/.test(flag) ? flag : (flags[at - 1] ?? '')).startsWith('-');
    if (flag === 'pipefail') hasPipefail = isOn;
    if (flag === 'errexit' || /^[-+][a-zA-Z]*e/.test(flag)) errexit = isOn ? 'on' : 'declined';
  }
  return { ...scope, hasPipefail, errexit };
}

interface Statement {
  readonly step: Step;
  readonly scope: Scope;
  /** The program whose failure is lost. */
  readonly hidden?: Program;
  /** Whether the next statement reports `$?`. */
  readonly isStatusRead?: boolean;
}

function readStatements(steps: readonly Step[], outer: Scope, isLoop: boolean): readonly Statement[] {
  const lastDestroying = steps.findLastIndex((step) => findProgram([step], destroys));
  let current = outer;
  return steps.map((step, at): Statement => {
    if (step.type === 'program' && step.name === 'set') current = withOptions(current, step.args);
    if (step.type === 'program' && step.name === 'trap' && step.args.includes('ERR'))
      current = { ...current, errexit: 'on' };
    const next = steps[at + 1];
    if (next === undefined && !isLoop) return { step, scope: current };
    const scope = { ...current, accepted: [] };
    const stops = scope.errexit === 'on' && !scope.ignoresErrexit;
    if (stops && step.type !== 'chain')
      return { step, scope: { ...scope, status: 'counts', isGuard: at < lastDestroying } };
    if (next !== undefined && examines(next, step, scope.findings))
      return { step, scope: { ...scope, status: 'tested' } };
    const isDeliberate =
      scope.errexit === 'declined' ||
      (next?.type === 'program' && (next.name === 'true' || (next.name === 'exit' && steps.length === 2)));
    const hidden = counts(scope) && !isDeliberate ? lostWork(step, stops) : undefined;
    if (hidden === undefined) return { step, scope: { ...scope, status: 'ignored' } };
    const isStatusRead = next !== undefined && readsStatus(next, scope.findings);
    return { step, hidden, isStatusRead, scope: { ...scope, status: 'corrected', ignoresErrexit: true } };
  });
}

function lostWork(step: Step, hasErrexit: boolean): Program | undefined {
  const work = workOf(step) ?? fileSearchOf(step);
  if (work === undefined || (work === step && mayFailHarmlessly(work))) return undefined;
  if (step.type !== 'chain') return work;
  const last = step.steps.at(-1) ?? step;
  if (findProgram([last], ({ role }) => role === 'jump')) return undefined;
  // `check && up=1` is a condition.
  if (last.type === 'program' && last.words.length === 0) return undefined;
  // `cd app || cd /` has its fallback.
  if (step.operators.includes('||') && (hasErrexit || work.name === 'cd')) return undefined;
  return hasErrexit ? firstWork(step.steps.slice(0, -1).filter((part) => !isQuestion(part))) : work;
}

/** Returns a leading `grep`, which fails if its file is missing. */
function fileSearchOf(step: Step | undefined): Program | undefined {
  if (step?.type === 'pipeline') return step.isNegated ? undefined : fileSearchOf(step.steps[0]);
  if (step?.type === 'block') return step.kind === 'assignment' ? fileSearchOf(step.bodies[0]?.[0]) : undefined;
  return step?.type === 'program' && isGrep(step) && !isSilent(step) ? step : undefined;
}

/** Whether `next` acts on the status of `step`, or on the value that it assigned. */
function examines(next: Step, step: Step, findings: Findings): boolean {
  if (readsStatus(next, findings)) {
    const reports = ({ name }: Program): boolean => REPORTERS.has(name) || name === 'curl';
    const acts = findProgram([next], (program) => program.role !== 'test' && !reports(program));
    const onlyReports = !acts && findProgram([next], reports) && !findings.textOf(next).includes('PIPESTATUS');
    return !onlyReports || isQuestion(step);
  }
  if (next.type === 'program') return ['exit', 'return'].includes(next.name) && next.args.length === 0;
  if (step.type !== 'block' || step.kind !== 'assignment') return false;
  if (next.type === 'block' && next.kind === 'branch' && next.conditions.length === 0) return true;
  const test = findProgram([next], () => true);
  // A comparison of numbers does not expect an empty value.
  return test?.role === 'test' && !hasFlag(test, /^-[gl][te]$/);
}

/** Only the first program of a statement sees the previous status. */
function readsStatus(step: Step, findings: Findings): boolean {
  const { end } = findProgram([step], () => true) ?? step;
  return /\$\{?(?:\?|PIPESTATUS)/.test(findings.textOf({ pos: step.pos, end }));
}

/** Whether each statement must also run after a failure: a cleanup, a report, or the second one in `dump a; dump b`. */
function findRequired(statements: readonly Statement[], findings: Findings): readonly boolean[] {
  const isCorrected = statements.some(({ hidden }) => hidden);
  const seen = new Set<string>();
  let isSuspended = false;
  return statements.map(({ step }, at) => {
    const has = (matches: (program: Program) => boolean): boolean => findProgram([step], matches) !== undefined;
    const work = workOf(step);
    const isRepeat = work !== undefined && !PREPARATIONS.has(work.name) && seen.size === seen.add(labelOf(work)).size;
    isSuspended ||= has(suspends);
    if (!has(destroys))
      return isRepeat || isSuspended || statements[at - 1]?.isStatusRead || has(cleansUp) || has(inspects);
    if (isCorrected && has(cleansUp)) findings.isCorrectable = false;
    return false;
  });
}

function inspects({ role, name }: Program): boolean {
  return role === 'test' || role === 'search' || (role === 'work' && REPORTERS.has(name));
}

/** Whether `set -e` has the same effect as `|| exit` after each hidden failure. */
function suitsErrexit({ step, scope, hidden }: Statement): boolean {
  const parts =
    step.type === 'pipeline'
      ? step.steps
      : step.type === 'block' && step.kind === 'assignment'
        ? step.bodies.flat()
        : [step];
  if (!parts.every((part) => part.type === 'program' && !['.', 'source', 'eval', 'wait'].includes(part.name)))
    return false;
  return (
    hidden !== undefined ||
    counts(scope) ||
    (parts.length === 1 && !findProgram(parts, ({ role }) => role !== 'harmless'))
  );
}

function remember(keepsStatus = false): string {
  return keepsStatus ? ` || { ${REMEMBER}; (exit $failed); }` : ` || ${REMEMBER}`;
}

function recall(findings: Findings, steps: readonly Step[], pos: number): void {
  const last = steps.at(-1);
  const leaves = findProgram(
    steps,
    ({ name, args, words }) => (name === 'exit' && args[0] === '0') || words[0]?.text === 'exec',
  );
  const isNameTaken = /failed=|\$\{?failed/.test(findings.source);
  if (
    leaves ||
    isNameTaken ||
    (last?.type === 'block' && last.kind === 'background') ||
    (last?.type === 'program' && last.role === 'jump')
  )
    findings.isCorrectable = false;
  findings.insert(pos, RECALL);
}
