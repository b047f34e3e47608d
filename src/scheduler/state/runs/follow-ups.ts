/**
 * Starts the job that a batch names in `then`. The batch's timer does this in an entry of its own, so that whatever
 * ended the last run (a result, a purge, the deletion of its job) need not create one.
 *
 *   last run ends ──► a timer, due at once ──► follow-up run, or a refusal in the batch's row
 */
import { type ApplyContext, jobRow } from '../core/apply-context.ts';
import { contain, failedRequest } from '../core/quarantine.ts';
import type { Refusal, RunOutcome } from '../model/intent.ts';
import type { BatchPartRow, BatchRow, FollowUp } from '../model/queue-rows.ts';
import { keys } from '../model/row-keys.ts';
import { isFollowUpDue, recordFollowUp, unmetCondition } from '../queue/batches.ts';
import { followUpRefusal } from '../queue/follow-up-refusal.ts';
import { submitRun } from './apply-enqueue.ts';

/** Returns false if the timer `id` is not that of a batch whose follow-up is due. */
export function startFollowUp(applying: ApplyContext, id: string): boolean {
  const row = applying.state.get(keys.batch(id));
  if (row === undefined || !isFollowUpDue(row)) return false;
  const followUp = row.followUp as FollowUp;
  let outcome: RunOutcome = failedRequest(followUp.job);
  contain(applying, followUp.uid, () => {
    outcome = submitFollowUp(applying, id, row, followUp);
  });
  recordFollowUp(applying, id, outcome);
  return true;
}

function submitFollowUp(applying: ApplyContext, id: string, row: BatchRow, followUp: FollowUp): RunOutcome {
  const { state } = applying;
  const { job, runs, succeeded, failed, cancelled, missed, endedMs } = row;
  if (followUp.isIncomplete === true) return conflict('only a part of the request with the runs was received');
  if (followUp.isRestored === true || (endedMs ?? 0) <= (state.meta.restored?.untilMs ?? 0))
    return conflict('the batch was restored from a backup, and the job may have run in the earlier cluster');
  const unmet = unmetCondition(row);
  if (unmet !== undefined) return conflict(unmet);
  const target = jobRow(state, followUp.uid);
  if (target === undefined) return { type: 'refused', code: 'not-found', message: `job '${followUp.job}' was deleted` };
  const { change: overrides, terms: options, by } = state.get(keys.batchPart(id, 0)) as BatchPartRow;
  const afterBatch = { id, job, runs, succeeded, failed, cancelled, missed, refused: followUp.refusedRuns };
  return (
    followUpRefusal(state, target) ??
    submitRun(
      { ...applying, signature: by === undefined ? {} : { by } },
      // The job's default key would merge the follow-ups of different batches.
      { ...target, job: { ...target.job, key: '' } },
      {
        targets: [],
        afterBatch,
        ...(options === undefined ? {} : { terms: options }),
        ...(overrides === undefined ? {} : { change: overrides }),
        ...(followUp.offsetMs === 0 ? {} : { offsetMs: followUp.offsetMs }),
      },
    )
  );
}

function conflict(message: string): Refusal {
  return { type: 'refused', code: 'conflict', message };
}
