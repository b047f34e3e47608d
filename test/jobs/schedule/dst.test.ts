/**
 * Compares the schedule engine with a brute-force search around DST changes from 2020 to 2040, under every DST rule.
 * `CARILLON_CHANGES=all npm test -- jobs/schedule/dst` checks every change in every zone.
 */
import assert from 'node:assert/strict';
import {
  countInstants,
  type DstRule,
  nextInstant,
  previousInstant,
  type ScheduleContext,
} from '../../../src/jobs/schedule/next.ts';
import { parseSchedule, type Schedule } from '../../../src/jobs/schedule/schedule.ts';
import { createIntlZones } from '../../../src/jobs/schedule/time/intl-zones.ts';
import { pick, testRandom } from '../../helpers/seed.ts';
import { test } from '../../helpers/slow.ts';
import { type LocalMinute, localMinutes, matchingInstants } from './brute-force.ts';
import { CHANGING_ZONES } from './changing-zones.ts';
import { sparseCron } from './cron/random-cron.ts';

const random = testRandom();
const MINUTE_MS = 60_000;
/** Longer than any clock was set forward or back in these years. */
const MARGIN_MS = 3 * 60 * MINUTE_MS;
const IS_EXHAUSTIVE = process.env['CARILLON_CHANGES'] === 'all';
const EXPRESSIONS = ['0 30 2 * * *', '0 0 * * * *', '0 */15 0-3 * * *', '0 0 0 L * *', '30 * * * * *'];

test('every DST rule yields the same times as a brute-force search of local time', { slow: true }, () => {
  const zones = createIntlZones();
  const names = IS_EXHAUSTIVE ? zones.names : Array.from({ length: 20 }, () => pick(random, CHANGING_ZONES));
  const sampledChanges = names.flatMap((name) => {
    const zone = zones.table(name);
    assert(zone !== undefined, name);
    const changes = zone.transitionsMs.filter((atMs) => atMs > Date.UTC(2020, 0, 1) && atMs < Date.UTC(2041, 0, 1));
    const sampled = IS_EXHAUSTIVE || changes.length === 0 ? changes : [pick(random, changes), pick(random, changes)];
    return sampled.map((changeMs) => ({ zone, changeMs }));
  });
  assert.ok(sampledChanges.length > 10);

  for (const { zone, changeMs } of sampledChanges) {
    const minutes = localMinutes(zone.zone, changeMs - MARGIN_MS, changeMs + MARGIN_MS);
    const skipped = skippedMinutes(minutes);
    const seenLocalTimes = new Set<number>();
    const repeated = new Set(
      minutes.filter((minute) => seenLocalTimes.size === seenLocalTimes.add(localTimeMs(minute)).size),
    );
    for (const text of [...EXPRESSIONS, sparseCron(random)]) {
      const parsed = parseSchedule(text);
      assert(parsed.type === 'schedule' && parsed.schedule.type === 'cron', text);
      const normalised = parsed.schedule.lines[0].text;
      for (const clockChange of RULES) {
        const isEligible = (minute: LocalMinute) => clockChange.repeated === 'twice' || !repeated.has(minute);
        const shiftedTimes =
          clockChange.missing === 'skip' ? [] : matchingInstants(normalised, skipped).map(() => changeMs);
        const expected = [
          ...new Set([...shiftedTimes, ...matchingInstants(normalised, minutes.filter(isEligible))]),
        ].sort((left, right) => left - right);

        const actual = engineResults(parsed.schedule, { zone, anchorMs: 0, clockChange }, changeMs);

        const description = `'${text}' in ${zone.zone} at ${new Date(changeMs).toISOString()}: ${JSON.stringify(clockChange)}`;
        assert.deepEqual(actual, { next: expected, previous: expected, count: expected.length }, description);
      }
    }
  }
  console.log(`${sampledChanges.length} changes`);
});

const RULES: readonly DstRule[] = (['skip', 'next'] as const).flatMap((missing) =>
  (['twice', 'once'] as const).map((repeated) => ({ missing, repeated })),
);

function engineResults(schedule: Schedule, context: ScheduleContext, changeMs: number) {
  const [fromMs, toMs] = [changeMs - MARGIN_MS - 1, changeMs + MARGIN_MS - 1];
  const next: number[] = [];
  for (let atMs = nextInstant(schedule, context, fromMs); atMs !== null && atMs <= toMs;) {
    next.push(atMs);
    atMs = nextInstant(schedule, context, atMs);
  }
  const previous: number[] = [];
  for (let atMs = previousInstant(schedule, context, toMs); atMs !== null && atMs > fromMs;) {
    previous.unshift(atMs);
    atMs = previousInstant(schedule, context, atMs - 1);
  }
  return { next, previous, count: countInstants(schedule, context, fromMs, toMs).count };
}

/** The local minutes that are skipped when the clock moves forward. */
function skippedMinutes(minutes: readonly LocalMinute[]): readonly LocalMinute[] {
  return minutes.flatMap((minute, index) => {
    const before = minutes[index - 1];
    const missing: LocalMinute[] = [];
    if (before === undefined) return missing;
    for (let localMs = localTimeMs(before) + MINUTE_MS; localMs < localTimeMs(minute); localMs += MINUTE_MS) {
      const date = new Date(localMs);
      missing.push({
        atMs: localMs,
        year: date.getUTCFullYear(),
        month: date.getUTCMonth() + 1,
        day: date.getUTCDate(),
        weekday: date.getUTCDay(),
        hour: date.getUTCHours(),
        minute: date.getUTCMinutes(),
      });
    }
    return missing;
  });
}

function localTimeMs({ year, month, day, hour, minute }: LocalMinute): number {
  return Date.UTC(year, month - 1, day, hour, minute);
}
