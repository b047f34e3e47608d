/**
 * Decides whether a run starts, waits or is refused. Every source asks here: schedules, parents, requests, events,
 * follow-ups, retries and backfills, and a delayed run asks again when it falls due.
 *
 *   the job's policy ──► overlap ──► delay, key, `startBlocker` ──► room in the backlog ──► cancel what it replaces
 */

import type { FireReason, NotRun } from '../../../jobs/fire.ts';
import type { Job } from '../../../jobs/job-fields.ts';
import { pausedThroughMs, pausesOf } from '../../../jobs/pause.ts';
import { CAUSE, isRequestedCause } from '../../../jobs/run.ts';
import { describeReason } from '../../../jobs/runs/describe-outcome.ts';
import { type ApplyContext, statusRow } from '../core/apply-context.ts';
import { backlogRefusal, mustShed, noteRefusal } from '../limits/backlog-caps.ts';
import { isDiskScarce } from '../limits/backpressure.ts';
import { hasReachedMaxRuns } from '../limits/max-runs.ts';
import { capRefusal } from '../limits/waiting-cap.ts';
import type { Target } from '../model/command.ts';
import type { Refusal } from '../model/intent.ts';
import { RESTORED } from '../model/meta-fields.ts';
import type { JobRow, NodeRow } from '../model/rows.ts';
import { isStale } from '../model/run-expiry.ts';
import type { RunRequest, RunRow } from '../model/run-row.ts';
import { startBlocker } from '../queue/blocker.ts';
import { confirmTargets, freeNodesFor, type PartialPlacement } from '../queue/busy-nodes.ts';
import { isKeyBusy } from '../queue/key-turns.ts';
import { cancelActiveRun } from './apply-ends.ts';
import { isBusyFor, isOverlapping, makeWay, takesOver } from './overlaps.ts';
import { asReplaced } from './record-repairs.ts';

export type Admission =
  | { readonly type: 'delay'; readonly untilMs: number }
  | ({ readonly type: 'wait'; readonly on: 'key' | 'overlap' | 'slot' } & Pick<RunRequest, 'leftOut'>)
  | ({ readonly type: 'start'; readonly nodes: readonly NodeRow[] } & Pick<RunRequest, 'leftOut'>);

/** A schedule or a parent records the `decision`; a caller gets the `refusal`. */
export interface Rejection {
  readonly type: 'reject';
  readonly decision: NotRun;
  readonly refusal: Refusal;
}

/** The cluster that made the backup may have run it, so it must not run again. */
export const MISSED_BY_RESTORE = { type: 'reject', decision: { outcome: 'missed', reason: RESTORED } } as const;

export interface Offer {
  /** The nodes that the leader has chosen, if slots were free. */
  readonly targets?: readonly Target[];
  /** An active run to cancel if this one is admitted. */
  readonly replaces?: RunRow | undefined;
  /** Its deduplication key stays reserved for some time, which takes a timer. */
  readonly reservesKey?: boolean;
  /** It would overtake a run that has just been refused for lack of room. */
  readonly isBehindRefusal?: boolean;
  /** It can no longer be rejected, and stays delayed instead. */
  readonly isAccepted?: true;
}

/** An accepted run is rechecked after the longer of this and a tenth of its age, since each check costs an entry. */
const RECHECK_MS = 1_000;
const RECHECK_SHARE = 0.1;

export function admit(
  applying: ApplyContext,
  row: JobRow,
  run: RunRequest,
  offer: Offer & { isAccepted: true },
): Admission;
export function admit(applying: ApplyContext, row: JobRow, run: RunRequest, offer: Offer): Admission | Rejection;
export function admit(applying: ApplyContext, row: JobRow, run: RunRequest, offer: Offer): Admission | Rejection {
  const { state, loggedMs } = applying;
  const { isAccepted = false, replaces, targets = [] } = offer;
  const excluded = isAccepted ? undefined : policyOf(applying, row, run);
  if (excluded !== undefined) return rejection(excluded, describeReason(excluded.reason));

  const isDue = (run.beginsMs ?? 0) <= loggedMs;
  const overlaps = isDue && isOverlapping(applying, row, run, isAccepted);
  if (overlaps && isAccepted) return { type: 'delay', untilMs: recheckTime(applying, row, run) };
  const partial = overlaps ? freeNodesFor(state, row, run, targets) : undefined;
  if (partial === null) return rejection({ outcome: 'skipped', reason: 'overlap' }, overlapMessage(row.job));

  const admission = positionFor(applying, row, run, partial ?? { targets });
  const full = isAccepted ? undefined : capacityRefusal(applying, row, run, admission, offer);
  if (full !== undefined) return { type: 'reject', decision: { outcome: 'missed', reason: 'shed' }, refusal: full };

  const isExclusive = partial === undefined && !isDeferred(admission) && takesOver(row.job, run, isAccepted);
  if (!isExclusive && replaces === undefined) return admission;
  if (replaces !== undefined) cancelActiveRun(applying, asReplaced(replaces));
  if (isExclusive && makeWay(applying, row)) return { type: 'wait', on: 'overlap' };
  // The cancelled runs may have freed its key, or units of a shared limit.
  return positionFor(applying, row, run, { targets });
}

