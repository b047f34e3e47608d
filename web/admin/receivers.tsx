/** Lists, adds, edits, tests and deletes stored receivers. No response contains a URL or password. */
import { type ReactNode, useState } from 'react';
import { Link } from 'wouter';
import type { ListedReceiver, Messages, Tested } from '../../src/api/notifications/schemas.ts';
import { encodeSegment, query } from '../api/client.ts';
import { useApi, useWrites } from '../api/queries.ts';
import { PageHeader } from '../components/card.tsx';
import { useUrlState } from '../components/url-state.ts';
import { RemoveDialog } from './dialogs.tsx';
import { ListCard, Pills, RowButton, When } from './list-card.tsx';
import { ReceiverDialog } from './receiver-dialog.tsx';
import { TYPE_NAMES } from './receiver-form.ts';

const EDITOR_PATH = /^\/(new|jobs\/[^/]+\/edit)(\?|$)/;

export function ReceiversSection(): ReactNode {
  const { data, error } = useApi<Messages>('/v1/messages?limit=1');
  const receivers = data && (data.body.receivers ?? []);
  // The name of the receiver to edit, or '' for a new one.
  const [editing, setEditing] = useState<string>();
  const [param, setParam] = useUrlState();
  const isEmailSetup = param('setup') === 'email' && receivers !== undefined;
  const closeForm = (): void => {
    setEditing(undefined);
    setParam('setup', '');
  };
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
    <button type="button" className="main" onClick={() => setEditing('')}>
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
        {EDITOR_PATH.test(param('from')) && (
          <p>
            <Link href={param('from')}>Back to the job</Link>
          </p>
        )}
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
            ({ labels, on, heartbeat }) =>
              on.length === 0 && !heartbeat ? (
                'jobs that list it in Notify'
              ) : (
                <Pills texts={Object.entries(labels).map((one) => one.join('='))} otherwise="all" />
              ),
          ],
          ['Events', (receiver) => <Events receiver={receiver} />],
          ['Updated', ({ modified_at: at, by }) => <When at={at} by={by} />],
        ]}
        actions={({ name }) => (
          <>
            <RowButton verb="Test" of={name} onClick={() => sendTest(name)} />{' '}
            <RowButton verb="Edit" of={name} onClick={() => setEditing(name)} />{' '}
            <RowButton verb="Delete" of={name} onClick={() => setDeleting(name)} />
          </>
        )}
      />
      {(editing !== undefined || isEmailSetup) && (
        <ReceiverDialog
          known={receivers ?? []}
          edited={receivers?.find(({ name, type }) => (isEmailSetup ? type === 'email' : name === editing))}
          isEmailSetup={isEmailSetup}
          onTest={sendTest}
          onClose={closeForm}
        />
      )}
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
      <Pills texts={on} otherwise={heartbeat ? 'a ping every minute' : 'set by each job'} />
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
