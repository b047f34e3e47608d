/** The ranges of a job's JetStream messages that started no run. Hidden if none needs attention. */
import type { ReactNode } from 'react';
import type { StreamRanges } from '../../src/api/streams/schemas.ts';
import { describeSequences } from '../../src/jobs/runs/describe-ranges.ts';
import { encodeSegment } from '../api/client.ts';
import { usePermissions } from '../api/permissions.ts';
import { useApi, useWrites } from '../api/queries.ts';
import { Card } from '../components/card.tsx';
import { ServerText } from '../components/server-text.tsx';
import { showServerToast } from '../components/toast.ts';
import { capitalize } from '../format/text.ts';

export function RangesCard({ job }: { readonly job: string }): ReactNode {
  const path = `/v1/jobs/${encodeSegment(job)}/ranges`;
  const ranges = useApi<StreamRanges>(path).data?.body.items.filter((range) => range.needs_attention) ?? [];
  const writes = useWrites();
  const { may } = usePermissions();
  if (ranges.length === 0) return null;
  const button = (action: 'run' | 'dismiss', range: string): ReactNode =>
    may(`ranges-${action}`) && (
      <button
        type="button"
        className="small"
        disabled={writes.isDisabled}
        aria-label={`${capitalize(action)} messages ${range}`}
        onClick={() =>
          void writes
            .mutateAsync([{ method: 'POST', path: `${path}/${action}?range=${range}` }])
            .catch((error: Error) => showServerToast(`${capitalize(error.message)}.`))
        }
      >
        {capitalize(action)}
      </button>
    );
  return (
    <Card title="Stream messages without a run" note="last 7 days">
      <ol className="changes">
        {ranges.map((range) => (
          <li key={`${range.stream} ${range.first} ${range.explanation}`}>
            <p>
              <b>
                {range.stream} {describeSequences(range)}
              </b>{' '}
              {range.state === 'gone' && 'no longer in the stream'}
              {range.state === 'running' && 'running'}
              {range.state === 'open' && button('run', describeSequences(range))}{' '}
              {button('dismiss', describeSequences(range))}
            </p>
            <p className="soft">
              <ServerText>{capitalize(range.explanation)}</ServerText>
            </p>
          </li>
        ))}
      </ol>
    </Card>
  );
}
