/** Cancelling and retrying a workflow run and marking its steps, each after a confirmation. */

import { type ReactNode, useState } from 'react';
import type { WorkflowRun, WorkflowStep } from '../../src/api/workflows/schemas.ts';
import { isHiddenRoot } from '../../src/jobs/workflows/describe-workflow.ts';
import { isWorkflowFinished } from '../../src/jobs/workflows/workflow.ts';
import { encodeSegment, selection } from '../api/client.ts';
import { usePermissions } from '../api/permissions.ts';
import { useWrites } from '../api/queries.ts';
import { ErrorMessage } from '../components/card.tsx';
import { Dialog } from '../components/dialog.tsx';
import { showToast } from '../components/toast.ts';
import { formatTimeWithZone } from '../format/time.ts';
import { MarkDialog, type Marking } from './mark-dialog.tsx';
import { canRetryFrom, isUnsuccessful } from './workflow-text.ts';

interface Action {
  readonly verb: 'cancel' | 'retry';
  readonly workflow: WorkflowRun;
  readonly from?: string;
  readonly only?: string;
}

export interface WorkflowActions {
  /** "Cancel" and "Retry", as far as the state and the user's role allow. */
  readonly buttons: (workflow: WorkflowRun) => ReactNode;
  /** The buttons of one step. */
  readonly retryFrom: (workflow: WorkflowRun, step: WorkflowStep | undefined) => ReactNode;
  /** To be rendered once per page. It keeps its workflow run while live updates change the page behind it. */
  readonly dialog: ReactNode;
}

export function useWorkflowActions(zone: string): WorkflowActions {
  const { may } = usePermissions();
  const [asked, setAsked] = useState<Action>();
  const [marking, setMarking] = useState<Marking>();
  return {
    buttons: (workflow) =>
      !isHiddenRoot(workflow.job) && (
        <>
          {!isWorkflowFinished(workflow.state) && may('workflow-cancel') && (
            <button type="button" onClick={() => setAsked({ verb: 'cancel', workflow })}>
              Cancel
            </button>
          )}
          {workflow.steps?.some(isUnsuccessful) && may('workflow-retry') && (
            <button type="button" className="main" onClick={() => setAsked({ verb: 'retry', workflow })}>
              Retry
            </button>
          )}
        </>
      ),
    retryFrom: (workflow, step) => {
      if (step === undefined) return null;
      const { job } = step;
      const button = (label: string, onClick: () => void, className = 'small'): ReactNode => (
        <button type="button" className={className} aria-label={`${label}: ${job}`} onClick={onClick}>
          {label}
        </button>
      );
      const mark = (label: string, as: Marking['as'], className?: string): ReactNode =>
        may('workflow-mark') && button(label, () => setMarking({ workflow, job, as }), className);
      if (step.awaits_approval)
        return (
          <>
            {mark('Reject', 'rejected')}
            {mark('Approve', 'approved', 'small main')}
          </>
        );
      if (!canRetryFrom(step) || !may('workflow-retry') || isHiddenRoot(workflow.job)) return null;
      return (
        <>
          {isUnsuccessful(step) && mark('Mark as done', 'succeeded')}
          {button('Rerun step', () => setAsked({ verb: 'retry', workflow, only: job }))}
          {button('Retry from here', () => setAsked({ verb: 'retry', workflow, from: job }))}
        </>
      );
    },
    dialog: (
      <>
        {asked && <Confirmation action={asked} zone={zone} onClose={() => setAsked(undefined)} />}
        {marking && <MarkDialog {...marking} zone={zone} onClose={() => setMarking(undefined)} />}
      </>
    ),
  };
}

interface ConfirmationProps {
  readonly action: Action;
  readonly zone: string;
  readonly onClose: () => void;
}

function Confirmation({ action: { verb, workflow, from, only }, zone, onClose }: ConfirmationProps): ReactNode {
  const writes = useWrites();
  const name = `${workflow.job}, ${formatTimeWithZone(workflow.logical_time, zone)}`;
  const send = (): void =>
    writes.mutate(
      [{ method: 'POST', path: `/v1/workflows/${encodeSegment(workflow.id)}/${verb}${selection({ from, only })}` }],
      {
        onSuccess: () => {
          // Closing the element restores the focus, and calls `onClose`.
          document.querySelector('dialog')?.close();
          showToast(`${verb === 'cancel' ? 'Cancelled' : 'Retrying'} the workflow run of ${name}.`);
        },
      },
    );
  const common = { isReady: !writes.isDisabled, onYes: send, onNo: onClose };
  if (verb === 'cancel')
    return (
      <Dialog title="Cancel this workflow run?" yes="Cancel workflow run" no="Keep running" isDestructive {...common}>
        <p>The active runs of {name} are cancelled, and its remaining jobs do not start. Cleanup jobs still run.</p>
        <ErrorMessage error={writes.error} />
      </Dialog>
    );
  if (only !== undefined)
    return (
      <Dialog title={`Rerun only ${only}?`} yes="Rerun" {...common}>
        <p>
          In the workflow run of {name}, {only} is retried with the same logical time, inputs and parent results. The
          jobs after it keep their outcomes.
        </p>
        <ErrorMessage error={writes.error} />
      </Dialog>
    );
  return (
    <Dialog title={from === undefined ? 'Retry this workflow run?' : `Retry from ${from}?`} yes="Retry" {...common}>
      <p>
        In the workflow run of {name},{' '}
        {from === undefined ? 'the unsuccessful jobs and all jobs after them' : `${from} and all jobs after it`} run
        again, with the same logical time, inputs and parent results.
      </p>
      <ErrorMessage error={writes.error} />
    </Dialog>
  );
}
