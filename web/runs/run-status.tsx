/** A run's state in a list, with what the server says blocks it. */
import type { ReactNode } from 'react';
import { Link } from 'wouter';
import type { ListedRun } from '../../src/api/runs/schemas.ts';
import { encodeSegment } from '../api/client.ts';
import { StatusLabel } from '../components/status-icon.tsx';
import { labelOfRun, type Status, statusOfRun } from '../format/status.ts';

interface RunStatusProps {
  readonly run: Pick<ListedRun, 'state' | 'phase' | 'blocked_by' | 'repair'>;
  readonly text?: string;
}

export function RunStatus({ run, text = labelOfRun(run.state) }: RunStatusProps): ReactNode {
  return (
    <StatusLabel kind={phaseStatus(run)}>
      {text}
      {repairText(run.repair)}
      {/* The state of a delayed run already says that it waits for its time. */}
      {run.blocked_by !== undefined && run.blocked_by !== 'time' && (
        <small className="blocker" title={`Blocked by: ${run.blocked_by}`}>
          {run.blocked_by.replace('_', ' ')}
        </small>
      )}
    </StatusLabel>
  );
}

/** Follows the label of a state. */
export function repairText(repair: ListedRun['repair']): string {
  if (repair?.state === 'done') return ', repaired';
  return repair?.state === 'in-progress' ? ', being repaired' : '';
}

export function RepairLink({ run }: { readonly run: Pick<ListedRun, 'id' | 'job' | 'repair'> | undefined }): ReactNode {
  // The repair of a workflow step may be a run of its root job.
  if (!run?.repair?.run?.startsWith(run.id.replace(/[^-]+$/, ''))) return null;
  return <Link href={`/jobs/${encodeSegment(run.job)}/runs/${encodeSegment(run.repair.run)}`}>View the repair</Link>;
}

/** Whether the run is active, but no attempt is running. */
export function isWaiting({ phase, state }: Pick<ListedRun, 'phase' | 'state'>): boolean {
  return state === 'pending' || state === 'delayed' || phase === 'waiting' || phase === 'retrying';
}

/** Unlike `statusOfRun`, tells a waiting run from a running one. */
export function phaseStatus(run: Pick<ListedRun, 'phase' | 'state'>): Status {
  return isWaiting(run) ? 'next' : statusOfRun(run.state);
}

/** Uses the names of the selector's phases and of a queue's counts. */
export function phaseText({ phase, state }: Pick<ListedRun, 'phase' | 'state'>): string {
  return phase === 'waiting' || phase === 'retrying' ? phase : labelOfRun(state);
}
