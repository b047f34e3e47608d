import assert from 'node:assert/strict';
import { test } from 'node:test';
import { definitionOf } from '../../../../src/cli/commands/job/definitions.ts';

test("a job's definition omits default values, and keeps all others", () => {
  const changed = { name: 'a', retries: 3, disabled: true, concurrency: 'forbid', defaults: 2027 };

  assert.deepEqual(definitionOf(changed), changed);
  assert.deepEqual(definitionOf({ ...changed, retries: 0, disabled: false, concurrency: 'allow' }), {
    name: 'a',
    defaults: 2027,
  });
});
