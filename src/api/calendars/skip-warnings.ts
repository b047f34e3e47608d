/** Warns when a change to a job or a calendar makes a job skip its next scheduled time. */
import { isSameJson } from '../../base/json/same-json.ts';
import { pluralize } from '../../base/text/pluralize.ts';
import { fullJob, type Job } from '../../jobs/job.ts';
import type { Schedules } from '../../scheduler/leader/planning/schedules.ts';
import { calendarsOf } from '../../scheduler/state/cluster/records.ts';
import type { JobView } from '../../scheduler/state/model/views.ts';
import { readJobsQuery } from '../query.ts';
import type { ApiContext } from '../request.ts';

/** Further jobs of a calendar are not checked. */
const JOBS_MAX = 1_000;
const NAMES_MAX = 5;

/** The warnings omit the time, so that a bulk update can group them. A new job has no times to lose. */
export async function jobSkipWarnings(context: ApiContext, schedules: Schedules, job: Job): Promise<readonly string[]> {
  if (calendarsOf(job).length === 0) return [];
  // Unlike `jobs.get`, this lookup does not throw for a job outside the token's scope.
  const before = await context.backend.workflows.job(job.name);
  if (before === undefined || isSameJson(timingOf(before), timingOf(job))) return [];
  const stored = (await context.backend.jobs.get(job.name))?.job;
  return skippingCalendars(context, schedules, job, stored).map(skipWarning);
}

/** Call before saving the calendar, and call the returned function afterwards. */
export async function prepareSkipWarnings(context: ApiContext, calendar: string): Promise<() => readonly string[]> {
  const { backend, clock } = context;
  const { filter } = readJobsQuery({}, clock.now());
  const isStored = (await backend.calendars.list()).some(({ name }) => name === calendar);
  const users = isStored ? (await backend.jobs.list({ ...filter, end: JOBS_MAX, calendar })).items : [];
  const isSkipped = (view: JobView): boolean =>
    skippingCalendars(context, backend.schedules, fullJob(view.job), view).includes(calendar);
  const due = users.filter((view) => !isSkipped(view));
  return () => {
    const names = due.filter(isSkipped).map(({ job }) => job.name);
    if (names.length === 0) return [];
    const count = `${users.length === JOBS_MAX ? 'at least ' : ''}${pluralize(names.length, 'job')}`;
    const examples = `${names.length > NAMES_MAX ? 'such as ' : ''}${names.slice(0, NAMES_MAX).join(', ')}`;
    return [`${count} (${examples}): ${skipWarning(calendar)}`];
  };
}

function timingOf(job: Job): readonly (string | null)[] {
  return [job.schedule, job.timezone, job.onClosed, ...calendarsOf(job)];
}

function skippingCalendars(
  { backend, clock }: ApiContext,
  schedules: Schedules,
  job: Job,
  before: JobView | undefined,
): readonly string[] {
  const { defaultZone } = backend.cluster.facts();
  return schedules.skippingCalendars(job, { nowMs: clock.now(), defaultZone, anchorMs: before?.anchorMs, before });
}

function skipWarning(calendar: string): string {
  return `the next scheduled time will be skipped: calendar ${calendar} lists it as closed`;
}
