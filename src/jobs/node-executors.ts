import type { Job } from './job.ts';

/** A node tells which executors it has, and gets work for these only. */
export interface HasExecutors {
  /** Absent: its build is older than feature level 7, and says nothing. */
  readonly executors?: readonly string[];
}

/** Those of all builds. */
const FIRST_EXECUTORS: readonly string[] = ['shell', 'http', 'function'];

export function executorsOf({ executors = FIRST_EXECUTORS }: HasExecutors): readonly string[] {
  return executors;
}

/** Those that jobs can name: a worker has one for each of its jobs instead. */
export function nameableExecutors(node: HasExecutors): readonly string[] {
  return executorsOf(node).filter((executor) => !executor.startsWith(workFor('')));
}

/** Empty for a node that is no worker. */
export function jobsOfWorker(node: HasExecutors): readonly string[] {
  const prefix = workFor('');
  return executorsOf(node).flatMap((executor) => (executor.startsWith(prefix) ? [executor.slice(prefix.length)] : []));
}

/** For lists of nodes, where the others say nothing. */
export function moreExecutors(executors: readonly string[]): readonly string[] {
  return executors.filter((executor) => !FIRST_EXECUTORS.includes(executor));
}

/** Which one of a node's executors does the work of a job: a worker does that of the jobs that it has named. */
export function hasExecutor(node: HasExecutors, { executor, name }: Pick<Job, 'executor' | 'name'>): boolean {
  return executorsOf(node).includes(executor === 'worker' ? workFor(name) : executor);
}

/** As nodes name it among their executors. */
export function workFor(job: string): string {
  return `worker ${job}`;
}
