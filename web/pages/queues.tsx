/** The queue list, with each queue's backlog, rates and time to drain. */
import { type ReactNode, useState } from 'react';
import { Link, useLocation } from 'wouter';
import type { Queue, Queues } from '../../src/api/queues/schemas.ts';
import { encodeSegment, query } from '../api/client.ts';
import { usePermissions } from '../api/permissions.ts';
import { QUEUE_POLL_MS, useApi, useWrites } from '../api/queries.ts';
import { EmptyState, ErrorMessage, PageHeader } from '../components/card.tsx';
import { Dialog } from '../components/dialog.tsx';
import { StatusLabel } from '../components/status-icon.tsx';
import { useUrlState } from '../components/url-state.ts';
import { count } from '../format/text.ts';
import { useDebounced, useNow } from '../format/time.ts';
import { attentionFirst, type QueueState, queuesHeadline, stateOf } from '../queues/queue-state.ts';
import { ageText, backlogText, drainText, figure, NO_FIGURE, queuePath } from '../queues/queue-text.ts';
import { useProblems } from '../queues/use-problems.ts';

const PER_PAGE = 100;

interface Column {
  readonly title: string;
  readonly text: (queue: Queue, nowMs: number) => string;
  readonly alert?: keyof QueueState['alerts'];
}

const COLUMNS: readonly Column[] = [
  { title: 'Waiting', text: ({ waiting }) => figure(waiting) },
  { title: 'Running', text: ({ running }) => figure(running) },
  { title: 'Retrying', text: ({ retrying }) => figure(retrying) },
  { title: 'Delayed', text: ({ delayed }) => figure(delayed) },
  { title: 'Failed', text: ({ failed }) => figure(failed), alert: 'failed' },
  { title: 'Oldest', text: ageText, alert: 'oldest' },
  { title: 'In/min', text: (queue) => figure(queue.in_per_minute) },
  { title: 'Out/min', text: (queue) => figure(queue.out_per_minute) },
  { title: 'Time to drain', text: drainText },
  { title: 'Workers', text: ({ executor, workers }) => (executor === 'worker' ? figure(workers) : NO_FIGURE) },
];

export function QueuesPage(): ReactNode {
  const nowMs = useNow();
  const problems = useProblems();
  const [read, write] = useUrlState();
  const q = useDebounced(read('q'));
  const page = Math.max(1, Math.floor(Number(read('page'))) || 1);
  const range = { _start: (page - 1) * PER_PAGE, _end: page * PER_PAGE };
  const found = useApi<Queues>(
    `/v1/queues${query({ q, _sort: read('sort') || 'attention', scheduled: 'false', ...range })}`,
    QUEUE_POLL_MS,
  );
  const { items = [], total } = found.data?.body ?? {};
  // The problems are polled separately, so the page is sorted again to match its marks.
  const rows = read('sort') === '' ? attentionFirst(items, problems ?? []) : items;
  const isFiltered = read('q') !== '' || found.data?.path?.includes('?q=') === true;
  if (total === 0 && !isFiltered) return <NoQueues />;
  // A summary of some queues would be mistaken for a summary of all.
  const isWhole = total === items.length && !isFiltered;
  const counted = total === undefined ? 'Queues' : `${count(total, 'queue')}${isFiltered ? ' found' : ''}`;
  return (
    <>
      <PageHeader
        title={isFiltered || problems === undefined ? counted : queuesHeadline(problems)}
        tab="Queues"
        actions={<NewQueue />}
      >
        <p>
          {isWhole ? `${counted} with ${backlogText(items) ?? 'no backlog'}. ` : !isFiltered && total && `${counted}. `}
          Scheduled jobs are under <Link href="/jobs">Jobs</Link>.
        </p>
      </PageHeader>
      <ErrorMessage error={found.error} />
      <div className="filters">
        <input
          type="search"
          aria-label="Queue name"
          placeholder="Queue name"
          value={read('q')}
          onChange={({ target }) => write('q', target.value)}
        />
        <select aria-label="Sort order" value={read('sort')} onChange={({ target }) => write('sort', target.value)}>
          <option value="">Sort by urgency</option>
          <option value="name">Sort by name</option>
          <option value="backlog">Sort by backlog</option>
          <option value="oldest">Sort by oldest run</option>
        </select>
      </div>
      <section className="card">
        {items.length === 0 ? (
          <p className="soft none">{total !== undefined ? 'No matching queues' : found.isPending && 'Loading …'}</p>
        ) : (
          <table className="queues">
            <thead>
              <tr>
                <th>Queue</th>
                {COLUMNS.map(({ title }) => (
                  <th key={title} className="num">
                    {title}
                  </th>
                ))}
              </tr>
            </thead>
            <tbody>
              {rows.map((queue) => (
                <Row key={queue.name} queue={queue} nowMs={nowMs} state={stateOf(queue, problems ?? [])} />
              ))}
            </tbody>
          </table>
        )}
        {total !== undefined && (total > PER_PAGE || page > 1) && (
          <div className="pages">
            <button type="button" disabled={page === 1} onClick={() => write('page', String(page - 1))}>
              Previous
            </button>
            <span className="soft">
              Page {page} of {Math.ceil(total / PER_PAGE)}
            </span>
            <button type="button" disabled={range._end >= total} onClick={() => write('page', String(page + 1))}>
              Next
            </button>
          </div>
        )}
      </section>
    </>
  );
}

