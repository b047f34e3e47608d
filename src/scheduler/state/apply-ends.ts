/** How runs end, and what follows: the outcome of their nominal time, their children, and what is no longer kept. */
import { noSuch } from '../../base/errors.ts';
import type { ExecutionOutcome } from '../../jobs/execution.ts';
import type { FireReason } from '../../jobs/fire.ts';
import { parseRunId, partsOfRun } from '../../jobs/ids.ts';
import { isOneAtATime, standsInLine } from '../../jobs/job.ts';
import { RUN_TARGETS_MAX } from '../../jobs/placement.ts';
import { CAUSE, isFinished, judgeRun, type RunState } from '../../jobs/run.ts';
import { fits } from '../../jobs/starts-by.ts';
import { giveBack } from './apply-limits.ts';
import { createRun, endWait, lookForPlace, releaseQueued, waitAgain } from './apply-runs.ts';
import { type Applied, type Applying, jobRow, patchRun, refused, runRow, statusRow } from './applying.ts';
import { type Arrival, arrive } from './arrivals.ts';
import { countInBatch } from './batches.ts';
import { startedBy } from './children.ts';
import { countChild, leaveTrigger, mayStartChild, workOffTriggers } from './children-left.ts';
import type { Command } from './command.ts';
import { endDelay, putOff } from './delayed-runs.ts';
import { listAsEnded, recordOutcome } from './ended-run.ts';
import { isAtLevel } from './feature-level.ts';
import { saysStatus } from './job-status.ts';
import { isLarge, LOOKED_AT_MAX, lastOfTarget } from './large-run.ts';
import { canWaitBeside, LEFT_OUT_LATER } from './left-out.ts';
import { isAnyInTheWay } from './long-waits.ts';
import { isEventWaiting } from './overlaps.ts';
import { addPromises } from './promises.ts';
import { contain, quarantineOf } from './quarantine.ts';
import { finishedRun, jobView, runView } from './reader.ts';
import { removeJob } from './remove-job.ts';
import { isHeld } from './restore-rows.ts';
import { RESTORED } from './restored.ts';
import { keys } from './row-keys.ts';
import type { JobRow, RunRow } from './rows.ts';
import { freeKey } from './run-keys.ts';
import { isAnyDueInLine, leaveLine } from './run-lines.ts';
import type { State } from './state.ts';
import type { StatusRow } from './status-row.ts';
import { tellEnd, tellMiss } from './tell.ts';
import { decideTrigger, recordTrigger } from './triggers.ts';
import { dropVersions } from './versions.ts';

/** Runs by hand are not limited, and one entry stops no more of them, nor more targets; what takes their place waits for the rest. */
const REPLACED_MAX = 100;
const UNKNOWN = { outcome: 'missed', reason: RESTORED } as const;
const COUNTED_ELSEWHERE: ReadonlySet<ExecutionOutcome | 'left-out'> = new Set(['succeeded', 'cancelled', 'left-out']);

/** One target has its last attempt behind it, which `last` names; with the last target the run ends. Stores the run. */
export function settleTarget(
  applying: Applying,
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
    ...(hasFailed && last !== undefined && before.targets > 1 && isAtLevel(applying.state, 9)
      ? { judgedBy: last }
      : {}),
  };
  if (run.openTargets > 0) applying.state.put(keys.run(...partsOfRun(run.id)), run);
  else if (!run.hasStarted && run.succeeded === 0 && run.cancelled === 0)
    endRun(applying, run, 'missed', outcome === 'refused' ? 'window-passed' : 'no-target');
  else endRun(applying, run, judgeRun(run), '');
}

