/** The overview's row for undelivered notifications. */
import type { ReactNode } from 'react';
import { Link } from 'wouter';
import type { UndeliveredSummary } from '../../src/api/notifications/schemas.ts';
import { usePermissions } from '../api/permissions.ts';
import { useWrites } from '../api/queries.ts';
import { ErrorMessage } from '../components/card.tsx';
import { ManualLink } from '../components/manual-link.tsx';
import { StatusIcon } from '../components/status-icon.tsx';
import { count } from '../format/text.ts';

export function UndeliveredRow({ undelivered }: { readonly undelivered: UndeliveredSummary }): ReactNode {
  const writes = useWrites();
  const { may, isLimited } = usePermissions();
  return (
    <div className="need">
      <StatusIcon kind="bad" />
      <b className="need-job">Notifications</b>
      <div className="need-problems">
        <div className="need-problem">
          <div>
            <Link href="/cluster">{count(undelivered.count, 'notification is', 'notifications are')} undelivered</Link>{' '}
            <code className="last-line" title={undelivered.cause}>
              {undelivered.cause}
            </code>
            <ErrorMessage error={writes.error} />
          </div>
          <div className="act">
            <ManualLink section="notifications#test-and-inspect">Help</ManualLink>
            {may('message-dismiss') && !isLimited && (
              <button
                type="button"
                className="small"
                disabled={writes.isDisabled}
                aria-label="Dismiss undelivered notifications"
                onClick={() => writes.mutate([{ method: 'POST', path: '/v1/messages/dismiss' }])}
              >
                Dismiss
              </button>
            )}
          </div>
        </div>
      </div>
    </div>
  );
}
