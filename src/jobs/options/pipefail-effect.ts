/**
 * Decides whether an existing command can gain `pipefail` without running other commands than before. It errs towards
 * "no": the patterns also see quoted text.
 */

const PIPES = /(?<![|>])\|(?!\|)/g;
/** After a pipeline, these read its status. */
const READS_STATUS = /&&|\|\||\$\{?\?/;
/** Before a pipeline, these may test its status. */
const TESTS_STATUS = /(?:^|[\s;&(`'"])(?:if|elif|while|until|!|trap|function)\s|\w ?\( ?\)/;
const EXITS_ON_ERROR = /(?:\bset|^#!)[^;\n]{0,80}?\s(?:-[a-z]{0,9}e|errexit)/;
/** If `/bin/sh` lacks `pipefail`, as on Debian, bash takes its place, and gives these a meaning that they did not have. */
const BASH_SYNTAX = [
  /(?<!\$)\{[^\s{}]{0,200}(?:,|\.\.)[^\s{}]{0,200}\}/,
  /&>|[<>]\(|<<<|\[\[\s|(?:\[|\btest)\s[^\n;\]]{0,200}\s==\s/,
  /(?:^|[\s=])\$'|\b(?:RANDOM|HOSTNAME|SECONDS|E?UID)\b/,
  /(?:^|[\n;&|({])[ \t]{0,80}(?:source|declare|let|pushd|shopt)\s/,
];
const OWN_SHELL = /^#![^\n]{0,80}\b(?:bash|ksh|zsh)\b/;

/** False without a pipeline. */
export function changesOnlyVerdict(command: string): boolean {
  const text = command.trimEnd().replace(/\\\n|(?<=\|[ \t]{0,9})\n/g, ' ');
  const pipes = [...text.matchAll(PIPES)].map(({ index }) => index);
  if (pipes.length === 0) return false;
  if (!OWN_SHELL.test(text) && BASH_SYNTAX.some((pattern) => pattern.test(text))) return false;
  const rest = text.slice(pipes[0]);
  const stopsEarly = EXITS_ON_ERROR.test(text) && /[;\n]/.test(rest);
  return !(stopsEarly || READS_STATUS.test(rest) || TESTS_STATUS.test(text.slice(0, pipes.at(-1))));
}
