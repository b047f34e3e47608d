/** A job's one timer in `later/…` for the next expiry among its retained runs (`retention.ts`). */
import { partsOfRun } from '../../../jobs/ids.ts';
import { type ApplyContext, addTimer, patchStatus, removeTimer, statusRow } from './apply-context.ts';

/** The id of a job's timer is `<uid>-r`: like a run id, with this letter in place of the cause. */
const TIMER_SUFFIX = 'r';

/** Null removes the timer. */
export function setRetentionTimer(applying: ApplyContext, uid: string, atMs: number | null): void {
  const { retentionMs } = statusRow(applying.state, uid);
  if (retentionMs === atMs) return;
  if (retentionMs !== null) removeTimer(applying, `${uid}-${TIMER_SUFFIX}`, retentionMs);
  if (atMs !== null) addTimer(applying, `${uid}-${TIMER_SUFFIX}`, atMs);
  patchStatus(applying.state, uid, { retentionMs: atMs });
}

export function isRetentionTimer(id: string): boolean {
  return partsOfRun(id)[1] === TIMER_SUFFIX;
}
