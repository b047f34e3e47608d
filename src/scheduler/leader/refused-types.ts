/** Stops a producer that puts an ID into its runs' types, before their lanes burden the leader and other queues. */

import type { WithOptions } from '../../jobs/runs/stored-names.ts';
import type { JobRow } from '../state/model/rows.ts';
import { WAITING_TYPES_MAX } from '../state/queue/lanes.ts';
import type { CompletionContext } from './completion-context.ts';

/** Returns the command field that lists the types to refuse. A type that a worker takes is always accepted. */
export function refusedTypes(
  { roster, waiting }: CompletionContext,
  { uid, job }: JobRow,
  runs: readonly WithOptions[],
): { readonly refusedTypes: readonly string[] } | undefined {
  if (job.executor !== 'worker' || waiting.countTypesOfJob(uid) < WAITING_TYPES_MAX) return undefined;
  const taken = roster.typesOfWorkers(job, 'connected');
  const types = new Set(runs.flatMap(({ terms: options }) => options?.type ?? []));
  const refused = [...types].filter((type) => taken?.some((set) => set.has(type)) === false);
  return refused.length === 0 ? undefined : { refusedTypes: refused };
}