/** Returns why the job takes no run from its schedule or its parents now. Requested runs are owed, and wait instead. */
export function policyOf(
  { state, loggedMs }: ApplyContext,
  { uid, job }: JobRow,
  { cause, scheduledAtMs }: Pick<RunRequest, 'cause' | 'scheduledAtMs'>,
): NotRun | undefined {
  if (isRequestedCause(cause)) return undefined;
  const status = statusRow(state, uid);
  const skipped = (reason: FireReason): NotRun => ({ outcome: 'skipped', reason });
  // For a schedule, the leader's plan has covered these three.
  if (cause === CAUSE.parent && job.disabled) return skipped('disabled');
  if (cause === CAUSE.parent && loggedMs < (job.startsAtMs ?? 0)) return skipped('not-yet');
  if (cause === CAUSE.parent && loggedMs > (job.expiresAtMs ?? loggedMs)) return skipped('expired');
  if (status.isSpent || (cause === CAUSE.schedule && hasReachedMaxRuns(job, status))) return skipped('expired');
  if (pausedThroughMs(pausesOf(job, status.paused, state.pauses)) >= (scheduledAtMs ?? loggedMs))
    return skipped('paused');
  return cause === CAUSE.parent && status.quarantine !== null
    ? { outcome: 'missed', reason: 'quarantined' }
    : undefined;
}

/** Returns why `admit` would have no room for a dependent run. Unlike `admit`, it ends no other run to make room. */
export function lackOfRoom(applying: ApplyContext, row: JobRow, run: RunRequest): FireReason | undefined {
  if (isBusyFor(applying.state, row, run)) return 'overlap';
  return capacityRefusal(applying, row, run, { type: 'wait', on: 'slot' }, {}) && 'shed';
}

export function overlapMessage({ name }: Job): string {
  return `the event starts no run of job '${name}': another one is open, and its concurrency is forbid`;
}

function positionFor(
  applying: ApplyContext,
  row: JobRow,
  run: RunRequest,
  { targets, leftOut: skipped }: Pick<PartialPlacement, 'targets'> & Partial<PartialPlacement>,
): Admission {
  const { state, loggedMs: nowMs } = applying;
  if (run.beginsMs !== undefined && run.beginsMs > nowMs) return { type: 'delay', untilMs: run.beginsMs };
  if (isKeyBusy(applying, row, run)) return { type: 'wait', on: 'key' };
  const leftOut = skipped && { leftOut: skipped };
  // A stale run waits for its timer, which is due already.
  const nodes = isStale(run, nowMs) ? null : confirmTargets(state, row.job.name, run, targets);
  // The leader may have chosen the nodes before a pause or an edit.
  if (
    nodes !== null &&
    startBlocker(state, row, leftOut ? { ...run, ...leftOut } : run, undefined, { nowMs, attempts: nodes.length }) ===
      null
  )
    return { type: 'start', nodes, ...leftOut };
  return { type: 'wait', on: 'slot', ...leftOut };
}

function capacityRefusal(
  applying: ApplyContext,
  row: JobRow,
  { cause, change }: RunRequest,
  admission: Admission,
  { reservesKey = false, isBehindRefusal = false }: Offer,
): Refusal | undefined {
  const { state } = applying;
  const mustWait = admission.type !== 'start';
  if (!isRequestedCause(cause)) return isDiskScarce(state) || mustShed(state, row, mustWait) ? SHED : undefined;
  const full = backlogRefusal(state, row, { isDelayed: isDeferred(admission), mustWait, reservesKey, change });
  if (full !== undefined) noteRefusal(applying, row);
  return full ?? (mustWait ? capRefusal(applying) : undefined) ?? (isBehindRefusal ? BEHIND_REFUSAL : undefined);
}

const BEHIND_REFUSAL: Refusal = {
  type: 'refused',
  code: 'overloaded',
  message: 'there was no room for an earlier run of this request, which this run must not overtake: try again later',
};

const SHED: Refusal = { type: 'refused', code: 'overloaded', message: describeReason('shed') };

/** Whether the run's `state` will be `delayed`. */
export function isDeferred(admission: Admission): boolean {
  return admission.type === 'delay' || (admission.type === 'wait' && admission.on === 'key');
}

/** An event run keeps gathering events meanwhile. */
function recheckTime({ loggedMs }: ApplyContext, { job }: JobRow, { cause, createdMs }: RunRequest): number {
  const gatherMs = cause === CAUSE.event ? (job.gatherMs ?? 0) : 0;
  return loggedMs + Math.max(RECHECK_MS, gatherMs, Math.floor(RECHECK_SHARE * (loggedMs - createdMs)));
}

function rejection(decision: NotRun, message: string): Rejection {
  return { type: 'reject', decision, refusal: { type: 'refused', code: 'conflict', message } };
}
