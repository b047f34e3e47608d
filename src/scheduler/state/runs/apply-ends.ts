/** Ends and cancels runs, then updates what depends on them: schedule history, queued runs, child jobs, retention. */

import { noSuch } from '../../../base/errors.ts';
import type { ExecutionOutcome } from '../../../jobs/execution.ts';
import type { FireReason } from '../../../jobs/fire.ts';
import { parseRunId, partsOfRun } from '../../../jobs/ids.ts';
import { forbidsOverlap, queuesAllRuns } from '../../../jobs/job.ts';
import { RUN_TARGETS_MAX } from '../../../jobs/placement/placement.ts';
import { CAUSE, finalRunState, isFinished, type RunState } from '../../../jobs/run.ts';
import { isRestoring } from '../cluster/restore.ts';
import {
  type Applied,
  type ApplyContext,
  jobRow,
  patchStatus,
  refused,
  runRow,
  statusRow,
} from '../core/apply-context.ts';
import { quarantineOf } from '../core/quarantine.ts';
import type { State } from '../core/state.ts';
import { type Decision, decideTrigger, endBackfill, fireTimeOf, recordTrigger, resolveFire } from '../history/fires.ts';
import { affectsStatus, statusAfterRun } from '../history/job-status.ts';
import { ATTEMPTS_PER_ENTRY_MAX, isLarge, lastOfTarget } from '../history/large-run.ts';
import { releaseUnits } from '../limits/shared-limits.ts';
import type { Command } from '../model/command.ts';
import { RESTORED } from '../model/meta-fields.ts';
import { finishedRun, jobView, runView } from '../model/reader.ts';
import { keys } from '../model/row-keys.ts';
import type { JobRow, RunRow } from '../model/rows.ts';
import type { ParentRunEnd, StatusRow } from '../model/status-row.ts';
import { notifyEnd, notifyMiss } from '../notifications/run-notifications.ts';
import { addDeadlines } from '../notifications/sla-deadlines.ts';
import { countInBatch } from '../queue/batches.ts';
import { canWaitForFreeNodes, SKIPPED_NODES_PENDING } from '../queue/busy-nodes.ts';
import { endWait } from '../queue/job-queue.ts';
import { leaveKey } from '../queue/key-turns.ts';
import { hasBlockingRun, isEventWaiting } from '../queue/long-waits.ts';
import { releaseKey } from '../queue/run-keys.ts';
import { hasDueRunQueued } from '../queue/serial-queues.ts';
import { endStepOfRun } from '../workflows/end-steps.ts';
import type { Lineage } from '../workflows/membership.ts';
import { enterWorkflow, startsWorkflow } from '../workflows/membership.ts';
import { createRun, nextRunOrder, releaseQueued, resumeWait, startWaiting } from './apply-runs.ts';
import { scheduleRemoval, spendJob } from './ephemeral-jobs.ts';
import { retainRun } from './retention.ts';
import { endDelay, markEnded, postponeRun } from './transitions.ts';

/** Maximum runs that `concurrency: replace` cancels per entry. The new run waits for any others to end. */
const REPLACED_MAX = 100;
const COUNTED_ELSEWHERE: ReadonlySet<ExecutionOutcome | 'left-out'> = new Set(['succeeded', 'cancelled', 'left-out']);

/** Records that one target (one node's share of the run) has made its final attempt. The last target ends the run. */
export function settleTarget(
  applying: ApplyContext,
  before: RunRow,
  outcome: ExecutionOutcome | 'left-out',
  last: RunRow['judgedBy'],
): void {
  const hasFailed = !COUNTED_ELSEWHERE.has(outcome);
  const run = {
    ...before,
    openTargets: before.openTargets - 1,
    succeeded: before.succeeded + (outcome === 'succeeded' ? 1 : 0),
    cancelled: before.cancelled + (outcome === 'cancelled' ? 1 : 0),
    failed: before.failed + (hasFailed ? 1 : 0),
    ...(hasFailed && last !== undefined && before.targets > 1 ? { judgedBy: last } : {}),
  };
  if (run.openTargets > 0) applying.state.put(keys.run(...partsOfRun(run.id)), run);
  else if (!run.hasStarted && run.succeeded === 0 && run.cancelled === 0)
    endRun(applying, run, 'missed', outcome === 'refused' ? 'window-passed' : 'no-target');
  else endRun(applying, run, finalRunState(run), '');
}

