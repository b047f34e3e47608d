/**
 * The `not-found` refusal of a repeated request whose run retention has removed. The first request was accepted, so
 * callers must not report the work as refused.
 */
import { CodedError, type ErrorFacts, type Explanation } from '../../base/errors.ts';

/** Keep this text while libraries of 0.17 are supported: they match it. */
export function removedRun(run: string): Explanation {
  return {
    message: `run ${run} was made, and is no longer kept`,
    reason: 'expired',
    subject: { kind: 'run', name: run },
  };
}

/** For a run whose job a user deleted. It may never have started, so callers must not report the work as accepted. */
export function deletedRunMessage(run: string): string {
  return `the request was accepted earlier as run ${run}, but its job has been deleted since, so it may not have run: check whether it ran or has been restored before you send the request with a new key`;
}

/** Returns the run's ID, or undefined for any other refusal. */
export function removedRunOf({ reason, subject }: ErrorFacts): string | undefined {
  return reason === 'expired' && subject?.kind === 'run' ? subject.name : undefined;
}

/** Like `removedRunOf`, for a caught error. Rethrows any other error. */
export function catchRemovedRun(error: unknown): string {
  const run = error instanceof CodedError ? removedRunOf(error) : undefined;
  if (run === undefined) throw error;
  return run;
}
