/** Generates a "run now" request for delayed or retrying runs, which selects them by ID or by a filter. */
import { parseRunId } from '../../../src/jobs/ids.ts';
import { jobNamed } from '../../../src/scheduler/state/core/apply-context.ts';
import { recordedGroupOf } from '../../../src/scheduler/state/failures/error-groups.ts';
import { PROMOTED_KINDS, type PromoteRuns } from '../../../src/scheduler/state/model/promotion.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import { parseWaitId, partsOfTimer } from '../../../src/scheduler/state/model/run-index.ts';
import { findRun } from '../../../src/scheduler/state/model/run-lookup.ts';
import { entriesOf } from '../../../src/scheduler/state/model/sorted-index.ts';
import { pick } from '../draw.ts';
import type { JobDrawContext } from './job-draw-types.ts';
import { JOB_NAMES } from './job-draws.ts';

export function drawPromotion({
  random,
  state,
  nowMs,
}: JobDrawContext): { readonly type: 'promote-runs' } & PromoteRuns {
  const timers = JOB_NAMES.flatMap((name) => jobNamed(state, name)?.uid ?? []).flatMap((uid) => [
    ...entriesOf(state, keys.timers(uid)),
  ]);
  const candidates = timers.flatMap((after) => {
    const id = parseWaitId(partsOfTimer(after)[0]).run;
    const run = parseRunId(id) && findRun(state, id);
    return run === undefined ? [] : [{ run, after }];
  });
  if (candidates.length === 0) return { type: 'promote-runs', name: pick(random, JOB_NAMES) };
  const { run, after } = pick(random, candidates);
  const selection = pick<Omit<PromoteRuns, 'name'>>(random, [
    {},
    { run: run.id },
    { only: pick(random, PROMOTED_KINDS) },
    { key: run.line ?? run.key ?? 'none' },
    { group: recordedGroupOf(state, run).group },
    { cursor: { sinceMs: nowMs - 1_000, floorMs: nowMs + 50, after } },
  ]);
  return { type: 'promote-runs', name: run.job, ...selection };
}
