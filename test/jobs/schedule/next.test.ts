import assert from 'node:assert/strict';
import { randomInteger } from '../../../src/base/random.ts';
import { countInstants, nextInstant, previousInstant, type ScheduleContext } from '../../../src/jobs/schedule/next.ts';
import { parseSchedule, type Schedule } from '../../../src/jobs/schedule/schedule.ts';
import { createIntlZones } from '../../../src/jobs/schedule/time/intl-zones.ts';
import { pick, testRandom } from '../../helpers/seed.ts';
import { casesBySize } from '../../helpers/size.ts';
import { test } from '../../helpers/slow.ts';
import { localMinutes, matchingInstants } from './brute-force.ts';
import { CHANGING_ZONES } from './changing-zones.ts';
import { randomCron, sparseCron } from './cron/random-cron.ts';

const random = testRandom();
const zones = createIntlZones();
const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;

/** Cron expressions that other engines get wrong around DST changes. */
const DST_EXPRESSIONS: readonly string[] = [
  '0 0 0 * * *',
  '0 30 0 * * *',
  '0 30 2 * * *',
  '0 0 12 * * FRI',
  '0 45 2 * * *',
  '0 0 * * * *',
  '0 * 2 * * *',
  '0 */15 1-3 * * *',
  '0 0 0 1 * *',
  '59 59 23 * * *',
];

function scheduleOf(text: string): Extract<Schedule, { type: 'cron' }> {
  const parsed = parseSchedule(text);
  assert(parsed.type === 'schedule' && parsed.schedule.type === 'cron', text);
  return parsed.schedule;
}

function contextOf(zone: string, anchorMs = 0): ScheduleContext {
  const table = zones.table(zone);
  assert(table !== undefined, zone);
  return { zone: table, anchorMs };
}

function allInstants(schedule: Schedule, context: ScheduleContext, fromMs: number, toMs: number): number[] {
  const instants: number[] = [];
  let atMs = nextInstant(schedule, context, fromMs);
  while (atMs !== null && atMs <= toMs) {
    instants.push(atMs);
    atMs = nextInstant(schedule, context, atMs);
  }
  return instants;
}

function allInstantsBackwards(schedule: Schedule, context: ScheduleContext, fromMs: number, toMs: number): number[] {
  const instants: number[] = [];
  let atMs = previousInstant(schedule, context, toMs);
  while (atMs !== null && atMs > fromMs) {
    instants.push(atMs);
    atMs = previousInstant(schedule, context, atMs - 1);
  }
  return instants.reverse();
}

function next(text: string, zone: string, after: string): string | null {
  const atMs = nextInstant(scheduleOf(text), contextOf(zone), Date.parse(after));
  return atMs === null ? null : new Date(atMs).toISOString().replace('.000', '');
}

