/** Records an ended run in its job's fire history, finished-run lists and status. */
import type { FireReason } from '../../../jobs/fire.ts';
import { partsOfRun } from '../../../jobs/ids.ts';
import { CAUSE } from '../../../jobs/run.ts';
import { type ApplyContext, linkedRun, patchRun, patchStatus, statusRow } from '../core/apply-context.ts';
import { endBackfill } from '../history/backfills.ts';
import { resolveFire } from '../history/fires.ts';
import { statusAfterRun } from '../history/job-status.ts';
import { fireTimeOf } from '../history/triggers.ts';
import { isAtLevel } from '../model/feature-level.ts';
import { keys } from '../model/row-keys.ts';
import type { JobRow, RunRow } from '../model/rows.ts';
import type { StatusRow } from '../model/status-row.ts';
import { trimRuns } from './retention.ts';

type Ended = RunRow & { readonly finishedMs: number; readonly reason: FireReason };

/** Resolves the fire of a run that never started. A started run's fire was resolved by its first attempt. */
export function recordOutcome(applying: ApplyContext, uid: string, run: Ended): void {
  const { state: end, hasStarted, reason } = run;
  const wasCancelledUnstarted =
    !hasStarted && (end === 'cancelled' || (end !== 'missed' && isAtLevel(applying.state, 5)));
  const ledgerMs = fireTimeOf(run);
  if (ledgerMs !== null && end === 'missed')
    resolveFire(applying, uid, ledgerMs, { outcome: 'missed', reason, latenessMs: null });
  if (ledgerMs !== null && wasCancelledUnstarted)
    resolveFire(applying, uid, ledgerMs, { outcome: 'skipped', reason: 'stopped', latenessMs: null });
  if (run.isFilling === true) endBackfill(applying, uid, run);
}

/** Moves the run from the active list to the finished list, and applies retention. */
export function listAsEnded(applying: ApplyContext, job: JobRow, run: Ended): StatusRow {
  const { state } = applying;
  const { finishedMs, state: end } = run;
  const [uid, key] = partsOfRun(run.id);
  const [newer, older] = [linkedRun(state, uid, run.newer), linkedRun(state, uid, run.older)];
  if (newer !== null) patchRun(state, uid, newer, { older });
  if (older !== null) patchRun(state, uid, older, { newer });
  const status = statusRow(state, uid);
  const finishedNext = status.finishedNext + 1;
  state.create(keys.finished(uid, status.finishedNext), { type: 'finished', run: key });
  if (isAtLevel(state, 4)) state.create(keys.ended(finishedMs, run.id), { type: 'ended', state: end });
  return patchStatus(state, uid, {
    openRuns: status.openRuns - 1,
    openHead: status.openHead === key ? older : status.openHead,
    backfills: status.backfills - (run.cause === CAUSE.backfill ? 1 : 0),
    queued: status.queued === key ? null : status.queued,
    ...trimRuns(applying, job, { ...status, finishedNext }),
    ...statusAfterRun(applying, job, status, run),
  });
}
