/** Delayed runs. A job lists them apart from its active runs, so that they do not slow down overlap checks. */
import { partsOfRun } from '../../../jobs/ids.ts';
import { CAUSE } from '../../../jobs/run.ts';
import {
  type ApplyContext,
  addTimer,
  linkedRun,
  patchRun,
  patchStatus,
  removeTimer,
  statusRow,
} from '../core/apply-context.ts';
import { dropUnlistedResponse, relistResponse } from '../core/idempotency.ts';
import { keys } from '../model/row-keys.ts';
import { NEVER_MS, type RunRow } from '../model/rows.ts';

/** Moves a delayed run to its job's active runs. The caller must then queue it for a slot or end it. */
export function endDelay(applying: ApplyContext, before: RunRow): RunRow {
  const { state, loggedMs } = applying;
  const { id, beginsMs = 0 } = before;
  const [uid, key] = partsOfRun(id);
  const [newer, older] = [linkedRun(state, uid, before.newer), linkedRun(state, uid, before.older)];
  removeTimer(applying, id, beginsMs);
  if (newer !== null) patchRun(state, uid, newer, { older });
  if (older !== null) patchRun(state, uid, older, { newer });
  const { delayedRuns, delayedHead, openRuns, openHead: head, backfills } = statusRow(state, uid);
  const openHead = linkedRun(state, uid, head);
  if (openHead !== null) patchRun(state, uid, openHead, { newer: key });
  patchStatus(state, uid, {
    delayedRuns: delayedRuns - 1,
    delayedHead: delayedHead === key ? older : delayedHead,
    openRuns: openRuns + 1,
    openHead: key,
    backfills: backfills + (before.cause === CAUSE.backfill ? 1 : 0),
  });
  if (before.request !== undefined) relistResponse(applying, before.request);
  // A run that waited in a serial queue has no start time of its own.
  const begunMs = beginsMs === NEVER_MS ? loggedMs : beginsMs;
  const run: RunRow = { ...before, state: 'pending', beginsMs: begunMs, newer: null, older: openHead };
  state.put(keys.run(uid, key), run);
  return run;
}

export function postponeRun(applying: ApplyContext, { id, beginsMs = 0 }: RunRow, untilMs: number): void {
  removeTimer(applying, id, beginsMs);
  addTimer(applying, id, untilMs);
  patchRun(applying.state, ...partsOfRun(id), { beginsMs: untilMs });
}

/** Removes a delayed run of a deleted job. */
export function dropDelayed(applying: ApplyContext, { id, beginsMs = 0, request }: RunRow): void {
  removeTimer(applying, id, beginsMs);
  if (request !== undefined) dropUnlistedResponse(applying, request);
  applying.state.delete(keys.run(...partsOfRun(id)));
}
