import { AttemptFailure, failureReason } from '../executors/attempt-failure.ts';

/** Thrown from a handler, it fails the run without a retry, like `fail(reason, { retry: false })`. */
export class NonRetryableError extends AttemptFailure {
  constructor(reason = '') {
    super(failureReason(reason), reason, null, 'failed', null);
  }
}