test("the next scheduled time is strictly after the given time, in the job's time zone", () => {
  const table: readonly (readonly [string, string, string, string | null])[] = [
    ['* * * * * *', 'UTC', '2026-01-01T00:00:00Z', '2026-01-01T00:00:01Z'],
    ['* * * * * *', 'UTC', '2026-01-01T00:00:00.999Z', '2026-01-01T00:00:01Z'],
    ['0 30 4 * * *', 'UTC', '2026-01-01T04:29:59.999Z', '2026-01-01T04:30:00Z'],
    ['0 30 4 * * *', 'UTC', '2026-01-01T04:30:00Z', '2026-01-02T04:30:00Z'],
    ['30 4 * * *', 'Europe/Berlin', '2026-07-01T00:00:00Z', '2026-07-01T02:30:00Z'],
    ['@weekly', 'UTC', '2026-01-01T00:00:00Z', '2026-01-04T00:00:00Z'],
    ['0 0 0 13 * 5', 'UTC', '2026-01-01T00:00:00Z', '2026-01-02T00:00:00Z'],
    ['0 0 0 29 2 *', 'UTC', '2096-02-29T00:00:00Z', '2104-02-29T00:00:00Z'],
    ['0 0 0 31 12 *', 'UTC', '1969-01-01T00:00:00Z', '1969-12-31T00:00:00Z'],
    // The gap is skipped, with no substitute.
    ['0 30 2 * * *', 'Europe/Berlin', '2026-03-28T12:00:00Z', '2026-03-30T00:30:00Z'],
    // The repeated hour matches twice.
    ['0 30 2 * * *', 'Europe/Berlin', '2026-10-24T12:00:00Z', '2026-10-25T00:30:00Z'],
    ['0 30 2 * * *', 'Europe/Berlin', '2026-10-25T00:30:00Z', '2026-10-25T01:30:00Z'],
    ['0 30 2 * * *', 'Europe/Berlin', '2026-10-25T01:30:00Z', '2026-10-26T01:30:00Z'],
    // The gap is at midnight, and the rest of the day is unaffected.
    ['0 0 12 * * FRI', 'Africa/Cairo', '2026-04-23T12:00:00Z', '2026-04-24T09:00:00Z'],
    // A 30-minute gap.
    ['0 15 2 * * *', 'Australia/Lord_Howe', '2026-10-03T00:00:00Z', '2026-10-04T15:15:00Z'],
    // Samoa skipped this whole day in 2011.
    ['0 0 12 30 12 *', 'Pacific/Apia', '2011-12-01T00:00:00Z', '2012-12-29T22:00:00Z'],
    // The last offset applies beyond the end of the table.
    ['0 0 12 * * *', 'Asia/Tokyo', '2150-01-01T12:00:00Z', '2150-01-02T03:00:00Z'],
    ['0 0 0 30 2 *', 'UTC', '2026-01-01T00:00:00Z', null],
    ['0 0 0 31 2,4,6,9,11 *', 'America/New_York', '2026-01-01T00:00:00Z', null],
    ['0 0 0 1 1 ? 2025', 'UTC', '2026-01-01T00:00:00Z', null],
    ['0 0 0 30W,L-29 2 *', 'UTC', '2026-01-01T00:00:00Z', null],
    // February has a fifth Monday only in a leap year in which it starts on a Monday.
    ['0 0 0 * 2 1#5', 'UTC', '2026-01-01T00:00:00Z', '2044-02-29T00:00:00Z'],
    ['0 0 0 29 2 +1', 'UTC', '2072-03-01T00:00:00Z', '2112-02-29T00:00:00Z'],
  ];
  for (const [text, zone, after, expected] of table) {
    assert.equal(next(text, zone, after), expected, `${text} in ${zone} after ${after}`);
  }
});

test('an @every schedule first fires one interval after its anchor time, and stays aligned to that time', () => {
  const schedule: Schedule = { type: 'every', intervalMs: 120_000 };
  const context = contextOf('UTC', 1_000_000);

  assert.equal(nextInstant(schedule, context, 1_000_000), 1_120_000);
  assert.equal(nextInstant(schedule, context, 0), 1_120_000);
  assert.equal(nextInstant(schedule, context, 1_119_999), 1_120_000);
  assert.equal(nextInstant(schedule, context, 1_120_000), 1_240_000);
  assert.equal(previousInstant(schedule, context, 1_119_999), null);
  assert.equal(previousInstant(schedule, context, 1_239_999), 1_120_000);
  assert.deepEqual(countInstants(schedule, context, 0, 1_000_000 + 120_000 * 10 ** 9), {
    count: 10 ** 9,
    firstMs: 1_120_000,
    lastMs: 1_000_000 + 120_000 * 10 ** 9,
  });
  assert.deepEqual(countInstants(schedule, context, 0, 1_119_999), { count: 0, firstMs: null, lastMs: null });
});

test('an @at schedule fires once, and a manual schedule never', () => {
  const context = contextOf('UTC');
  const oneTimeSchedule: Schedule = { type: 'at', atMs: 5_250 };

  assert.equal(nextInstant(oneTimeSchedule, context, 5_249), 5_250);
  assert.equal(nextInstant(oneTimeSchedule, context, 5_250), null);
  assert.equal(previousInstant(oneTimeSchedule, context, 5_249), null);
  assert.deepEqual(countInstants(oneTimeSchedule, context, 5_249, 5_250), { count: 1, firstMs: 5_250, lastMs: 5_250 });
  assert.deepEqual(countInstants(oneTimeSchedule, context, 5_250, 9_000), { count: 0, firstMs: null, lastMs: null });
  assert.equal(nextInstant({ type: 'manual' }, context, 0), null);
  assert.equal(previousInstant({ type: 'manual' }, context, 0), null);
  assert.equal(countInstants({ type: 'manual' }, context, 0, DAY_MS).count, 0);
});

