/** Splits the input of `job run-many` into runs, which keep their JSON text and their line number. */
import { CodedError } from '../../base/errors.ts';
import { partsOf } from '../../base/json/json-parts.ts';
import { isJson, parseJsonText, parseJsonTexts } from '../../base/text/decode.ts';

export interface RunText {
  readonly text: string;
  /** The line on which the run starts, counted from 1. */
  readonly line: number;
}

/** Accepts one object per line, an array, or indented objects as `jq` prints them. Errors name `what` and the line. */
export function splitRuns(written: string, what: string): readonly RunText[] {
  const text = written.replaceAll(/\r\n?/g, '\n');
  const lines = text.split('\n');
  const first = lines.find((line) => line.trim() !== '')?.trim() ?? '';
  if (first === '')
    throw new CodedError('invalid', `${what} is empty: write one run per line, such as {"payload": "a"}`);
  if (first !== '{' && !first.startsWith('[')) return lines.flatMap((line, at) => runsOnLine(line, at + 1, what));
  const runs = parseJsonTexts(text, what).flatMap((part) =>
    Array.isArray(part.value) ? partsOf(part.text) : [part.text.trim()],
  );
  let [offset, line] = [0, 1];
  return runs.map((run) => {
    const start = text.indexOf(run, offset);
    const own = line + lineBreaksIn(text.slice(offset, start));
    [offset, line] = [start + run.length, own + lineBreaksIn(run)];
    return { text: run, line: own };
  });
}

/** A line may hold several runs, separated by commas. */
function runsOnLine(text: string, line: number, what: string): readonly RunText[] {
  const list = `[${text.trim()}]`;
  // The line breaks put the error's position on the right line.
  if (!isJson(list)) parseJsonText('\n'.repeat(line - 1) + text, `line ${line} of ${what}`);
  return partsOf(list).map((run) => ({ text: run, line }));
}

function lineBreaksIn(text: string): number {
  return text.split('\n').length - 1;
}
