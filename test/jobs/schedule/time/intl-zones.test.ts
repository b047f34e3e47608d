import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createIntlZones } from '../../../../src/jobs/schedule/time/intl-zones.ts';
import {
  offsetAt,
  offsetPeriodAt,
  periodEndMs,
  periodStartMs,
  type ZoneTable,
} from '../../../../src/jobs/schedule/time/zone.ts';
import { pick, testRandom } from '../../../helpers/seed.ts';

const random = testRandom();
const zones = createIntlZones();
const MINUTE_MS = 60_000;

function tableOf(zone: string): ZoneTable {
  const table = zones.table(zone);
  assert(table !== undefined, zone);
  return table;
}

test('a transition instant belongs to the offset period that follows it', () => {
  const table: ZoneTable = { zone: 'Test', transitionsMs: [1_000, 5_000], offsetsMs: [0, 60_000, 0] };

  assert.deepEqual(
    [-1, 0, 999, 1_000, 4_999, 5_000, 9_000].map((at) => offsetPeriodAt(table, at)),
    [0, 0, 0, 1, 1, 2, 2],
  );
  assert.equal(offsetAt(table, 4_999), 60_000);
  assert.equal(periodStartMs(table, 0), Number.NEGATIVE_INFINITY);
  assert.equal(periodEndMs(table, 0), 1_000);
  assert.equal(periodStartMs(table, 2), 5_000);
  assert.equal(periodEndMs(table, 2), Number.POSITIVE_INFINITY);
});

test('offset transitions are accurate to the second', () => {
  const berlin = tableOf('Europe/Berlin');
  const dstStartMs = Date.UTC(2026, 2, 29, 1);

  assert.ok(berlin.transitionsMs.includes(dstStartMs));
  assert.equal(offsetAt(berlin, dstStartMs - 1), 60 * MINUTE_MS);
  assert.equal(offsetAt(berlin, dstStartMs), 120 * MINUTE_MS);
  assert.equal(offsetAt(tableOf('Asia/Kathmandu'), Date.UTC(2026, 0, 1)), 345 * MINUTE_MS);
  assert.equal(offsetAt(tableOf('Africa/Monrovia'), 0), -(44 * 60 + 30) * 1_000);
  assert.ok(tableOf('Africa/Monrovia').transitionsMs.includes(Date.UTC(1972, 0, 7, 0, 44, 30)));
});

test('an obsolete SystemV zone keeps its offsets', () => {
  const eastern = tableOf('systemv/est5edt');

  assert.equal(offsetAt(tableOf('SystemV/PST8'), Date.UTC(2026, 6, 1)), -480 * MINUTE_MS);
  assert.equal(offsetAt(eastern, Date.UTC(2026, 3, 26, 7) - 1), -300 * MINUTE_MS);
  assert.equal(offsetAt(eastern, Date.UTC(2026, 3, 26, 7)), -240 * MINUTE_MS);
  assert.equal(offsetAt(eastern, Date.UTC(2026, 9, 25, 6)), -300 * MINUTE_MS);
});

test('all aliases of UTC share one offset table without transitions', () => {
  for (const name of ['UTC', 'utc', 'Etc/UTC', 'etc/utc', 'GMT', 'Zulu']) {
    assert.equal(tableOf(name), tableOf('UTC'), name);
  }
  assert.deepEqual(tableOf('UTC').transitionsMs, []);
});

test("zone names are case-insensitive, and each zone's offset table is built once", () => {
  assert.equal(tableOf('europe/berlin').zone, 'Europe/Berlin');
  assert.equal(tableOf('EUROPE/BERLIN'), tableOf('Europe/Berlin'));
});

test('looking up an invalid zone name returns no offset table', () => {
  for (const name of ['', 'Mars/Olympus', '+01:00', '-0500', 'Europe', 'Europe/Berlin ', '../etc', 'x'.repeat(5_000)]) {
    assert.equal(zones.table(name), undefined, name.slice(0, 20));
  }
  assert.match(zones.version, /^\d{4}[a-z]/);
});

test("a zone's offset table agrees with Intl at every sampled instant", () => {
  const names = ['Australia/Lord_Howe', 'Africa/Casablanca', 'Asia/Gaza', 'America/Recife', 'Pacific/Apia'];
  for (let extra = 0; extra < 5; extra += 1) names.push(pick(random, Intl.supportedValuesOf('timeZone')));
  for (const name of names) {
    const table = tableOf(name);
    const format = new Intl.DateTimeFormat('en-US', {
      timeZone: name,
      timeStyle: 'medium',
      dateStyle: 'short',
      hourCycle: 'h23',
    });
    const utcFormat = new Intl.DateTimeFormat('en-US', {
      timeZone: 'UTC',
      timeStyle: 'medium',
      dateStyle: 'short',
      hourCycle: 'h23',
    });
    for (let round = 0; round < 300; round += 1) {
      const atMs = Math.floor(random() * Date.UTC(2100, 0, 1));

      assert.equal(format.format(atMs), utcFormat.format(atMs + offsetAt(table, atMs)), `${name} at ${atMs}`);
    }
    assert.equal(table.offsetsMs.length, table.transitionsMs.length + 1);
    assert.ok(
      table.transitionsMs.every((atMs, index) => index === 0 || atMs > (table.transitionsMs[index - 1] as number)),
    );
  }
});
