/** Checks everything that one shell runs: a job's command, or the script of a shell inside it. */
import { readShebang } from '../options/shell-syntax.ts';
import { checkCurl, checkInnerShebang, checkSharedCode } from './cautions.ts';
import { checkStatements, withOptions } from './check-statements.ts';
import { checkBlock, checkChain, checkPipeline, checkProgram } from './check-step.ts';
import { counts, Findings, type ProblemKind, type Scope } from './findings.ts';
import { findInnerShell, PLACEHOLDERS, quote, unquote } from './inner-shell.ts';
import { baseName, labelOf } from './programs.ts';
import { childrenOf, findProgram, firstWork, type Program, parseCommand, type Step } from './tree.ts';

export interface ShellSettings {
  readonly hasPipefail: boolean;
  /** The exit statuses besides 0 that mean success. */
  readonly accepted: readonly number[];
  readonly successCodes: readonly number[];
  readonly handlesBackground: boolean;
}

export interface ScriptCheck {
  readonly problems: ReadonlyMap<ProblemKind, string>;
  readonly corrected: string | undefined;
}

/** Adds the warnings that need no correction to `cautions`. */
export function checkScript(
  command: string,
  settings: ShellSettings,
  cautions: Scope['cautions'] = new Map(),
): ScriptCheck {
  const { hasPipefail, accepted, successCodes, handlesBackground } = settings;
  const steps = parseCommand(command);
  if (typeof steps === 'string')
    return { problems: new Map([['unchecked', `the command was not checked: ${steps}`]]), corrected: undefined };
  const interpreter = readShebang(command)?.join(' ').split(/\s+/) ?? [];
  const isExtended = interpreter.some((word) => EXTENDED_SHELL.test(word));
  const findings = new Findings(command);
  const scope = withOptions({ ...newShell(findings), hasPipefail, accepted, successCodes, cautions }, interpreter);
  if (command.includes('&') && !handlesBackground) checkBackground(steps, findings);
  if (command.includes('&>') && !isExtended && !hasPipefail) checkRedirects(steps, findings);
  checkStatements(steps, scope, true);
  const { problems } = findings;
  if (problems.size === 0) return { problems, corrected: undefined };
  if (!findings.needsPipefail) return { problems, corrected: findings.corrected() };

  const strict = withPipefail(steps, scope);
  const remedy = strict.problems.size === 0 && strict.isCorrectable ? '; set pipefail to true' : '';
  findings.problems.set('pipe', `pipefail is off: ${findings.problems.get('pipe')}${remedy}`);
  const text = strict.corrected();
  if (text === undefined || !command.startsWith('#!'))
    return { problems, corrected: text && `${bashFor(text)} -c ${quote(text)}` };
  const shebang = isExtended ? '$&' : `#!/usr/bin/env bash${hasEchoEscapes(text) ? '\nshopt -s xpg_echo' : ''}`;
  const flags = isExtended ? [] : interpreter.filter((word) => /^-[a-z]+$/.test(word));
  return { problems, corrected: text.replace(/^.*/, `${shebang}\n${['set', ...flags, '-o pipefail'].join(' ')}`) };
}

function check(step: Step, scope: Scope): void {
  if (step.type === 'pipeline' || step.type === 'program') checkSharedCode(step, scope);
  if (step.type === 'pipeline') return checkPipeline(step, scope);
  if (step.type === 'chain') return checkChain(step, scope);
  if (step.type === 'block') return checkBlock(step, scope);
  checkInnerShell(step, scope);
  checkCall(step, scope);
  checkCurl(step, scope);
  checkProgram(step, scope);
}

/** Reports failures that a function loses. Its other callers may rely on that, so no correction is suggested. */
function checkCall({ name }: Program, outer: Scope): void {
  const body = outer.functions.get(name);
  if (body === undefined || !counts(outer) || outer.depth >= INNER_SHELLS_MAX) return;
  outer.functions.delete(name);
  const findings = new Findings(outer.findings.source);
  checkStatements(body, { ...outer, findings, depth: outer.depth + 1 });
  outer.findings.needsPipefail ||= findings.needsPipefail;
  for (const [kind, problem] of findings.problems) {
    outer.findings.report(kind, problem);
    outer.findings.isCorrectable = false;
  }
}

/** Each level can double the work, so deeper shells are not checked. */
const INNER_SHELLS_MAX = 3;
const INNER_CHARACTERS_MAX = 8_000;

