/** Gates expire, and the cases that `integration/held-features.test.ts` runs must be complete. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FEATURES } from '../src/base/features.ts';
import { DOCUMENT_FIELDS } from '../src/jobs/job-fields.ts';
import { KNOWN_LEVEL, OLDEST_LEVEL } from '../src/scheduler/state/model/feature-level.ts';
import { AUTOMATIC_FEATURES, GATED_FIELDS, GATED_REQUESTS } from './helpers/gated-features.ts';
import { LATEST_RELEASE_LEVEL } from './helpers/released-build.ts';

const FILE = 'test/helpers/gated-features.ts';

test('a gate lives for one release', () => {
  const expired = Object.entries(FEATURES).flatMap(([name, [level]]) => (level === KNOWN_LEVEL ? [] : name));

  assert.deepEqual(expired, [], 'delete these gates, and the behaviour that they replaced');
});

test('this build supports the level of the latest release, and none more than one below its own', () => {
  assert.equal(OLDEST_LEVEL, KNOWN_LEVEL - 1);
  assert.ok([OLDEST_LEVEL, KNOWN_LEVEL].includes(LATEST_RELEASE_LEVEL), 'raise KNOWN_LEVEL only once per release');
});

test('every feature has a case, unless no caller can ask for it', () => {
  const tried = [...GATED_FIELDS, ...GATED_REQUESTS].map(([feature]) => feature);
  const listed: readonly string[] = [...new Set(tried), ...AUTOMATIC_FEATURES];

  for (const feature of Object.keys(FEATURES))
    assert.ok(listed.includes(feature), `add the feature ${feature} to a list in ${FILE}`);
  assert.deepEqual(listed.toSorted(), Object.keys(FEATURES).sort());
});

test('every gated job field has a case', () => {
  const tried = GATED_FIELDS.flatMap(([, fields]) => Object.keys(fields));

  for (const { json, level } of DOCUMENT_FIELDS.filter(({ isHidden }) => !isHidden))
    assert.ok(level === undefined || tried.includes(json), `add a job with ${json} to GATED_FIELDS in ${FILE}`);
});
