/** Offers to undo the last deletion, and says what that cannot bring back. */

import { useIsMutating } from '@tanstack/react-query';
import { type ReactNode, useEffect, useRef } from 'react';
import type { Version } from '../../src/api/audit/schemas.ts';
import type { Cluster } from '../../src/api/cluster/schemas.ts';
import { encodeSegment } from '../api/client.ts';
import { useApi, useApiEach } from '../api/queries.ts';
import { ManualLink } from '../components/manual-link.tsx';
import { ServerText } from '../components/server-text.tsx';
import { showToast } from '../components/toast.ts';
import { count } from '../format/text.ts';
import { type ActionResult, undoDeletion, useJobActions } from './actions.ts';
import { forgetDeletion, useLastDeletion } from './last-deletion.ts';

const NAMES_MAX = 10;

export function UndoDeletion(): ReactNode {
  const deleted = useLastDeletion();
  const actions = useJobActions();
  // A bulk deletion may still be in progress.
  const isBusy = useIsMutating() > 0;
  const card = useRef<HTMLElement>(null);
  const isShown = deleted.length > 0;
  useEffect(() => {
    if (isShown) card.current?.focus();
  }, [isShown]);
  if (!isShown) return null;
  const names = deleted.map(({ name }) => name).sort();
  const close = (): void => {
    forgetDeletion();
    actions.reset();
    document.getElementById('content')?.focus();
  };
  const onSuccess = (results: readonly ActionResult[]): void => {
    if (results.some(({ hasFailed }) => hasFailed)) return;
    showToast(`${subjectOf(names)} restored.`);
    close();
  };
  // Parents were deleted last, and must be restored first.
  const undo = (): void =>
    actions.mutate({ jobs: deleted.map(({ name }) => name).reverse(), order: undoDeletion(deleted) }, { onSuccess });
  return (
    <section className="card paragraphs undo" aria-labelledby="deletion" ref={card} tabIndex={-1}>
      <div className="row">
        <b id="deletion">{subjectOf(names)} deleted.</b>
        <div className="act">
          <button type="button" className="main" disabled={isBusy} onClick={undo}>
            Undo
          </button>
          <button type="button" disabled={isBusy} onClick={close}>
            Close
          </button>
        </div>
      </div>
      <RestoreLimits action="Undo" jobs={deleted.filter((job) => job.nats_stream).map(({ name }) => name)} />
      {actions.data
        ?.filter(({ job, hasFailed }) => hasFailed && names.includes(job))
        .map(({ job, text }) => (
          <p key={job} className="fault" role="alert">
            {job} <ServerText>{text}</ServerText>
          </p>
        ))}
    </section>
  );
}

interface RestoreLimitsProps {
  readonly action: string;
  /** The deleted jobs that may read a stream. */
  readonly jobs: readonly string[];
}

export function RestoreLimits({ action, jobs }: RestoreLimitsProps): ReactNode {
  const hasArchive = useApi<Cluster>('/v1/cluster').data?.body.archive !== undefined;
  const versions = useApiEach<readonly Version[]>(jobs.map((name) => `/v1/jobs/${encodeSegment(name)}/versions`));
  return (
    <>
      <p className="soft">
        {action} brings back a job’s definition, but not its backlog, kept failures, queue schedules or run history.{' '}
        {hasArchive ? 'An admin can instead' : 'If you have a backup, an admin can instead'}{' '}
        <ManualLink section="backup#undo-a-deletion">restore the job with its backlog</ManualLink>
        {hasArchive && ' from the archive'}.
      </p>
      {jobs.map((name, place) => {
        const { rereads_stream: stream, deleted_at: deletedAt } = versions[place]?.data?.body[0] ?? {};
        return (
          stream !== undefined && (
            <p key={name} className="fault" role="alert">
              {name} would run the messages in stream {stream} again from the oldest. To skip them, create the job with{' '}
              <code>starts_at</code> <code>{deletedAt}</code> instead.
            </p>
          )
        );
      })}
    </>
  );
}

function subjectOf(names: readonly string[]): string {
  if (names.length === 1) return `${names[0]} was`;
  return `${names.length > NAMES_MAX ? count(names.length, 'job') : names.join(', ')} were`;
}
