/** A run's state in a list, with what the server says blocks it. */
import type { ReactNode } from 'react';
import type { ListedRun } from '../../src/api/runs/schemas.ts';
import { StatusLabel } from '../components/status-icon.tsx';
import { labelOfRun, statusOfRun } from '../format/status.ts';

interface RunStatusProps {
  readonly run: Pick<ListedRun, 'state' | 'blocked_by' | 'repair'>;
  readonly text?: string;
}

export function RunStatus({ run, text = labelOfRun(run.state) }: RunStatusProps): ReactNode {
  return (
    <StatusLabel kind={statusOfRun(run.state)}>
      {text}
      {run.repair?.state === 'done' && ', repaired'}
      {run.repair?.state === 'in-progress' && ', being repaired'}
      {/* The state of a delayed run already says that it waits for its time. */}
      {run.blocked_by !== undefined && run.blocked_by !== 'time' && (
        <small className="blocker" title={`Blocked by: ${run.blocked_by}`}>
          {run.blocked_by.replace('_', ' ')}
        </small>
      )}
    </StatusLabel>
  );
}

/** Uses the names of the selector's phases and of a queue's counts. */
export function phaseText({ phase, state }: Pick<ListedRun, 'phase' | 'state'>): string {
  return phase === 'waiting' || phase === 'retrying' ? phase : labelOfRun(state);
}
