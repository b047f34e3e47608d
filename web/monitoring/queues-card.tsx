/** The overview's queues: the largest backlogs, paused queues, and those with a problem. */
import type { ReactNode } from 'react';
import { Link } from 'wouter';
import type { AttentionItem } from '../../src/api/problems/schemas.ts';
import type { Queue, Queues } from '../../src/api/queues/schemas.ts';
import { QUEUE_POLL_MS, useApi } from '../api/queries.ts';
import { Card, ErrorMessage } from '../components/card.tsx';
import { useFrozenOnHover } from '../components/freeze-on-hover.ts';
import { StatusLabel } from '../components/status-icon.tsx';
import { waitReasonOf } from '../format/status.ts';
import { endOfPause } from '../format/text.ts';
import { useZone } from '../format/time.ts';
import { displayNameOf } from '../jobs/job-list.ts';
import { notableQueues, QUEUES_SHOWN, type QueueState, stateOf } from '../queues/queue-state.ts';
import { figure, queuePath } from '../queues/queue-text.ts';

const LOADED_MAX = 50;
const COLUMNS = [
  ['waiting', 'Waiting'],
  ['retrying', 'Retrying'],
  ['failed', 'Failed'],
  ['out_per_minute', 'Out/min'],
] as const;

export function QueuesCard({ problems }: { readonly problems: readonly AttentionItem[] }): ReactNode {
  const { data, error } = useApi<Queues>(`/v1/queues?_sort=backlog&scheduled=false&_end=${LOADED_MAX}`, QUEUE_POLL_MS);
  const { items = [], total } = data?.body ?? {};
  // A queue can need attention without being among the largest backlogs.
  const urgent = useApi<Queues>(
    (total ?? 0) > LOADED_MAX ? `/v1/queues?_sort=attention&scheduled=false&_end=${QUEUES_SHOWN}` : null,
    QUEUE_POLL_MS,
  ).data?.body.items;
  const others = urgent?.filter(({ name }) => (total ?? 0) > LOADED_MAX && !items.some((item) => item.name === name));
  const queues = notableQueues([...items, ...(others ?? [])], problems);
  const rows = queues.map((queue) => ({ queue, state: stateOf(queue, problems) }));
  const [shown, hold] = useFrozenOnHover(rows, String(total));
  return (
    <Card title="Queues" note={total ? <Link href="/queues">All queues</Link> : undefined} hold={hold}>
      <ErrorMessage error={error} />
      {total === 0 && (
        <p className="soft vacant">
          No queues yet. <Link href="/queues">Create one</Link> for background work.
        </p>
      )}
      {shown.length > 0 && (
        <table className="glance">
          <thead>
            <tr>
              <th>Queue</th>
              {COLUMNS.map(([field, title]) => (
                <th key={field} className={`num ${field}`}>
                  {title}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {shown.map((row) => (
              <Row key={row.queue.name} {...row} />
            ))}
          </tbody>
        </table>
      )}
    </Card>
  );
}

/** The state as on the queue list, with the end of a pause or the reason for a wait. */
function detailOf(queue: Queue, { text }: QueueState, zone: string): string {
  if (queue.paused !== null && text === 'paused') return `paused ${endOfPause(queue.paused, zone)}`;
  if (queue.waiting === 0 || queue.paused !== null || queue.disabled) return text;
  const wait = `waiting ${waitReasonOf(queue, zone)}`;
  return ['active', 'no workers', 'quarantined'].includes(text) ? wait : `${text}, ${wait}`;
}

function Row({ queue, state }: { readonly queue: Queue; readonly state: QueueState }): ReactNode {
  const detail = detailOf(queue, state, useZone());
  return (
    <tr className={state.needsAttention ? 'needs-attention' : undefined}>
      <td className="key">
        <StatusLabel kind={state.kind}>
          <Link href={queuePath(queue.name)}>{displayNameOf(queue.name)}</Link>
        </StatusLabel>
        <small title={detail}>{detail}</small>
      </td>
      {COLUMNS.map(([field]) => (
        <td
          key={field}
          className={`num ${field} figure-${!queue[field] ? 'zero' : (field === 'failed' && state.alerts.failed) || 'plain'}`}
        >
          {figure(queue[field])}
        </td>
      ))}
    </tr>
  );
}