export function endRun(applying: Applying, before: RunRow, end: RunState, reason: FireReason): void {
  const { state, index, events, loggedMs } = applying;
  const { id } = before;
  const [uid, key] = partsOfRun(id);
  const run = { ...before, state: end, reason, finishedMs: loggedMs };
  state.put(keys.run(uid, key), run);
  giveBack(state, run.holds);
  freeKey(applying, run);
  countInBatch(applying, run);
  recordOutcome(applying, uid, run);
  const job = jobRow(state, uid) as JobRow;
  const status = listAsEnded(applying, job, run);
  if (status.queued !== null && mayBegin(applying, job, status)) releaseQueued(applying, job, status.queued);
  const next = leaveLine(state, run);
  if (next !== undefined) takeTurn(applying, job, next);
  tellEnd(applying, job, run);
  // An entry does not read a large run. Clients that wait for the run read its rows.
  const isKept = isAtLevel(state, 9) && !job.job.ephemeral && (isLarge(run) || status.children.length > LOOKED_AT_MAX);
  const finished = isKept ? null : finishedRun(state, uid, run);
  events.push({ type: 'run-ended', run: id, job: job.job.name, state: end, reason, finished });
  if (!fits(isAtLevel(state, 9) ? 'ended' : 'succeeded', end)) return;
  // A trial run with another command has not done the work that others wait for.
  if (isAtLevel(state, 8) && !saysStatus(state, run)) return;
  const ended = { job: job.job.name, run: id, state: end, atMs: loggedMs };
  const children = run.isStopped === true ? [] : startChildren(applying, ended, startedBy(state, uid));
  if (children.length > 0) leaveTrigger(applying, ended, children);
  if (end !== 'succeeded' || !job.job.ephemeral) return;
  // Nobody has deleted it, so that no record would ever let its versions go.
  if (job.generation > 1) dropVersions(state, job.job.name, index);
  removeJob(applying, job);
}

/** A run that stood in line before a restore may have had its turn in the other cluster: it is looked at like others whose time has passed. */
export function takeTurn(applying: Applying, job: JobRow, next: RunRow): void {
  const { state, loggedMs } = applying;
  const { restored } = state.meta;
  const { linedUpMs = next.createdMs } = next;
  // If its nodes are still away, those behind it go on at once.
  if (next.state === 'pending') waitAgain(applying, next.id, loggedMs);
  else if (isHeld(state)) putOff(applying, next, loggedMs);
  else if (restored !== undefined && linedUpMs <= restored.untilMs) putOff(applying, next, restored.untilMs);
  else lookForPlace(applying, job, endDelay(applying, next));
}

/** Lets a queued run look for a place if all others of its job have waited for long: the end of another run may be far away. */
export function passLongWaits(applying: Applying, row: JobRow): void {
  const { state } = applying;
  const { queued } = statusRow(state, row.uid);
  const isQueued = ({ id }: RunRow) => id === `${row.uid}-${queued}`;
  if (queued !== null && !isAnyInTheWay(state, row.uid, isQueued)) releaseQueued(applying, row, queued);
}

/** Whether a queued run begins now: no other is open, or only runs of a backfill are, or its job lets runs meet by now. */
function mayBegin({ state }: Applying, { uid, job }: JobRow, { openRuns, backfills, queued }: StatusRow): boolean {
  const others = openRuns - 1;
  if (others === 0 || (isAtLevel(state, 6) && (others === backfills || !isOneAtATime(job)))) return true;
  return isAtLevel(state, 9) && !isAnyInTheWay(state, uid, (run) => isBackfill(run) || run.id === `${uid}-${queued}`);
}

function isBackfill({ cause }: RunRow): boolean {
  return cause === CAUSE.backfill;
}

/** Starts as many as the entry may, and gives the others. */
function startChildren(
  applying: Applying,
  ended: Arrival,
  children: readonly string[],
  isRestored = false,
): readonly string[] {
  let started = 0;
  for (; started < children.length && mayStartChild(applying); started += 1) {
    const child = jobRow(applying.state, children[started] as string);
    if (child === undefined) continue;
    const start = () => startChild(applying, child, ended, isRestored);
    // The failure has quarantined the child, so the second try only records the trigger as missed.
    if (!contain(applying, child.uid, start)) contain(applying, child.uid, start);
  }
  return children.slice(started);
}

/** Those that earlier entries have left. If the parent succeeded before a restore, nobody knows whether they have run since. */
export function startChildrenLeft(applying: Applying): void {
  const restoredMs = applying.state.meta.restored?.untilMs ?? 0;
  workOffTriggers(applying, ({ ended, children }) => startChildren(applying, ended, children, ended.atMs < restoredMs));
  applying.events.push({ type: 'children-started' });
}

