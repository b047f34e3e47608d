/** Fetches the values that the search field suggests. */
import type { Job } from '../../src/api/job-schemas.ts';
import type { Run } from '../../src/api/runs/schemas.ts';
import type { CountedRuns } from '../../src/api/selection/schemas.ts';
import { encodeSegment, query } from '../api/client.ts';
import { useApi } from '../api/queries.ts';
import { count } from '../format/text.ts';
import { useDebounced } from '../format/time.ts';
import { FAILED, type Selector } from './selector.ts';
import { type KnownValue, mayBeRunId, parseTyped } from './suggestions.ts';

const JOBS_MAX = 20;
const COUNTED = ['type', 'key', 'concurrency_key', 'schedule_key', 'batch', 'node'];

export function useKnownValues(text: string, selector: Selector): Readonly<Record<string, readonly KnownValue[]>> {
  const { field, value } = parseTyped(text);
  const isFreeText = field === undefined && value !== '';
  const isSettled = useDebounced(value) === value;
  const textFor = (wanted: string): string | undefined =>
    isSettled && (isFreeText || field === wanted) ? value : undefined;
  const by = isFreeText ? 'type' : COUNTED.find((one) => one === field);
  const values = useCountedValues(by, selector);
  return {
    ...(by && { [by]: values }),
    group: useCountedValues(isFreeText || field === 'group' ? 'group' : undefined, selector),
    ...useJobsAndRun(textFor('job'), textFor('run')),
  };
}

/** The jobs whose name contains `find`, and the run with the ID. */
export function useJobsAndRun(
  find: string | undefined,
  id = '',
): Readonly<Record<'job' | 'run', readonly KnownValue[]>> {
  const jobs = useBody<readonly Job[]>(find !== undefined && `/v1/jobs${query({ find, _end: JOBS_MAX })}`);
  const run = useBody<Run>(mayBeRunId(id) && `/v1/runs/${encodeSegment(id)}`);
  return {
    job: jobs?.map(({ name, displayname }) => ({ value: name, note: displayname })) ?? [],
    run: run === undefined ? [] : [{ value: run.id, job: run.job }],
  };
}

/**
 * The most common values in one step of a scan, which typing does not repeat. It ignores the selector's text, because a
 * server runs only a few searches at once. Counts are shown only if they are exact.
 */
export function useCountedValues(by: string | undefined, selector: Selector): readonly KnownValue[] {
  const { phase = by === 'group' ? `${FAILED},retrying` : '', text, ...others } = selector;
  const found = useBody<CountedRuns>(by !== undefined && `/v1/runs/count${query({ ...others, [by]: '', phase, by })}`);
  const isExact = found?.next === null && text === undefined;
  return (found?.groups ?? []).flatMap(({ value, description, count: runs }) =>
    value === null
      ? []
      : { value, label: by === 'group' ? description : value, note: isExact ? count(runs, 'run') : '' },
  );
}

/** Never returns the response to an earlier path. */
function useBody<Body>(path: string | false): Body | undefined {
  const { data } = useApi<Body>(path || null, false);
  return data?.path === path ? data.body : undefined;
}
