/** A queue's kept failures by cause, with retry and discard. */

import type { ReactNode } from 'react';
import type { FailureGroup, KeptFailures } from '../../src/api/failures/schemas.ts';
import type { Queue } from '../../src/api/queues/schemas.ts';
import { encodeSegment } from '../api/client.ts';
import { useApi } from '../api/queries.ts';
import { Card, ErrorMessage } from '../components/card.tsx';
import { ManualLink } from '../components/manual-link.tsx';
import { BulkButton } from '../finder/bulk-dialog.tsx';
import { FAILED } from '../finder/selector.ts';
import { count } from '../format/text.ts';
import { CauseList, causeText, EXAMPLES_MAX } from './cause-list.tsx';
import { figure } from './queue-text.ts';

export function FailuresCard({ queue: { name } }: { readonly queue: Queue }): ReactNode {
  const found = useApi<KeptFailures>(`/v1/queues/${encodeSegment(name)}/failures?limit=${EXAMPLES_MAX}`);
  const {
    count: total = 0,
    groups = [],
    items = [],
    dropped = 0,
    expired = 0,
    evicted_payloads: evicted = 0,
  } = found.data?.body ?? {};
  const buttons = (group?: FailureGroup): ReactNode => {
    // Runs that fail while the dialog is open are not in its count, so they are left alone.
    const selector = {
      job: name,
      phase: `${FAILED},missed`,
      ...(group && { group: group.id }),
      until: String(Date.parse(items[0]?.failed_at ?? '')),
    };
    const button = (verb: 'retry' | 'discard', text: string): ReactNode => (
      <BulkButton
        verb={verb}
        text={group === undefined ? `${text} all` : text}
        noun="failed run"
        isSmall
        cause={group && causeText(group)}
        selectors={[selector]}
      />
    );
    return (
      <span className="act">
        {button('retry', 'Retry')}
        {button('discard', 'Discard')}
      </span>
    );
  };
  const { error } = found;
  if (total + dropped + expired === 0 && error === null) return null;
  return (
    <Card title="Failures by cause" note={groups.length > 1 ? buttons() : undefined}>
      <ErrorMessage error={error} />
      <CauseList state="failed" groups={groups} examples={items} total={total} actions={buttons} />
      {dropped + expired > 0 && (
        <p className="warning backlog">
          Retention has dropped {count(dropped + expired, 'failed run')} so far: {figure(expired)} for their age,{' '}
          {figure(dropped)} for their number. <ManualLink section="reference/queues#kept-failures" />
        </p>
      )}
      {evicted > 0 && (
        <p className="warning backlog">
          The quota for large payloads has evicted the payload of {count(evicted, 'failed run')} so far.{' '}
          <ManualLink section="reference/limits#large-payloads-and-results" />
        </p>
      )}
    </Card>
  );
}
