import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createIntlZones } from '../../../src/jobs/schedule/time/intl-zones.ts';
import { KNOWN_LEVEL, OLDEST_LEVEL } from '../../../src/scheduler/state/model/feature-level.ts';
import { HOLD_VARIABLE, misspelledHolds } from '../../../src/startup/settings/level-hold.ts';
import { checkSettings, readSettings } from '../../../src/startup/settings/read-settings.ts';
import { SETTINGS, variableOf } from '../../../src/startup/settings/table.ts';

const zones = createIntlZones();
const sources = (value: string | undefined, name = HOLD_VARIABLE) => ({
  flags: {},
  environment: { [name]: value },
  file: undefined,
});
const read = (value: string | undefined, name?: string) => readSettings('dev', sources(value, name), zones).heldLevel;

test('the hold is off if unset or empty, and accepts the levels of the previous release and this one', () => {
  assert.deepEqual(
    [undefined, '', `${OLDEST_LEVEL}`, `${KNOWN_LEVEL}`].map((value) => read(value)),
    [null, null, OLDEST_LEVEL, KNOWN_LEVEL],
  );
});

test('a hold below the previous release is refused, with the remedy', () => {
  assert.throws(() => read(`${OLDEST_LEVEL - 1}`), /run version 0\.\d+ on every server, without hold-feature-level/);
});

test('a hold that would have no effect stops the server', () => {
  for (const value of [`${KNOWN_LEVEL + 1}`, '0.17.0', 'true']) assert.throws(() => read(value), /allowed: \d+ or \d+/);
  for (const name of ['HOLD_FEATURE_LEVLE', 'HELD_FEATURE_LEVEL', 'HOLD_FEATURELEVEL', 'HOLD_LEVEL', 'FEATURE_LEVEL'])
    assert.throws(() => read('12', `CARILLON_${name}`), /is not a setting; allowed: CARILLON_HOLD_FEATURE_LEVEL/);
});

test('no other variable is taken for a misspelled hold', () => {
  const names = [...Object.keys(SETTINGS), 'host', 'home', 'hold-port', 'input-feature-level'].map(variableOf);

  assert.deepEqual(misspelledHolds(Object.fromEntries(names.map((name) => [name, '1']))), []);
});

test("an agent that shares the servers' environment file ignores the hold", () => {
  assert.equal(checkSettings('agent', sources('12'), zones).settings.heldLevel, null);
});
