/** Counts the active runs that the run list omits by default, from the counters of their jobs. */

import { pause } from '../../base/system-clock.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import { jobNamed, type StoredState } from '../state/stored-state.ts';
import { BROAD_FIELDS, isListedJob, jobFilterOf, type RunFilter } from './list-runs.ts';
import type { OmittedRuns } from './schemas.ts';
import { selectsBeyond } from './selector.ts';

const JOBS_PER_TURN = 200;

/** Undefined if there are none, or if the filter would not select them anyway. */
export async function countOmitted(
  { reader, jobIndex }: StoredState,
  filter: RunFilter,
  index: number,
): Promise<OmittedRuns | undefined> {
  const { selector, isActivity, cursor } = filter;
  const { job, states } = selector;
  if (cursor !== null || isActivity || selectsBeyond(selector, ...BROAD_FIELDS)) return undefined;
  if (states !== undefined && (states.includes('delayed') || !states.includes('pending'))) return undefined;
  const jobs = jobFilterOf(filter);
  const uids: string[] = [];
  const row = job === undefined ? undefined : jobNamed(reader, job);
  if (row !== undefined && isListedJob(row.job, jobs)) uids.push(row.uid);
  for (const entry of job === undefined ? await jobIndex.entries(index) : [])
    if ((entry.queue?.delayed || entry.queue?.hasRunsOutsideLanes) && isListedJob(entry, jobs)) uids.push(entry.uid);
  const omitted = { count: 0, behind_key: 0, include: 'state=delayed' };
  for (const [at, uid] of uids.entries()) {
    if (at % JOBS_PER_TURN === JOBS_PER_TURN - 1) await pause();
    const { delayedRuns = 0, behindRuns = 0 } = reader.get(keys.status(uid)) ?? {};
    omitted.count += delayedRuns;
    omitted.behind_key += behindRuns;
  }
  return omitted.count === 0 ? undefined : omitted;
}
