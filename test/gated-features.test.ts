/** The cases that `integration/held-features.test.ts` runs must be complete. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FEATURES } from '../src/base/features.ts';
import { DOCUMENT_FIELDS } from '../src/jobs/job-fields.ts';
import { AUTOMATIC_FEATURES, GATED_FIELDS, GATED_REQUESTS } from './helpers/gated-features.ts';

const FILE = 'test/helpers/gated-features.ts';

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
