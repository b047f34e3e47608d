/** The action buttons of the job page: Run, Edit, and a menu with the rest. */
import { useIsMutating } from '@tanstack/react-query';
import { useState } from 'react';
import { Link, useLocation } from 'wouter';
import type { Job } from '../../src/api/rows/job-answers.ts';
import { documentStartsBy } from '../../src/jobs/parents-first.ts';
import { part, query } from '../api.ts';
import { isPaused } from '../api-types.ts';
import { type Started, useOrders } from '../data.ts';
import { untilEnded } from '../ended-run.ts';
import {
  deleteVersion,
  disableJob,
  enableJob,
  type JobOrder,
  pauseJob,
  resumeJob,
  resumeLabel,
  stopRuns,
  useJobOrders,
} from '../job-orders.ts';
import { say } from '../notices.ts';
import { useRights } from '../rights.ts';
import { count } from '../words.ts';
import { Allowed } from './allowed.tsx';
import { Problem } from './card.tsx';
import { Dialog } from './dialog.tsx';
import { InputsDialog } from './inputs-dialog.tsx';
import { MakeUpDialog } from './make-up.tsx';
import { More } from './more.tsx';
import { PauseDialog } from './pause-dialog.tsx';

export function JobActions({ job }: { readonly job: Job }) {
  const path = `/v1/jobs/${part(job.name)}`;
  const [, go] = useLocation();
  const running = useOrders<Started>();
  const orders = useJobOrders();
  // A backfill may take hours. It has its own mutation, so that it blocks no other action and survives navigation.
  const making = ['make-up', job.name];
  const madeUp = useOrders<Started>(making);
  const isMakingUp = useIsMutating({ mutationKey: making }) > 0;
  /** The open dialog. For a deletion, the job as it was when the dialog opened. */
  const [asked, setAsked] = useState<'pause' | 'make-up' | 'inputs' | Job>();
  const isBusy = running.isDisabled || orders.isDisabled;
  const refused = orders.data?.find(({ hasFailed }) => hasFailed);
  const give = (order: JobOrder, onDone?: () => void) => {
    setAsked(undefined);
    orders.mutate(
      { jobs: [job.name], order },
      {
        onSuccess: ([outcome]) => {
          if (outcome === undefined || outcome.hasFailed) return;
          say(`${job.name} ${outcome.text}.`);
          onDone?.();
        },
      },
    );
  };
  const inputs = job.inputs ?? {};
  const hasInputs = Object.keys(inputs).length > 0;
  const run = (values?: Readonly<Record<string, string>>) => {
    setAsked(undefined);
    const body = values === undefined ? {} : { body: { inputs: values } };
    running.mutate([{ method: 'POST', path: `${path}/run?wait=false`, ...body }], {
      onSuccess: ([reply]) => {
        if (reply?.body.run !== undefined) go(`/jobs/${part(job.name)}/runs/${part(reply.body.run.id)}`);
      },
    });
  };
  const makeUp = (times: readonly string[]) => {
    const what = count(times.length, 'run');
    setAsked(undefined);
    say(`Backfill of ${job.name} started (${what}).`);
    const each = times.map((time) => ({
      method: 'POST' as const,
      path: `${path}/run?wait=false`,
      body: { scheduled_at: time },
      untilDone: async ({ run }: Started) => run && untilEnded(run.id),
    }));
    // Use the promise, because the user may have left the page by then.
    madeUp.mutateAsync(each).then(
      () => say(`Backfill of ${job.name} finished (${what}).`),
      (error: Error) => say(`Backfill of ${job.name} failed: ${error.message}`),
    );
  };
  const label = job.paused?.label;
  const isOwnPause = isPaused(job) && label === undefined;
  const { caller, may } = useRights();
  return (
    <>
      {(may('run') || may('put')) && (
        <More>
          {isPaused(job) && may('resume') && (
            <button type="button" disabled={isBusy} onClick={() => give(resumeJob)}>
              Resume
            </button>
          )}
          {isPaused(job) && typeof label === 'string' && may('resume') && (
            <button type="button" disabled={isBusy} onClick={() => give(resumeLabel(label))}>
              Resume all with {label}
            </button>
          )}
          {!isOwnPause && may('pause') && (
            <button type="button" disabled={isBusy} onClick={() => setAsked('pause')}>
              Pause …
            </button>
          )}
          <button type="button" disabled={isBusy} onClick={() => give(stopRuns)}>
            Stop active runs
          </button>
          <Allowed to="enable">
            <button type="button" disabled={isBusy} onClick={() => give(job.disabled ? enableJob : disableJob)}>
              {job.disabled ? 'Enable' : 'Disable'}
            </button>
          </Allowed>
          {documentStartsBy(job).isScheduled && (
            <button type="button" disabled={isBusy || isMakingUp} onClick={() => setAsked('make-up')}>
              Backfill …
            </button>
          )}
          {may('put') && <Link href={`/new${query({ from: job.name })}`}>Duplicate</Link>}
          <Allowed to="delete">
            <button type="button" className="final" disabled={isBusy} onClick={() => setAsked(job)}>
              Delete …
            </button>
          </Allowed>
        </More>
      )}
      <Link className="btn" href={`/jobs/${part(job.name)}/edit`}>
        {caller === undefined || may('put') ? 'Edit' : 'Definition'}
      </Link>
      <Allowed to="run">
        <button
          type="button"
          className="main"
          disabled={isBusy}
          aria-busy={running.isPending}
          onClick={() => (hasInputs ? setAsked('inputs') : run())}
        >
          {hasInputs ? 'Run …' : 'Run now'}
        </button>
      </Allowed>
      <Problem error={running.error ?? madeUp.error} />
      {refused !== undefined && !orders.isPending && (
        <p className="fault" role="alert">
          {refused.job} {refused.text}
        </p>
      )}
      {asked === 'make-up' && <MakeUpDialog job={job} onNo={() => setAsked(undefined)} onYes={makeUp} />}
      {asked === 'inputs' && (
        <InputsDialog job={job.name} inputs={inputs} onRun={run} onNo={() => setAsked(undefined)} />
      )}
      {asked === 'pause' && (
        <PauseDialog
          what={job.name}
          zone={job.zone}
          onNo={() => setAsked(undefined)}
          onPause={(fields) => give(pauseJob(fields))}
        />
      )}
      {typeof asked === 'object' && (
        <Dialog
          title={`Delete ${job.name}?`}
          yes="Delete"
          isDestructive
          onNo={() => setAsked(undefined)}
          onYes={() => give(deleteVersion(asked), () => go('/jobs'))}
        >
          <p>This deletes the job and its run history. Running attempts are allowed to finish.</p>
        </Dialog>
      )}
    </>
  );
}