export function endRun(applying: ApplyContext, before: RunRow, end: RunState, reason: FireReason): void {
  const { state, events } = applying;
  const { id } = before;
  const [uid] = partsOfRun(id);
  const run = markEnded(applying, withWorkflow(applying, before), end, reason) as Ended;
  releaseUnits(state, run.holds);
  releaseKey(applying, run);
  countInBatch(applying, run);
  recordOutcome(applying, uid, run);
  const job = jobRow(state, uid) as JobRow;
  retainRun(applying, job, run);
  const status = patchStatus(state, uid, statusAfterRun(applying, job, statusRow(state, uid), run));
  if (status.queued !== null && mayStartQueued(applying, job, status)) releaseQueued(applying, job, status.queued);
  for (const next of leaveKey(applying, job, run)) startNextInQueue(applying, job, runRow(state, next));
  notifyEnd(applying, job, run);
  // Keep the entry cheap: a large run is left out of the event, and waiting clients read its rows instead.
  const isKept = !job.job.ephemeral && (isLarge(run) || status.children.length > ATTEMPTS_PER_ENTRY_MAX);
  const finished = isKept ? null : finishedRun(state, uid, run);
  events.push({ type: 'run-ended', run: id, job: job.job.name, state: end, reason, finished });
  scheduleRemoval(state, job);
  endStepOfRun(applying, run);
  if (end === 'succeeded' && job.job.ephemeral && affectsStatus(run)) spendJob(applying, job);
}

/** A run that was created before an upgrade, or before its job had children, becomes a root when it ends. */
function withWorkflow(applying: ApplyContext, run: RunRow): RunRow {
  const { state } = applying;
  const [uid] = partsOfRun(run.id);
  if (run.workflow !== undefined || !startsWorkflow(state, uid, run)) return run;
  const backfill = isBackfill(run) ? { isBackfill: true as const } : {};
  const lineage = { type: 'root', logicalMs: run.scheduledAtMs ?? run.createdMs, ...backfill } as const;
  const order = nextRunOrder(applying, uid);
  const workflow = enterWorkflow(applying, jobRow(state, uid) as JobRow, run, { lineage, order });
  return workflow === undefined ? run : { ...run, workflow };
}

/** Starts a serial queue's next run. One queued before a restore may have run already, so it counts as overdue. */
export function startNextInQueue(applying: ApplyContext, job: JobRow, next: RunRow): void {
  const { state, loggedMs } = applying;
  const { restored } = state.meta;
  const { linedUpMs = next.createdMs } = next;
  // Expire the wait immediately, so that the runs behind it proceed if its nodes are still down.
  if (next.state === 'pending') resumeWait(applying, next.id, loggedMs);
  else if (isRestoring(state)) postponeRun(applying, next, loggedMs);
  else if (restored !== undefined && linedUpMs <= restored.untilMs) postponeRun(applying, next, restored.untilMs);
  else startWaiting(applying, job, endDelay(applying, next));
}

/** Releases the queued run if all other runs of its job are in a long wait, since they may not end soon. */
export function overtakeLongWaits(applying: ApplyContext, row: JobRow): void {
  const { state } = applying;
  const { queued } = statusRow(state, row.uid);
  const isQueued = ({ id }: RunRow) => id === `${row.uid}-${queued}`;
  if (queued !== null && !hasBlockingRun(state, row.uid, isQueued)) releaseQueued(applying, row, queued);
}

/** Whether the queued run may start: no other run is active, only backfills are, or the job now allows overlap. */
function mayStartQueued(
  { state }: ApplyContext,
  { uid, job }: JobRow,
  { openRuns, backfills, queued }: StatusRow,
): boolean {
  const others = openRuns - 1;
  if (others === 0 || others === backfills || !forbidsOverlap(job)) return true;
  return !hasBlockingRun(state, uid, (run) => isBackfill(run) || run.id === `${uid}-${queued}`);
}

function isBackfill({ cause }: RunRow): boolean {
  return cause === CAUSE.backfill;
}

export interface Trigger {
  /** The last one has completed the join. */
  readonly parents: readonly ParentRunEnd[];
  /** The parents ended before a restore, so the job may have run already. */
  readonly isRestored: boolean;
  readonly lineage?: Lineage;
}

interface NotRun {
  readonly outcome: 'skipped' | 'missed';
  readonly reason: FireReason;
}

const MISSED_BY_RESTORE = { outcome: 'missed', reason: RESTORED } as const;

/** Returns the id of the new run, or why there is none. */
export function triggerChild(applying: ApplyContext, child: JobRow, trigger: Trigger): string | NotRun {
  const { state } = applying;
  const { uid } = child;
  const { parents, isRestored, lineage } = trigger;
  const isQuarantined = quarantineOf(state, uid) !== null;
  if (!isQuarantined) overtakeLongWaits(applying, child);
  const overlaps = !isQuarantined && isBlockedByOverlap(state, child, statusRow(state, uid));
  const skipsBusyNodes = overlaps && canWaitForFreeNodes(state, child);
  // A disabled job has missed nothing.
  const isMissed = isRestored && !child.job.disabled;
  const decision = isMissed ? MISSED_BY_RESTORE : decideTrigger(applying, child, overlaps && !skipsBusyNodes);
  const origin = { cause: CAUSE.parent, scheduledAtMs: null } as const;
  const triggeredMs = recordOutcomeOfTrigger(applying, child, decision);
  if (decision.outcome !== 'open') return decision as NotRun;
  const fields = {
    parents,
    ...(skipsBusyNodes ? { leftOut: SKIPPED_NODES_PENDING } : {}),
  };
  const isQueued = !skipsBusyNodes && prepareExclusiveRun(applying, child);
  const own = { ...origin, triggeredMs, fields, ...(lineage === undefined ? {} : { lineage }) };
  return createRun(applying, child, own, [], isQueued);
}

