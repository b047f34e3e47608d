/** Counts denied requests with known tokens, and logs them at a limited rate. */
import { rateLimited } from '../../base/rate-limited.ts';
import type { Log, Metrics } from '../../base/telemetry.ts';
import type { Clock } from '../../base/time.ts';
import { type Caller, callerText } from '../../jobs/caller.ts';

export interface Refusal {
  readonly by: Caller;
  readonly operation: string;
  /** The name or ID in the request; may be empty. */
  readonly about: string;
}

const LINES_PER_MINUTE = 10;

export function noteRefusals(context: {
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: Metrics;
}): (refusal: Refusal) => void {
  const log = rateLimited(context.log, context.clock, LINES_PER_MINUTE);
  return ({ by, operation, about }) => {
    context.metrics.count('carillon_forbidden_total', { operation });
    log.warn('a call was refused', { by: callerText(by), operation, about: about.slice(0, 100) });
  };
}
