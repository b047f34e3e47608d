/** The estimated time to drain a queue, as the command line and the web UI show it. */
import { MINUTE_MS } from '../../base/time-units.ts';

interface QueueFlow {
  readonly waiting: number;
  readonly out_per_minute: number | null;
  readonly drain_ms: number | null;
}

/**
 * Returns the time in ms, `never` if the backlog is not shrinking, or null if there is nothing to estimate yet. Rates
 * cover the last minute, so they cannot show that a younger backlog is stuck.
 */
export function estimateDrain(queue: QueueFlow, oldestWaitMs: number): number | 'never' | null {
  const { waiting, out_per_minute: outgoing, drain_ms: drainMs } = queue;
  if (waiting === 0 || outgoing === null) return null;
  return drainMs ?? (oldestWaitMs >= MINUTE_MS ? 'never' : null);
}
