/** Warnings about valid commands that often do not mean what their author intends. */
import { isShell, readShebang } from '../options/shell-syntax.ts';
import { baseName, hasFlag, labelOf, PREPARATIONS } from './programs.ts';
import type { Scope } from './scope.ts';
import { allSteps, findProgram, firstWork, outputOf, type Pipeline, type Program, type Step } from './tree.ts';

const OWN_LOCATION =
  /\b(?:dirname|readlink|realpath)(?: +-\S{1,20}){0,3} +"?\$\{?(?:0|BASH_SOURCE)|\$\{(?:0|BASH_SOURCE(?:\[0\])?)%\/|\b(?:__file__|__dirname|__DIR__|FindBin)\b/;
/** An inner shell's `$0` is the argument after its script, which `xargs` appends. */
const SCRIPT_WITH_ARGUMENT =
  /(\bxargs\b[^\n;|&]{0,200}?)sh(?: +-\w{1,9}){1,4} +'[^']*'|sh(?: +-\w{1,9}){1,4} +'[^']*'(?= +[^\s\d;|&<>)#])/g;

/** Finds what a script loses when it is pasted into a job. Applies to any interpreter. */
export function pastedScriptCautions(command: string): readonly string[] {
  const cautions: string[] = [];
  const lines = command
    .replace(SCRIPT_WITH_ARGUMENT, '$1sh')
    .split('\n')
    .map((line) => line.trim());
  if (lines.some((line) => !line.startsWith('#') && OWN_LOCATION.test(line)))
    cautions.push("the script uses its own location, but a job's command has none: set cwd, or write the full path");
  const first = lines.find((line) => /^(?:[^#]|# ?! ?\/)/.test(line)) ?? '';
  if (!command.startsWith('#!') && first.startsWith('#') && first !== '#!/bin/sh')
    cautions.push('the #! line is ignored: #! must be the first two characters of the command');
  const interpreter = readShebang(command);
  if (interpreter !== null && isShell(interpreter) && !/^(?:\/usr)?\/bin\//.test(interpreter[0] ?? ''))
    cautions.push('if a node lacks the path in the #! line, /bin/sh runs the script: use #!/usr/bin/env SHELL');
  return cautions;
}

/** For `sh -c`, a `#!` line is a comment. */
export function checkInnerShebang(script: string, shell: string, { report }: Scope): void {
  const wanted = readShebang(script.trimStart())?.map(baseName).join(' ').replace(/^env /, '');
  if (wanted !== undefined && wanted !== 'sh' && wanted !== baseName(shell))
    report('shebang', 'the #! line of a script after -c is ignored: start that shell, with its options, instead');
}

/** A configuration file or a variable may contain `--fail`, and other protocols do not need it. */
const MAY_FAIL =
  /^(?:-[a-zA-Z\d#]*[fKV]|--fail|--config|--version|(?:s?ftp|smtp|imap|scp|file)s?:|\$\{?(?:@|\w*(?:OPT|ARG|FLAG|opt|arg|flag)))/;
const TESTS_OUTPUT = /\b(?:[ef]?grep|jq|test|case|cmp|diff|sha\d+sum)\s|\[ /;

export function checkCurl(program: Program, { source, report, isCaptured }: Scope): void {
  if (program.name !== 'curl' || hasFlag(program, MAY_FAIL)) return;
  const rest = source.slice(program.end);
  const isSaved = outputOf(program) !== undefined || hasFlag(program, /^(?:-[a-zA-Z]*[oO]$|--output)/);
  const isKept =
    isCaptured || (isSaved && !/[^2]> ?\/dev\/null|o \/dev\/null/.test(source.slice(program.pos, program.end)));
  if ((isKept && TESTS_OUTPUT.test(rest)) || /^\s*\|\|\s*(?:true\b|:)/.test(rest)) return;
  report('curl', 'curl succeeds even if the response has an error status such as 500: add --fail');
}

export function checkSuccessCodes(step: Pipeline | Program, scope: Scope): void {
  const { successCodes, counts, isLast, source, report } = scope;
  if (successCodes.length === 0) return;
  if (counts && !isLast && step.type === 'program' && step.role === 'work' && !PREPARATIONS.has(step.name))
    report(
      'skipped',
      `if ${labelOf(step)} exits with a code in success_exit_codes, the run succeeds without the commands after it: write { COMMAND || [ $? = CODE ]; } to continue, or COMMAND || exit with an unlisted code to fail`,
    );
  // Almost every program uses 1 or 2 for its own errors. Higher codes, such as rsync's 24, tend to be specific.
  const code = successCodes.find((listed) => listed === 1 || listed === 2);
  if (code === undefined) return;
  if (!counts && !/^ *\|\| *exit(?: 1)? *(?:[;\n]|$)/.test(source.slice(step.end))) return;
  const programs =
    step.type === 'program'
      ? [step]
      : step.steps.flatMap((stage) => findProgram([stage], ({ role }) => role === 'work' || role === 'search') ?? []);
  if (programs[0]?.name !== 'cd' && new Set(programs.map(labelOf)).size < 2) return;
  report(
    'shared-code',
    `success_exit_codes accepts ${code} from any command, including ${programs.slice(0, 3).map(labelOf).join(' and ')}: remove it from the list, and write { COMMAND || [ $? = ${code} ]; } where it is harmless`,
  );
}

export function checkBackground(steps: readonly Step[], { source, report }: Scope): void {
  let started: Program | undefined;
  let left: Program | undefined;
  for (const step of allSteps(steps)) {
    if (step.type === 'program' && step.name === 'wait') {
      if (started && step.args.length === 0)
        report('wait', `wait hides the failure of ${labelOf(started)}: pass it each process ID, as in wait $!`);
      [left, started] = [undefined, undefined];
    }
    if (step.type !== 'block' || step.kind !== 'background') continue;
    started ??= firstWork(step.bodies.flat());
    if (!source.slice(step.pos, step.end).includes('>')) left ??= findProgram([step], ({ name }) => name !== 'cd');
  }
  if (left === undefined) return;
  report(
    'background',
    `the run ends without waiting for ${labelOf(left)}, which its '&' starts in the background: end the command with wait $!, or send the output of a service elsewhere, as in > /dev/null 2>&1 &`,
  );
}

export function checkRedirects(steps: readonly Step[], { report }: Scope): void {
  const redirects = allSteps(steps).flatMap((step) => ('redirects' in step ? step.redirects : []));
  if (!redirects.some(({ operator }) => operator.startsWith('&>'))) return;
  report(
    'redirect',
    'where /bin/sh is dash, &> starts the command in the background, which hides its failure: write > FILE 2>&1',
  );
}
