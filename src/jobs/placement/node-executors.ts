import type { Job } from '../job.ts';
import type { RunOverrides } from '../run.ts';

/** Each node advertises its executors, and is only assigned work for those. */
export interface HasExecutors {
  /** Absent for older nodes (below feature level 7), which have only the baseline executors. */
  readonly executors?: readonly string[];
  /** The highest feature level of the node's build. */
  readonly knownLevel?: number;
}

/** The executors that every version supports. */
const BASELINE_EXECUTORS: readonly string[] = ['shell', 'http', 'function'];

export function executorsOf({ executors = BASELINE_EXECUTORS }: HasExecutors): readonly string[] {
  return executors;
}

/** The executors that a job can specify. Excludes the per-job entries that workers advertise. */
export function selectableExecutors(node: HasExecutors): readonly string[] {
  return executorsOf(node).filter((executor) => !executor.startsWith(workerExecutorName('')));
}

/** Returns the names of the jobs that a worker has registered for, or an empty list if the node is not a worker. */
export function jobsOfWorker(node: HasExecutors): readonly string[] {
  const prefix = workerExecutorName('');
  return executorsOf(node).flatMap((executor) => (executor.startsWith(prefix) ? [executor.slice(prefix.length)] : []));
}

/** Omits the baseline executors, which are not worth showing in node lists. */
export function extraExecutors(executors: readonly string[]): readonly string[] {
  return executors.filter((executor) => !BASELINE_EXECUTORS.includes(executor));
}

/**
 * Whether the node can execute the job, with a run's overrides if any. A worker only executes the jobs that it has
 * registered for, and builds below feature level 10 cannot receive a stored payload.
 */
export function hasExecutor(
  node: HasExecutors,
  { executor, name, storedPayload }: Pick<Job, 'executor' | 'name'> & Pick<RunOverrides, 'storedPayload'>,
): boolean {
  if (storedPayload !== undefined && (node.knownLevel ?? 1) < 10) return false;
  return executorsOf(node).includes(executor === 'worker' ? workerExecutorName(name) : executor);
}

export function workerExecutorName(job: string): string {
  return `worker ${job}`;
}
