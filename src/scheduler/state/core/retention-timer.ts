/** A job's one timer for the next expiry among its retained runs (`retention.ts`). */
import { type ApplyContext, patchStatus, statusRow } from './apply-context.ts';
import { addTimer, removeTimer } from './timers.ts';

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
