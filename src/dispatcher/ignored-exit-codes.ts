import type { Job } from '../jobs/job.ts';
import { exitCodeOptionIn, withoutExitCodes } from '../jobs/options/exit-code-lists.ts';
import type { JobRow } from '../scheduler/state/model/rows.ts';

/** In a job row stored before level 15, options with the names of the exit code lists have no meaning. */
export function withoutIgnoredLists({ job, exitCodesSinceMs }: JobRow): Job {
  if (exitCodesSinceMs !== undefined || job.executor !== 'shell' || exitCodeOptionIn(job.executorConfig) === undefined)
    return job;
  return { ...job, executorConfig: withoutExitCodes(job.executorConfig) };
}
