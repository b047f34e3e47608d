/**
 * Parses the report that a job writes to the file in `CARILLON_REPORT`. Each entry is `key=value`, and a value may span
 * several lines. The last value of each key wins.
 *
 *   progress=40 orders
 *   result={"rows": 8}
 *   error=no such customer
 *   retry=no
 */

import { isJson } from '../base/text/decode.ts';
import { nearestName } from '../base/text/nearest-name.ts';
import { REASON_CHARACTERS_MAX } from '../jobs/execution.ts';
import { progressOf, type WorkProgress } from '../jobs/runs/progress.ts';
import { delayWarnings, readRetryHint } from '../jobs/runs/retry.ts';
import { AttemptFailure, reasonWarnings, warningLines } from './attempt-failure.ts';
import type { Ending } from './executor.ts';
import { keepRawResult, keepResult, RawJsonResult } from './result-limits.ts';

const KEYS = ['progress', 'result', 'error', 'retry'] as const;
type Key = (typeof KEYS)[number];
/** `ignored` is the first line that belongs to no key. */
export type Report = Readonly<Partial<Record<Key | 'ignored', string>>>;

const KEY_LINE = /^(progress|result|error|retry)=/;
const NEXT_KEY = /^(?=(?:progress|result|error|retry)=)/m;
const IGNORED_CHARACTERS_MAX = 80;

export function readReport(text: string): Report {
  const parts = text.split(NEXT_KEY).map((part) => {
    const at = part.indexOf('=');
    return [part.slice(0, at), part.slice(at + 1).trim()] as const;
  });
  const ignored = ignoredLine(text);
  const reported = Object.fromEntries(parts.filter(([key]) => KEYS.some((known) => known === key)));
  return { ...reported, ...(ignored === undefined ? {} : { ignored }) };
}

/** Finds the first stray line. Results and errors may span lines, unless a line looks like a misspelled key. */
function ignoredLine(text: string): string | undefined {
  let key: string | undefined;
  return text.split('\n').find((line) => {
    const next = KEY_LINE.exec(line)?.[1];
    key = next ?? key;
    if (next !== undefined || line.trim() === '') return false;
    const written = /^([\w-]+)\s*=/.exec(line)?.[1];
    const isTypo = written !== undefined && nearestName(written, KEYS) !== undefined;
    return isTypo || (key !== 'result' && key !== 'error');
  });
}

/** Parses `40 orders`, `40 %` or `orders`. */
export function reportedProgress({ progress }: Report): WorkProgress | null {
  if (progress === undefined) return null;
  const [, percent, text] = /^(?:([0-9.]+)(?:\s*%)?(?=\s|$))?(.*)/s.exec(progress) ?? [];
  return progressOf(percent === undefined ? null : Number(percent), text);
}

/** Returns what the report adds to the ending, and a note for the output, if any. It cannot change the outcome. */
export function reportedEnd(
  report: Report,
  hasSucceeded: boolean,
): { readonly reported: Partial<Ending>; readonly note: string } {
  const { reported, note } = hasSucceeded ? reportedResult(report) : reportedFailure(report);
  return { reported, note: `${ignoredNote(report)}${note}` };
}

function reportedResult({ result }: Report) {
  if (result === undefined) return { reported: {}, note: '' };
  const { note, ...reported } = isJson(result) ? keepRawResult(result) : keepResult(() => JSON.stringify(result));
  return { reported, note };
}

function reportedFailure({ error = '', retry }: Report) {
  const retryInMs = readRetryHint(retry);
  const isUnclear = retry !== undefined && retryInMs === undefined;
  const warnings = isUnclear ? [`retry=${retry} is ignored: it must be no, or a duration such as 5m`] : [];
  return {
    reported: {
      ...(error === '' ? {} : { reason: error.slice(0, REASON_CHARACTERS_MAX) }),
      ...(retryInMs === undefined ? {} : { retryInMs }),
    },
    note: warningLines([...warnings, ...delayWarnings('retry', retry), ...reasonWarnings(error)]),
  };
}

function ignoredNote({ ignored }: Report): string {
  if (ignored === undefined) return '';
  const keys = KEYS.map((key) => `${key}=`).join(', ');
  return `carillon: ignored a line in the report: ${ignored.trim().slice(0, IGNORED_CHARACTERS_MAX)}: it must start with one of ${keys}\n`;
}

/** For remote work: returns the reported result, or throws `failure` amended with the reported error and retry delay. */
export function endAsReported(
  text: string,
  failure: AttemptFailure | undefined,
  write: (text: string) => void,
): unknown {
  const { reported, note } = reportedEnd(readReport(text), failure === undefined);
  if (note !== '') write(note);
  if (failure === undefined) return reported.result == null ? undefined : new RawJsonResult(reported.result);
  const { reason, message, exitCode, how, retryInMs } = failure;
  throw new AttemptFailure(
    reported.reason ?? reason,
    message,
    exitCode,
    how,
    reported.retryInMs === undefined ? retryInMs : reported.retryInMs,
    reported.reason === undefined ? failure.reasonCode : undefined,
  );
}