test('scheduled times around offset changes match a brute-force search', { slow: true }, () => {
  for (const zone of CHANGING_ZONES) {
    const context = contextOf(zone);
    const changes = context.zone.transitionsMs.filter(
      (transitionMs) => transitionMs > Date.UTC(2010, 0, 1) && transitionMs < Date.UTC(2036, 0, 1),
    );
    const sampledChanges = new Set(changes.length === 0 ? [Date.UTC(2026, 5, 1)] : []);
    while (sampledChanges.size < Math.min(5, changes.length)) sampledChanges.add(pick(random, changes));
    if (zone === 'Pacific/Apia') sampledChanges.add(Date.UTC(2011, 11, 30, 10));
    for (const changeMs of sampledChanges) {
      const fromMs = changeMs - 27 * HOUR_MS;
      const toMs = changeMs + 27 * HOUR_MS;
      const minutes = localMinutes(zone, fromMs, toMs);
      const expressions = [...DST_EXPRESSIONS];
      for (let extra = 0; extra < 15; extra += 1) expressions.push(sparseCron(random));
      for (const text of expressions) {
        const schedule = scheduleOf(text);
        const description = `'${text}' in ${zone} around ${new Date(changeMs).toISOString()}`;

        const expected = matchingInstants(schedule.lines[0].text, minutes);
        const actual = allInstants(schedule, context, fromMs - 1, toMs - 1);

        assert.deepEqual(actual, expected, description);
        assert.deepEqual(allInstantsBackwards(schedule, context, fromMs - 1, toMs - 1), expected, description);
        const count = countInstants(schedule, context, fromMs - 1, toMs - 1);
        assert.equal(count.count, expected.length, description);
        assert.equal(count.firstMs, expected[0] ?? null, description);
        assert.equal(count.lastMs, expected[expected.length - 1] ?? null, description);
      }
    }
  }
});

test('a per-second schedule matches every second around an offset change exactly once', () => {
  for (const zone of ['Australia/Lord_Howe', 'Europe/Berlin', 'Pacific/Apia', 'Africa/Casablanca']) {
    const context = contextOf(zone);
    const changeMs = pick(random, context.zone.transitionsMs);
    const schedule = scheduleOf('* * * * * *');

    const actual = allInstants(schedule, context, changeMs - HOUR_MS, changeMs + HOUR_MS);

    assert.equal(actual.length, 7_200);
    assert.ok(actual.every((atMs, index) => atMs === changeMs - HOUR_MS + (index + 1) * 1_000));
  }
});

test('next and previous times are consistent wherever the search starts', { slow: true }, () => {
  for (let round = 0; round < casesBySize(4_000); round += 1) {
    const text = random() < 0.5 ? randomCron(random) : sparseCron(random);
    const schedule = scheduleOf(text);
    const context = contextOf(pick(random, CHANGING_ZONES));
    const startMs = randomInteger(random, Date.UTC(1975, 0, 1), Date.UTC(2105, 0, 1));
    const nextMs = nextInstant(schedule, context, startMs);
    const description = `'${text}' in ${context.zone.zone} after ${startMs}`;
    if (nextMs === null) {
      assert.equal(previousInstant(schedule, context, startMs), null, description);
      continue;
    }

    assert.ok(nextMs > startMs, description);
    assert.equal(nextInstant(schedule, context, nextMs - 1), nextMs, description);
    assert.equal(nextInstant(schedule, context, randomInteger(random, startMs, nextMs - 1)), nextMs, description);
    assert.equal(previousInstant(schedule, context, nextMs), nextMs, description);
    const previousMs = previousInstant(schedule, context, nextMs - 1);
    assert.ok(previousMs === null || previousMs <= startMs, description);
    if (previousMs !== null) assert.equal(nextInstant(schedule, context, previousMs), nextMs, description);
  }
});

