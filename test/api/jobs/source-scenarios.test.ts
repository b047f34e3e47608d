import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FIELD_SOURCES, SOURCE_NAMES } from '../../../src/jobs/field-sources.ts';
import { SCENARIOS, type Scenarios, VARIANT_SCENARIOS } from './source-scenarios.ts';

test('each field that depends on the source has a scenario', () => {
  const untested = Object.entries(FIELD_SOURCES).filter(([key, { appliesTo, isTrigger, variant }]) => {
    const isIn = (scenarios: Scenarios) => scenarios.some(([tested]) => tested === key);
    if (variant !== undefined) return !(isIn(SCENARIOS) && isIn(VARIANT_SCENARIOS));
    return !isTrigger && appliesTo.length < SOURCE_NAMES.length && !isIn(SCENARIOS);
  });

  const keys = untested.map(([key]) => key);
  assert.deepEqual(keys, [], `add ${keys} to test/api/jobs/source-scenarios.ts, and run npm test -- field-sources`);
});
