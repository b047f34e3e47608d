/** Generates a bulk action on runs in any phase, as if they had changed since the scan. */
import { parseRunId } from '../../../src/jobs/ids.ts';
import { RUN_PHASES } from '../../../src/jobs/run.ts';
import { jobNamed, statusRow } from '../../../src/scheduler/state/core/apply-context.ts';
import type { State } from '../../../src/scheduler/state/core/state.ts';
import { type ActOnRuns, BULK_ACTIONS } from '../../../src/scheduler/state/model/bulk-action.ts';
import { COMMAND_ITEMS_MAX } from '../../../src/scheduler/state/model/command.ts';
import { hasFeature } from '../../../src/scheduler/state/model/feature-level.ts';
import type { Intent } from '../../../src/scheduler/state/model/intent.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import { retainedRuns } from '../../../src/scheduler/state/model/run-history.ts';
import { idsIn, partsOfTimer } from '../../../src/scheduler/state/model/run-index.ts';
import { entriesOf } from '../../../src/scheduler/state/model/sorted-index.ts';
import { chance, pick } from '../draw.ts';
import type { JobDrawContext } from './job-draw-types.ts';
import { JOB_NAMES } from './job-draws.ts';

export function drawBulkAction({ random, state, nowMs }: JobDrawContext): { readonly type: 'act-on-runs' } & ActOnRuns {
  const name = pick(random, JOB_NAMES);
  const uid = jobNamed(state, name)?.uid;
  const runs =
    uid === undefined
      ? []
      : [
          [...entriesOf(state, keys.timers(uid))].map((entry) => partsOfTimer(entry)[0]).filter((id) => parseRunId(id)),
          [...idsIn(state, uid, {})].map(({ run }) => run),
          [...retainedRuns(state, uid, statusRow(state, uid))].flatMap(({ run }) => run?.id ?? []),
        ].flatMap((ids) => ids.slice(0, 4).filter(() => chance(random, 0.7)));
  return {
    ...{ type: 'act-on-runs', name, action: pick(random, BULK_ACTIONS), runs, selector: `job=${name}` },
    ...(chance(random, 0.5) && { phases: RUN_PHASES.filter(() => chance(random, 0.7)) }),
    ...(chance(random, 0.3) && { floorMs: nowMs + 50 }),
    ...(runs.length % 2 === 1 && { isAsScheduled: true }),
    ...(runs.length % 3 === 1 && { includesOwed: true }),
  };
}

/** Generates the deletion of every other finished run of a job, except those that a later check needs. */
export function drawDeletion(state: State, name: string, spared: readonly string[] = []): Intent | undefined {
  const uid = jobNamed(state, name)?.uid;
  if (uid === undefined || !hasFeature(state, 'run-deletion')) return undefined;
  const runs = [...retainedRuns(state, uid, statusRow(state, uid))]
    .flatMap(({ run }) => (run === undefined || run.isDeleted || spared.includes(run.id) ? [] : run.id))
    .filter((_, position) => position % 2 === 0);
  return {
    type: 'act-on-runs',
    name,
    action: 'delete',
    runs: runs.slice(0, COMMAND_ITEMS_MAX),
    selector: `job=${name}`,
  };
}
