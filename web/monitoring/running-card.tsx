/** Lists running attempts, longest-running first, and the jobs with waiting runs. */

import { Link } from 'wouter';
import type { Queue } from '../../src/api/queues/schemas.ts';
import type { Execution } from '../../src/api/runs/schemas.ts';
import { encodeSegment } from '../api/client.ts';
import { FAST_POLL_MS, useApi } from '../api/queries.ts';
import { Card } from '../components/card.tsx';
import { useFrozenOnHover } from '../components/freeze-on-hover.ts';
import { StatusLabel } from '../components/status-icon.tsx';
import { duration, useNow, useZone } from '../format/time.ts';
import { displayNameOf } from '../jobs/job-list.ts';
import { figure, queuePath, queueReasonOf } from '../queues/queue-text.ts';

const SHOWN_MAX = 8;

export function RunningCard({ queues }: { readonly queues: readonly Queue[] }) {
  const nowMs = useNow();
  const zone = useZone();
  const busy = useApi<readonly Execution[]>('/v1/busy', FAST_POLL_MS).data;
  const [running, hold] = useFrozenOnHover(busy?.body ?? []);
  const waiting = queues.filter((queue) => queue.waiting > 0).sort((left, right) => right.waiting - left.waiting);
  const total = waiting.reduce((sum, queue) => sum + queue.waiting, 0);
  const waits = total === 0 ? '' : ` running, ${figure(total)} waiting`;
  return (
    <Card title="Running" note={`${running.length}${waits}`} hold={hold}>
      {running.length === 0 && <p className="soft">Nothing is running.</p>}
      {running.length > 0 && (
        <table>
          <tbody>
            {running.slice(0, SHOWN_MAX).map(({ id, run, job_name: job, node_name: node, started_at: startedAt }) => (
              <tr key={id}>
                <td className="key">
                  <Link href={`/jobs/${encodeSegment(job)}/runs/${encodeSegment(run)}`}>
                    <StatusLabel kind="run">{displayNameOf(job)}</StatusLabel>
                  </Link>
                </td>
                <td className="soft">{node}</td>
                <td className="num soft">
                  {duration(Math.max(1, Math.floor((nowMs - Date.parse(startedAt)) / 1_000)) * 1_000)}
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
      {running.length > SHOWN_MAX && <p className="soft">and {running.length - SHOWN_MAX} more</p>}
      {waiting.slice(0, SHOWN_MAX).map((queue) => (
        <p key={queue.name} className="soft backlog">
          <Link href={queuePath(queue.name)}>{displayNameOf(queue.name)}</Link>{' '}
          {queue.waiting === 1 ? 'is waiting' : `has ${figure(queue.waiting)} runs waiting`}{' '}
          {queueReasonOf(queue, zone)}
        </p>
      ))}
    </Card>
  );
}
