/** Follows a scan by selector to its end, and adds up its steps. The library and the CLI share these loops. */

import type { ChangedRuns, DeletedRuns } from '../api/selection/actions/schemas.ts';
import type { CountedRuns, CountGroup } from '../api/selection/schemas.ts';
import { type ClientCall, parseReply, type SendRequest } from './client.ts';

export type BulkOperation = `runs-${'cancel' | 'retry' | 'now' | 'discard' | 'delete'}`;

export type BulkResult = Pick<
  ChangedRuns,
  'matched' | 'changed' | 'skipped' | 'skipped_because' | 'sample' | 'scanned' | 'skipped_payloads'
> &
  Partial<Pick<DeletedRuns, (typeof DELETION_COUNTS)[number]>>;
export type RunCount = Pick<CountedRuns, 'count' | 'groups' | 'scanned' | 'skipped_payloads' | 'dropped_runs'>;

export const SAMPLE_MAX = 10;
/** Only the result of a deletion has these. */
const DELETION_COUNTS = ['open_failures', 'purged_runs', 'active_runs'] as const;

export async function* stepsOf<Step extends { readonly next: string | null }>(
  ask: SendRequest,
  call: ClientCall,
): AsyncGenerator<Step> {
  for (let { query = {} } = call; ;) {
    const step = parseReply(await ask({ ...call, query })) as Step;
    yield step;
    if (!step.next) return;
    query = { ...query, cursor: step.next };
  }
}

type Unsearched = Pick<CountedRuns, 'skipped_payloads'>;

/** As in the API, the field is absent unless a `text` selector skipped a payload. */
function sumSkippedPayloads(total: Unsearched, step: Unsearched): Unsearched {
  const sum = (total.skipped_payloads ?? 0) + (step.skipped_payloads ?? 0);
  return sum === 0 ? {} : { skipped_payloads: sum };
}

export async function countRuns(
  ask: SendRequest,
  call: ClientCall,
  onProgress?: (total: Omit<RunCount, 'groups'>) => void,
): Promise<RunCount> {
  let total: Omit<RunCount, 'groups'> = { count: 0, scanned: 0 };
  const groups = new Map<string | null, CountGroup>();
  for await (const step of stepsOf<CountedRuns>(ask, call)) {
    const dropped = total.dropped_runs ?? step.dropped_runs;
    total = {
      count: total.count + step.count,
      scanned: total.scanned + step.scanned,
      ...sumSkippedPayloads(total, step),
      ...(dropped && { dropped_runs: dropped }),
    };
    for (const group of step.groups) {
      const earlier = groups.get(group.value);
      groups.set(group.value, {
        ...earlier,
        ...group,
        count: group.count + (earlier?.count ?? 0),
        failed_attempts: group.failed_attempts + (earlier?.failed_attempts ?? 0),
      });
    }
    onProgress?.(total);
  }
  return { ...total, groups: [...groups.values()].sort((left, right) => right.count - left.count) };
}

export async function changeRuns(
  ask: SendRequest,
  call: ClientCall,
  onProgress?: (total: BulkResult) => void,
): Promise<BulkResult> {
  let total: BulkResult = { matched: 0, changed: 0, skipped: {}, sample: [], scanned: 0 };
  for await (const step of stepsOf<ChangedRuns & BulkResult>(ask, call)) {
    const skipped = { ...total.skipped };
    for (const [reason, count] of Object.entries(step.skipped)) skipped[reason] = (skipped[reason] ?? 0) + count;
    const because = total.skipped_because ?? step.skipped_because;
    const counts = DELETION_COUNTS.filter((name) => name in step).map((name) => [
      name,
      (total[name] ?? 0) + (step[name] ?? 0),
    ]);
    total = {
      matched: total.matched + step.matched,
      changed: total.changed + step.changed,
      ...Object.fromEntries(counts),
      skipped,
      ...(because !== undefined && { skipped_because: because }),
      sample: [...total.sample, ...step.sample].slice(0, SAMPLE_MAX),
      scanned: total.scanned + step.scanned,
      ...sumSkippedPayloads(total, step),
    };
    onProgress?.(total);
  }
  return total;
}
