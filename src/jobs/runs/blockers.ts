/** What can keep a run from starting. The API publishes these codes as `blocked_by`. */
import type { NodeShortage } from '../run.ts';

export const BLOCKERS = [
  ...(['time', 'concurrency_key', 'backoff', 'quarantined', 'blackout', 'paused', 'disabled', 'parents'] as const),
  ...(['overlap', 'limit', 'rate', 'node', 'executor', 'slot', 'purged'] as const),
] as const;
export type Blocker = (typeof BLOCKERS)[number];

/** Returns why no node has taken a run. */
export function shortageBlocker({ matching, incapable }: NodeShortage): Blocker {
  if (matching === 0) return 'node';
  return matching === incapable ? 'executor' : 'slot';
}

/** Whether the run is held because of its job's condition, whatever nodes and limits there are. */
export function isHeldBy(blocker: Blocker | undefined): blocker is 'paused' | 'disabled' | 'blackout' | 'quarantined' {
  return blocker === 'paused' || blocker === 'disabled' || blocker === 'blackout' || blocker === 'quarantined';
}
