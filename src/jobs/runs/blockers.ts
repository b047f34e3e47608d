/** What can keep a run from starting. The API publishes these codes as `blocked_by`. */
import type { NodeShortage } from '../run.ts';

export const BLOCKERS = [
  ...(['time', 'concurrency_key', 'backoff', 'quarantined', 'blackout', 'paused', 'disabled', 'parents'] as const),
  ...(['overlap', 'limit', 'rate', 'node', 'executor', 'slot'] as const),
] as const;
export type Blocker = (typeof BLOCKERS)[number];

/** Returns why no node has taken a run. */
export function shortageBlocker({ matching, incapable }: NodeShortage): Blocker {
  if (matching === 0) return 'node';
  return matching === incapable ? 'executor' : 'slot';
}
