/** Serialises backfills and their times. */
import { definedFields } from '../../base/defined-fields.ts';
import { formatCaller } from '../../jobs/caller.ts';
import type { BackfillState } from '../../jobs/runs/backfill.ts';
import { writeInstant } from '../../jobs/schedule/time/instant.ts';
import type { BackfillRow, BackfillTime } from '../../scheduler/state/model/backfill-rows.ts';
import { writeInstantOrNull } from '../view-json.ts';
import type { FoundBackfill } from './reads.ts';
import type { Backfill, BackfillTimeJson } from './schemas.ts';

export function writeBackfill({ row, zone }: FoundBackfill): Backfill {
  const { id, job, total, parallel, by, cancelled } = row;
  return {
    id,
    job,
    zone,
    state: stateOfBackfill(row),
    first: writeInstant(row.firstMs),
    last: writeInstant(row.lastMs),
    total: total - (row.skipped ?? 0),
    counts: { ...row.counts, active: row.active.length, left: total - row.started },
    parallel,
    wait_workflow: row.waitsForWorkflows,
    created_at: writeInstant(row.createdMs),
    finished_at: writeInstantOrNull(row.endedMs),
    ...definedFields({
      problem: problemOf(row),
      skipped: row.skipped,
      incomplete: row.incomplete || undefined,
      by: by && formatCaller(by),
      cancelled_by: cancelled?.by && formatCaller(cancelled.by),
    }),
  };
}

export function writeBackfillTime({
  atMs,
  run,
  state,
  workflow,
  workflowState,
  skippedSteps,
}: BackfillTime): BackfillTimeJson {
  return {
    scheduled_at: writeInstant(atMs),
    run,
    state: state ?? 'active',
    ...definedFields({ workflow, workflow_state: workflowState, skipped_steps: skippedSteps }),
  };
}

export function stateOfBackfill({ cancelled, endedMs, counts, blocker }: BackfillRow): BackfillState {
  if (cancelled !== undefined) return 'cancelled';
  if (endedMs !== null) return counts.failed > 0 ? 'failed' : 'succeeded';
  if (blocker === null) return 'running';
  return blocker === 'paused' ? blocker : 'blocked';
}

function problemOf({ blocker, cancelled }: BackfillRow): Backfill['problem'] {
  if (cancelled?.isRestored === true)
    return { code: 'conflict', detail: 'it was restored from a backup, and its remaining times may have run since' };
  return blocker === null || blocker === 'paused' ? undefined : { code: blocker.code, detail: blocker.message };
}
