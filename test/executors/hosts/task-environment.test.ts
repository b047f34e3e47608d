import assert from 'node:assert/strict';
import { test } from 'node:test';
import { attemptEnvironment } from '../../../src/executors/hosts/system-environment.ts';
import { taskOf } from '../running.ts';

test('a command receives the results of its parent jobs verbatim, however long or deeply nested they are', () => {
  const nestedJson = `${'['.repeat(30_000)}${']'.repeat(30_000)}`;
  const parents = [nestedJson, '12345678901234567890', null].map((result, index) => {
    return { job: `job${index}`, run: `0-${index}-h`, state: 'succeeded', result } as const;
  });

  const { CARILLON_PARENTS: parentsJson, CARILLON_PARENT_JOB: lastParent } = attemptEnvironment({
    ...taskOf({}),
    parents,
  });

  const expectedEntries = parents.map(({ job, run, result }) => {
    return `{"job":"${job}","run":"${run}","state":"succeeded","result":${result}}`;
  });
  assert.deepEqual([parentsJson, lastParent], [`[${expectedEntries.join()}]`, 'job2']);
});
