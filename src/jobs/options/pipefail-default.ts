/**
 * Decides whether `pipefail` suits a command. It must not change the branch that a condition takes. Also, a reader such as
 * `head` closes its input early, which kills the producer with SIGPIPE, and `pipefail` takes that for a failure. The
 * patterns also see pipelines inside `"$(…)"`.
 *
 * Frozen: this is part of the released 2027 defaults, so another answer would change jobs whose files have not changed.
 * Improve the warnings in `jobs/shell/` instead.
 */

const PIPE = /(?<![|>])\|(?!\|)/;
const READERS = [
  /(?:head|read)\b/,
  /z?[ef]?grep\b[^|;&\n]{0,200}?\s(?:-[a-zA-Z]{0,9}[qml]|--quiet|--silent|--max-count)/,
  /sed\b[^|\n]{0,200}?[^a-zA-Z]q\b/,
  /[gm]?awk\b[^|\n]{0,200}?\bexit\b/,
].map(({ source }) => source);
const BEFORE_PROGRAM = /&?\s{0,80}(?:(?:sudo|env|\w{1,40}=\S{0,40}) ){0,3}(?:[\w/]{0,40}\/)?/;
const ENDLESS_PRODUCER = /\byes\b[^|;&\n]{0,40}/;
const EARLY_READER = new RegExp(
  `${PIPE.source}${BEFORE_PROGRAM.source}(?:${READERS.join('|')})|${ENDLESS_PRODUCER.source}${PIPE.source}`,
);
const IN_CONDITION = new RegExp(`(?:^|[\\s;&(])(?:if|elif|while|until|!) [^;\\n]{0,500}?${PIPE.source}`);
/** `status | grep dead && restart` tests for a match. With `-v` or an output file, `grep` is a filter instead. */
const TESTED_MATCH = new RegExp(
  PIPE.source +
    BEFORE_PROGRAM.source +
    /z?[ef]?grep\b(?:(?! -[a-zA-Z]{0,9}v)[^|;&>\n]|&?> ?\/dev\/null|>&\d){0,200}/.source +
    /(?:&&|\|\|(?! ?true\b)|[;\n].{0,200}\$\?)/.source,
);
/** In the rest of the line, or in the next one. */
const TESTS_STATUS = /^.*(?:&&|\|\|)|^(?:.*\n)?.*\$\?/;
const DEFINES_FUNCTION = /\w ?\(\)|\bfunction /;
const EXITS_ON_ERROR = /(?:\bset|^#!)[^;\n]{0,80}?\s(?:-[a-z]{0,9}e|errexit)/;

/** False without a pipeline, and if the option could change which commands run although none has failed. */
export function suitsPipefail(command: string): boolean {
  const text = joinLines(command);
  if (!PIPE.test(text) || IN_CONDITION.test(text)) return false;
  if (TESTED_MATCH.test(text.replace(/'[^'\n]*'|"[^"\n]*"/g, (quoted) => quoted.replace(/[|;&>]/g, '')))) return false;
  const mayStopEarly = EXITS_ON_ERROR.test(text) || DEFINES_FUNCTION.test(text);
  return !afterReaders(text).some((rest) => TESTS_STATUS.test(rest) || (mayStopEarly && hasNextCommand(rest)));
}

/** Whether exit status 141 can only mean that the command's last pipeline has read enough. */
export function endsWithEarlyReader(command: string): boolean {
  const text = joinLines(command);
  const last = afterReaders(text).at(-1);
  if (last === undefined || hasNextCommand(last) || !suitsPipefail(text)) return false;
  const earlier = withoutQuoted(text)
    .split(/&&|[;\n](?!$)/)
    .slice(0, -1);
  return !(earlier.some((part) => PIPE.test(part)) && (/&&|\bexit\b/.test(text) || EXITS_ON_ERROR.test(text)));
}

function joinLines(command: string): string {
  return command.trimEnd().replace(/\\\n|(?<=\|[ \t]{0,9})\n/g, ' ');
}

function afterReaders(text: string): readonly string[] {
  return text.split(EARLY_READER).slice(1);
}

function hasNextCommand(text: string): boolean {
  return /[;\n][^;]/.test(withoutQuoted(text));
}

function withoutQuoted(text: string): string {
  return text.replace(/'[^'\n]*'/g, '');
}
