import { endingOfCause, redirectSuffix } from '../../jobs/stored-wording.ts';
import { lastAttemptRows } from '../../scheduler/state/history/large-run.ts';
import { findRun } from '../../scheduler/state/model/run-lookup.ts';
import type { DiskReader } from '../state/disk-reader.ts';

/** Adds where the run's output went to a cause that is only an exit code. Stored causes omit that. */
export function withRedirect(reader: DiskReader, cause: string, runId: string | undefined): string {
  const run = runId !== undefined && endingOfCause(cause) === 'exit-code' ? findRun(reader, runId) : undefined;
  return run === undefined ? cause : cause + redirectSuffix(lastAttemptRows(reader, run, 1)[0]?.reason ?? '');
}
