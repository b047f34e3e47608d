/** The overview's queues: the largest backlogs, paused queues, and those with a problem. */
import type { ReactNode } from 'react';
import { Link } from 'wouter';
import type { AttentionItem } from '../../src/api/problems/schemas.ts';
import type { Queue, Queues } from '../../src/api/queues/schemas.ts';
import { QUEUE_POLL_MS, useApi } from '../api/queries.ts';
import { Card, ErrorMessage } from '../components/card.tsx';
import { useFrozenOnHover } from '../components/freeze-on-hover.ts';
import { StatusLabel } from '../components/status-icon.tsx';
import type { Status } from '../format/status.ts';
import { endOfPause } from '../format/text.ts';
import { useZone } from '../format/time.ts';
import { displayNameOf } from '../jobs/job-list.ts';
import { figure, queuePath, queueReasonOf } from '../queues/queue-text.ts';
import { appearanceOf, notableQueues } from './problems.ts';

const LOADED_MAX = 50;
const COLUMNS = [
  ['waiting', 'Waiting'],
  ['retrying', 'Retrying'],
  ['failed', 'Failed'],
  ['out_per_minute', 'Out/min'],
] as const;

export function QueuesCard({ problems }: { readonly problems: readonly AttentionItem[] }): ReactNode {
  const { data, error } = useApi<Queues>(
    `/v1/queues?_sort=backlog&idle_scheduled=false&_end=${LOADED_MAX}`,
    QUEUE_POLL_MS,
  );
  const { items = [], total } = data?.body ?? {};
  // A failed step is listed as a queue while its failure is kept, but belongs to its workflow.
  const queues = items.filter(
    ({ name, waiting, paused }) => waiting > 0 || paused !== null || !problems.some(({ step }) => step === name),
  );
  const rows = notableQueues(queues, problems).map((queue) => ({
    queue,
    problem: problems.find(({ job }) => job === queue.name),
  }));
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

/** What the queue is doing. Whether that is a problem is for the server to say. */
function activityOf(queue: Queue, zone: string): readonly [Status, string] {
  if (queue.disabled) return ['skip', 'disabled'];
  if (queue.paused !== null) return ['skip', `paused ${endOfPause(queue.paused, zone)}`];
  if (queue.waiting > 0) return ['run', `waiting ${queueReasonOf(queue, zone)}`];
  if (queue.running > 0 || queue.out_per_minute) return ['run', 'active'];
  return queue.retrying > 0 ? ['run', 'waiting to retry'] : ['next', 'idle'];
}

function Row({ queue, problem }: { readonly queue: Queue; readonly problem: AttentionItem | undefined }): ReactNode {
  const [kind, detail] = activityOf(queue, useZone());
  return (
    <tr>
      <td className="key">
        <StatusLabel kind={problem === undefined ? kind : appearanceOf(problem).status}>
          <Link href={queuePath(queue.name)}>{displayNameOf(queue.name)}</Link>
        </StatusLabel>
        <small title={detail}>{detail}</small>
      </td>
      {COLUMNS.map(([field]) => (
        <td
          key={field}
          className={`num ${field} figure-${!queue[field] ? 'zero' : field === 'failed' ? 'bad' : 'plain'}`}
        >
          {figure(queue[field])}
        </td>
      ))}
    </tr>
  );
}
