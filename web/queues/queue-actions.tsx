/** The action buttons of the queue page: enqueue, pause or resume, and a menu with the rest. */

import { type ReactNode, useState } from 'react';
import { Link } from 'wouter';
import type { Job } from '../../src/api/job-schemas.ts';
import type { Queue } from '../../src/api/queues/schemas.ts';
import type { FoundRuns } from '../../src/api/selection/schemas.ts';
import { isPaused } from '../api/api-types.ts';
import { encodeSegment, query } from '../api/client.ts';
import { usePermissions } from '../api/permissions.ts';
import { useApi, useWrites } from '../api/queries.ts';
import { ErrorMessage } from '../components/card.tsx';
import { Choice } from '../components/choice.tsx';
import { Dialog } from '../components/dialog.tsx';
import { DropdownMenu } from '../components/dropdown-menu.tsx';
import { ServerText } from '../components/server-text.tsx';
import { showToast } from '../components/toast.ts';
import { SAMPLE_MAX } from '../finder/bulk-write.ts';
import { RunSample } from '../finder/run-sample.tsx';
import { count } from '../format/text.ts';
import { enableJob, type JobAction, pauseJob, resumeJob, useJobActions } from '../jobs/actions.ts';
import { PauseDialog } from '../jobs/pause-dialog.tsx';
import { EnqueueButton } from '../runs/enqueue-button.tsx';
import { backlogText, figure } from './queue-text.ts';

export function QueueActions({ queue, job }: { readonly queue: Queue; readonly job: Job }): ReactNode {
  const { name } = job;
  const { may } = usePermissions();
  const actions = useJobActions();
  const purging = useWrites<{ readonly runs: number; readonly done: boolean }>();
  const [dialog, setDialog] = useState<'pause' | 'purge'>();
  const close = (): void => setDialog(undefined);
  const refused = actions.data?.find(({ hasFailed }) => hasFailed);
  const perform = (order: JobAction): void => {
    close();
    actions.mutate(
      { jobs: [name], order },
      { onSuccess: ([outcome]) => outcome?.hasFailed === false && showToast(`${name} ${outcome.text}.`) },
    );
  };
  const purge = (only: string): void => {
    close();
    purging.mutate([{ method: 'POST', path: `/v1/queues/${encodeSegment(name)}/purge${query({ only })}` }], {
      onSuccess: ([reply]) =>
        showToast(`${reply?.body.done ? 'Purged' : 'Purging'} ${count(reply?.body.runs ?? 0, 'run')}.`),
    });
  };
  const [operation, text, onClick] = job.disabled
    ? (['enable', 'Enable', () => perform(enableJob)] as const)
    : isPaused(job)
      ? (['resume', 'Resume', () => perform(resumeJob)] as const)
      : (['pause', 'Pause …', () => setDialog('pause')] as const);
  return (
    <>
      <DropdownMenu>
        <Link href={`/jobs/${encodeSegment(name)}`}>View the job</Link>
        <Link href={`/jobs/${encodeSegment(name)}/edit`}>{may('put') ? 'Edit the job' : 'Definition'}</Link>
        {may('queue-purge') && (
          <button type="button" className="final" disabled={purging.isDisabled} onClick={() => setDialog('purge')}>
            Purge …
          </button>
        )}
      </DropdownMenu>
      {may(operation) && (
        <button
          type="button"
          className={operation === 'pause' ? '' : 'main'}
          disabled={actions.isDisabled}
          onClick={onClick}
        >
          {text}
        </button>
      )}
      <EnqueueButton
        job={job}
        isEnqueue
        isMain={operation === 'pause'}
        onStarted={(run, isRepeated) =>
          showToast(isRepeated ? 'No new run: one with this key exists.' : 'The run was enqueued.', run)
        }
      />
      <ErrorMessage error={purging.error} />
      {refused !== undefined && (
        <p className="fault" role="alert">
          {name} <ServerText>{refused.text}</ServerText>
        </p>
      )}
      {dialog === 'pause' && (
        <PauseDialog
          what={name}
          zone={job.zone}
          isQueue={job.schedule === '@manually'}
          policy={job.on_pause ?? 'run'}
          onNo={close}
          onPause={(pause, shouldHold) => perform(pauseJob(pause, shouldHold))}
        />
      )}
      {dialog === 'purge' && <PurgeDialog queue={queue} onPurge={purge} onNo={close} />}
    </>
  );
}

const KINDS = ['waiting', 'retrying', 'delayed'] as const;

function PurgeDialog(props: {
  readonly queue: Queue;
  /** An empty `only` selects all kinds. */
  readonly onPurge: (only: string) => void;
  readonly onNo: () => void;
}): ReactNode {
  const { queue, onPurge, onNo } = props;
  const [only, setOnly] = useState<'' | (typeof KINDS)[number]>('');
  const chosen = only === '' ? queue : { waiting: 0, retrying: 0, delayed: 0, [only]: queue[only] };
  const runs = chosen.waiting + chosen.retrying + chosen.delayed;
  const path = `/v1/runs/find${query({ job: queue.name, phase: only || KINDS.join(), limit: SAMPLE_MAX })}`;
  const sample = useApi<FoundRuns>(path).data;
  const backlog = backlogText([chosen]);
  return (
    <Dialog
      title={`Purge ${queue.name}?`}
      yes={`Purge ${count(runs, 'run')}`}
      isDestructive
      isReady={runs > 0}
      onYes={() => onPurge(only)}
      onNo={onNo}
    >
      <p>Running attempts and failed runs are not affected.</p>
      <Choice
        label="Runs to purge"
        values={[['', 'All'], ...KINDS.map((kind) => [kind, `${figure(queue[kind])} ${kind}`] as const)]}
        value={only}
        onChange={setOnly}
      />
      <RunSample runs={sample?.body.items ?? []} total={runs} />
      <p className={backlog === undefined ? '' : 'loss'}>
        {backlog === undefined ? 'There is nothing to purge.' : `${backlog} will be cancelled. This cannot be undone.`}
      </p>
    </Dialog>
  );
}
