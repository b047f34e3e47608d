import { pluralize } from '../../base/text/pluralize.ts';
import { fullJob, type Job } from '../../jobs/job.ts';
import { type Pause, pausedThroughMs } from '../../jobs/pause.ts';
import type { FireSource } from '../../jobs/schedule/catch-up.ts';
import { withCycleStarts } from '../../jobs/schedule/cycle-start.ts';
import { describeSchedule } from '../../jobs/schedule/describe-schedule.ts';
import { previousInstant } from '../../jobs/schedule/next.ts';
import { type PreviewedTime, previewTimes } from '../../jobs/schedule/preview.ts';
import { dependsOnName, parseSchedule } from '../../jobs/schedule/schedule.ts';
import {
  checkTiming,
  type TimingContext,
  timingWarnings,
  withStoredSchedule,
  zoneOf,
} from '../../jobs/schedule/schedule-check.ts';
import { scheduleMistakes } from '../../jobs/schedule/schedule-mistakes.ts';
import { toExpression } from '../../jobs/schedule/schedule-words.ts';
import { parseInstant, writeInstant } from '../../jobs/schedule/time/instant.ts';
import { UTC } from '../../jobs/schedule/time/zone.ts';
import { describeParents, triggersOf } from '../../jobs/triggers.ts';
import type { JsonMap } from '../../jobs/values/field-types.ts';
import { calendarsOf } from '../../scheduler/state/cluster/records.ts';
import { runsLeft } from '../../scheduler/state/limits/max-runs.ts';
import { shorten } from '../json.ts';
import { invalid, unknownJob } from '../problem.ts';
import { readPreviewQuery } from '../query.ts';
import { type ApiContext, type ApiRequest, type ApiResponse, warningHeader } from '../request.ts';
import { withJobDefaults } from './choose-defaults.ts';
import { crossCheckCron, readCheckedJob } from './job-document.ts';

/** Previews a stored job's schedule, or the expression in the query, which is validated as for a put. */
export async function previewSchedule(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { backend, zones, clock } = context;
  const nowMs = clock.now();
  const { schedule: text, timezone, count, from } = readPreviewQuery(request.query);
  const view = request.name === '' ? undefined : (await backend.jobs.get(request.name))?.job;
  if (view === undefined && request.name !== '') throw unknownJob(request.name);
  if (view !== undefined && text !== '') {
    throw invalid('preview', [
      {
        field: 'schedule',
        value: shorten(text, 200),
        allowed: 'a job or a text',
        message: 'cannot be used together with a job',
      },
    ]);
  }

  // A stored job keeps its time zone unless the query overrides it.
  const timingContext = { zones, defaultZone: view?.zone ?? backend.cluster.facts().defaultZone, nowMs };
  const wanted = { ...(view?.job ?? (await newJob(context, request, text, timingContext))), timezone };
  const job = withStoredSchedule(wanted, timingContext);
  const timing = checkTiming(job, timingContext);
  const faults = [...scheduleMistakes(text), ...timing.faults, ...crossCheckCron(timing.schedule)];
  if (faults.length > 0) throw invalid('preview', faults);

  const origin = { ...timingContext, anchorMs: view?.anchorMs, before: view };
  const source = backend.schedules.preview(job, origin, from({ nowMs, zone: timing.zone }));
  const left = runsLeft({ ...view, job });
  const body = writePreview(job, source, timingContext.defaultZone, Math.min(count, left), view?.paused);
  const spent = left === 0 ? [`the schedule has ended after its last run (max_runs: ${job.maxRuns})`] : [];
  const disabled = job.disabled ? ['the job is disabled: it does not run at these times until it is enabled'] : [];
  const example = job.name === '' && dependsOnName(job.schedule) ? [EXAMPLE] : [];
  const ending = backend.schedules.calendarWarnings(job, nowMs, parseInstant(body.times.at(-1)?.utc ?? ''));
  const headers = warningHeader([
    ...example,
    ...timingWarnings(job, timing, timingContext),
    ...spent,
    ...(view?.queueSchedules
      ? [
          `these times omit the job's ${pluralize(view.queueSchedules.count, 'queue schedule')}: see carillon queue schedules ${job.name}`,
        ]
      : []),
    ...disabled,
    ...ending,
  ]);
  return { status: 200, headers, body };
}

/** The job that the schedule would become, with the DST rule of the cluster's defaults. */
async function newJob(context: ApiContext, request: ApiRequest, text: string, timing: TimingContext): Promise<Job> {
  const given = { schedule: toExpression(text.trim(), context.zones), startsAtMs: null };
  const fields = { name: '', schedule: withCycleStarts(given, UTC) };
  const { document } = await withJobDefaults(context, request, fields);
  return { ...fullJob(fields), clockChange: readCheckedJob(document as JsonMap, timing).clockChange };
}

const EXAMPLE = 'H and ~ resolve to different values for each job name, so these times are only an example';

/** Requires a valid job. A disabled job is previewed as if it were enabled. */
export function writePreview(job: Job, source: FireSource, defaultZone: string, count: number, paused?: Pause | null) {
  const { times, leftOut } = previewTimes({ ...source, disabled: false }, Math.min(count, job.maxRuns ?? count));
  const pausedUntilMs = pausedThroughMs(paused ? [paused] : []);
  const isMoved = movesOf(job, source);
  const { isScheduled, parents } = triggersOf(job);
  const starts = [
    ...(isScheduled ? [describeSchedule(source.schedule)] : []),
    ...(parents.length > 0 ? [`after ${describeParents(job)}`] : []),
  ];
  return {
    schedule: job.schedule,
    meaning: starts.join(', '),
    zone: isScheduled ? zoneOf(source.schedule, job.timezone, defaultZone) : defaultZone,
    times: times.map((time) => ({
      ...writeTime(time),
      ...(time.atMs <= pausedUntilMs ? { skipped: 'paused' } : {}),
      ...(isMoved(time.atMs) ? { moved_by: calendarsOf(job).join(', ') } : {}),
    })),
    left_out: leftOut.map((hour) => ({ ...writeTime(hour), count: hour.count })),
  };
}

function movesOf(job: Job, { context }: FireSource): (atMs: number) => boolean {
  const parsed = parseSchedule(job.schedule, job.name);
  if (calendarsOf(job).length === 0 || parsed.type !== 'schedule') return () => false;
  return (atMs) => previousInstant(parsed.schedule, context, atMs) !== atMs;
}

function writeTime({ local, atMs, clockChange }: PreviewedTime) {
  return { local, utc: writeInstant(atMs), clock_change: clockChange };
}
