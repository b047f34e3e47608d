import assert from 'node:assert/strict';
import { test } from 'node:test';
import { EQUIVALENTS, type OptionOwner } from '../../../src/base/text/foreign-names.ts';
import { LIMITS } from '../../../src/client/fake-limits.ts';
import { refusalOf } from '../../../src/client/fake-validation.ts';
import { WORK_OPTIONS } from '../../../src/client/worker.ts';

test('every equivalent is a field that exists where the hint says', () => {
  const fieldsOf = (owner: OptionOwner): readonly string[] =>
    owner === 'worker' ? WORK_OPTIONS : Object.keys(LIMITS[owner]);

  for (const owner of Object.keys(EQUIVALENTS) as OptionOwner[])
    for (const hint of EQUIVALENTS[owner].values())
      assert.ok(
        fieldsOf(hint.includes('on the queue') ? 'job' : owner).includes(hint.replace(/\W.*/, '')),
        `${owner}: ${hint}`,
      );
});

test('a fake cluster gives the equivalent too, for any spelling', () => {
  assert.equal(refusalOf('queue', { maxRetries: 3 }), 'maxRetries: is not a field of a queue; use retries');
});
