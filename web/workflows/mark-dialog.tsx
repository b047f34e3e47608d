/** Marks a step as succeeded or skipped, or answers its approval request, with a reason. */
import { type ReactNode, useState } from 'react';
import type { WorkflowRun } from '../../src/api/workflows/schemas.ts';
import { objectionsTo, rootLabel } from '../../src/jobs/workflows/describe-workflow.ts';
import { describeMark, MARK_REASON_LENGTH_MAX, type MarkKind } from '../../src/jobs/workflows/workflow.ts';
import { encodeSegment, query } from '../api/client.ts';
import { usePermissions } from '../api/permissions.ts';
import { useWrites } from '../api/queries.ts';
import { ErrorMessage } from '../components/card.tsx';
import { Choice } from '../components/choice.tsx';
import { Dialog } from '../components/dialog.tsx';
import { showToast } from '../components/toast.ts';
import { formatTimeWithZone } from '../format/time.ts';

export interface Marking {
  readonly workflow: WorkflowRun;
  readonly job: string;
  readonly as: MarkKind;
}

interface MarkDialogProps extends Marking {
  readonly zone: string;
  readonly onClose: () => void;
}

const OUTCOMES = [
  ['succeeded', 'Succeeded'],
  ['skipped', 'Skipped'],
] as const;

export function MarkDialog({ workflow, job, as: initial, zone, onClose }: MarkDialogProps): ReactNode {
  const writes = useWrites();
  const isSignedIn = usePermissions().caller?.sign_in !== undefined;
  const [as, setAs] = useState(initial);
  const [reason, setReason] = useState('');
  const [name, setName] = useState('');
  const [title, yes, effect] = textsOf(as, job);
  const objections = objectionsTo(workflow.steps?.find((step) => step.job === job) ?? {});
  const send = (): void => {
    const path = `/v1/workflows/${encodeSegment(workflow.id)}/mark${query({ step: job, as, reason })}`;
    // A header carries bytes, which the server reads as UTF-8.
    const headers =
      name.trim() === '' ? {} : { 'Carillon-Caller': String.fromCharCode(...new TextEncoder().encode(name.trim())) };
    writes.mutate([{ method: 'POST', path, headers }], {
      onSuccess: () => {
        document.querySelector('dialog')?.close();
        showToast(`${job} was ${describeMark(as)}.`);
      },
    });
  };
  return (
    <Dialog
      title={title}
      yes={yes}
      isDestructive={as === 'rejected'}
      isReady={!writes.isDisabled}
      onYes={send}
      onNo={onClose}
    >
      <p>
        In the workflow run of {rootLabel(workflow.job)}, {formatTimeWithZone(workflow.logical_time, zone)}, {effect}.
      </p>
      {as === 'approved' && objections.length > 0 && (
        <p role="alert">
          <b>
            {job} was {objections.join('; ')}.
          </b>
        </p>
      )}
      {(as === 'succeeded' || as === 'skipped') && (
        <Choice label="Mark as" values={OUTCOMES} value={as} onChange={(to) => setAs(to as MarkKind)} />
      )}
      <label>
        Reason
        <input value={reason} maxLength={MARK_REASON_LENGTH_MAX} onChange={({ target }) => setReason(target.value)} />
      </label>
      {!isSignedIn && (
        <label>
          Your name
          <input value={name} maxLength={60} autoComplete="name" onChange={({ target }) => setName(target.value)} />
        </label>
      )}
      <ErrorMessage error={writes.error} />
    </Dialog>
  );
}

function textsOf(as: MarkKind, job: string): readonly [title: string, yes: string, effect: string] {
  if (as === 'approved') return [`Approve ${job}?`, 'Approve', `${job} starts now`];
  if (as === 'rejected') return [`Reject ${job}?`, 'Reject', `${job} and the jobs that need it do not run`];
  return [`Mark ${job} as ${as}?`, 'Mark and continue', `the jobs after ${job} run as if it had succeeded`];
}
