/** A job's one timer for the next expiry among its retained runs (`retention.ts`). */

import { timerId } from '../model/timer-kinds.ts';
import { type ApplyContext, patchStatus, statusRow } from './apply-context.ts';
import { addTimer, removeTimer } from './timers.ts';

/** Null removes the timer. */
export function setRetentionTimer(applying: ApplyContext, uid: string, atMs: number | null): void {
  const { retentionMs } = statusRow(applying.state, uid);
  if (retentionMs === atMs) return;
  if (retentionMs !== null) removeTimer(applying, timerId('retention', uid), retentionMs);
  if (atMs !== null) addTimer(applying, timerId('retention', uid), atMs);
  patchStatus(applying.state, uid, { retentionMs: atMs });
}