function startChild(applying: Applying, child: JobRow, ended: Arrival, isRestored: boolean): void {
  const { state } = applying;
  const { uid } = child;
  countChild(applying, child);
  const parents = arrive(applying, child, ended);
  if (parents === null) return;
  const isQuarantined = quarantineOf(state, uid) !== null;
  if (isAtLevel(state, 9) && !isQuarantined) passLongWaits(applying, child);
  const isMet = !isQuarantined && isInTheWay(state, child, statusRow(state, uid));
  const isBeside = isMet && canWaitBeside(state, child);
  const decision = isRestored ? UNKNOWN : decideTrigger(applying, child, isMet && !isBeside);
  const origin = { cause: CAUSE.parent, key: ended.run, scheduledAtMs: null } as const;
  if (isAtLevel(state, 7)) {
    const triggeredMs = recordTrigger(applying, child, decision);
    const fire = { ...decision, lastMs: triggeredMs, count: 1 };
    addPromises(applying, child, fire);
    if (decision.outcome === 'missed') tellMiss(applying, child, fire);
    if (decision.outcome !== 'open') return;
    const run = createRun(applying, child, { ...origin, triggeredMs }, [], !isBeside && makeWay(applying, child));
    patchRun(state, ...partsOfRun(run), {
      ...(isAtLevel(state, 9) ? { parents } : {}),
      ...(isBeside ? { leftOut: LEFT_OUT_LATER } : {}),
    });
  } else if (decision.outcome === 'open') {
    createRun(applying, child, origin, [], makeWay(applying, child));
  } else if (decision.outcome === 'missed') {
    const run = createRun(applying, child, origin, []);
    endWait(applying, run, null);
    endRun(applying, runRow(state, run), 'missed', 'shed');
  }
}

/** Whether what is due is skipped, since runs of its job are open. A backfill keeps nothing from running: that waits for its end. */
export function isInTheWay(state: State, { uid, job }: JobRow, { openRuns, backfills, queued }: StatusRow): boolean {
  if (standsInLine(job)) return isAnyDueInLine(state, uid);
  if (job.concurrency === 'queue') return queued !== null;
  if (job.concurrency !== 'forbid' || openRuns === backfills) return false;
  return !isAtLevel(state, 9) || isAnyInTheWay(state, uid, isBackfill);
}

/** Whether an event that comes now starts no run. */
export function isForbidden(state: State, row: JobRow): boolean {
  if (row.job.concurrency !== 'forbid') return false;
  return isInTheWay(state, row, statusRow(state, row.uid)) || isEventWaiting(state, row.uid);
}

/** Of a job that replaces its runs, those that are open are stopped. True: the next one must wait until they have ended. */
export function makeWay(applying: Applying, { uid, job }: JobRow): boolean {
  const { state } = applying;
  if (job.concurrency === 'replace') {
    const { queued, openHead } = statusRow(state, uid);
    if (queued !== null) stopOpen(applying, state.get<RunRow>(keys.run(uid, queued)) as RunRow);
    let key = openHead;
    let targets = 0;
    for (let stopped = 0; key !== null && stopped < REPLACED_MAX && targets < RUN_TARGETS_MAX; stopped += 1) {
      const run: RunRow | undefined = state.get<RunRow>(keys.run(uid, key));
      if (run === undefined) break;
      if (isAtLevel(state, 9)) targets += run.targets;
      key = run.older;
      if (run.cause !== CAUSE.backfill) stopOpen(applying, run);
    }
  }
  if (!isOneAtATime(job) || statusRow(state, uid).openRuns === 0) return false;
  return !isAtLevel(state, 9) || isAnyInTheWay(state, uid, () => false);
}

/** What waits of it is over at once, what runs is told to end, and nothing follows. Stopping twice is stopping once. */
export function stopOpen(applying: Applying, before: RunRow): void {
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

export function stopRun(applying: Applying, { run: id }: Extract<Command, { type: 'stop-run' }>): Applied {
  const { state } = applying;
  const uid = parseRunId(id)?.uid;
  const job = uid === undefined ? undefined : jobRow(state, uid);
  const run = job && state.get<RunRow>(keys.run(...partsOfRun(id)));
  if (job === undefined || run === undefined) return refused('not-found', noSuch('run', id));
  const { by } = applying.signature;
  stopOpen(applying, by === undefined ? run : { ...run, stoppedBy: by });
  return {
    result: { type: 'run', job: jobView(state, job), run: runView(runRow(state, id)) },
    answer: { type: 'run', run: id },
  };
}
