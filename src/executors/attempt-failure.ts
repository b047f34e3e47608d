import type { SaidRetry } from '../jobs/execution.ts';

/** An expected failure of an attempt, as opposed to a bug. The output shows the message without a stack trace. */
export class AttemptFailure extends Error {
  override readonly name = 'AttemptFailure';
  /** A short summary for listings, such as `no answer` or `exit code 3`. */
  readonly reason: string;
  readonly exitCode: number | null;
  /** `lost`: the work may have been done. `held`: it timed out before it could start. Defaults to `failed`. */
  readonly how: 'failed' | 'lost' | 'held';
  readonly retryInMs: SaidRetry | undefined;

  constructor(
    reason: string,
    message = '',
    exitCode: number | null = null,
    how: AttemptFailure['how'] = 'failed',
    retryInMs?: SaidRetry,
  ) {
    super(message);
    this.reason = reason;
    this.exitCode = exitCode;
    this.how = how;
    this.retryInMs = retryInMs;
  }
}
