/** Warnings that never come with a correction, and do not prevent the correction of other problems. */
import { isShell, readShebang } from '../options/shell-syntax.ts';
import type { Scope } from './findings.ts';
import { baseName, hasFlag, labelOf } from './programs.ts';
import { findProgram, outputOf, type Pipeline, type Program } from './tree.ts';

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
export function checkInnerShebang(script: string, shell: string, { cautions }: Scope): void {
  const wanted = readShebang(script.trimStart())?.map(baseName).join(' ').replace(/^env /, '');
  if (wanted !== undefined && wanted !== 'sh' && wanted !== baseName(shell))
    cautions.set('shebang', 'the #! line of a script after -c is ignored: start that shell, with its options, instead');
}

/** A configuration file or a variable may contain `--fail`, and other protocols do not need it. */
const MAY_FAIL =
  /^(?:-[a-zA-Z\d#]*[fKV]|--fail|--config|--version|(?:s?ftp|smtp|imap|scp|file)s?:|\$\{?(?:@|\w*(?:OPT|ARG|FLAG|opt|arg|flag)))/;
const TESTS_OUTPUT = /\b(?:[ef]?grep|jq|test|case|cmp|diff|sha\d+sum)\s|\[ /;

export function checkCurl(program: Program, { findings, cautions, isProducer, isCaptured }: Scope): void {
  if (program.name !== 'curl' || hasFlag(program, MAY_FAIL)) return;
  const rest = findings.source.slice(program.end);
  const isSaved = outputOf(program) !== undefined || hasFlag(program, /^(?:-[a-zA-Z]*[oO]$|--output)/);
  const isKept =
    isProducer || isCaptured || (isSaved && !/[^2]> ?\/dev\/null|o \/dev\/null/.test(findings.textOf(program)));
  if ((isKept && TESTS_OUTPUT.test(rest)) || /^\s*\|\|\s*(?:true\b|:)/.test(rest)) return;
  cautions.set('curl', 'curl succeeds even if the response has an error status such as 500: add --fail');
}

/** Almost every program uses 1 or 2 for its own errors. Higher codes, such as rsync's 24, tend to be specific. */
export function checkSharedCode(step: Pipeline | Program, { successCodes, status, findings, cautions }: Scope): void {
  const code = successCodes.find((listed) => listed === 1 || listed === 2);
  if (code === undefined) return;
  if (status !== 'counts' && !/^ *\|\| *exit(?: 1)? *(?:[;\n]|$)/.test(findings.source.slice(step.end))) return;
  const programs =
    step.type === 'program'
      ? [step]
      : step.steps.flatMap((stage) => findProgram([stage], ({ role }) => role === 'work' || role === 'search') ?? []);
  if (programs[0]?.name !== 'cd' && new Set(programs.map(labelOf)).size < 2) return;
  cautions.set(
    'shared-code',
    `success_exit_codes accepts ${code} from any command, including ${programs.slice(0, 3).map(labelOf).join(' and ')}: remove it from the list, and write { COMMAND || [ $? = ${code} ]; } where it is harmless`,
  );
}
