/** Server-side validation of a job while it is being edited. */
import { keepPreviousData, useQuery } from '@tanstack/react-query';
import type { Check } from '../src/api/rows/job-answers.ts';
import { ask, Refusal } from './api.ts';
import type { Document } from './draft.ts';
import { useSettled } from './time.ts';

export interface Checked {
  readonly answer: Check | undefined;
  readonly refusal: Refusal | undefined;
}

/** Pass null to disable the query. */
export function useCheck(document: Document | null): Checked {
  const settled = useSettled(document === null ? null : JSON.stringify(document));
  const { data = NOTHING } = useQuery({
    queryKey: ['check', settled],
    enabled: settled !== null,
    placeholderData: keepPreviousData,
    queryFn: ({ signal }) => judge(settled ?? '', signal),
  });
  return document === null ? NOTHING : data;
}

const NOTHING: Checked = { answer: undefined, refusal: undefined };

/** Returns a validation error as data, so that it stays visible until the next response arrives. */
async function judge(body: string, signal: AbortSignal): Promise<Checked> {
  try {
    const reply = await ask<Check>('/v1/check', { method: 'POST', body, signal });
    return { answer: reply.body, refusal: undefined };
  } catch (error) {
    if (error instanceof Refusal && error.status < 500) return { answer: undefined, refusal: error };
    throw error;
  }
}

const OF_TIMING = [
  ...['schedule', 'timezone', 'starts_at', 'expires_at', 'parent_job', 'after', 'after_any'],
  ...['calendars', 'on_closed', 'clock_change', 'jitter', 'max_runs', 'blackout'],
];

/**
 * Returns the next scheduled times, even if unrelated fields are invalid. `name` identifies an existing job, whose
 * intervals count from its creation.
 */
export function useTiming(document: Document, check: Checked, name: string | undefined): Check | undefined {
  const isPlanned = OF_TIMING.some((field) => document[field]);
  const own = Object.fromEntries(OF_TIMING.map((field) => [field, document[field]]));
  const alone = { ...own, name: name ?? 'new', command: 'true', targets: 1 };
  const other = useCheck(check.refusal !== undefined && isPlanned ? alone : null);
  return check.answer ?? other.answer;
}
