import type { LiveNode } from '../job-check.ts';
import type { JobOfRun, NodeShortage } from '../run.ts';
import { isSelected, mayTake, mayTakeSomeType, requirementsOf } from './requirements.ts';
import { NO_TYPE } from './worker-types.ts';

/** Returns why none of the live nodes can run the job, or undefined if one can once it has a free slot. */
export function shortageAmong(
  nodes: readonly Omit<LiveNode, 'isServer'>[],
  job: Pick<JobOfRun, 'node' | 'name' | 'executor' | 'tags' | 'runType'>,
): NodeShortage | undefined {
  if (job.node !== undefined && nodes.some(({ fullDisk }) => [fullDisk?.node, fullDisk?.name].includes(job.node)))
    return { matching: 1, full: 1, drained: 0, diskFull: 1 };
  // Live nodes are listed without their names, so a pin cannot be checked.
  const required = { ...requirementsOf(job), node: undefined };
  const matching = nodes.map((row) => ({ row, tags: row.tags })).filter((node) => isSelected(node, required));
  const capable = matching.filter((node) => mayTake(node, required));
  if (capable.some(({ row }) => !row.fullDisk)) return undefined;
  const full = capable.length;
  const hasWorker = matching.some((node) => mayTakeSomeType(node, required));
  const why = full > 0 ? { diskFull: full } : lackingType(job, matching.length, hasWorker);
  const incapable = matching.length - full;
  return { matching: matching.length, full, drained: 0, incapable, ...why };
}

/** For a run that none of the `matching` nodes can take: returns its type, unless that is not the obstacle. */
export function lackingType(
  { executor, tags, runType }: Pick<JobOfRun, 'executor' | 'tags' | 'runType'>,
  matching: number,
  hasWorker: boolean,
): Pick<NodeShortage, 'runType'> | undefined {
  if (executor !== 'worker' || (matching === 0 && Object.keys(tags ?? {}).length > 0)) return undefined;
  return hasWorker || runType !== undefined ? { runType: runType ?? NO_TYPE } : undefined;
}
