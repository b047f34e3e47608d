/** Records the problems that the leader has found, so that each is notified once, whichever leader reports it. */

import { ATTENTION_KINDS, ATTENTION_TITLES } from '../../../jobs/attention.ts';
import type { Happening } from '../../../jobs/happening.ts';
import { endAcknowledgement } from '../core/acknowledgements.ts';
import { type Applied, type ApplyContext, jobRow } from '../core/apply-context.ts';
import { contain, containUnlessSuspended } from '../core/quarantine.ts';
import type { AttentionNote, NotifiedEvent } from '../model/notification-rows.ts';
import type { JobRow } from '../model/rows.ts';
import { findRun } from '../model/run-lookup.ts';
import { endsIncident, isNewIncident, isOfRuns, withoutIncidents } from './incidents.ts';
import { summarizeRun } from './run-summary.ts';
import { notificationStateOf, notifySubscribers, patchNotificationState, queueEvent } from './subscribers.ts';

export function noteAttention(applying: ApplyContext, notes: readonly AttentionNote[]): Applied {
  for (const note of notes) containUnlessSuspended(applying, note.uid, () => applyNote(applying, note));
  return { result: { type: 'noted' }, answer: { type: 'noted' } };
}

/** Call before the job is deleted, after which the leader no longer watches it. */
export function endIncidents(applying: ApplyContext, row: JobRow): void {
  const { uid } = row;
  const { incidents = {}, isResolved } = notificationStateOf(applying.state, uid);
  const open = [
    ...ATTENTION_KINDS.filter((kind) => incidents[kind] === 'open'),
    ...ATTENTION_KINDS.filter((kind) => incidents[kind] === 'announced' && !(isResolved && isOfRuns(kind))),
  ];
  // The problems of the job's runs are one incident.
  for (const kind of open.filter((one) => !isOfRuns(one) || one === open.find(isOfRuns))) {
    const text = `${ATTENTION_TITLES[kind]} (the job is deleted)`;
    contain(applying, undefined, () => notify(applying, row, 'resolved', { uid, kind, text }));
  }
}

function applyNote(applying: ApplyContext, note: AttentionNote): void {
  const row = jobRow(applying.state, note.uid);
  if (row === undefined) return;
  if (note.incident === undefined) applyAttention(applying, row, note);
  else applyIncident(applying, row, note);
}

function applyAttention(applying: ApplyContext, row: JobRow, note: AttentionNote): void {
  const { state } = applying;
  const { uid, kind, text } = note;
  if (text === null) endAcknowledgement(state, uid, kind);
  const { attention = [] } = notificationStateOf(state, uid);
  if (attention.includes(kind) === (text !== null)) return;
  if (text === null) return patchNotificationState(state, uid, { attention: attention.filter((one) => one !== kind) });
  patchNotificationState(state, uid, { attention: [...attention, kind] });
  notify(applying, row, 'attention', note);
}

/** The job's runs may have changed the incident since the leader wrote the note. */
function applyIncident(applying: ApplyContext, row: JobRow, note: AttentionNote): void {
  const { state } = applying;
  const { uid, kind, incident } = note;
  const told = notificationStateOf(state, uid);
  const patch = (change: Partial<typeof told>): void => patchNotificationState(state, uid, change);
  if (note.onlyTo !== undefined) {
    if (told.incidents?.[kind] === 'open' && note.text !== null)
      queueEvent(applying, row, { happening: 'problem', ...detailsOf(applying, note), onlyTo: note.onlyTo });
  } else if (incident === 'confirmed') {
    if (told.incidents?.[kind] === 'announced') patch({ incidents: { ...told.incidents, [kind]: 'open' } });
  } else if (incident === 'ended') {
    const isSent = note.text !== null && endsIncident(told, kind);
    patch({ incidents: withoutIncidents(told, [kind]), ...(isSent && isOfRuns(kind) && { isResolved: true }) });
    if (isSent) notify(applying, row, 'resolved', note);
  } else if (isNewIncident(told, kind)) {
    patch({ incidents: { ...told.incidents, [kind]: incident }, ...(isOfRuns(kind) && { isResolved: false }) });
    notify(applying, row, 'problem', note);
  }
}

function notify(applying: ApplyContext, row: JobRow, happening: Happening, note: AttentionNote): void {
  if (note.text !== null) notifySubscribers(applying, row, { happening, ...detailsOf(applying, note) });
}

function detailsOf(applying: ApplyContext, { kind, text, run: id }: AttentionNote): Partial<NotifiedEvent> {
  const run = id === undefined ? undefined : findRun(applying.state, id);
  const summary = run === undefined ? null : summarizeRun(applying.state, run);
  return { kind, reason: text ?? '', run: summary };
}
