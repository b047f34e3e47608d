/** Handles due timers: delayed runs start waiting for a slot, keys are released or give turns, batches and runs expire. */

import { parseRunId, partsOfRun } from '../../jobs/ids.ts';
import { onBackfillTimer } from './backfills/apply-backfills.ts';
import { type ApplyContext, jobRow } from './core/apply-context.ts';
import { contain, containUnlessSuspended } from './core/quarantine.ts';
import type { State } from './core/state.ts';
import { keepPhase, markDelayed } from './core/transitions.ts';
import { onTriggerTimer } from './dependencies/trigger-lists.ts';
import { COMMAND_ITEMS_MAX, type Command } from './model/command.ts';
import { missedUntilMs, RESTORED } from './model/meta-fields.ts';
import { settleTimeOf, shiftOf } from './model/pending-jump.ts';
import { keys } from './model/row-keys.ts';
import { expiryOf, expiryStartOf, withExpiryJump, withSettledExpiry } from './model/run-expiry.ts';
import { parseWaitId, partsOfTimer, timerEntry } from './model/run-index.ts';
import { findRun } from './model/run-lookup.ts';
import { isBackoff, type RunRow } from './model/run-row.ts';
import { entriesOf } from './model/sorted-index.ts';
import { kindOfTimer, partsOfTimerId, type TimerKind } from './model/timer-kinds.ts';
import { onBatchTimer } from './queue/batches.ts';
import { findWait, setWait } from './queue/job-queue.ts';
import { onSweepTimer, onTurnTimer } from './queue/key-turns.ts';
import { onKeyTimer } from './queue/run-keys.ts';
import { admit } from './runs/admission.ts';
import { endRun, expireIfStale } from './runs/apply-ends.ts';
import { cancelIfPurged } from './runs/apply-queue-purge.ts';
import { followAdmission } from './runs/apply-runs.ts';
import { startFollowUp } from './runs/follow-ups.ts';
import { onRetentionTimer } from './runs/retention.ts';
import { onSchedulesTimer } from './schedules/fire-schedules.ts';
import { onWorkflowTimer } from './workflow-repairs/review-workflow.ts';
import { onJoinTimer } from './workflows/matching.ts';
import { onWorkflowRetentionTimer } from './workflows/workflow-retention.ts';

type EndDelays = Extract<Command, { type: 'end-delays' }>;

const HANDLERS: Readonly<Record<TimerKind, (applying: ApplyContext, id: string, command: EndDelays) => void>> = {
  delay: endDelay,
  backoff: endBackoff,
  batch: (applying, id) => startFollowUp(applying, id) || onBatchTimer(applying, id),
  'key-release': onKeyTimer,
  'key-turn': onTurnTimer,
  'key-sweep': onSweepTimer,
  retention: onRetentionTimer,
  schedules: onSchedulesTimer,
  backfill: (applying, id, { backfills }) => onBackfillTimer(applying, id, backfills?.[id]),
  workflow: onWorkflowTimer,
  'workflow-retention': onWorkflowRetentionTimer,
  triggers: onTriggerTimer,
  join: onJoinTimer,
  jump: onJumpTimer,
  expiry: onExpiryTimer,
};

/** These concern several jobs, so they fire during a quarantine too. */
const SHARED_KINDS = new Set<TimerKind>(['batch', 'workflow', 'workflow-retention', 'triggers', 'join']);

/** Two leaders may both propose a timer, so each handler checks that it is still due. */
export function endDelays(applying: ApplyContext, command: EndDelays): void {
  for (const id of command.ids) {
    const kind = kindOfTimer(id);
    const fire = (): void => HANDLERS[kind](applying, id, command);
    if (SHARED_KINDS.has(kind)) contain(applying, undefined, fire);
    else containUnlessSuspended(applying, partsOfRun(id)[0], fire);
  }
  for (const { id } of command.offers ?? []) applying.events.push({ type: 'offer-ended', offer: id });
  applying.events.push({ type: 'delays-ended' });
}

