/** A few of the runs that a bulk write would change. */
import type { ReactNode } from 'react';
import type { ListedRun } from '../../src/api/runs/schemas.ts';
import { formatTime, useZone } from '../format/time.ts';
import { displayNameOf } from '../jobs/job-list.ts';
import { figure } from '../queues/queue-text.ts';
import { phaseText } from '../runs/run-status.tsx';
import { RunType } from '../runs/run-type.tsx';

export function RunSample({ runs, total }: Readonly<{ runs: readonly ListedRun[]; total: number }>): ReactNode {
  const zone = useZone();
  const dueText = ({ next_try_at, begins_at }: ListedRun): string => {
    const due = next_try_at ?? begins_at;
    return due ? `, due ${formatTime(due, zone, 'minute')}` : '';
  };
  if (runs.length === 0) return null;
  return (
    <ul className="run-sample" aria-label="Sample">
      {runs.map((run) => (
        <li key={run.id}>
          <b>{displayNameOf(run.job)}</b> <RunType type={run.type} />
          <span className="soft">
            {phaseText(run)}
            {dueText(run)}
          </span>{' '}
          {run.key ?? run.concurrency_key ?? run.schedule} <code>{run.payload_preview ?? run.id}</code>
        </li>
      ))}
      {total > runs.length && <li className="soft">and {figure(total - runs.length)} more</li>}
    </ul>
  );
}
