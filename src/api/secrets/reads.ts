/** Reads secrets, still encrypted. */

import { keys } from '../../scheduler/state/model/row-keys.ts';
import type { JobScope } from '../state/job-filters.ts';
import type { StoredState } from '../state/stored-state.ts';

export function secretReads({ reader, records, jobIndex, stored }: StoredState) {
  return {
    list: () => records('secret'),
    /** The names of the jobs that refer to each secret. */
    async users({ fits }: JobScope = {}): Promise<ReadonlyMap<string, readonly string[]>> {
      const users = new Map<string, string[]>();
      for (const job of await jobIndex.entries(await stored())) {
        if (job.secrets === undefined || fits?.(job) === false) continue;
        for (const secret of job.secrets) users.getOrInsert(secret, []).push(job.name);
      }
      return users;
    },
    /** May be slightly stale; for warnings only. */
    has: (name: string) => reader.get(keys.record('secret', name)) !== undefined,
  };
}
