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

interface KnownValues {
  readonly known: Readonly<Record<string, readonly KnownValue[]>>;
  /** Whether the jobs and the run that the text may refer to have yet to arrive. */
  readonly isLoading: boolean;
}

export function useKnownValues(text: string, selector: Selector): KnownValues {
  const { field, value } = parseTyped(text);
  const isFreeText = field === undefined && value !== '';
  const isSettled = useDebounced(value) === value;
  const textFor = (wanted: string): string | undefined =>
    isSettled && (isFreeText || field === wanted) ? value : undefined;
  const by = isFreeText ? 'type' : COUNTED.find((one) => one === field);
  const values = useCountedValues(by, selector);
  const group = useCountedValues(isFreeText || field === 'group' ? 'group' : undefined, selector);
  const { job, run, isLoading } = useJobsAndRun(textFor('job'), textFor('run'));
  const needsLookup = value !== '' && (isFreeText || field === 'job' || field === 'run');
  return {
    known: { ...(by && { [by]: values }), group, job, run },
    isLoading: needsLookup && (!isSettled || isLoading),
  };
}

/** The jobs whose name contains `find`, and the run with the ID. */
export function useJobsAndRun(
  find: string | undefined,
  id = '',
): Readonly<Record<'job' | 'run', readonly KnownValue[]> & { isLoading: boolean }> {
  const [jobs, isLoadingJobs] = useBody<readonly Job[]>(
    find !== undefined && `/v1/jobs${query({ find, _end: JOBS_MAX })}`,
  );
  const [run, isLoadingRun] = useBody<Run>(mayBeRunId(id) && `/v1/runs/${encodeSegment(id)}`);
  return {
    job: jobs?.map(({ name, displayname }) => ({ value: name, note: displayname })) ?? [],
    run: run === undefined ? [] : [{ value: run.id, job: run.job }],
    isLoading: isLoadingJobs || isLoadingRun,
  };
}

/**
 * The most common values in one step of a scan, which typing does not repeat. It ignores the selector's text, because a
 * server runs only a few searches at once. Counts are shown only if they are exact.
 */
export function useCountedValues(by: string | undefined, selector: Selector): readonly KnownValue[] {
  const { phase = by === 'group' ? `${FAILED},retrying` : '', text, ...others } = selector;
  const [found] = useBody<CountedRuns>(
    by !== undefined && `/v1/runs/count${query({ ...others, [by]: '', phase, by })}`,
  );
  const isExact = found?.next === null && text === undefined;
  return (found?.groups ?? []).flatMap(({ value, description, count: runs }) =>
    value === null
      ? []
      : { value, label: by === 'group' ? description : value, note: isExact ? count(runs, 'run') : '' },
  );
}

/** Never returns the response to an earlier path. */
function useBody<Body>(path: string | false): readonly [body: Body | undefined, isLoading: boolean] {
  const { data, isFetching } = useApi<Body>(path || null, false);
  return data?.path === path ? [data.body, false] : [undefined, isFetching];
}
