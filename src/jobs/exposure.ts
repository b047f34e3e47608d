/**
 * A node is exposed if its jobs can read the cluster key or the admin token, and nobody has accepted that with
 * `job-user`. Whoever chooses what runs there is in effect an admin. So an operator's jobs and overrides are marked
 * (`isByOperator`), and an exposed node refuses them.
 */
import { effectsOf } from './options/processor-effects.ts';

/** These run no code of the job's author on the node, and cannot pass on its files. */
const HARMLESS_EXECUTORS: ReadonlySet<string> = new Set(['worker', 'http', 'function']);
const FILE_PROCESSORS: ReadonlySet<string> = new Set(['files', 'syslog']);

/** Fits in `REASON_CHARACTERS_MAX`. */
export const EXPOSED_REASON =
  "an operator chose this, and jobs on this node can read the cluster's keys. Isolate jobs, set job-user to the node's own user, or have an admin save the job or start the run";

export function isHarmlessExecutor(executor: string): boolean {
  return HARMLESS_EXECUTORS.has(executor);
}

/** Whether the job chooses a path to which this output processor writes. */
export function choosesPath(processor: string, options: Readonly<Record<string, string>>): boolean {
  return FILE_PROCESSORS.has(processor) && effectsOf(processor, options).destination !== undefined;
}
