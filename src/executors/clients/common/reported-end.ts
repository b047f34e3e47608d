/** Applies a report file, as written by shell jobs, to the outcome of remote work. */
import { AttemptFailure } from '../../attempt-failure.ts';
import { readReport, reportedEnd } from '../../report-text.ts';
import { RawJsonResult } from '../../result-limits.ts';

/** Returns the reported result, or throws `failure` amended with the reported error and retry delay. */
export function endAsReported(
  text: string,
  failure: AttemptFailure | undefined,
  write: (text: string) => void,
): unknown {
  const { said, note } = reportedEnd(readReport(text), failure === undefined);
  if (note !== '') write(note);
  if (failure === undefined) return said.result == null ? undefined : new RawJsonResult(said.result);
  const { reason, message, exitCode, how, retryInMs } = failure;
  throw new AttemptFailure(
    said.reason ?? reason,
    message,
    exitCode,
    how,
    said.retryInMs === undefined ? retryInMs : said.retryInMs,
  );
}