test('countInstants agrees with iterating over nextInstant', () => {
  for (let round = 0; round < casesBySize(1_500); round += 1) {
    const text = random() < 0.3 ? randomCron(random) : sparseCron(random);
    const schedule = scheduleOf(text);
    const context = contextOf(pick(random, CHANGING_ZONES));
    const fromMs = randomInteger(random, Date.UTC(1975, 0, 1), Date.UTC(2105, 0, 1));
    const iteratedTimes = allInstantsUpTo(schedule, context, fromMs, randomInteger(random, 0, 300));
    const toMs = iteratedTimes[iteratedTimes.length - 1] ?? fromMs;
    const slackMs = randomInteger(
      random,
      0,
      Math.max(0, (nextInstant(schedule, context, toMs) ?? toMs + 1) - toMs - 1),
    );

    const count = countInstants(schedule, context, fromMs, toMs + slackMs);

    const expected = {
      count: iteratedTimes.length,
      firstMs: iteratedTimes[0] ?? null,
      lastMs: iteratedTimes[iteratedTimes.length - 1] ?? null,
    };
    assert.deepEqual(count, expected, `'${text}' in ${context.zone.zone} from ${fromMs} to ${toMs + slackMs}`);
  }
});

function allInstantsUpTo(schedule: Schedule, context: ScheduleContext, fromMs: number, max: number): number[] {
  const instants: number[] = [];
  let atMs = nextInstant(schedule, context, fromMs);
  while (atMs !== null && instants.length < max) {
    instants.push(atMs);
    atMs = nextInstant(schedule, context, atMs);
  }
  return instants;
}

test('a time that several cron expressions match occurs and is counted once', { slow: true }, () => {
  for (let round = 0; round < casesBySize(500); round += 1) {
    const texts = Array.from({ length: randomInteger(random, 2, 4) }, () => sparseCron(random));
    const context = contextOf(pick(random, CHANGING_ZONES));
    const fromMs = randomInteger(random, Date.UTC(2010, 0, 1), Date.UTC(2035, 0, 1));
    const toMs = fromMs + randomInteger(random, 0, 60 * DAY_MS);
    const combined = texts.flatMap((text) => allInstants(scheduleOf(text), context, fromMs, toMs));
    const expected = [...new Set(combined)].sort((left, right) => left - right);

    const schedule = scheduleOf(texts.join('\n'));

    const description = `${JSON.stringify(texts)} in ${context.zone.zone} from ${fromMs} to ${toMs}`;
    assert.deepEqual(allInstants(schedule, context, fromMs, toMs), expected, description);
    assert.deepEqual(allInstantsBackwards(schedule, context, fromMs, toMs), expected, description);
    assert.equal(countInstants(schedule, context, fromMs, toMs).count, expected.length, description);
  }
});

test('the numbers of scheduled times in adjacent ranges add up to the number in the combined range, over a century', () => {
  for (let round = 0; round < casesBySize(300); round += 1) {
    const schedule = scheduleOf(randomCron(random));
    const context = contextOf(pick(random, CHANGING_ZONES));
    const [fromMs, middleMs, toMs] = [0, 0, 0]
      .map(() => randomInteger(random, Date.UTC(1970, 0, 1), Date.UTC(2110, 0, 1)))
      .sort((left, right) => left - right) as [number, number, number];

    const left = countInstants(schedule, context, fromMs, middleMs).count;
    const right = countInstants(schedule, context, middleMs, toMs).count;

    assert.equal(countInstants(schedule, context, fromMs, toMs).count, left + right);
  }
  const seconds = countInstants(scheduleOf('* * * * * *'), contextOf('Europe/Berlin'), 0, Date.UTC(2070, 0, 1));
  assert.equal(seconds.count, Date.UTC(2070, 0, 1) / 1_000);
  assert.deepEqual(countInstants(scheduleOf('* * * * * *'), contextOf('UTC'), 5_000, 4_000).count, 0);
});
