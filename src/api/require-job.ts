import { unknownJob } from './problem.ts';
import type { ApiContext } from './request.ts';

/** Returns the job's view and the index at which it was read, or throws `not-found`. */
export async function requireJob({ backend }: ApiContext, name: string) {
  const found = await backend.jobs.get(name);
  if (found === undefined) throw unknownJob(name);
  return found;
}
