/** The webhook deliveries of a job that started no run. Hidden if there are none. */
import type { ReactNode } from 'react';
import type { Why } from '../../src/api/job-schemas.ts';
import { encodeSegment } from '../api/client.ts';
import { useApi } from '../api/queries.ts';
import { Card } from '../components/card.tsx';
import { ServerText } from '../components/server-text.tsx';
import { capitalize, count } from '../format/text.ts';
import { formatTimeWithZone } from '../format/time.ts';

export function DeliveriesCard({ job, zone }: { readonly job: string; readonly zone: string }): ReactNode {
  const records = useApi<Why>(`/v1/jobs/${encodeSegment(job)}/why`).data?.body.refused_deliveries;
  if (records === undefined) return null;
  return (
    <Card title="Webhook deliveries without a run" note="last 7 days">
      <ol className="changes">
        {records.map(({ reason, event, count: deliveries, last, address, message }) => (
          <li key={`${reason} ${event}`}>
            <p>
              <b>{reason === 'ignored' ? 'Ignored' : 'Refused'}:</b> {count(deliveries, 'delivery', 'deliveries')}
              {event !== undefined && ` of the event ${event}`}
              {deliveries > 1 && ', the last'} at {formatTimeWithZone(last, zone, 'second')}
              {address !== undefined && ` from ${address}`}
            </p>
            <p className="soft">
              <ServerText>{capitalize(message)}</ServerText>
            </p>
          </li>
        ))}
      </ol>
    </Card>
  );
}
