/** Says what a run is waiting for, with links to the limits and to the runs that hold them. */
import { Fragment, type ReactNode } from 'react';
import { Link } from 'wouter';
import type { ListedRun } from '../../src/api/runs/schemas.ts';
import { encodeSegment } from '../api/client.ts';
import { finderPath } from '../finder/selector.ts';
import { waitReasonOf } from '../format/status.ts';
import { count } from '../format/text.ts';
import { runPath } from './run-again.ts';
import { BLOCKER_TEXTS } from './wait-reason.ts';

type Waiting = Pick<ListedRun, 'job' | 'why' | 'blocked_by' | 'awaited_limits' | 'concurrency_key'>;

/** A phrase that follows "waiting". */
export function WaitText({ run, zone }: Readonly<{ run: Waiting; zone: string }>): ReactNode {
  const { job, concurrency_key: key } = run;
  if (run.blocked_by === 'concurrency_key' && key !== undefined)
    return (
      <>
        behind other runs with the concurrency key{' '}
        <Link href={finderPath({ job, concurrency_key: key, phase: 'active' })}>{key}</Link>
      </>
    );
  const limits = run.awaited_limits ?? [];
  if (limits.length === 0) return waitReasonOf(run, zone) || (run.blocked_by && BLOCKER_TEXTS[run.blocked_by]);
  return limits.map(({ name, rate }, at) => (
    <Fragment key={name}>
      {at > 0 && ' and '}for the {rate && 'rate '}limit{' '}
      <Link href={`/queues/${encodeSegment(job)}#limit-${encodeSegment(name)}`}>{name}</Link>
      {rate && ` (${rate})`}
    </Fragment>
  ));
}

/** One sentence for each limit that other runs hold. */
export function LimitHolders({ run }: { readonly run: Waiting }): ReactNode {
  return run.awaited_limits?.map(({ name, holders, other_holders: otherHolders }) => {
    const [first] = holders;
    if (first === undefined) return null;
    const total = holders.length + otherHolders;
    return (
      <p key={name}>
        The limit {name} is held by {count(total, 'run')}
        {otherHolders > 0 && ', including runs'} of{' '}
        {[...new Set(holders.map(({ job }) => job))].map((job, at) => (
          <Fragment key={job}>
            {at > 0 && ' and '}
            <Link href={total === 1 ? runPath(job, first.run) : finderPath({ job, phase: 'running' })}>{job}</Link>
          </Fragment>
        ))}
        .
      </p>
    );
  });
}
