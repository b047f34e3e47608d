/** Records the problems that the leader has found, so that each is notified once, whichever leader reports it. */

import { endAcknowledgement } from '../core/acknowledgements.ts';
import { type Applied, type ApplyContext, jobRow } from '../core/apply-context.ts';
import { containUnlessSuspended } from '../core/quarantine.ts';
import { hasFeature } from '../model/feature-level.ts';
import type { AttentionNote } from '../model/notification-rows.ts';
import { findRun } from '../model/run-lookup.ts';
import { summarizeRun } from './run-summary.ts';
import { notificationStateOf, notifySubscribers, patchNotificationState } from './subscribers.ts';

export function noteAttention(applying: ApplyContext, notes: readonly AttentionNote[]): Applied {
  for (const note of hasFeature(applying.state, 'attention-notifications') ? notes : [])
    containUnlessSuspended(applying, note.uid, () => applyNote(applying, note));
  return { result: { type: 'noted' }, answer: { type: 'noted' } };
}

function applyNote(applying: ApplyContext, { uid, kind, text, run: id }: AttentionNote): void {
  const { state } = applying;
  const row = jobRow(state, uid);
  if (row === undefined) return;
  if (text === null) endAcknowledgement(state, uid, kind);
  const { attention = [] } = notificationStateOf(state, uid);
  if (attention.includes(kind) === (text !== null)) return;
  if (text === null) return patchNotificationState(state, uid, { attention: attention.filter((one) => one !== kind) });
  patchNotificationState(state, uid, { attention: [...attention, kind] });
  const run = id === undefined ? undefined : findRun(state, id);
  notifySubscribers(applying, row, {
    happening: 'attention',
    kind,
    reason: text,
    run: run === undefined ? null : summarizeRun(state, run),
  });
}
