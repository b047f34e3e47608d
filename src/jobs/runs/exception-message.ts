/** Finds the message of the exception with which an output ends. */
import { isConsequence } from './explaining-line.ts';

/** What Node and `go run` print after a stack trace. */
const TRAILER = /^(?:Node\.js v\d|exit status \d+$)/;
const FRAME = /^\s+at \S/;
const HEADING = /^(?:Caused by: |Exception in thread |(?:Uncaught )?[\w.$]*(?:Error|Exception)\b)/;
/** Node prints this between the frames of an error and those of the emitter that had no listener for it. */
const EMITTER = /^Emitted 'error' event .*at:$/;
const NODE_CAUSE = /^\s+\[cause\]: (?=\w*(?:Error|Exception)\b)/;
const GO_FRAME = /^\s+\S.*\.(?:go|s):\d+/;
const GO_HEADING = /^(?:panic|fatal error): /;
const PYTHON_FRAME = /^\s+File ".*", line \d+/;
/** The lines of a message that precedes its frames, and of one that follows them and so has no clear end. */
const LEADING_LINES_MAX = 20;
const TRAILING_LINES_MAX = 4;

/**
 * `output` must have no colour codes. Undefined if it does not end with a stack trace of Node, Java, Go or Python.
 * With `skipsSummaries`, a message without a reason gives way to its cause.
 */
export function exceptionMessage(output: string, skipsSummaries = false): string | undefined {
  const lines = output.split(/[\r\n]+/).filter((line) => line.trim() !== '' && !TRAILER.test(line));
  const thrown = skipsSummaries ? innermostError(lines.filter((line) => !EMITTER.test(line))) : beforeFrames(lines);
  return (thrown ?? goPanic(lines) ?? afterFrames(lines))?.trim();
}

/** Like `beforeFrames`, but a message without a reason, such as `fetch failed`, gives way to its cause. */
function innermostError(lines: readonly string[]): string | undefined {
  const message = beforeFrames(lines);
  if (message === undefined || !isConsequence(message)) return message;
  const cause = lines.slice(lines.lastIndexOf(message)).findLast((line) => NODE_CAUSE.test(line));
  return cause?.replace(NODE_CAUSE, '') ?? message;
}

/** Node and Java. Node may append the error's properties in braces. */
function beforeFrames(lines: readonly string[]): string | undefined {
  const unindented = lines.findLastIndex((line) => !/^[\s}]/.test(line));
  const first = lines.findIndex((line, at) => at > unindented && FRAME.test(line));
  if (first === -1) return undefined;
  const start = lines.findLastIndex((line, at) => at < first && FRAME.test(line)) + 1;
  const message = lines.slice(start, first).slice(-LEADING_LINES_MAX);
  return message.findLast((line) => HEADING.test(line)) ?? message.at(-1);
}

function goPanic(lines: readonly string[]): string | undefined {
  return GO_FRAME.test(lines.at(-1) ?? '') ? lines.findLast((line) => GO_HEADING.test(line)) : undefined;
}

/** Python. */
function afterFrames(lines: readonly string[]): string | undefined {
  const last = lines.findLastIndex((line) => PYTHON_FRAME.test(line));
  const message = last === -1 ? [] : lines.slice(last).filter((line) => /^\S/.test(line));
  return message.length <= TRAILING_LINES_MAX ? message[0] : undefined;
}
