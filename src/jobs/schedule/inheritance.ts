/** The settings that a queue schedule with `inherit` takes from its queue, unless it has its own. */
import type { Job } from '../job.ts';
import { JOB_DEFAULTS } from '../job-fields.ts';

export const INHERITED_FIELDS = [
  'timezone',
  'calendars',
  'onClosed',
  'clockChange',
  'jitterMs',
  'catchUp',
  'catchUpWithinMs',
] as const satisfies readonly (keyof Job)[];

export type Inherited = Partial<Pick<Job, (typeof INHERITED_FIELDS)[number]>>;

/** Omits defaults, and returns undefined if nothing is left. */
export function inheritedFrom(
  { job, zone }: { readonly job: Job; readonly zone: string },
  own: Inherited & { readonly inherit?: true },
): Inherited | undefined {
  if (own.inherit !== true) return undefined;
  const entries = INHERITED_FIELDS.flatMap((field) => {
    const value = field === 'timezone' ? zone : job[field];
    return own[field] !== undefined || value === JOB_DEFAULTS[field] ? [] : [[field, value] as const];
  });
  return entries.length === 0 ? undefined : Object.fromEntries(entries);
}

/** `concurrency: forbid` changes no scheduled time, so it is read from the queue when a time is due. */
export function isInheritable(queue: Job, field: keyof Job): boolean {
  return field === 'concurrency' ? queue.concurrency === 'forbid' : INHERITED_FIELDS.some((name) => name === field);
}
