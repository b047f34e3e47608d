/** Classifies why runs wait or were missed, from the recorded codes. */
import { lacksDiskSpace } from '../runs/blockers.ts';
import { unmatchedTags, type WaitContext } from '../runs/describe-wait.ts';

const OUTAGES: Readonly<Record<string, string>> = { 'window-passed': 'outage', restored: 'restore', shed: 'overload' };
const OF_NODES: readonly string[] = ['no-target', 'node', 'executor', 'slot'];

/** Returns the key of the shared cause, or undefined if the cause is the job's own, as a missing worker is. */
export function placementCauseOf(reason: string, context: WaitContext): string | undefined {
  const { blocker, executor, lack, node, limits: [limit] = [] } = context;
  if (limit !== undefined) return `limit ${limit.name}`;
  if (!OF_NODES.includes(blocker ?? reason)) return OUTAGES[reason];
  const tags = lack?.matching === 0 ? unmatchedTags(context).toSorted().join(' ') : '';
  if (executor === 'worker') return tags === '' ? undefined : `worker-tags ${tags}`;
  if (node !== undefined) return `pinned ${node}`;
  if (lack === undefined) return blocker === 'slot' ? 'no-slots' : 'missed no-target';
  const { matching, drained, incapable = 0 } = lack;
  if (matching === 0) return tags === '' ? 'no-nodes' : `tags ${tags}`;
  if (matching === incapable) return 'no-executor';
  if (matching === incapable + drained) return 'drained';
  return lacksDiskSpace(lack) ? 'full-disks' : 'no-slots';
}