interface RowProps {
  readonly queue: Queue;
  readonly nowMs: number;
  readonly state: QueueState;
}

function Row({ queue, nowMs, state }: RowProps): ReactNode {
  const blocker = state.text === 'behind' ? queue.blocked_by?.replace('_', ' ') : undefined;
  return (
    <tr className={state.needsAttention ? 'needs-attention' : undefined}>
      <td className="key">
        <Link href={queuePath(queue.name)}>{queue.name}</Link>
        <small>
          <StatusLabel kind={state.kind}>
            {state.text}
            {blocker !== undefined && `, blocked by ${blocker}`}
          </StatusLabel>
        </small>
      </td>
      {COLUMNS.map(({ title, text, alert }) => {
        const shown = text(queue, nowMs);
        const tone = shown === '0' || shown === NO_FIGURE ? 'zero' : alert && state.alerts[alert];
        return (
          <td key={title} className={`num figure-${tone || 'plain'}`} data-title={title}>
            {shown}
          </td>
        );
      })}
    </tr>
  );
}

function NoQueues(): ReactNode {
  return (
    <EmptyState title="No queues yet" action={<NewQueue text="Create your first queue" />}>
      A queue holds the runs that your applications enqueue until workers process them. Scheduled jobs are under{' '}
      <Link href="/jobs">Jobs</Link>. To create a queue with the CLI: <code>carillon queue create mail</code>
    </EmptyState>
  );
}

function NewQueue({ text = 'New queue' }: { readonly text?: string }): ReactNode {
  const [, navigate] = useLocation();
  const writes = useWrites();
  /** Undefined while the dialog is closed. */
  const [name, setName] = useState<string>();
  if (!usePermissions().may('put')) return null;
  const trimmed = name?.trim() ?? '';
  const create = (): void => {
    // The promise outlives this component, which the empty page unmounts as soon as the queue exists.
    writes.mutateAsync([{ method: 'PUT', path: `/v1/queues/${encodeSegment(trimmed)}`, body: {} }]).then(
      () => navigate(queuePath(trimmed)),
      () => undefined,
    );
  };
  return (
    <>
      <button type="button" className="main" disabled={writes.isDisabled} onClick={() => setName('')}>
        {text}
      </button>
      {name !== undefined && (
        <Dialog
          title="New queue"
          yes="Create"
          isReady={trimmed !== '' && !writes.isDisabled}
          onYes={create}
          onNo={() => {
            setName(undefined);
            writes.reset();
          }}
        >
          <p>A queue is a job for workers, with at-least-once delivery and retries with backoff.</p>
          <label>
            Name
            <input value={name} placeholder="mail" onChange={({ target }) => setName(target.value)} />
            <small>Lower-case letters, digits, _ and -.</small>
          </label>
          <ErrorMessage error={writes.error} />
        </Dialog>
      )}
    </>
  );
}
