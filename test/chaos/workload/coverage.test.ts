import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Coverage, EXEMPT_OPERATIONS, WRITE_OPERATIONS } from './coverage.ts';
import { ID_SOURCES, READ_OPERATIONS } from './reads.ts';
import { STEPS } from './steps/all-steps.ts';

test('every write operation is either drawn by a chaos step or exempted with a reason', () => {
  const drawn = new Set(Object.values(STEPS).flatMap(({ operations = [] }) => operations));

  assert.deepEqual([...drawn, ...Object.keys(EXEMPT_OPERATIONS)].sort(), WRITE_OPERATIONS.toSorted());
});

test('the workload can find an ID for every read that takes one', () => {
  for (const [name, { http }] of READ_OPERATIONS)
    if (http[0]?.includes(':id'))
      assert.ok(name in ID_SOURCES, `add ${name} to ID_SOURCES in test/chaos/workload/reads.ts`);
});

test('an operation is covered only by an accepted request to its route or subject', () => {
  const coverage = new Coverage();

  coverage.addRequest('POST /v1/jobs/mail/run?wait=false', 202);
  coverage.addRequest('NATS carillon.chaos.api.queue.enqueue', 200);
  coverage.addRequest('POST /v1/jobs/mail/runs', 429);

  assert.deepEqual(coverage.missing('operations', ['run', 'enqueue', 'run-many', 'put']), ['run-many', 'put']);
});

test('a rule counts as exercised only with all its evidence', () => {
  const coverage = new Coverage();

  coverage.addAll('checked', { ordered: 3, results: 1, children: 0 });

  const { order, result, inputs } = coverage.gaps();
  assert.deepEqual([order, result, inputs], [['aimed/refuse-some-calls'], [], ['checked/children']]);
});
