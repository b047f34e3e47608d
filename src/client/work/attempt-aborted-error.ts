import type { StopReason } from '../../api/workers/worker-call.ts';

export type AbortReason = StopReason | 'shutdown';

const MESSAGES: Readonly<Record<AbortReason, string>> = {
  cancelled: 'the run was cancelled',
  shutdown: 'the worker is shutting down',
  timeout: 'the attempt has exceeded its timeout',
  'lease-expired': 'the lease of the attempt has expired',
};

/** The `reason` of a handler's aborted `signal`. Like the default reason of a signal, its name is `AbortError`. */
export class AttemptAbortedError extends DOMException {
  /** `shutdown`: the worker is closing, as in a deploy. `lease-expired`: the cluster considers the attempt lost. */
  readonly reason: AbortReason;

  constructor(reason: AbortReason) {
    super(MESSAGES[reason], 'AbortError');
    this.reason = reason;
  }
}
