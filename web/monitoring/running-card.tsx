/** Lists running attempts, longest-running first. */
import type { ReactNode } from 'react';
import { Link } from 'wouter';
import type { Execution } from '../../src/api/runs/schemas.ts';
import { FAST_POLL_MS, useApi } from '../api/queries.ts';
import { Card } from '../components/card.tsx';
import { useFrozenOnHover } from '../components/freeze-on-hover.ts';
import { StatusLabel } from '../components/status-icon.tsx';
import { count } from '../format/text.ts';
import { duration, useNow } from '../format/time.ts';
import { displayNameOf } from '../jobs/job-list.ts';
import { runPath } from '../workflows/workflow-text.ts';

const SHOWN_MAX = 5;

export function RunningCard(): ReactNode {
  const nowMs = useNow();
  const busy = useApi<readonly Execution[]>('/v1/busy', FAST_POLL_MS).data;
  const [running, hold] = useFrozenOnHover(busy?.body ?? []);
  const all = <Link href="/runs?phase=waiting,running,retrying">{count(running.length, 'attempt')}</Link>;
  return (
    <Card title="Running" note={running.length > 0 && <>{all}, longest first</>} hold={hold}>
      {busy !== undefined && running.length === 0 && <p className="soft vacant">Nothing is running.</p>}
      {running.length > 0 && (
        <table className="glance">
          <tbody>
            {running.slice(0, SHOWN_MAX).map(({ id, run, job_name: job, node_name: node, started_at: startedAt }) => (
              <tr key={id}>
                <td className="key">
                  <StatusLabel kind="run">
                    <Link href={runPath(job, run)}>{displayNameOf(job)}</Link>
                  </StatusLabel>
                </td>
                <td className="soft node-name" title={node}>
                  {node}
                </td>
                <td className="num soft">
                  {duration(Math.max(1, Math.floor((nowMs - Date.parse(startedAt)) / 1_000)) * 1_000)}
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
    </Card>
  );
}
