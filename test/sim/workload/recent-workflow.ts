import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import { historyEntry } from '../../../src/scheduler/state/model/run-history.ts';
import { findRun } from '../../../src/scheduler/state/model/run-lookup.ts';
import { openRunsOf } from '../checks/active-runs.ts';
import { pick } from '../draw.ts';
import type { JobDrawContext } from './job-draw-types.ts';
import { JOB_NAMES } from './job-draws.ts';

/** Picks the workflow run of a random job's newest active or finished run. */
export function drawWorkflow({ random, state }: JobDrawContext): string | undefined {
  const ids = JOB_NAMES.flatMap((name) => {
    const uid = state.get(keys.name(name))?.uid;
    const status = uid === undefined ? undefined : state.get(keys.status(uid));
    if (uid === undefined || status === undefined) return [];
    const finished = historyEntry(state, uid, Math.max(0, status.finishedNext - 1));
    const runs = [openRunsOf(state, uid)[0], finished && findRun(state, `${uid}-${finished.run}`)];
    return runs.flatMap((run) => run?.workflow?.id ?? []);
  });
  return ids.length === 0 ? undefined : pick(random, ids);
}
