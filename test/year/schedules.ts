/** The year's schedules and their expected outcomes, computed without the product's code. */
import { CronExpressionParser } from 'cron-parser';
import { DAY_MS } from './fake-clock.ts';

export interface Schedule {
  readonly schedule: string;
  readonly timezone: string;
  readonly catch_up: 'all' | 'newest' | 'none';
  readonly clock_change?: { readonly repeated: 'once' };
}

export interface Outcome {
  readonly atMs: number;
  readonly outcome: 'ran' | 'missed';
}

export const JOBS: Readonly<Record<string, Schedule>> = {
  // Each step lands on 12:00 UTC, so this job runs on time. The others catch up.
  punctual: { schedule: '0 21 * * *', timezone: 'Asia/Tokyo', catch_up: 'none' },
  nightly: { schedule: '30 2 * * *', timezone: 'Europe/Berlin', catch_up: 'all' },
  hourly: { schedule: '45 * * * *', timezone: 'America/New_York', catch_up: 'newest' },
  overslept: { schedule: '30 1 * * *', timezone: 'Europe/London', catch_up: 'none' },
  monthly: { schedule: '0 0 1 * *', timezone: 'Pacific/Auckland', catch_up: 'newest' },
  'long-months': { schedule: '0 23 31 * *', timezone: 'America/Los_Angeles', catch_up: 'newest' },
  extract: { schedule: '0 4 * * *', timezone: 'America/Chicago', catch_up: 'all' },
};

export const CUSTOMERS: Readonly<Record<string, Schedule>> = {
  berlin: { schedule: '30 2 * * *', timezone: 'Europe/Berlin', catch_up: 'all' },
  paris: { schedule: '30 2 * * *', timezone: 'Europe/Paris', catch_up: 'all', clock_change: { repeated: 'once' } },
  'new-york': { schedule: '30 1,2 * * *', timezone: 'America/New_York', catch_up: 'all' },
  // Its clocks change by half an hour.
  'lord-howe': { schedule: '15,45 1,2 * * *', timezone: 'Australia/Lord_Howe', catch_up: 'all' },
  // Its clocks change at midnight.
  santiago: { schedule: '30 0,23 * * *', timezone: 'America/Santiago', catch_up: 'all' },
  kathmandu: { schedule: '0 8,14 * * 1-5', timezone: 'Asia/Kathmandu', catch_up: 'newest' },
  sydney: { schedule: '0 9 15 * *', timezone: 'Australia/Sydney', catch_up: 'newest' },
};

/** Returns the outcomes that a clock step from `afterMs` to `untilMs` must produce, oldest first. */
export function expectedOutcomes(schedule: Schedule, afterMs: number, untilMs: number): readonly Outcome[] {
  const times = scheduledTimes(schedule, afterMs, untilMs);
  const runs = (atMs: number): boolean =>
    atMs === untilMs || schedule.catch_up === 'all' || (schedule.catch_up === 'newest' && atMs === times.at(-1));
  return times.map((atMs) => ({ atMs, outcome: runs(atMs) ? 'ran' : 'missed' }));
}

/** cron-parser has its own DST policy, so it only lists the local times. Each is then zero, one or two instants. */
function scheduledTimes({ schedule, timezone, clock_change }: Schedule, afterMs: number, untilMs: number): number[] {
  const format = new Intl.DateTimeFormat('sv-SE', { timeZone: timezone, dateStyle: 'short', timeStyle: 'medium' });
  const localOf = (atMs: number): number => Date.parse(`${format.format(atMs).replace(' ', 'T')}Z`);
  const [fromMs, toMs] = [afterMs - DAY_MS, untilMs + DAY_MS];
  const offsetsMs = [...new Set([localOf(fromMs) - fromMs, localOf(toMs) - toMs])];
  const cron = CronExpressionParser.parse(schedule, { tz: 'UTC', currentDate: fromMs });
  const times: number[] = [];
  for (let localMs = cron.next().getTime(); localMs <= toMs; localMs = cron.next().getTime()) {
    const instants = offsetsMs.map((offsetMs) => localMs - offsetMs).filter((atMs) => localOf(atMs) === localMs);
    times.push(...(clock_change?.repeated === 'once' ? instants.slice(0, 1) : instants));
  }
  return times.filter((atMs) => atMs > afterMs && atMs <= untilMs).sort((left, right) => left - right);
}
