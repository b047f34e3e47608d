/** Checks that a job's statistics count each of its scheduled times once. The job must have no other runs. */
import type { Fire } from '../../helpers/fires.ts';
import type { ScheduledJob, Start } from '../workload/schedules.ts';

type Figures = Readonly<Record<'succeeded' | 'failed' | 'cancelled' | 'skipped' | 'missed', number>>;

export interface StatisticsOfJob {
  readonly job: ScheduledJob;
  readonly statistics: Figures & Readonly<Record<'begins_at' | 'begins_because', string>>;
  readonly fires: readonly Fire[];
  readonly starts: readonly Start[];
}

/** Returns one message per violation. A time before an upgrade may be uncounted. */
export function checkStatistics({ job, statistics, fires, starts }: StatisticsOfJob): readonly string[] {
  const { succeeded, failed, cancelled, skipped, missed } = statistics;
  // `begins_at` may be rounded down to a second.
  const beginMs = Date.parse(statistics.begins_at) + 1_000;
  const isComplete = statistics.begins_because === 'created';
  const violations: string[] = [];
  const expectTimes = (what: string, counted: number, matching: readonly Fire[]): void => {
    const most = sumOf(matching);
    const least = isComplete
      ? most
      : sumOf(matching.filter(({ scheduled_at, first = scheduled_at }) => Date.parse(String(first)) > beginMs));
    if (counted < least || counted > most)
      violations.push(`${job.name}: the statistics count ${counted} ${what}, and the history has ${least} to ${most}`);
  };
  expectTimes(
    'runs',
    succeeded + failed + cancelled,
    fires.filter(({ outcome }) => outcome === 'ran'),
  );
  expectTimes(
    'skipped times',
    skipped,
    fires.filter(({ outcome }) => outcome === 'skipped'),
  );
  expectTimes(
    'missed times',
    missed,
    fires.filter(({ outcome }) => outcome === 'missed'),
  );
  if (succeeded > starts.length)
    violations.push(`${job.name}: the statistics count ${succeeded} successes, and ${starts.length} runs started`);
  return violations;
}

function sumOf(fires: readonly Fire[]): number {
  return fires.reduce((sum, { count = 1 }) => sum + count, 0);
}
