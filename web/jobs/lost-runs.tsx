/** Says what is deleted with jobs. */
import type { ReactNode } from 'react';
import type { JobContents } from '../../src/api/job-schemas.ts';
import { encodeSegment } from '../api/client.ts';
import { useApiEach } from '../api/queries.ts';
import { count } from '../format/text.ts';

const NOUNS = [
  ['active_runs', 'active run'],
  ['finished_runs', 'finished run'],
  ['kept_failures', 'kept failure'],
  ['schedules', 'schedule'],
] as const;

export function LostRuns({ jobs }: { readonly jobs: readonly string[] }): ReactNode {
  const found = useApiEach<JobContents>(jobs.map((job) => `/v1/jobs/${encodeSegment(job)}/contents`));
  if (found.some(({ isPending }) => isPending)) return <p role="status">Counting runs …</p>;
  const parts = NOUNS.flatMap(([field, noun]) => {
    const total = found.reduce((sum, { data }) => sum + (data?.body[field] ?? 0), 0);
    return total === 0 ? [] : [count(total, noun)];
  });
  const sentences = [
    parts.length > 0 && `${new Intl.ListFormat('en-GB').format(parts)} will be deleted.`,
    found.some(({ data }) => data === undefined) && 'Some runs could not be counted.',
  ].filter(Boolean);
  return (
    <p role="status" className={sentences.length === 0 ? '' : 'loss'}>
      {sentences.join(' ') || 'There are no runs, kept failures or schedules.'}
    </p>
  );
}
