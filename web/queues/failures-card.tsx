/** A queue's kept failures by cause, with retry and discard. */
import { type ReactNode, useState } from 'react';
import type { FailureGroup, KeptFailures } from '../../src/api/failures/schemas.ts';
import type { Queue } from '../../src/api/queues/schemas.ts';
import { encodeSegment } from '../api/client.ts';
import { Allowed } from '../api/permissions.ts';
import { useApi } from '../api/queries.ts';
import { Card, ErrorMessage } from '../components/card.tsx';
import { Dialog } from '../components/dialog.tsx';
import { count } from '../format/text.ts';
import { CauseList, EXAMPLES_MAX } from './cause-list.tsx';
import { type FailureAction, useFailureActions } from './failure-actions.ts';
import { figure } from './queue-text.ts';

/** A bulk action that awaits confirmation. */
interface Question extends FailureAction {
  readonly runs: number;
  readonly error: string | undefined;
}

export function FailuresCard({ queue: { name } }: { readonly queue: Queue }): ReactNode {
  const found = useApi<KeptFailures>(`/v1/queues/${encodeSegment(name)}/failures?limit=${EXAMPLES_MAX}`);
  const actions = useFailureActions(name);
  const [question, setQuestion] = useState<Question>();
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
    const filter = { ...(group === undefined ? {} : { group: group.id }), until: items[0]?.failed_at ?? '' };
    const button = (verb: Question['verb'], text: string): ReactNode => (
      <Allowed to={`queue-${verb}`}>
        <button
          type="button"
          className="small"
          disabled={actions.isDisabled}
          {...(group === undefined ? {} : { 'aria-label': `${text}: ${group.error}` })}
          onClick={() => setQuestion({ verb, filter, runs: group?.count ?? total, error: group?.error })}
        >
          {text}
          {group === undefined && ' all'} …
        </button>
      </Allowed>
    );
    return (
      <span className="act">
        {button('retry', 'Retry')}
        {button('discard', 'Discard')}
      </span>
    );
  };
  const error = actions.error ?? found.error;
  if (total + dropped + expired === 0 && error === null && question === undefined) return null;
  return (
    <Card title="Failures by cause" note={groups.length > 1 ? buttons() : undefined}>
      <ErrorMessage error={error} />
      {actions.isPending && (
        <p role="status" className="soft">
          {actions.variables.verb === 'retry' ? 'Retrying …' : 'Discarding …'}
        </p>
      )}
      <CauseList state="failed" groups={groups} examples={items} total={total} actions={buttons} />
      {dropped + expired > 0 && (
        <p className="warning backlog">
          Retention has dropped {count(dropped + expired, 'failed run')} so far: {figure(expired)} for their age,{' '}
          {figure(dropped)} for their number.
        </p>
      )}
      {evicted > 0 && (
        <p className="warning backlog">
          The quota for large payloads has evicted the payload of {count(evicted, 'failed run')} so far.
        </p>
      )}
      {question !== undefined && (
        <Confirmation
          question={question}
          onNo={() => setQuestion(undefined)}
          onYes={() => {
            setQuestion(undefined);
            actions.mutate(question);
          }}
        />
      )}
    </Card>
  );
}

function Confirmation(props: {
  readonly question: Question;
  readonly onYes: () => void;
  readonly onNo: () => void;
}): ReactNode {
  const { question, ...handlers } = props;
  const isRetry = question.verb === 'retry';
  const yes = isRetry ? 'Retry' : 'Discard';
  return (
    <Dialog title={`${yes} ${count(question.runs, 'failed run')}?`} yes={yes} isDestructive={!isRetry} {...handlers}>
      <p>
        {isRetry
          ? 'Each run is retried with its payload and keys, oldest first.'
          : 'Discarded runs cannot be retried. This cannot be undone.'}
      </p>
      {question.error !== undefined && <pre className="definition">{question.error}</pre>}
    </Dialog>
  );
}
