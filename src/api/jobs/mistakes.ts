/**
 * Refuses job values that can be parsed, but would be ignored or misread. Stored jobs may have them, so a value is accepted
 * with a warning if the stored job has it already, or if the job is restored or copied from a cluster.
 */
import { jobSubject, type ValidationError } from '../../base/errors.ts';
import { fullJob, type Job } from '../../jobs/job.ts';
import { jobMistakes, passedTime } from '../../jobs/job-mistakes.ts';
import type { JsonMap } from '../../jobs/values/field-types.ts';
import type { JobView } from '../../scheduler/state/model/views.ts';
import { shorten } from '../json.ts';
import { invalid, VALIDATION_ERRORS_MAX } from '../problem.ts';
import type { ApiContext, ApiRequest } from '../request.ts';
import { withShortValue } from './job-document.ts';

export interface SaveRequest extends ApiRequest {
  /** The job is an earlier version of itself, or comes from a backup of Dkron. */
  readonly isRestore?: true;
}

/** `document` is the job as it was written. Returns warnings about the mistakes that are accepted. */
export async function refuseMistakes(
  { backend, clock, programs }: ApiContext,
  request: SaveRequest,
  document: JsonMap,
  job: Job,
): Promise<readonly string[]> {
  const nowMs = clock.now();
  const mistakes = jobMistakes(job, programs, document['schedule']);
  const all = [...mistakes, ...(job.disabled ? [] : passedTime(job, nowMs))];
  if (all.length === 0) return [];
  const view = (await backend.jobs.get(job.name))?.job;
  if (!wasStoredBefore(request, document, view)) {
    const stored = view && fullJob(view.job);
    const known = stored === undefined ? [] : [...jobMistakes(stored, programs), ...passedTime(stored, nowMs)];
    const ids = new Set(known.map(idOf));
    const added = all.filter((mistake) => !ids.has(idOf(mistake)));
    if (added.length > 0)
      throw invalid(jobSubject(job.name), added.slice(0, VALIDATION_ERRORS_MAX).map(withShortValue));
  }
  return mistakes.slice(0, VALIDATION_ERRORS_MAX).map(({ field, message }) => `${shorten(field, 200)} ${message}`);
}

/** Whether the job is restored or copied, so that a cluster has accepted and normalised it before. */
export function wasStoredBefore({ isRestore }: SaveRequest, document: JsonMap, stored?: JobView): boolean {
  return isRestore === true || isCopy(document, stored);
}

/** Whether the document is a whole response of Carillon or Dkron, other than an edit of the stored job. */
function isCopy({ id, success_count: successes, uid, modified_index: version }: JsonMap, stored?: JobView): boolean {
  if (typeof id !== 'string' || id === '' || successes === undefined) return false;
  return stored === undefined || (uid !== undefined && (uid !== stored.uid || version !== stored.modifiedIndex));
}

function idOf({ field, value, message }: ValidationError): string {
  return JSON.stringify([field, value, message]);
}
