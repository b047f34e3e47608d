import type { LiveNode } from '../job-check.ts';
import type { JobOfRun, NodeShortage } from '../run.ts';
import { hasExecutor } from './node-executors.ts';
import { matchesTags, parseTags } from './placement.ts';

/** Returns why none of the live nodes can run the job, or undefined if one can once it has a free slot. */
export function shortageAmong(
  nodes: readonly Omit<LiveNode, 'isServer'>[],
  job: Pick<JobOfRun, 'node' | 'name' | 'executor' | 'tags'>,
): NodeShortage | undefined {
  if (job.node !== undefined && nodes.some(({ fullDisk }) => [fullDisk?.node, fullDisk?.name].includes(job.node)))
    return { matching: 1, full: 1, drained: 0, diskFull: 1 };
  const parsed = parseTags(job.tags);
  if (parsed.type === 'fault') return undefined;
  const matching = nodes.filter((node) => matchesTags(node, parsed.conditions));
  if (matching.some((node) => hasExecutor(node, job) && !node.fullDisk)) return undefined;
  const full = matching.filter((node) => hasExecutor(node, job)).length;
  const incapable = matching.length - full;
  return { matching: matching.length, full, drained: 0, incapable, ...(full > 0 && { diskFull: full }) };
}
