/** The buttons that retry a root job's failed or incomplete workflow runs in a period of logical dates. */
import { type ReactNode, useState } from 'react';
import type { RetriedWorkflow, WorkflowRun } from '../../src/api/workflows/schemas.ts';
import { encodeSegment, query } from '../api/client.ts';
import { usePermissions } from '../api/permissions.ts';
import { type Page, useApi, useWrites } from '../api/queries.ts';
import { ErrorMessage } from '../components/card.tsx';
import { Dialog } from '../components/dialog.tsx';
import { showToast } from '../components/toast.ts';
import { count } from '../format/text.ts';

interface RetryFailedProps {
  readonly root: string;
  /** The workflow runs on the page, whose failures give the initial period. */
  readonly workflows: readonly WorkflowRun[];
}

const STATES = ['failed', 'incomplete'] as const;
type RetriedState = (typeof STATES)[number];

export function RetryFailed(props: RetryFailedProps): ReactNode {
  return STATES.map((state) => <RetryButton key={state} {...props} state={state} />);
}

function RetryButton({ root, workflows, state }: RetryFailedProps & { readonly state: RetriedState }): ReactNode {
  const { may } = usePermissions();
  const [isOpen, setIsOpen] = useState(false);
  const dates = workflows.flatMap(({ job, state: own, logical_date: date }) =>
    job === root && own === state ? [date] : [],
  );
  return (
    <>
      {dates.length > 0 && may('workflow-retry-many') && (
        <button type="button" onClick={() => setIsOpen(true)}>
          Retry {state} runs
        </button>
      )}
      {isOpen && <PeriodDialog root={root} state={state} dates={dates.sort()} onClose={() => setIsOpen(false)} />}
    </>
  );
}

interface PeriodDialogProps {
  readonly root: string;
  readonly state: RetriedState;
  readonly dates: readonly string[];
  readonly onClose: () => void;
}

function PeriodDialog({ root, state, dates, onClose }: PeriodDialogProps): ReactNode {
  const writes = useWrites<Page<RetriedWorkflow>>();
  const [first, setFirst] = useState(dates[0] ?? '');
  const [last, setLast] = useState(dates.at(-1) ?? '');
  const date = `${first}..${last}`;
  const path = first === '' || first > last ? null : `/v1/workflows${query({ job: root, state, date })}`;
  const { data, error } = useApi<Page<WorkflowRun>>(path);
  const preview = data?.path === path ? data.body : undefined;
  const days = preview?.items.filter(({ job }) => job === root).map(({ logical_date: day }) => day) ?? [];
  const failed = days.length;
  const refusals = writes.data?.[0]?.body.items.filter(({ refused }) => refused !== null) ?? [];
  const send = (): void =>
    writes.mutate(
      [
        {
          method: 'POST',
          path: `/v1/jobs/${encodeSegment(root)}/workflows/retry${query({ date, ...(state !== 'failed' && { state }) })}`,
        },
      ],
      {
        onSuccess: ([reply]) => {
          const items = reply?.body.items ?? [];
          const retried = items.filter(({ refused }) => refused === null).length;
          if (retried === items.length && reply?.body.next === null) document.querySelector('dialog')?.close();
          showToast(`Retrying ${count(retried, 'workflow run')}.`);
        },
      },
    );
  return (
    <Dialog
      title={`Retry the ${state} workflow runs of ${root}?`}
      yes={`Retry ${count(failed, 'workflow run')}`}
      isReady={failed > 0 && !writes.isDisabled}
      onYes={send}
      onNo={onClose}
    >
      <p>
        Each continues from its unsuccessful jobs, with its own logical time and inputs. Jobs that forbid overlaps take
        them in turn. Times that were backfilled since are skipped.
      </p>
      <div className="pair">
        <label>
          First logical date
          <input type="date" value={first} onChange={({ target }) => setFirst(target.value)} />
        </label>
        <label>
          Last logical date
          <input type="date" value={last} onChange={({ target }) => setLast(target.value)} />
        </label>
      </div>
      {failed > 0 && (
        <p>
          {state === 'failed' ? 'Failed' : 'Incomplete'} on {[...new Set(days)].sort().join(', ')}.
        </p>
      )}
      {writes.isPending && <progress aria-label="Progress" />}
      {preview?.next && <p>There may be more. Repeat this for the older ones.</p>}
      {refusals.length > 0 && (
        <div role="alert">
          {refusals.map(({ id, logical_date: day, refused, superseded_by: later }) => (
            <p key={id} className={later === null ? 'fault' : undefined}>
              {day} was not retried: {refused}
            </p>
          ))}
        </div>
      )}
      <ErrorMessage error={writes.error ?? error} />
    </Dialog>
  );
}
