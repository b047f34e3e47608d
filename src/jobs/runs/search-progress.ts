/** Adds up the pages of a search, and describes its progress and omissions, for the command line and the web UI. */
import { counted } from '../../base/text/counted.ts';

/** As in the API's response. */
type SearchPage<Hit = unknown> = {
  readonly items: readonly Hit[];
  readonly next: string | null;
  readonly scanned: number;
  readonly total: number | null;
  readonly skipped_payloads: number;
  readonly partial_outputs: number;
};

export function joinPages<Hit>(earlier: SearchPage<Hit> | undefined, page: SearchPage<Hit>): SearchPage<Hit> {
  if (earlier === undefined) return page;
  return {
    ...earlier,
    items: [...earlier.items, ...page.items],
    next: page.next,
    scanned: earlier.scanned + page.scanned,
    total: earlier.total,
    skipped_payloads: earlier.skipped_payloads + page.skipped_payloads,
    partial_outputs: earlier.partial_outputs + page.partial_outputs,
  };
}

export function progressText({ items, next, scanned, total }: SearchPage): string {
  const hasEstimate = next !== null && total !== null && total > scanned;
  const runs = hasEstimate
    ? `${scanned.toLocaleString('en')} of about ${counted(total, 'run')}`
    : counted(scanned, 'run');
  return `${counted(items.length, 'match', 'matches')} in ${runs}`;
}

/** Returns '' if everything was searched. */
export function omissionsText({ skipped_payloads: payloads, partial_outputs: outputs }: SearchPage): string {
  const parts = [
    ...(payloads === 0 ? [] : [counted(payloads, 'large or gathered payload')]),
    ...(outputs === 0 ? [] : [`the start of ${counted(outputs, 'long output')}, which no reachable server has`]),
  ];
  return parts.length === 0 ? '' : `not searched: ${parts.join(', and ')}`;
}

export interface DroppedJobs {
  readonly jobs: readonly string[];
  readonly has_more_jobs: boolean;
  readonly is_certain: boolean;
}

export function droppedRunsText({ jobs, has_more_jobs: hasMore, is_certain: isCertain }: DroppedJobs): string {
  const which = `${jobs.length === 1 && !hasMore ? 'job' : 'jobs'} ${jobs.join(', ')}${hasMore ? ' and others' : ''}`;
  return `a deletion or retention ${isCertain ? 'has' : 'may have'} dropped runs of ${which} in this period, so the result may be incomplete`;
}
