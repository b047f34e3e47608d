import assert from 'node:assert/strict';
import { test } from 'node:test';
import { missedKinds, past, runStates } from '../../src/api/query-parsers.ts';
import { createIntlZones } from '../../src/jobs/schedule/time/intl-zones.ts';
import { UTC } from '../../src/jobs/schedule/time/zone.ts';

const ZONES = createIntlZones();

for (const [text, zone, now, expected] of [
  ['now', 'Europe/Berlin', '2026-12-22T03:04:05.678Z', '2026-12-22T03:04:05.678Z'],
  [' NOW ', 'Europe/Berlin', '2026-12-22T03:04Z', '2026-12-22T03:04Z'],
  ['today', 'UTC', '2026-12-22T03:00Z', '2026-12-22T00:00Z'],
  ['yesterday', 'UTC', '2026-12-22T03:00Z', '2026-12-21T00:00Z'],
  ['Yesterday 22:00', 'Europe/Berlin', '2026-12-21T23:30Z', '2026-12-21T21:00Z'],
  ['yesterday 9:30', 'UTC', '2026-03-01T00:00Z', '2026-02-28T09:30Z'],
  // DST in this zone skipped from 23:59 to 01:00.
  ['today', 'America/Havana', '2026-03-08T18:00Z', '2026-03-08T05:00Z'],
  ['yesterday', 'America/Havana', '2026-03-09T18:00Z', '2026-03-08T05:00Z'],
] as const) {
  test(`the query time ${text} resolves to ${expected} when the current time is ${now} in time zone ${zone}`, () => {
    const clock = { nowMs: Date.parse(now), zone: ZONES.table(zone) ?? UTC };

    const atMs = past.read(text)?.(clock);

    assert.equal(atMs, Date.parse(expected));
  });
}

test('an invalid time of day or day keyword is rejected', () => {
  assert.deepEqual([past.read('yesterday 25:00'), past.read('yesterdays')], [undefined, undefined]);
  assert.equal(past.read('now 12:00'), undefined);
});

test('a keyword list is case-insensitive and rejects unknown keywords', () => {
  for (const [parser, expected] of [
    [missedKinds, 'paused,skipped,restored'],
    [runStates, 'delayed,pending,running,succeeded,partially-failed,failed,cancelled,missed'],
  ] as const) {
    assert.deepEqual(parser.read(expected), expected.split(','));
    assert.deepEqual(parser.read(expected.toUpperCase()), expected.split(','));
    assert.equal(parser.read(`${expected},lost`), undefined);
  }
});
