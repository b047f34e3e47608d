/**
 * Reads what a save depends on: the existing job and the cluster's settings, including changes that another server has
 * just acknowledged. Without a leader it reads the local state, so that the save itself waits for the failover.
 */
import { type Clock, withinTime } from '../../base/clock.ts';
import { fullJob, type Job } from '../../jobs/job.ts';
import { type FormedCluster, formedCluster } from '../../scheduler/state/model/settings.ts';
import type { JobAnswer } from '../../scheduler/storage/flusher.ts';
import type { ReadableState } from '../state/readable-state.ts';
import { jobNamed, type StoredState } from '../state/stored-state.ts';

export type JobLookup = (name: string) => Promise<{ readonly job: Job | null; readonly cluster: FormedCluster | null }>;

export interface LookupOptions {
  readonly clock: Clock;
  readonly isLeading: () => boolean;
}

/** With the 4.5 s that a write waits for a leader, this stays below the 5 s after which many clients give up. */
const WAIT_MS = 300;

/** Returns a lookup for one request: only its first call asks the leader. */
export function jobLookup(
  { reader, meta }: Pick<StoredState, 'reader' | 'meta'>,
  readable: ReadableState,
  { clock, isLeading }: LookupOptions,
): JobLookup {
  let source: 'leader' | 'memory' | 'disk' = isLeading() ? 'memory' : 'leader';
  const ask = (name: string): Promise<JobAnswer | undefined> =>
    withinTime(clock, WAIT_MS, readable.job(name, source === 'leader')).catch(() => undefined);
  return async (name) => {
    let answer: JobAnswer | undefined;
    while (answer === undefined && source !== 'disk') {
      answer = await ask(name);
      source = answer !== undefined || source === 'leader' ? 'memory' : 'disk';
    }
    const { job: row, cluster } = answer ?? { job: jobNamed(reader, name), cluster: formedCluster(meta()) };
    return { job: row ? fullJob(row.job) : null, cluster };
  };
}
