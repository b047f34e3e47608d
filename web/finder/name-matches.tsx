/** A text search does not look at job names or run IDs, so this links to those that the text matches. */
import { Fragment, type ReactNode } from 'react';
import { Link } from 'wouter';
import { runPath } from '../runs/run-again.ts';
import { finderPath, type Selector } from './selector.ts';
import { useJobsAndRun } from './use-known-values.ts';

const JOBS_MAX = 5;

export function NameMatches({ selector }: { readonly selector: Selector }): ReactNode {
  const { text = '', ...others } = selector;
  const { job: jobs, run: runs } = useJobsAndRun('job' in others ? undefined : text, text);
  const links = [
    ...runs.map(({ value, job = '' }) => ({ name: `the run ${value}`, href: runPath(job, value) })),
    ...jobs
      .slice(0, JOBS_MAX)
      .map(({ value: job }) => ({ name: `the runs of ${job}`, href: finderPath({ ...others, job }) })),
  ];
  if (links.length === 0) return null;
  return (
    <p className="soft name-matches">
      Are you looking for{' '}
      {links.map(({ name, href }, at) => (
        <Fragment key={href}>
          {at > 0 && (at === links.length - 1 ? ' or ' : ', ')}
          <Link href={href}>{name}</Link>
        </Fragment>
      ))}
      ?
    </p>
  );
}
