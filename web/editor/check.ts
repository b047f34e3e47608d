/** Server-side validation of a job while it is being edited. */
import { keepPreviousData, useQuery } from '@tanstack/react-query';
import type { Check } from '../../src/api/job-schemas.ts';
import { ApiError, fetchJson } from '../api/client.ts';
import type { Document } from '../format/job-document.ts';
import { useDebounced } from '../format/time.ts';

export interface CheckResult {
  readonly answer: Check | undefined;
  readonly refusal: ApiError | undefined;
}

/** Pass null to disable the query. */
export function useCheck(document: Document | null): CheckResult {
  const settled = useDebounced(document === null ? null : JSON.stringify(document));
  const { data = NOTHING } = useQuery({
    queryKey: ['check', settled],
    enabled: settled !== null,
    placeholderData: keepPreviousData,
    queryFn: ({ signal }) => checkJob(settled ?? '', signal),
  });
  return document === null ? NOTHING : data;
}

const NOTHING: CheckResult = { answer: undefined, refusal: undefined };

/** Returns a validation error as data, so that it stays visible until the next response arrives. */
async function checkJob(body: string, signal: AbortSignal): Promise<CheckResult> {
  try {
    const reply = await fetchJson<Check>('/v1/check', { method: 'POST', body, signal });
    return { answer: reply.body, refusal: undefined };
  } catch (error) {
    if (error instanceof ApiError && error.status < 500) return { answer: undefined, refusal: error };
    throw error;
  }
}

const SCHEDULE_FIELDS = [
  ...['schedule', 'timezone', 'starts_at', 'expires_at', 'parent_job', 'after', 'after_any'],
  ...['calendars', 'on_closed', 'clock_change', 'jitter', 'max_runs', 'blackout'],
];

/**
 * Returns the next scheduled times, even if unrelated fields are invalid. `name` identifies an existing job, whose
 * intervals count from its creation.
 */
export function useTiming(document: Document, check: CheckResult, name: string | undefined): Check | undefined {
  const hasSchedule = SCHEDULE_FIELDS.some((field) => document[field]);
  const own = Object.fromEntries(SCHEDULE_FIELDS.map((field) => [field, document[field]]));
  const minimalJob = { ...own, name: name ?? 'new', command: 'true', targets: 1 };
  const other = useCheck(check.refusal !== undefined && hasSchedule ? minimalJob : null);
  return check.answer ?? other.answer;
}
