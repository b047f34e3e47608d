/**
 * Decides whether `pipefail` suits a command. A reader such as `head` closes its input early, which kills the producer
 * with SIGPIPE, and `pipefail` takes that for a failure. The patterns also see pipelines inside `"$(…)"`.
 */

const PIPE = /(?<![|>])\|(?!\|)/;
const EARLY_READERS = [
  /(?:head|read)\b/,
  /[ef]?grep\b[^|;&\n]{0,200}?\s(?:-[a-zA-Z]{0,9}[qml]|--quiet|--silent|--max-count)/,
  /sed\b[^|\n]{0,200}?[^a-zA-Z]q\b/,
  /[gm]?awk\b[^|\n]{0,200}?\bexit\b/,
].map(({ source }) => source);
const EARLY_READER = new RegExp(`${PIPE.source}&?[\\s\\\\]{0,80}(?:[\\w/]{0,40}/)?(?:${EARLY_READERS.join('|')})`, 'g');
const TESTS_STATUS = /&&|\|\||\$\?|\b(?:then|do)\b/;
const EXITS_ON_ERROR = /(?:\bset|^#!)[^;\n]{0,80}?\s(?:-[a-z]{0,9}e|errexit)/;

/** False without a pipeline, and if a harmless SIGPIPE could change which commands run. */
export function suitsPipefail(command: string): boolean {
  const rest = command.trimEnd().split(EARLY_READER).slice(1);
  if (rest.some((text) => TESTS_STATUS.test(firstCommandOf(text)))) return false;
  return PIPE.test(command) && !(EXITS_ON_ERROR.test(command) && rest.some(hasNextCommand));
}

/** Whether exit status 141 means only that the command's last pipeline has read enough. */
export function endsWithEarlyReader(command: string): boolean {
  const last = command.trimEnd().split(EARLY_READER).slice(1).at(-1);
  return last !== undefined && !hasNextCommand(last) && suitsPipefail(command);
}

/** The rest of the line, and the next one, which may start with `then` or read `$?`. */
function firstCommandOf(text: string): string {
  const [line = '', next = ''] = text.replace(CONTINUATIONS, ' ').split('\n', 2);
  return `${line} ${/^\s*(?:then|do)\b|\$\?/.exec(next)?.[0] ?? ''}`;
}

const CONTINUATIONS = /\\\n|(?<!\|)\|[ \t]{0,9}\n/g;

function hasNextCommand(text: string): boolean {
  return /[;\n][^;]/.test(text.replace(CONTINUATIONS, ' ').replace(/'[^']*'/g, ''));
}
