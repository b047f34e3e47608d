/** Records what a recipient is told in the entry that queues the report, so that a failover neither loses nor repeats it. */

import { type Applied, type ApplyContext, refused } from '../core/apply-context.ts';
import type { ReportIncidents } from '../model/incident-rows.ts';
import { keys } from '../model/row-keys.ts';
import { DUE_MAX, queueNotification, settleNotifications } from './notification-queue.ts';

export function reportIncidents(applying: ApplyContext, command: ReportIncidents): Applied {
  const { state, index } = applying;
  const { recipient, writes, reports, replaces } = command;
  const isCurrent =
    writes.every(({ key, revision }) => (state.get(keys.incident(recipient, key))?.revision ?? 0) === revision) &&
    (replaces === undefined || state.get(replaces)?.type === 'message');
  if (!isCurrent) return refused('conflict', 'the incidents have changed since they were read');
  if ((state.meta.messages?.due ?? 0) + reports.length > DUE_MAX.incident)
    return refused('conflict', 'too many notifications are waiting');
  for (const { key, tracked } of writes)
    if (tracked === null) state.delete(keys.incident(recipient, key));
    else state.put(keys.incident(recipient, key), { type: 'incident', recipient, revision: index, tracked });
  if (replaces !== undefined) settleNotifications(applying, { settled: [{ key: replaces, undelivered: [] }] });
  for (const [at, report] of reports.entries())
    queueNotification(
      applying,
      { type: 'incident', report: { ...report, id: `${report.id}-${index}-${at}` } },
      recipient,
    );
  return { result: { type: 'noted' }, answer: { type: 'noted' } };
}