/** Adds a trigger to the job's history, with its deadlines and notifications. Returns its time there. */
export function recordOutcomeOfTrigger(applying: ApplyContext, child: JobRow, decision: Decision): number {
  const triggeredMs = recordTrigger(applying, child, decision);
  const fire = { ...decision, lastMs: triggeredMs, count: 1 };
  addDeadlines(applying, child, fire);
  if (decision.outcome === 'missed') notifyMiss(applying, child, fire);
  return triggeredMs;
}

/** Whether a due run is skipped because of active runs. Backfills cause no skip: the due run waits for them. */
export function isBlockedByOverlap(
  state: State,
  { uid, job }: JobRow,
  { openRuns, backfills, queued }: StatusRow,
): boolean {
  if (queuesAllRuns(job)) return hasDueRunQueued(state, uid);
  if (job.concurrency === 'queue') return queued !== null;
  if (job.concurrency !== 'forbid' || openRuns === backfills) return false;
  return hasBlockingRun(state, uid, isBackfill);
}

/** Whether `concurrency: forbid` rejects an event that arrives now. */
export function isForbidden(state: State, row: JobRow): boolean {
  if (row.job.concurrency !== 'forbid') return false;
  return isBlockedByOverlap(state, row, statusRow(state, row.uid)) || isEventWaiting(state, row.uid);
}

/** Cancels active runs under `concurrency: replace`. Returns true if the new run must wait for runs to end. */
export function prepareExclusiveRun(applying: ApplyContext, { uid, job }: JobRow): boolean {
  const { state } = applying;
  if (job.concurrency === 'replace') {
    const { queued, openHead } = statusRow(state, uid);
    if (queued !== null) cancelActiveRun(applying, state.get<RunRow>(keys.run(uid, queued)) as RunRow);
    let key = openHead;
    let targets = 0;
    for (let stopped = 0; key !== null && stopped < REPLACED_MAX && targets < RUN_TARGETS_MAX; stopped += 1) {
      const run: RunRow | undefined = state.get<RunRow>(keys.run(uid, key));
      if (run === undefined) break;
      targets += run.targets;
      key = run.older;
      if (run.cause !== CAUSE.backfill) cancelActiveRun(applying, run);
    }
  }
  if (!forbidsOverlap(job) || statusRow(state, uid).openRuns === 0) return false;
  return hasBlockingRun(state, uid, () => false);
}

/** Cancels a run: waits end now, running attempts are signalled, and no retries or children follow. Idempotent. */
export function cancelActiveRun(applying: ApplyContext, before: RunRow): void {
  if (isFinished(before.state) || before.isStopped === true) return;
  const { state, events } = applying;
  const isDelayed = before.state === 'delayed';
  const run: RunRow = { ...(isDelayed ? endDelay(applying, before) : before), isStopped: true };
  const { id, targets } = run;
  const [uid, key] = partsOfRun(id);
  state.put(keys.run(uid, key), run);
  if (run.state === 'pending') {
    if (!isDelayed && statusRow(state, uid).queued !== key) endWait(applying, id, null);
    return endRun(applying, run, 'cancelled', 'stopped');
  }
  for (let ordinal = 0; ordinal < targets; ordinal += 1) {
    const row = lastOfTarget(state, run, ordinal);
    if (row?.state === 'assigned') {
      events.push({ type: 'stopped', execution: row.id, node: row.node });
    } else if (state.has(keys.wait(id, ordinal))) {
      endWait(applying, id, ordinal);
      settleTarget(applying, runRow(state, id), 'cancelled', undefined);
    }
  }
}

export function stopRun(applying: ApplyContext, { run: id }: Extract<Command, { type: 'stop-run' }>): Applied {
  const { state } = applying;
  const uid = parseRunId(id)?.uid;
  const job = uid === undefined ? undefined : jobRow(state, uid);
  const run = job && state.get<RunRow>(keys.run(...partsOfRun(id)));
  if (job === undefined || run === undefined) return refused('not-found', noSuch('run', id));
  const { by } = applying.signature;
  cancelActiveRun(applying, by === undefined ? run : { ...run, stoppedBy: by });
  return {
    result: { type: 'run', job: jobView(state, job), run: runView(runRow(state, id)) },
    answer: { type: 'run', run: id },
  };
}

type Ended = RunRow & { readonly finishedMs: number; readonly reason: FireReason };

/** Resolves the fire of a run that never started. A started run's fire was resolved by its first attempt. */
function recordOutcome(applying: ApplyContext, uid: string, run: Ended): void {
  const { state: end, hasStarted, reason } = run;
  const wasCancelledUnstarted = !hasStarted && end !== 'missed';
  const fireMs = fireTimeOf(run);
  if (fireMs !== null && end === 'missed')
    resolveFire(applying, uid, fireMs, { outcome: 'missed', reason, latenessMs: null });
  if (fireMs !== null && wasCancelledUnstarted)
    resolveFire(applying, uid, fireMs, { outcome: 'skipped', reason: 'stopped', latenessMs: null });
  if (run.isFilling === true) endBackfill(applying, uid, run);
}
