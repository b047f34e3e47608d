/** What can keep a run from starting. The API publishes these codes as `blocked_by`. */
import type { NodeShortage } from '../run.ts';

export const BLOCKERS = [
  ...(['time', 'concurrency_key', 'backoff', 'quarantined', 'blackout', 'paused', 'disabled', 'parents'] as const),
  ...(['overlap', 'limit', 'rate', 'node', 'executor', 'slot', 'purged'] as const),
] as const;
export type Blocker = (typeof BLOCKERS)[number];

/** Returns why no node has taken a run. */
export function shortageBlocker(lack: NodeShortage): Blocker {
  if (lack.runType !== undefined) return 'executor';
  if (lack.matching === 0 || lacksDiskSpace(lack)) return 'node';
  return lack.matching === lack.incapable ? 'executor' : 'slot';
}

/** Whether every node that could otherwise take the run has a full disk. */
export function lacksDiskSpace({ matching, drained, incapable = 0, diskFull }: NodeShortage): boolean {
  return diskFull === matching - drained - incapable;
}

/** Whether the run is held because of its job's condition, whatever nodes and limits there are. */
export function isHeldBy(blocker: Blocker | undefined): blocker is 'paused' | 'disabled' | 'blackout' | 'quarantined' {
  return blocker === 'paused' || blocker === 'disabled' || blocker === 'blackout' || blocker === 'quarantined';
}
