/** Metrics of schedules, runs and jobs. */
import { counter, gauge, histogram, type MetricDefinition, SLOW, transientGauge } from './definition.ts';

export const JOB_METRICS: Readonly<Record<string, MetricDefinition>> = {
  carillon_lateness_seconds: histogram(
    SLOW,
    "Delay from a run's scheduled time to the start of an attempt.",
    'above a second, there are too few slots or the machine is busy',
  ),
  carillon_fires_total: counter(
    'Scheduled times by outcome.',
    'alert on `missed`. Reasons: `no-target`, no node or slot was free in time; `window-passed`, an outage of more than a minute; `shed`, far too many waiting runs or nearly full disks; `restored`, the time fell after the backup that was restored. `skipped` is intentional, but frequent `overlap` means that a job runs longer than its interval',
    'outcome',
    'reason',
  ),
  carillon_server_fires_total: counter(
    'Scheduled times by outcome, counted by every server.',
    'includes what a leader did just before it died. Alert on the `max` across servers',
    'outcome',
    'reason',
  ),
  carillon_runs_total: counter(
    'Finished runs by final outcome.',
    'a run counts once, after all retries on all its nodes',
    'outcome',
  ),
  carillon_server_runs_total: counter(
    'Finished runs by final outcome, counted by every server.',
    'includes what a leader did just before it died. Alert on the `max` across servers for `failed` and `partially-failed`',
    'outcome',
  ),
  carillon_executions_total: counter(
    'Finished attempts by outcome.',
    'counts every attempt, including retries. Alert on `lost`; `refused` attempts are reassigned',
    'outcome',
  ),
  carillon_late_finishes_total: counter(
    'Results received for attempts that were already closed or deleted.',
    'a few are normal after a crash',
  ),
  carillon_internal_errors_total: counter(
    'Internal scheduler errors that were contained.',
    'a change was rolled back or the leader skipped a job because of a bug in Carillon. The log has the stack trace',
  ),
  carillon_quarantined_jobs: gauge(
    'Jobs quarantined after an internal error.',
    'these jobs start no runs until `carillon job unquarantine` releases them',
  ),
  carillon_job_status: transientGauge(
    "Outcome of a job's last run; always 1.",
    '`success`, `failed` or `partially_failed`. Reported by the leader, and only with `--job-metrics`, like the next two',
    'job_name',
    'status',
  ),
  carillon_job_last_success_timestamp_seconds: gauge(
    "Unix time of the job's last successful run. Needs the setting job-metrics.",
    'absent until the first success. [Alert on it](../monitoring.md#metrics) for important jobs',
    'job_name',
  ),
  carillon_job_last_run_duration_seconds: gauge(
    "Duration of the job's last finished run, from its first start to its last end.",
    'a job that keeps getting slower will eventually overlap',
    'job_name',
  ),
  dkron_job_executions_succeeded_total: counter(
    "Successful runs per job, under Dkron's metric name.",
    'only with `--dkron-metrics`, for as many jobs as `--job-metrics` allows. Only the leader reports it, so it can be summed across servers',
    'job_name',
  ),
  dkron_job_executions_failed_total: counter(
    "Failed runs per job, under Dkron's metric name.",
    'see the previous metric',
    'job_name',
  ),
  carillon_jobs: gauge('Number of stored jobs.', 'an unexpected drop means that jobs were deleted'),
  carillon_calendar_remaining_seconds: gauge(
    "Time until the end of a calendar's last day; negative after it.",
    'reported by the leader, for calendars that jobs use and that have an end. After it, holidays are working days',
    'calendar',
  ),
  carillon_pending_runs: gauge('Runs waiting for a slot.', 'if it stays above 0, there are too few slots'),
  carillon_delayed_runs: gauge('Delayed runs of all jobs.', 'their start time has not come yet'),
  carillon_timers: gauge(
    'Stored timers.',
    'one for each delayed run, backoff, reserved deduplication key (`key_for`) and recently finished batch',
  ),
  carillon_oldest_pending_run_seconds: gauge(
    'How long the oldest pending run has waited for a slot.',
    'reported by the leader (0 elsewhere); excludes backfills and paused jobs. Accepted runs do not expire, so alert on a long wait',
  ),
};