function checkInnerShell(program: Program, outer: Scope): void {
  const inner = findInnerShell(program);
  if (inner === undefined) return;
  const { shell, flags, script } = inner;
  const { text, requote } = unquote(script);
  checkInnerShebang(text, shell?.text ?? 'sh', outer);
  outer.budget.characters -= text.length;
  const fits = outer.depth < INNER_SHELLS_MAX && outer.budget.characters >= 0;
  const steps = fits ? parseCommand(text) : 'it is too long or nested too deeply';
  const where = `the shell that ${labelOf(program)} starts`;
  if (typeof steps === 'string')
    return outer.findings.report('unchecked', `the script for ${where} was not checked: ${steps}`);
  const findings = new Findings(text);
  const scope = withOptions(
    {
      ...newShell(findings),
      depth: outer.depth + 1,
      budget: outer.budget,
      cautions: outer.cautions,
      successCodes: outer.successCodes,
      isCaptured: outer.isCaptured === true,
      status: outer.status,
      isGuard: outer.isGuard === true,
      accepted: outer.accepted,
    },
    flags,
  );
  checkStatements(steps, scope, true);
  const { needsPipefail } = findings;
  for (const [kind, problem] of findings.problems) {
    const shown = problem.replace(PLACEHOLDERS, '…');
    if (kind === 'pipe') outer.findings.report('inner-pipe', `${where} lacks -o pipefail: ${shown}`);
    else outer.findings.report(kind, shown);
  }
  let corrected = (needsPipefail ? withPipefail(steps, scope) : findings).corrected();
  if (needsPipefail && corrected !== undefined) {
    const isBusyBox =
      shell && (baseName(shell.text) === 'ash' || program.words.some((word) => baseName(word.text) === 'busybox'));
    if (shell === undefined) corrected = `${bashFor(corrected)} -c ${quote(corrected)}`;
    // bash takes long options only before short ones.
    else if (isBusyBox || EXTENDED_SHELL.test(shell.text))
      outer.findings.insert((program.words[program.words.indexOf(shell) + flags.length] ?? script).pos, '-o pipefail ');
    else outer.findings.replace(shell, bashFor(corrected));
  }
  if (corrected === text) return;
  const word = corrected && requote(corrected);
  if (word === undefined) outer.findings.isCorrectable = false;
  else outer.findings.replace(script, word);
}

/** These have `pipefail` and `&>` on every system. */
const EXTENDED_SHELL = /(?:^|\/)(?:ba|k|z)sh$/;

function newShell(findings: Findings): Scope {
  return {
    findings,
    check,
    isProducer: false,
    depth: 0,
    functions: new Map(),
    budget: { characters: INNER_CHARACTERS_MAX },
    functionNames: new Set(),
    cautions: new Map(),
    successCodes: [],
    hasPipefail: false,
    errexit: 'off',
    status: 'counts',
    ignoresErrexit: false,
    mayExit: true,
    accepted: [],
  };
}

/** With `pipefail`, more statuses count, so the script needs other corrections. */
function withPipefail(steps: readonly Step[], scope: Scope): Findings {
  const findings = new Findings(scope.findings.source);
  checkStatements(steps, { ...scope, findings, hasPipefail: true, accepted: [], successCodes: [] }, true);
  findings.isCorrectable &&=
    scope.findings.isCorrectable && !scope.findings.isPipefailRisky && !findings.isPipefailRisky;
  return findings;
}

function bashFor(script: string): string {
  return hasEchoEscapes(script) ? 'bash -O xpg_echo -o pipefail' : 'bash -o pipefail';
}

/** Unlike dash, bash prints them literally. */
function hasEchoEscapes(script: string): boolean {
  return script.includes('echo') && /\\[a-z0]/.test(script);
}

function checkBackground(steps: readonly Step[], findings: Findings): void {
  let started: Program | undefined;
  let left: Program | undefined;
  visit(steps, (step) => {
    if (step.type === 'block' && step.kind === 'background') started ??= firstWork(step.bodies.flat());
    if (step.type === 'program' && step.name === 'wait') {
      if (started && step.args.length === 0) {
        findings.report(
          'wait',
          `wait hides the failure of ${labelOf(started)}: pass it each process ID, as in wait $!`,
        );
        findings.isCorrectable = false;
      }
      [left, started] = [undefined, undefined];
    }
    if (step.type === 'block' && step.kind === 'background' && !findings.textOf(step).includes('>'))
      left ??= findProgram([step], ({ name }) => name !== 'cd');
  });
  if (left === undefined) return;
  findings.isCorrectable = false;
  findings.report(
    'background',
    `the run ends without waiting for ${labelOf(left)}, which its '&' starts in the background: end the command with wait $!, or send the output of a service elsewhere, as in > /dev/null 2>&1 &`,
  );
}

function checkRedirects(steps: readonly Step[], findings: Findings): void {
  visit(steps, (step) => {
    for (const { operator, pos, end } of 'redirects' in step ? step.redirects : []) {
      if (!operator.startsWith('&>')) continue;
      findings.report(
        'redirect',
        'where /bin/sh is dash, &> starts the command in the background, which hides its failure',
      );
      findings.replace({ pos, end }, `${findings.textOf({ pos: pos + 1, end })} 2>&1`);
    }
  });
}

function visit(steps: readonly Step[], callback: (step: Step) => void): void {
  for (const step of steps) {
    callback(step);
    if (step.type !== 'program') visit(childrenOf(step), callback);
  }
}
