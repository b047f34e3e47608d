/** The action buttons of the job page: Run, Edit, and a menu with the rest. */

import { useState } from 'react';
import { Link, useLocation } from 'wouter';
import type { Job } from '../../src/api/job-schemas.ts';
import { documentTriggers } from '../../src/jobs/dependencies.ts';
import { isPaused } from '../api/api-types.ts';
import { encodeSegment, query } from '../api/client.ts';
import { Allowed, usePermissions } from '../api/permissions.ts';
import { Dialog } from '../components/dialog.tsx';
import { DropdownMenu } from '../components/dropdown-menu.tsx';
import { ServerText } from '../components/server-text.tsx';
import { showToast } from '../components/toast.ts';
import { BulkButton } from '../finder/bulk-dialog.tsx';
import { EnqueueButton } from '../runs/enqueue-button.tsx';
import {
  DELETED,
  deleteVersion,
  disableJob,
  enableJob,
  type JobAction,
  pauseJob,
  resumeJob,
  resumeLabel,
  useJobActions,
} from './actions.ts';
import { BackfillDialog } from './backfill-dialog.tsx';
import { forgetDeletion } from './last-deletion.ts';
import { LostRuns } from './lost-runs.tsx';
import { PauseDialog } from './pause-dialog.tsx';

export function JobActions({ job }: { readonly job: Job }) {
  const [, navigate] = useLocation();
  const actions = useJobActions();
  /** The open dialog. For a deletion, the job as it was when the dialog opened. */
  const [dialog, setDialog] = useState<'pause' | 'make-up' | Job>();
  const isBusy = actions.isDisabled;
  const refused = actions.data?.find(({ hasFailed }) => hasFailed);
  const perform = (order: JobAction, onDone?: () => void) => {
    setDialog(undefined);
    actions.mutate(
      { jobs: [job.name], order },
      {
        onSuccess: ([outcome]) => {
          if (outcome === undefined || outcome.hasFailed) return;
          if (outcome.text !== DELETED) showToast(`${job.name} ${outcome.text}.`);
          onDone?.();
        },
      },
    );
  };
  const label = job.paused?.label;
  const isOwnPause = isPaused(job) && label === undefined;
  const { caller, may } = usePermissions();
  return (
    <>
      {(may('run') || may('put')) && (
        <DropdownMenu>
          {isPaused(job) && may('resume') && (
            <button type="button" disabled={isBusy} onClick={() => perform(resumeJob)}>
              Resume
            </button>
          )}
          {isPaused(job) && typeof label === 'string' && may('resume') && (
            <button type="button" disabled={isBusy} onClick={() => perform(resumeLabel(label))}>
              Resume all with {label}
            </button>
          )}
          {!isOwnPause && may('pause') && (
            <button type="button" disabled={isBusy} onClick={() => setDialog('pause')}>
              Pause …
            </button>
          )}
          <BulkButton
            verb="cancel"
            text="Cancel active runs"
            selectors={[{ job: job.name, phase: 'waiting,running,retrying' }]}
          />
          <Allowed to="enable">
            <button type="button" disabled={isBusy} onClick={() => perform(job.disabled ? enableJob : disableJob)}>
              {job.disabled ? 'Enable' : 'Disable'}
            </button>
          </Allowed>
          {documentTriggers(job).isScheduled && (
            <button type="button" disabled={isBusy} onClick={() => setDialog('make-up')}>
              Backfill …
            </button>
          )}
          {may('put') && <Link href={`/new${query({ from: job.name })}`}>Duplicate</Link>}
          <Allowed to="delete">
            <button type="button" className="final" disabled={isBusy} onClick={() => setDialog(job)}>
              Delete …
            </button>
          </Allowed>
        </DropdownMenu>
      )}
      <Link className="btn" href={`/jobs/${encodeSegment(job.name)}/edit`}>
        {caller === undefined || may('put') ? 'Edit' : 'Definition'}
      </Link>
      <EnqueueButton job={job} onStarted={(run) => navigate(run)} />
      {refused !== undefined && !actions.isPending && (
        <p className="fault" role="alert">
          {refused.job} <ServerText>{refused.text}</ServerText>
        </p>
      )}
      {dialog === 'make-up' && <BackfillDialog job={job} onClose={() => setDialog(undefined)} />}
      {dialog === 'pause' && (
        <PauseDialog
          what={job.name}
          isQueue={job.schedule === '@manually'}
          policy={job.on_pause ?? 'run'}
          zone={job.zone}
          onNo={() => setDialog(undefined)}
          onPause={(pause, shouldHold) => perform(pauseJob(pause, shouldHold))}
        />
      )}
      {typeof dialog === 'object' && (
        <Dialog
          title={`Delete ${job.name}?`}
          yes="Delete"
          isDestructive
          onNo={() => setDialog(undefined)}
          onYes={() => {
            forgetDeletion();
            perform(deleteVersion(dialog), () => navigate('/jobs'));
          }}
        >
          <p>This deletes the job and its run history. Running attempts are allowed to finish.</p>
          <LostRuns jobs={[job.name]} />
        </Dialog>
      )}
    </>
  );
}
