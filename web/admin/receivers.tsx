/** Lists, adds, widens, tests and deletes stored receivers. No response contains a URL or password. */
import { type ReactNode, useState } from 'react';
import type { ListedReceiver, Messages, Tested } from '../../src/api/notifications/schemas.ts';
import { encodeSegment, query } from '../api/client.ts';
import { useApi, useWrites } from '../api/queries.ts';
import { PageHeader } from '../components/card.tsx';
import { RemoveDialog } from './dialogs.tsx';
import { ListCard, Pills, RowButton, When } from './list-card.tsx';
import { ReceiverDialog, TYPE_NAMES } from './receiver-dialog.tsx';

export function ReceiversSection(): ReactNode {
  const { data, error } = useApi<Messages>('/v1/messages?limit=1');
  const receivers = data && (data.body.receivers ?? []);
  const [isAdding, setIsAdding] = useState(false);
  const [deleting, setDeleting] = useState<string>();
  const [tested, setTested] = useState('');
  const tests = useWrites<readonly Tested[]>();
  const sendTest = (receiver: string): void => {
    setTested(receiver);
    tests.mutate([{ method: 'POST', path: `/v1/messages/test${query({ receiver })}` }]);
  };
  const failure = tests.error?.message ?? tests.data?.[0]?.body[0]?.error;
  const outcome = failure === undefined ? 'is being sent…' : failure === null ? 'was delivered.' : `failed: ${failure}`;
  const create = (
    <button type="button" className="main" onClick={() => setIsAdding(true)}>
      New receiver
    </button>
  );
  return (
    <>
      <PageHeader title="Notifications" actions={create}>
        <p>
          Receivers are notified of job and cluster problems. URLs and passwords are stored encrypted and are never
          shown.
        </p>
        <p role="status">
          {receivers?.some(({ name }) => name === tested) && (
            <span className={failure ? 'fault' : undefined}>
              The test notification to {tested} {outcome}
            </span>
          )}
        </p>
      </PageHeader>
      <ListCard
        noun="receiver"
        items={receivers}
        error={error}
        empty="No stored receivers yet. Add Slack, a webhook or an email address. Receivers from the servers’ files are not listed."
        keyOf={({ name }) => name}
        columns={[
          ['Name', (receiver) => <Name receiver={receiver} />],
          [
            'Sends to',
            ({ type, target, heartbeat, mail_owners: owners }) =>
              `${TYPE_NAMES[heartbeat ? 'heartbeat' : type]}, ${target}${owners ? ' and job owners' : ''}`,
          ],
          [
            'Jobs',
            ({ labels }) => <Pills texts={Object.entries(labels).map((one) => one.join('='))} otherwise="all" />,
          ],
          ['Events', (receiver) => <Events receiver={receiver} />],
          ['Updated', ({ modified_at: at, by }) => <When at={at} by={by} />],
        ]}
        actions={({ name }) => (
          <>
            <RowButton verb="Test" of={name} onClick={() => sendTest(name)} />{' '}
            <RowButton verb="Delete" of={name} onClick={() => setDeleting(name)} />
          </>
        )}
      />
      {isAdding && <ReceiverDialog known={receivers ?? []} onSaved={sendTest} onClose={() => setIsAdding(false)} />}
      {deleting !== undefined && (
        <RemoveDialog
          verb="Delete"
          what={`receiver ${deleting}`}
          request={{ method: 'DELETE', path: `/v1/receivers/${encodeSegment(deleting)}` }}
          onClose={() => setDeleting(undefined)}
        >
          It gets no further notifications, also from jobs that refer to it. This cannot be undone.
        </RemoveDialog>
      )}
    </>
  );
}

function Events({ receiver }: { readonly receiver: ListedReceiver }): ReactNode {
  const { name, on, unreported, heartbeat, incident_on: incidentOn } = receiver;
  const update = useWrites();
  const path = `/v1/receivers/${encodeSegment(name)}`;
  return (
    <>
      <Pills texts={on} otherwise={heartbeat ? 'a ping every minute' : 'none'} />
      {incidentOn !== undefined && (
        <div className="unreported">
          <small className={update.error ? 'fault' : undefined}>
            {update.error?.message ?? 'With incidents, jobs that fail for one cause share a notification.'}
          </small>
          <RowButton
            verb="Switch to incidents"
            of={`for ${name}`}
            onClick={() => update.mutate([{ method: 'PATCH', path, body: { on: incidentOn } }])}
          />
        </div>
      )}
      {unreported !== undefined && (
        <div className="unreported">
          <small className="fault">
            {update.error?.message ?? `No receiver gets these problems: ${unreported.problems.join(', ')}.`}
          </small>
          <RowButton
            verb="Send all problems"
            of={`to ${name}`}
            onClick={() => update.mutate([{ method: 'PATCH', path, body: { on: unreported.on } }])}
          />
        </div>
      )}
    </>
  );
}

function Name({ receiver: { name, problem } }: { readonly receiver: ListedReceiver }): ReactNode {
  return (
    <>
      {name}
      {problem !== undefined && <small className="fault">{problem}</small>}
    </>
  );
}
