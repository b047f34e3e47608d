/** Creates runs, and assigns them to nodes or makes them wait for a slot. `apply-ends.ts` ends them. */

import { attemptIdOf, orderedRunIdOf, runIdOf } from '../../../jobs/ids.ts';
import { CAUSE, type Cause, isRequestedCause } from '../../../jobs/run.ts';
import { isRetriedWhenLost } from '../../../jobs/runs/retry.ts';
import { withRunOptions } from '../../../jobs/runs/run-options.ts';
import { type ApplyContext, groupOf, nextRunOrder, statusRow } from '../core/apply-context.ts';
import { storeAttempt } from '../core/run-store.ts';
import type { Mutable } from '../core/state.ts';
import { markBehindKey, markDelayed, markQueued, markRunning } from '../core/transitions.ts';
import { parentRunsSince } from '../dependencies/parent-runs.ts';
import { holdPayload } from '../events/stored-payloads.ts';
import { tallyStart } from '../history/activity.ts';
import { attemptsOfTarget, workingTimeOf } from '../history/large-run.ts';
import { acquireUnits, chargeRateLimits } from '../limits/shared-limits.ts';
import type { AssignItem } from '../model/command.ts';
import { hasFeature } from '../model/feature-level.ts';
import { type AttemptRow, type JobRow, NEVER_MS, type NodeRow } from '../model/rows.ts';
import { expiryOf } from '../model/run-expiry.ts';
import { attemptOf } from '../model/run-lookup.ts';
import { isFannedOut, ONE_TARGET, type Run, type RunNotes, type RunRequest, type RunRow } from '../model/run-row.ts';
import { unitNotes, unitOfJoin } from '../model/unit-index.ts';
import { notifyStart } from '../notifications/run-notifications.ts';
import { blockerOf, needsUnits } from '../queue/blocker.ts';
import { confirmTargets, placeAfterWait } from '../queue/busy-nodes.ts';
import { endTargetWait, findWait, startWaiting } from '../queue/job-queue.ts';
import { chargeKeyRate, reviewKey, revokeTurns, takeTurn } from '../queue/key-turns.ts';
import { queueKeyOfJob } from '../queue/serial-queues.ts';
import { withStartDeadline } from '../queue/start-deadlines.ts';
import { enterWorkflow, type Lineage } from '../workflows/membership.ts';
import { type Admission, isDeferred } from './admission.ts';
import { expireIfStale } from './apply-ends.ts';
import { abandonWait } from './apply-expiries.ts';

/** Returns what the request for any new run starts with. */
export function requestOf({ loggedMs, signature }: ApplyContext, { job }: JobRow, cause: Cause): RunRequest {
  return {
    cause,
    createdMs: loggedMs,
    scheduledAtMs: null,
    ...queueKeyOfJob(job),
    ...(isRequestedCause(cause) ? signature : {}),
  };
}

/** Creates an admitted run. By default it is the root of a workflow run for the current time, if its job has children. */
export function createRun(
  applying: ApplyContext,
  row: JobRow,
  request: RunRequest & RunNotes,
  admission: Admission,
  lineage: Lineage = { type: 'root', logicalMs: applying.loggedMs },
): RunRow {
  const { uid, job } = row;
  const { cause, scheduledAtMs } = request;
  const status = statusRow(applying.state, uid);
  const order = nextRunOrder(applying, uid, status);
  // A scheduled time fires once, so it identifies its run. No other id depends on text that a caller supplies.
  const id =
    cause === CAUSE.schedule ? runIdOf(uid, cause, scheduledAtMs as number) : orderedRunIdOf(uid, cause, order);
  const run: Run = { type: 'run', id, job: job.name, group: groupOf(order), targets: 0, attempts: 0, ...request };
  const mayBeStep = lineage.type !== 'root' || status.children.length > 0;
  const workflow = mayBeStep ? enterWorkflow(applying, row, run, { lineage, order }) : undefined;
  holdPayload(applying.state, run);
  const step = workflow === undefined ? run : { ...run, workflow };
  const isBackfill = cause === CAUSE.backfill || workflow?.isBackfill === true;
  const isListed = isBackfill || (workflow !== undefined && unitOfJoin(applying.state, step) !== undefined);
  const notes = isListed ? unitNotes(applying.state, step) : undefined;
  return followAdmission(applying, row, notes === undefined ? step : { ...step, ...notes }, admission);
}

/** Gives a new or delayed run the phase that `admit` has decided. */
export function followAdmission(applying: ApplyContext, row: JobRow, admitted: Run, admission: Admission): RunRow {
  if (admission.type === 'delay') return markDelayed(applying, admitted, admission.untilMs);
  const run = admission.leftOut === undefined ? admitted : { ...admitted, leftOut: admission.leftOut };
  if (isDeferred(admission)) {
    const behind = markBehindKey(applying, run);
    reviewKey(applying, row, behind);
    return behind;
  }
  takeTurn(applying, row, run);
  if (admission.type === 'start')
    return startRun(applying, row, withStartDeadline(applying, row, run), admission.nodes);
  return admission.on === 'overlap' ? markQueued(applying, run) : startWaiting(applying, row, run);
}

