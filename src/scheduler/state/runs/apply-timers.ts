/** Handles due timers: delayed runs start waiting for a slot, keys are released or give turns, batches and runs expire. */
import { parseWorkflowId, partsOfRun } from '../../../jobs/ids.ts';
import { forbidsOverlap } from '../../../jobs/job.ts';
import { CAUSE } from '../../../jobs/run.ts';
import { type ApplyContext, jobRow, patchRun, patchStatus, runRow, statusRow } from '../core/apply-context.ts';
import { contain, containUnlessSuspended } from '../core/quarantine.ts';
import { isRetentionTimer } from '../core/retention-timer.ts';
import { isTriggerTimer, onTriggerTimer } from '../dependencies/trigger-lists.ts';
import { RESTORED } from '../model/meta-fields.ts';
import { keys } from '../model/row-keys.ts';
import type { JobRow, RunRow } from '../model/rows.ts';
import { isBatch, onBatchTimer } from '../queue/batches.ts';
import { isTurnTimer, joinKey, onTurnTimer } from '../queue/key-turns.ts';
import { isKey, onKeyTimer } from '../queue/run-keys.ts';
import { isJoinTimer, onJoinTimer } from '../workflows/matching.ts';
import { isWorkflowRetentionTimer, onWorkflowRetentionTimer } from '../workflows/workflow-retention.ts';
import { endRun, isForbidden, prepareExclusiveRun, startNextInQueue } from './apply-ends.ts';
import { settleWithPurge } from './apply-queue-purge.ts';
import { startWaiting } from './apply-runs.ts';
import { startFollowUp } from './follow-ups.ts';
import { onRetentionTimer } from './retention.ts';
import { onWorkflowTimer } from './review-workflow.ts';
import { endDelay, holdBehindKey, postponeRun } from './transitions.ts';

/** A blocked run is rechecked after the longer of this and a tenth of its age, since each check costs an entry. */
const RECHECK_MS = 1_000;
const RECHECK_SHARE = 0.1;

export function endDelays(applying: ApplyContext, ids: readonly string[]): void {
  for (const id of ids) {
    if (isBatch(id)) contain(applying, undefined, () => startFollowUp(applying, id) || onBatchTimer(applying, id));
    else if (parseWorkflowId(id) !== undefined) contain(applying, undefined, () => onWorkflowTimer(applying, id));
    else if (isTriggerTimer(id)) onTriggerTimer(applying, id);
    else if (isJoinTimer(id)) contain(applying, undefined, () => onJoinTimer(applying, id));
    else if (isWorkflowRetentionTimer(id)) contain(applying, undefined, () => onWorkflowRetentionTimer(applying, id));
    else if (isRetentionTimer(id))
      containUnlessSuspended(applying, partsOfRun(id)[0], () => onRetentionTimer(applying, id));
    else
      containUnlessSuspended(applying, partsOfRun(id)[0], () =>
        (isKey(id) ? onKeyTimer : isTurnTimer(id) ? startTurns : releaseDelayed)(applying, id),
      );
  }
  applying.events.push({ type: 'delays-ended' });
}

function startTurns(applying: ApplyContext, id: string): void {
  const { state } = applying;
  for (const next of onTurnTimer(applying, id))
    startNextInQueue(applying, jobRow(state, partsOfRun(id)[0]) as JobRow, runRow(state, next));
}

/** Ends a run's delay. Two leaders may both propose this; the first wins. */
function releaseDelayed(applying: ApplyContext, id: string): void {
  const { state, loggedMs, events } = applying;
  const [uid, key] = partsOfRun(id);
  const job = jobRow(state, uid);
  const found = state.get<RunRow>(keys.run(uid, key));
  const atMs = found?.state === 'delayed' && job !== undefined ? (found.beginsMs ?? null) : null;
  if (job === undefined || found === undefined || atMs === null || atMs > loggedMs)
    return void events.push({ type: 'later', id, atMs });
  if (settleWithPurge(applying, found)) return;
  const run = runRow(state, id);
  // The cluster that made the backup may have run it.
  if (atMs <= (state.meta.restored?.untilMs ?? 0)) return endRun(applying, endDelay(applying, run), 'missed', RESTORED);
  const recheckMs = loggedMs + Math.max(RECHECK_MS, Math.floor(RECHECK_SHARE * (loggedMs - run.createdMs)));
  const isGathered = run.cause === CAUSE.event && run.change?.node === undefined;
  // The run keeps gathering events meanwhile.
  if (isGathered && isForbidden(state, job))
    return postponeRun(applying, run, Math.max(loggedMs + (job.job.gatherMs ?? 0), recheckMs));
  // A scheduled run is delayed if its job was edited during the jitter.
  const isScheduled = run.cause === CAUSE.schedule && run.line === undefined;
  if (isScheduled && forbidsOverlap(job.job) && statusRow(state, uid).queued !== null)
    return postponeRun(applying, run, recheckMs);
  // A run that was accepted into a queue waits for its turn there, even if its job has changed to `replace` since.
  const isInQueue = run.line !== undefined;
  const isReplacing = isGathered && !isInQueue && job.job.concurrency === 'replace';
  if ((isScheduled || isReplacing) && prepareExclusiveRun(applying, job)) {
    // Reread the row: cancelling a run may have changed this run's list neighbours.
    endDelay(applying, runRow(state, id));
    patchStatus(state, uid, { queued: key });
    return void patchRun(state, uid, key, { reason: 'overlap' });
  }
  if (joinKey(applying, job, run)) return startWaiting(applying, job, endDelay(applying, run));
  holdBehindKey(applying, patchRun(state, uid, key, { reason: 'overlap', linedUpMs: loggedMs }));
}
