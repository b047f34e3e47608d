/** What fills the disk of the server that served the UI. */
import { Link } from 'wouter';
import type { DiskUsage } from '../../src/api/disk/schemas.ts';
import { bytesText, DELETED_JOB, remainingText, sizesText } from '../../src/base/text/disk-text.ts';
import { encodeSegment } from '../api/client.ts';
import { SLOW_POLL_MS, useApi } from '../api/queries.ts';
import { Card } from '../components/card.tsx';
import { StatusLabel } from '../components/status-icon.tsx';

const SHOWN_MAX = 10;

export function DiskCard() {
  const usage = useApi<DiskUsage>('/v1/cluster/disk', SLOW_POLL_MS).data?.body;
  if (usage === undefined) return null;
  const { server, remaining_seconds: seconds, parts, jobs } = usage;
  return (
    <Card title="Disk usage" note={`largest jobs on ${server}, estimated`}>
      {seconds !== null && (
        <p>
          <StatusLabel kind={seconds === 0 ? 'bad' : 'late'}>
            {seconds === 0 ? 'Disk space is low.' : `Disk space runs low ${remainingText(seconds)}.`}
          </StatusLabel>
        </p>
      )}
      <table className="facts">
        <tbody>
          {jobs.slice(0, SHOWN_MAX).map(({ name, bytes }, rank) => (
            <tr key={name ?? `deleted ${rank}`}>
              <th scope="row">
                {name === null ? DELETED_JOB : <Link href={`/jobs/${encodeSegment(name)}`}>{name}</Link>}
              </th>
              <td className="num">{bytesText(bytes)}</td>
            </tr>
          ))}
        </tbody>
      </table>
      <p className="soft">Data directory: {sizesText(parts)}.</p>
    </Card>
  );
}
