/** Finds the line of a failed attempt's output that describes the error. */
import { exceptionMessage } from './exception-message.ts';
import { ERROR_WORDS, explainingLine, isSummary } from './explaining-line.ts';
import { readLogRecord } from './log-record.ts';

/** Lines at the end of the output that are searched for an error message, which a stack trace may follow. */
const LINES_MAX = 30;
const STACK_FRAME = /^(?:at |File "|from )/;
// biome-ignore lint/suspicious/noControlCharactersInRegex: removes terminal colours
const COLOURS = /\x1b\[[0-9;]*m/g;

/** An output tail has 4 KiB at most, so one of this size has probably lost its start. */
const CUT_BYTES = 4_000;
const INDENTED_JSON = /^\{(?:\r?\n[ \t].*)+\r?\n\}/gm;
const JSON_END = /"[^"]*\}$/;
/** Marks a record as an error although its level was cut off. */
const ESCAPED_TRACE = /\\n(?:\\t| +at | +File )/;
/** Last words, which follow the record with the cause. */
const FAREWELL = /^(?:(?:job|task|run|command) failed|exiting|aborting|shutting down)\W*$/i;

const MAKE_FAILURE = /^g?make(?:\[\d+\])?: \*\*\* \[(?:[^\]]*?:\d+: |<builtin>: )?([^\]]*)\] (.+)/;
const MAKE_STOP = /^\S+: \*\*\* (.* Stop\.)$/;
/** What make and compilers print whatever the error was. */
const MAKE_NOISE =
  /^g?make(?:\[\d+\])?: (?:\*\*\* (?:\[|Waiting|Deleting)|\[|Entering|Leaving|Target|Nothing)|: recipe for target |^collect2: |^\d+ .*errors? generated|treated as errors$|error: linker command failed/;
/** make echoes commands, whose options such as `--fail` and `-Werror` report no error. */
const OPTIONS = /(?<!\S)(?:-\S+|pipefail)/g;

export function plainErrorLine(output: string): string {
  const message = exceptionMessage(output.replace(COLOURS, ''));
  if (message !== undefined) return message;
  const lines = lastLines(output);
  return lines.findLast((line) => ERROR_WORDS.test(line)) ?? lines.at(-1) ?? '';
}

/** Like `plainErrorLine`, but it also understands JSON, logfmt and the output of make. */
export function structuredErrorLine(tail: string): string {
  const output = tail.replace(COLOURS, '').replace(INDENTED_JSON, (json) => json.replace(/\r?\n\s*/g, ' '));
  const lines = output.split(/[\r\n]+/);
  // The first line, if it has probably lost its start.
  const cutLine = new TextEncoder().encode(tail).length < CUT_BYTES ? undefined : lines[0]?.trim();
  return makeError(lines, cutLine) ?? loggedError(output, cutLine, (line) => ERROR_WORDS.test(line));
}

/** The innermost target that failed, with the error of its recipe. */
function makeError(lines: readonly string[], cutLine: string | undefined): string | undefined {
  const end = lines.findLastIndex((line) => MAKE_FAILURE.test(line) || MAKE_STOP.test(line)) + 1;
  const hasErrorWords = (line: string): boolean => ERROR_WORDS.test(line.replace(OPTIONS, ''));
  const isOutput = (line: string): boolean => !MAKE_NOISE.test(line);
  // A script may continue after make, and fail for another reason.
  if (end === 0 || lines.slice(end).filter(isOutput).some(hasErrorWords)) return undefined;
  const start = lines.slice(0, end).findLastIndex(isOutput) + 1;
  const [, stop] = MAKE_STOP.exec(lines[start - 1] ?? '') ?? [];
  // Without the quotes, the missing target stays in the pattern.
  if (stop !== undefined) return `make: ${stop.replace(/['`]/g, '')}`;
  const [, target, status = ''] =
    MAKE_FAILURE.exec(lines.slice(start).find((line) => MAKE_FAILURE.test(line)) ?? '') ?? [];
  const error = loggedError(lines.slice(0, start).filter(isOutput).join('\n'), cutLine, hasErrorWords);
  return `make ${target} (${status.replace(/^Error/, 'exit code')})${error && `: ${error}`}`;
}

function loggedError(output: string, cutLine: string | undefined, hasErrorWords: (line: string) => boolean): string {
  const message = exceptionMessage(output, true);
  if (message !== undefined) return readLogRecord(message)?.text || message;
  const lines = lastLines(output);
  const error = lastError(lines, cutLine, hasErrorWords);
  const at = lines.lastIndexOf(error);
  // The text of a log record is not among the lines, and needs no correction.
  if (at === -1) return error;
  const thrown = isSummary(error) ? exceptionMessage(output.slice(0, output.lastIndexOf(error)), true) : undefined;
  const isCandidate = (line: string): boolean => line !== cutLine && readLogRecord(line)?.isError !== false;
  const candidates = lines.map((line) => (line === error || isCandidate(line) ? line : ''));
  const line = thrown ?? explainingLine(candidates, at);
  return line === error ? error : readLogRecord(line)?.text || line;
}

function lastError(
  lines: readonly string[],
  cutLine: string | undefined,
  hasErrorWords: (line: string) => boolean,
): string {
  let [farewell, doubtful, last] = ['', '', ''];
  for (const line of lines.toReversed()) {
    const record = readLogRecord(line, line === cutLine);
    const text = record?.text || (line === cutLine && JSON_END.test(line) ? 'truncated log record' : line);
    if (record !== undefined && FAREWELL.test(text)) farewell ||= text;
    else if (record?.isError ?? (hasErrorWords(text) || (text !== line && ESCAPED_TRACE.test(line)))) return text;
    // Some programs log their errors at a lower level, but a later line of plain text is the likelier cause.
    else if (record === undefined ? last === '' : hasErrorWords(record.text)) doubtful ||= text;
    last ||= text;
  }
  return doubtful || farewell || last;
}

function lastLines(output: string): readonly string[] {
  return output
    .split(/[\r\n]+/)
    .slice(-LINES_MAX)
    .map((line) => line.replace(COLOURS, '').trim())
    .filter((line) => line !== '' && !STACK_FRAME.test(line));
}
