import type { Job } from '../job.ts';
import type { NodeShortage } from '../run.ts';
import { type HasExecutors, hasExecutor } from './node-executors.ts';
import { matchesTags, parseTags, type Tags } from './placement.ts';

/** Returns why none of the live nodes can run the job, or undefined if one can once it has a free slot. */
export function shortageAmong(
  nodes: readonly (HasExecutors & { readonly tags: Tags })[],
  job: Pick<Job, 'name' | 'executor' | 'tags'>,
): NodeShortage | undefined {
  const parsed = parseTags(job.tags);
  if (parsed.type === 'fault') return undefined;
  const matching = nodes.filter((node) => matchesTags(node, parsed.conditions));
  if (matching.some((node) => hasExecutor(node, job))) return undefined;
  return { matching: matching.length, full: 0, drained: 0, incapable: matching.length };
}