/** Applies one `assign` item: a whole waiting run, or the retry of one target. */
export function assignWaiting(applying: ApplyContext, item: AssignItem): void {
  const { state, events, loggedMs } = applying;
  const found = findWait(applying, item);
  if (found === undefined) return;
  const { row, run, wait } = found;
  if (expireIfStale(applying, run)) return;
  // A run on several nodes stays in the phase `running`, so only this target ends.
  if ((expiryOf(run, loggedMs) ?? NEVER_MS) <= loggedMs) return abandonWait(applying, found);
  const { ordinal, tries, untilMs, endMs = 0 } = wait;
  const { targets, leftOut }: ReturnType<typeof placeAfterWait> =
    ordinal === null ? placeAfterWait(state, run, item.targets) : { targets: item.targets.slice(0, 1) };
  const nodes = confirmTargets(state, row.job.name, run, targets);
  if (!nodes || blockerOf(state, run, wait, { nowMs: loggedMs, attempts: nodes.length }, row) !== null)
    return void events.push({ type: 'waiting', wait });
  if (ordinal === null) {
    const parents = run.needsSinceMs === undefined ? null : parentRunsSince(state, row, run.needsSinceMs);
    if (!revokeTurns(applying, row, run))
      startRun(applying, row, run, nodes, { ...(leftOut && { leftOut }), ...(parents && { parents }) });
    return;
  }
  endTargetWait(applying, run, ordinal);
  if (!needsUnits(wait)) chargeRateLimits(applying, row.job);
  const units = needsUnits(wait) ? acquireUnits(applying, row.job, 1) : {};
  const startByMs = Math.max(untilMs, endMs);
  const assigned = assignTarget(applying, row, run, nodes[0] as NodeRow, { ordinal, tries, startByMs });
  markRunning(applying, { ...run, ...units, ...assigned }, isFannedOut(run) ? run.tally : undefined);
  if (run.targets === 1) chargeKeyRate(applying, row, run);
}

/** A run that was queued again keeps its earlier targets, so that no attempt's ID is used twice. */
function startRun(
  applying: ApplyContext,
  row: JobRow,
  before: Run,
  nodes: readonly NodeRow[],
  found: Pick<Run, 'leftOut' | 'parents'> = {},
): RunRow {
  const { startByMs = NEVER_MS } = before;
  const started = { ...before, ...found, ...acquireUnits(applying, row.job, nodes.length) };
  for (const [ordinal, node] of nodes.entries())
    Object.assign(started, assignTarget(applying, row, started, node, { ordinal, tries: 0, startByMs }));
  started.targets = Math.max(before.targets, nodes.length);
  const run = markRunning(applying, started, { ...ONE_TARGET, open: nodes.length });
  chargeKeyRate(applying, row, run);
  if (before.attempts > 0) return run;
  tallyStart(applying, row.uid, before);
  notifyStart(applying, row, run);
  return run;
}

function assignTarget(
  { state, index, loggedMs, events }: ApplyContext,
  { job }: JobRow,
  run: Run,
  { node, name, session }: NodeRow,
  { ordinal, tries, startByMs }: Record<'ordinal' | 'tries' | 'startByMs', number>,
): ReturnType<typeof storeAttempt> {
  const attempt = attemptsOfTarget(state, run, ordinal) + 1;
  const id = attemptIdOf(run.id, ordinal, attempt);
  events.push({ type: 'assigned', execution: id, node, session, term: state.meta.appliedTerm });
  const row: Mutable<AttemptRow> = {
    type: 'execution',
    id,
    node,
    nodeName: name,
    session,
    fence: index,
    tries,
    startByMs,
    assignedMs: loggedMs,
    state: 'assigned',
    reason: '',
    startedMs: null,
    finishedMs: null,
    exitCode: null,
    signal: null,
    result: null,
    outputTail: '',
    outputBytes: 0,
    storedBytes: 0,
  };
  if (attempt > 1 && hasFeature(state, 'attempt-details')) {
    const earlierMs = workingTimeOf(attemptOf(state, run, ordinal, attempt - 1));
    if (earlierMs) row.earlierMs = earlierMs;
  }
  if (isRetriedWhenLost(withRunOptions(job, run.options), tries + 1)) row.isTriedAgain = true;
  if (job.executor === 'worker' && job.leaseMs !== null) row.leaseMs = job.leaseMs;
  return storeAttempt(state, run, row, { ordinal, attempt });
}
