/** Lists running attempts, longest-running first, and queued runs. */
import { Link } from 'wouter';
import type { Execution } from '../../src/api/runs/schemas.ts';
import { encodeSegment } from '../api/client.ts';
import { FAST_POLL_MS, useApi } from '../api/queries.ts';
import { Card } from '../components/card.tsx';
import { useFrozenOnHover } from '../components/freeze-on-hover.ts';
import { StatusLabel } from '../components/status-icon.tsx';
import { waitReasonOf } from '../format/status.ts';
import { duration, useNow, useZone } from '../format/time.ts';
import { displayNameOf } from '../jobs/job-list.ts';
import { usePending } from './queued-runs.ts';

const SHOWN_MAX = 8;

export function RunningCard() {
  const nowMs = useNow();
  const zone = useZone();
  const busy = useApi<readonly Execution[]>('/v1/busy', FAST_POLL_MS).data;
  const [running, hold] = useFrozenOnHover(busy?.body ?? []);
  const { items: pending = [], next = null } = usePending() ?? {};
  /** The oldest queued run of each job. */
  const waiting = new Map(pending.map((run) => [run.job, run]));
  const waits = pending.length === 0 ? '' : `, ${pending.length}${next === null ? '' : '+'} queued`;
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
      {[...waiting.values()].slice(0, SHOWN_MAX).map(({ id, job, ...run }) => (
        <p key={id} className="soft">
          <Link href={`/jobs/${encodeSegment(job)}/runs/${encodeSegment(id)}`}>{displayNameOf(job)}</Link> is waiting{' '}
          {waitReasonOf(run, zone)}
        </p>
      ))}
    </Card>
  );
}
