/** Says that retention has dropped runs of the selected period, and links to the statistics. */
import type { ReactNode } from 'react';
import { Link } from 'wouter';
import type { DroppedRuns } from '../../src/api/statistics/schemas.ts';
import { droppedRunsText } from '../../src/jobs/runs/search-progress.ts';
import { encodeSegment } from '../api/client.ts';
import { capitalize } from '../format/text.ts';

export function DroppedNote({ dropped }: { readonly dropped: DroppedRuns | undefined }): ReactNode {
  if (dropped === undefined) return null;
  const { job, has_more_jobs: hasMore } = dropped;
  const href = hasMore ? '/jobs?rank=success_rate' : `/jobs/${encodeSegment(job)}`;
  return (
    <p className="warning" role="note">
      {capitalize(droppedRunsText({ ...dropped, jobs: [job] }))}. The <Link href={href}>statistics</Link> count all runs
      by day.
    </p>
  );
}
