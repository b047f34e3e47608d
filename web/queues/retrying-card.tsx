/** A queue's runs in backoff, by the error of their last attempt. */
import type { ReactNode } from 'react';
import type { RetryingRuns } from '../../src/api/failures/schemas.ts';
import type { Queue } from '../../src/api/queues/schemas.ts';
import { encodeSegment } from '../api/client.ts';
import { useApi } from '../api/queries.ts';
import { Card } from '../components/card.tsx';
import { BulkButton } from '../finder/bulk-dialog.tsx';
import { CauseList, causeText, EXAMPLES_MAX } from './cause-list.tsx';
import { figure } from './queue-text.ts';

export function RetryingCard({ queue }: { readonly queue: Queue }): ReactNode {
  const found = useApi<RetryingRuns>(`/v1/queues/${encodeSegment(queue.name)}/retrying?limit=${EXAMPLES_MAX}`);
  const { groups = [], items = [], count = 0, total = 0, is_cut: isCut = false } = found.data?.body ?? {};
  if (groups.length === 0) return null;
  return (
    <Card title="Retrying by cause">
      <CauseList
        state="retrying"
        groups={groups}
        examples={items}
        total={count}
        actions={(group) => (
          <div className="act">
            <BulkButton
              verb="now"
              noun="retrying run"
              isSmall
              cause={causeText(group)}
              selectors={[{ job: queue.name, phase: 'retrying', group: group.id }]}
            />
          </div>
        )}
      />
      {isCut && (
        <p className="soft">
          These counts cover the newest {figure(count)} of {figure(total)} retrying runs.
        </p>
      )}
    </Card>
  );
}
