/** The rule for which node may take which run. The leader applies it to every slot that it assigns or offers. */
import type { JobOfRun } from '../run.ts';
import { executorsOf, type HasExecutors, workerExecutorName } from './node-executors.ts';
import { hasTags, parseTags, type Tags } from './placement.ts';
import { type HasTypes, takesType } from './worker-types.ts';

/** A run's placement requirements, prepared once for comparison with many nodes. */
export interface Requirements {
  readonly job: string;
  /** The name or ID of the node that the run is pinned to. */
  readonly node: string | undefined;
  /** Null if the job's tags are invalid, so that no node matches. */
  readonly tags: readonly (readonly [tag: string, selector: string])[] | null;
  /** The smallest node count among the tags. */
  readonly count: number | null;
  /** As nodes advertise it: for a worker, it includes the queue. */
  readonly executor: string;
  readonly type: string | undefined;
}

export interface Candidate {
  readonly row: HasExecutors & HasTypes & { readonly node?: string; readonly name?: string };
  /** Includes the built-in tags. */
  readonly tags: Tags;
}

export function requirementsOf(job: Pick<JobOfRun, 'name' | 'node' | 'tags' | 'executor' | 'runType'>): Requirements {
  const parsed = parseTags(job.tags);
  return {
    job: job.name,
    node: job.node,
    tags: parsed.type === 'tags' ? Object.entries(parsed.conditions) : null,
    count: parsed.type === 'tags' ? parsed.count : null,
    executor: job.executor === 'worker' ? workerExecutorName(job.name) : job.executor,
    type: job.runType,
  };
}

/** Whether the node may take the run once it is live and has a free slot. */
export function mayTake(node: Candidate, required: Requirements): boolean {
  return mayTakeSomeType(node, required) && takesType(node.row, required.job, required.type);
}

/** Like `mayTake`, for a slot whose run is not chosen yet. */
export function mayTakeSomeType(node: Candidate, required: Requirements): boolean {
  return isSelected(node, required) && executorsOf(node.row).includes(required.executor);
}

/** Whether the run's pin and tags select the node. */
export function isSelected({ row, tags }: Candidate, required: Requirements): boolean {
  if (required.node !== undefined && row.name !== required.node && row.node !== required.node) return false;
  return required.tags !== null && hasTags(tags, required.tags);
}
