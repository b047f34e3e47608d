import type { Job } from '../job.ts';

/** Each node advertises its executors, and is only assigned work for those. */
export interface HasExecutors {
  /** Absent in node rows stored before level 7, which have only the baseline executors. */
  readonly executors?: readonly string[];
}

/** The executors that every node supports. */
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

/** Whether the node can execute the job. A worker only executes the jobs that it has registered for. */
export function hasExecutor(node: HasExecutors, { executor, name }: Pick<Job, 'executor' | 'name'>): boolean {
  return executorsOf(node).includes(executor === 'worker' ? workerExecutorName(name) : executor);
}

export function workerExecutorName(job: string): string {
  return `worker ${job}`;
}
