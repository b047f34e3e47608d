/** Warns if a job's retention fields keep fewer runs than they seem to. */
import { pluralize } from '../../base/text/pluralize.ts';
import { DAY_MS } from '../../base/time-units.ts';
import { KEEP_MS_MAX } from '../../jobs/fields/queue-fields.ts';
import { KEEP_RUNS_MAX } from '../../jobs/fields/run-fields.ts';
import { fullJob, isQueue, type Job } from '../../jobs/job.ts';
import { JOB_DEFAULTS } from '../../jobs/job-fields.ts';
import { retentionPolicy } from '../../jobs/runs/retention-policy.ts';
import { periodText } from '../../jobs/runs/retention-text.ts';
import { countInstants } from '../../jobs/schedule/next.ts';
import { hasEventTriggers, hasScheduledTimes, isManualOnly, triggersOf } from '../../jobs/triggers.ts';
import type { Schedules } from '../../scheduler/leader/planning/schedules.ts';
import type { ApiContext } from '../request.ts';

export async function retentionWarnings(
  context: ApiContext,
  schedules: Schedules,
  job: Job,
): Promise<readonly string[]> {
  const forMs = Math.min(job.keepRunsForMs ?? 0, KEEP_MS_MAX);
  const warnings = forMs === 0 ? [] : periodWarnings(job, forMs, countTimes(context, schedules, job, forMs));
  if (warnings.length > 0) return warnings;
  return isQueue(job) ? fewerFailuresWarnings(context, job) : scheduledResultsWarnings(context, schedules, job);
}

/** `keep_runs_for` reads like a promise, but only shortens the history, and turns the default periods off. */
function periodWarnings(job: Job, forMs: number, times: number): readonly string[] {
  const { keepRuns, keepResultsForMs, keepFailuresForMs } = job;
  // The rate of other runs is unknown, so trust a count that the user chose, unless the job is a queue.
  const mayOverflow = keepRuns === JOB_DEFAULTS.keepRuns || isQueue(job);
  const getsSubmitted = mayOverflow && (isQueue(job) || isManualOnly(job) || hasEventTriggers(job));
  const isChild = keepRuns === JOB_DEFAULTS.keepRuns && triggersOf(job).parents.length > 0;
  const period = periodText(forMs);
  const options = [
    // With the highest count, only the period limits the history.
    ...(times > keepRuns || isChild ? [`--keep-runs ${KEEP_RUNS_MAX}`] : []),
    ...(times > KEEP_RUNS_MAX ? [`--keep-runs-for ${periodText(longestPeriodMs(forMs, times))}`] : []),
    ...(getsSubmitted && keepResultsForMs === null ? [`--keep-results-for ${period}`] : []),
    ...((getsSubmitted || isChild) && keepFailuresForMs === null ? [`--keep-failures-for ${period}`] : []),
  ];
  if (options.length === 0) return [];
  const kept = `keeps only its last ${pluralize(keepRuns, 'run')}`;
  const lost = [
    ...(getsSubmitted && keepResultsForMs === null ? ['results'] : []),
    ...(keepFailuresForMs === null ? ['failures'] : []),
  ];
  const effect =
    times > keepRuns
      ? `the job has ${times} scheduled times in ${period}, but ${kept}`
      : `the job ${kept} and as many older failures, and the default period for ${lost.join(' and ')} no longer applies`;
  const max = lost.includes('results') ? `, up to the ${job.keepResults} of keep_results` : '';
  const aim = times > KEEP_RUNS_MAX ? 'as many runs as a job can' : `runs for ${period}${max}`;
  return [`keep_runs_for ${period} only shortens the history: ${effect}; to keep ${aim}, set ${settingsText(options)}`];
}

function settingsText(options: readonly string[]): string {
  const fields = options.map((option) => option.slice(2).replaceAll('-', '_').replace(' ', ': '));
  return `${fields.join(', ')} (${options.join(' ')})`;
}

/** The period that the largest history covers, rounded down to days, which are never more than 86,400 runs. */
function longestPeriodMs(forMs: number, times: number): number {
  return Math.max(1, Math.floor((forMs * KEEP_RUNS_MAX) / times / DAY_MS)) * DAY_MS;
}

function countTimes({ backend, clock }: ApiContext, schedules: Schedules, job: Job, forMs: number): number {
  if (!hasScheduledTimes(job)) return 0;
  const nowMs = clock.now();
  const { defaultZone } = backend.cluster.facts();
  const { schedule, context } = schedules.preview(job, { nowMs, defaultZone, anchorMs: undefined });
  return Math.min(countInstants(schedule, context, nowMs, nowMs + forMs).count, job.maxRuns ?? Infinity);
}

/** Warns if a change to a queue's history, or a new queue's longer history, turns its default periods off. */
async function fewerFailuresWarnings({ backend }: ApiContext, job: Job): Promise<readonly string[]> {
  if (failureLimit(job) === job.keepFailures) return [];
  const stored = await backend.workflows.job(job.name);
  const isLonger = job.keepRuns > JOB_DEFAULTS.keepRuns;
  if (stored === undefined ? !isLonger : failureLimit(fullJob(stored)) <= failureLimit(job)) return [];
  const { resultsForMs, failuresForMs } = retentionPolicy({
    ...job,
    keepRuns: JOB_DEFAULTS.keepRuns,
    keepRunsForMs: null,
  });
  const results = job.keepResultsForMs === null ? periodText(resultsForMs) : undefined;
  const also = results ? `, and results are no longer kept for ${results}` : '';
  const options = [
    ...(results ? [`--keep-results-for ${results}`] : []),
    `--keep-failures-for ${periodText(failuresForMs)}`,
  ];
  return [
    `keep_runs also limits this queue's failed runs: beyond its history, it keeps only ${pluralize(job.keepRuns, 'failed run')}, older ones are dropped and cannot be retried${also}; to keep them, set ${settingsText(options)}`,
  ];
}

/** Warns when `keep_results_for` is set or changed to a period that a scheduled job's history does not cover. */
async function scheduledResultsWarnings(
  context: ApiContext,
  schedules: Schedules,
  job: Job,
): Promise<readonly string[]> {
  const { keepResultsForMs: forMs, keepRuns } = job;
  if (!forMs || job.keepRunsForMs !== null || hasEventTriggers(job)) return [];
  const times = countTimes(context, schedules, job, forMs);
  if (times <= keepRuns || keepRuns === KEEP_RUNS_MAX) return [];
  const stored = await context.backend.workflows.job(job.name);
  if (stored !== undefined && fullJob(stored).keepResultsForMs === forMs) return [];
  const kept = periodText(times > KEEP_RUNS_MAX ? longestPeriodMs(forMs, times) : forMs);
  const options = [`--keep-runs ${KEEP_RUNS_MAX}`, `--keep-runs-for ${kept}`];
  return [
    `keep_results_for does not cover scheduled runs: the job has ${times} scheduled times in ${periodText(forMs)}, but keeps only its last ${pluralize(keepRuns, 'run')}; to keep scheduled runs for ${kept}, set ${settingsText(options)}`,
  ];
}

function failureLimit(job: Job): number {
  return retentionPolicy(job).outlivesHistory ? job.keepFailures : Math.min(job.keepRuns, job.keepFailures);
}
