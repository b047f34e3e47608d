/** `carillon job backfill --all` without `--missing`: runs every scheduled time of many jobs in a period. */

import type { Job } from '../../../api/job-schemas.ts';
import { CodedError } from '../../../base/errors.ts';
import { pluralize } from '../../../base/text/pluralize.ts';
import { documentTriggers } from '../../../jobs/dependencies.ts';
import type { Period } from '../../../jobs/runs/backfill-rules.ts';
import { openZones } from '../../../jobs/schedule/time/system-zones.ts';
import type { WallClock } from '../../../jobs/schedule/time/instant.ts';
import { UTC } from '../../../jobs/schedule/time/zone.ts';
import { confirm, isInteractive } from '../common/confirm.ts';
import { metadataQuery } from '../common/name-values.ts';
import { relativeTime, table } from '../common/output.ts';
import { fetchList } from '../common/pages.ts';
import { isPaused } from '../common/pause-text.ts';
import { itemsOf, type Session, withoutWarnings } from '../common/session.ts';
import { backfillWaves } from './backfill-all.ts';
import { checkTimesLimit, scheduledTimes } from './backfill-runs.ts';
import type { MissedFlags } from './missed-times.ts';

interface Flags extends MissedFlags {
  readonly dryRun?: boolean;
  readonly waitWorkflow?: boolean;
  readonly yes?: boolean;
}

/** A time such as `18:00` depends on the job's time zone. */
type PeriodReader = (clock: WallClock) => Period;

interface PlannedJob {
  readonly job: string;
  readonly times: readonly string[];
}

export async function backfillPeriod(
  session: Session,
  flags: Flags,
  periodIn: PeriodReader,
  parallel: number,
): Promise<number> {
  const { dryRun = false, yes = false, waitWorkflow = false } = flags;
  // A forgotten --missing must not repeat the work of every job.
  if (flags.paused || flags.restored || flags.skipped)
    throw new CodedError('invalid', 'with --all or --label, --paused, --restored and --skipped require --missing');
  if (!dryRun && !yes && !isInteractive())
    throw new CodedError(
      'invalid',
      'nothing was run: add --missing to run only the missed times, or --yes to run every time, even if it has succeeded',
    );
  const plan = await planOf(session, flags, periodIn);
  const count = plan.reduce((sum, { times }) => sum + times.length, 0);
  const what = `${pluralize(count, 'time')} of ${pluralize(plan.length, 'job')}`;
  if (!session.isJson)
    session.note(
      count === 0 ? 'nothing to backfill' : `to backfill: ${what}, including any that have already succeeded`,
    );
  if (count === 0) return 0;
  if (dryRun) {
    session.print(planText(session, plan));
    return 0;
  }
  if (!yes) await confirm(`Run ${what}?`, 'nothing was run');
  const options = { parallel, waitWorkflow, isMissingOnly: false };
  return backfillWaves(session, [plan], options, async ({ times }) => times);
}

/** Jobs that their parents trigger are not planned, because the parents' runs start them. */
async function planOf(session: Session, { label }: Flags, periodIn: PeriodReader): Promise<readonly PlannedJob[]> {
  const jobs = itemsOf(await fetchList(session, { operation: 'list', query: metadataQuery(label) }, {}));
  const [zones, nowMs] = [openZones(), Date.now()];
  const quiet = { ...session, ask: withoutWarnings(session) };
  const plan: PlannedJob[] = [];
  let count = 0;
  for (const job of jobs.filter((one) => documentTriggers(one).isScheduled)) {
    const { fromMs, toMs } = periodIn({ nowMs, zone: zones.table(String(job.zone)) ?? UTC });
    const period = { fromMs: Math.max(fromMs, Date.parse(job.created_at)), toMs };
    const times = await scheduledTimes(quiet, job.name, period);
    if (times.length === 0) continue;
    const obstacle = obstacleOf(job, nowMs);
    if (obstacle !== undefined) {
      session.note(`job ${job.name} is skipped because ${obstacle}: backfill it by name`);
      continue;
    }
    plan.push({ job: job.name, times });
    count += times.length;
    checkTimesLimit(count, `the first ${pluralize(plan.length, 'job')} already have`);
  }
  return plan;
}

function obstacleOf(job: Job, nowMs: number): string | undefined {
  if (job.disabled === true) return 'it is disabled';
  if (isPaused(job.paused, nowMs)) return 'it is paused';
  // A backfill run does not wait for its parents.
  return documentTriggers(job).parents.length > 0 ? 'it depends on other jobs (after)' : undefined;
}

function planText({ isJson }: Session, plan: readonly PlannedJob[]): string {
  const lines = plan.map(({ job, times }) => ({ job, count: times.length, first: times[0], last: times.at(-1) }));
  if (isJson) return lines.map((line) => `${JSON.stringify(line)}\n`).join('');
  const nowMs = Date.now();
  const rows = lines.map(({ job, count, first, last }) => [
    job,
    String(count),
    relativeTime(first, nowMs),
    count === 1 ? '-' : relativeTime(last, nowMs),
  ]);
  return table(['JOB', 'TIMES', 'FIRST', 'LAST'], rows, '');
}
