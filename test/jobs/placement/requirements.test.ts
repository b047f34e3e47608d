/** The rule for which node may take which run. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { workerExecutorName } from '../../../src/jobs/placement/node-executors.ts';
import {
  type Candidate,
  isSelected,
  mayTake,
  mayTakeSomeType,
  requirementsOf,
} from '../../../src/jobs/placement/requirements.ts';

const RUN = { name: 'mail', executor: 'worker', tags: { zone: 'a:2' }, runType: 'invoice' };
const WORKER: Candidate = {
  row: { node: 'id-1', name: 'one', executors: [workerExecutorName('mail')], types: [['mail', ['invoice']]] },
  tags: { zone: 'a' },
};

function verdicts(changes: Partial<Parameters<typeof requirementsOf>[0]>, node = WORKER): string[] {
  const required = requirementsOf({ ...RUN, ...changes });
  return [isSelected, mayTakeSomeType, mayTake].filter((rule) => rule(node, required)).map(({ name }) => name);
}

test('a node takes a run only if its pin, tags, executor and type all match', () => {
  assert.deepEqual(verdicts({}), ['isSelected', 'mayTakeSomeType', 'mayTake']);
  assert.deepEqual(verdicts({ runType: 'reminder' }), ['isSelected', 'mayTakeSomeType']);
  assert.deepEqual(verdicts({ name: 'sms' }), ['isSelected']);
  assert.deepEqual(verdicts({ executor: 'shell' }), ['isSelected']);
  assert.deepEqual(verdicts({ tags: { zone: 'b' } }), []);
  assert.deepEqual(verdicts({ node: 'two' }), []);
});

test('a run is pinned by the name or the ID of a node', () => {
  for (const node of ['one', 'id-1']) assert.ok(verdicts({ node }).includes('mayTake'), node);
});

test('a worker that declares no types takes every type', () => {
  const untyped = { ...WORKER, row: { ...WORKER.row, types: undefined } };

  assert.ok(verdicts({ runType: 'reminder' }, untyped).includes('mayTake'));
});

test('invalid tags select no node', () => {
  assert.deepEqual(verdicts({ tags: { zone: 'a:0' } }), []);
});
