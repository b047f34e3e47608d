/**
 * Triggers: a parent's run produces one outcome for each child, just as a scheduled time does. They are stored in the
 * child's fire history (`fires.ts`) under the logged time at which the parent's run ended.
 */
import { pausedThroughMs, pausesOf } from '../../../jobs/pause.ts';
import { CAUSE } from '../../../jobs/run.ts';
import { type ApplyContext, statusRow } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import { isDiskScarce } from '../limits/disk-pressure.ts';
import { isAtLevel } from '../model/feature-level.ts';
import { keys } from '../model/row-keys.ts';
import type { FireRow, JobRow, RunRow } from '../model/rows.ts';
import { appendFire, canMerge, type NewFire } from './fires.ts';

export type Decision = Pick<NewFire, 'outcome' | 'reason'>;

/** Decides the outcome of triggering this child now. */
export function decideTrigger({ state, loggedMs }: ApplyContext, { uid, job }: JobRow, overlaps: boolean): Decision {
  if (job.disabled) return { outcome: 'skipped', reason: 'disabled' };
  if (isAtLevel(state, 8)) {
    if (loggedMs < (job.startsAtMs ?? 0)) return { outcome: 'skipped', reason: 'not-yet' };
    if (loggedMs > (job.expiresAtMs ?? loggedMs)) return { outcome: 'skipped', reason: 'expired' };
  }
  const pauses = pausesOf(job, statusRow(state, uid).paused, state.pauses);
  if (pausedThroughMs(pauses) >= loggedMs) return { outcome: 'skipped', reason: 'paused' };
  if (statusRow(state, uid).quarantine !== null) return { outcome: 'missed', reason: 'quarantined' };
  if (overlaps) return { outcome: 'skipped', reason: 'overlap' };
  const hasCapacity = !isDiskScarce(state) && state.meta.waits < state.meta.settings.pendingRunsMax;
  return hasCapacity ? { outcome: 'open', reason: '' } : { outcome: 'missed', reason: 'shed' };
}

/** Records a trigger and returns its time in the fire history. */
export function recordTrigger(applying: ApplyContext, { uid, generation }: JobRow, decision: Decision): number {
  const { state, loggedMs, events } = applying;
  const head = newestFire(state, uid);
  // Several parent runs may end in the same ms. A separate row needs a distinct time, and so does a miss, which is
  // notified.
  const isNotified = decision.outcome === 'missed' && isAtLevel(state, 9);
  const isMerging = !isNotified && head !== undefined && canMerge(head, { ...decision, generation });
  const atMs = Math.max(loggedMs, (head?.lastMs ?? 0) + (isMerging ? 0 : 1));
  appendFire(applying, uid, generation, { firstMs: atMs, lastMs: atMs, count: 1, ...decision, isTrigger: true });
  events.push({ type: 'fired', uid, firstMs: atMs, count: 1, ...decision, isTrigger: true });
  return atMs;
}

/**
 * Returns the newest trigger's time, which can be a few ms ahead of logged time. A new schedule must start after it.
 */
export function lastTriggerMs(state: State, uid: string): number {
  const head = newestFire(state, uid);
  return head?.isTrigger === true ? head.lastMs : 0;
}

export function newestFire(state: State, uid: string): FireRow | undefined {
  const { fireHead } = statusRow(state, uid);
  return fireHead === null ? undefined : state.get<FireRow>(keys.fire(uid, fireHead));
}

/** Returns the run's time in the fire history, or null if it has none, as for a manual run. */
export function fireTimeOf({ cause, scheduledAtMs, triggeredMs }: RunRow): number | null {
  return cause === CAUSE.schedule ? scheduledAtMs : (triggeredMs ?? null);
}