function endBackoff(applying: ApplyContext, id: string): void {
  const found = findWait(applying, parseWaitId(id));
  if (found === undefined || !isBackoff(found.wait) || found.wait.fromMs > applying.loggedMs) return;
  if (!cancelIfPurged(applying, found.run)) setWait(applying, found.row, found.run, found.wait);
}

function endDelay(applying: ApplyContext, id: string): void {
  const { state, loggedMs } = applying;
  const [row, run] = [jobRow(state, partsOfRun(id)[0]), settleDelay(applying, id)];
  const beginsMs = run?.beginsMs ?? 0;
  if (row === undefined || run?.phase !== 'delayed' || beginsMs > loggedMs || cancelIfPurged(applying, run)) return;
  // The leader chose these timers before an earlier delay was applied, and will propose both in order.
  if (run.line !== undefined && hasEarlierDelay(state, row.uid, timerEntry(id, beginsMs)))
    return void applying.events.push({ type: 'later', id, atMs: beginsMs });
  // The cluster that made the backup may have run it.
  if (beginsMs <= missedUntilMs(state.meta)) return endRun(applying, run, 'missed', RESTORED);
  if (expireIfStale(applying, run)) return;
  // Admission may delay it again, which must not put off its expiry.
  const timed = expiryOf(run, loggedMs) === undefined ? run : { ...run, expiryFromMs: expiryStartOf(run) };
  const due = run.line === undefined ? timed : { ...timed, linedUpMs: beginsMs };
  followAdmission(applying, row, due, admit(applying, row, due, { isAccepted: true }));
}

function onExpiryTimer(applying: ApplyContext, timer: string): void {
  const [uid, key] = partsOfTimerId(timer);
  const run = jobRow(applying.state, uid) && settleDelay(applying, `${uid}-${key}`);
  if (run === undefined || cancelIfPurged(applying, run) || expireIfStale(applying, run)) return;
  const settled = withSettledExpiry(run, applying.loggedMs);
  if (settled !== undefined) keepPhase(applying, settled);
}

function onJumpTimer(applying: ApplyContext, timer: string): void {
  const id = partsOfTimerId(timer).join('-');
  if (kindOfTimer(id) === 'delay') return void settleDelay(applying, id);
  const found = findWait(applying, parseWaitId(id));
  if (found?.wait.pendingJump !== undefined && !cancelIfPurged(applying, found.run))
    setWait(applying, found.row, found.run, found.wait);
}

/** Returns the run, after settling its pending clock jump if that is due. */
function settleDelay(applying: ApplyContext, id: string): RunRow | undefined {
  const { state, loggedMs } = applying;
  const run = findRun(state, id);
  // A deleted job's runs are removed in the order of their timers, which must not move.
  if (run?.pendingJump === undefined || jobRow(state, partsOfRun(id)[0]) === undefined) return run;
  const { pendingJump, beginsMs = 0, ...settled } = run;
  const shiftMs = shiftOf(pendingJump, beginsMs, loggedMs);
  if (shiftMs === undefined) return run;
  if (cancelIfPurged(applying, run)) return undefined;
  // A short delay ends before the jump is decided, which leaves the jump pending for the run's expiry.
  const timed = loggedMs < settleTimeOf(pendingJump) ? withExpiryJump(settled, pendingJump) : settled;
  return markDelayed(applying, { ...timed, delayFromMs: pendingJump.sinceMs + shiftMs }, beginsMs + shiftMs);
}

/** Earlier timers have normally fired, so there are none to examine. */
function hasEarlierDelay(state: State, uid: string, after: string): boolean {
  let left = COMMAND_ITEMS_MAX;
  for (const entry of entriesOf(state, keys.timers(uid), { isReversed: true, after })) {
    if (parseRunId(partsOfTimer(entry)[0]) !== undefined) return true;
    if (--left === 0) break;
  }
  return false;
}
