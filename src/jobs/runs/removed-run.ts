/**
 * The `not-found` refusal of a repeated request whose run retention has removed. The first request was accepted, so
 * callers must not report the work as refused.
 */
import { CodedError } from '../../base/errors.ts';

/** Do not change this text: the response to a batch of events stores it, and the client libraries match it. */
export function removedRunMessage(run: string): string {
  return `run ${run} was made, and is no longer kept`;
}

/** For a run whose job a user deleted. It may never have started, so callers must not report the work as accepted. */
export function deletedRunMessage(run: string): string {
  return `the request was accepted earlier as run ${run}, but its job has been deleted since, so it may not have run: check whether it ran or has been restored before you send the request with a new key`;
}

/** Returns the run's ID, or undefined for any other refusal. Only the message has it on servers of every version. */
export function removedRunOf({ code, message }: Pick<CodedError, 'code' | 'message'>): string | undefined {
  return code === 'not-found' ? /^run (\S+) was made, and is no longer kept/.exec(message)?.[1] : undefined;
}

/** Like `removedRunOf`, for a caught error. Rethrows any other error. */
export function catchRemovedRun(error: unknown): string {
  const run = error instanceof CodedError ? removedRunOf(error) : undefined;
  if (run === undefined) throw error;
  return run;
}
