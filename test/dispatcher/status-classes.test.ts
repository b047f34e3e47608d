import assert from 'node:assert/strict';
import { test } from 'node:test';
import { attemptOrder } from '../../src/dispatcher/orders.ts';
import { attemptIdOf } from '../../src/jobs/ids.ts';
import { Machine } from '../scheduler/machine.ts';

function orderedCodes(knownLevel: number, expectCode: string): unknown {
  const machine = new Machine();
  machine.node('n1', { knownLevel });
  machine.put({ targets: 1, executor: 'http', executorConfig: { method: 'GET', url: 'http://shop/', expectCode } });
  const result = machine.submit({ type: 'run-job', name: 'job' });
  assert.ok(result.type === 'run');
  return attemptOrder(machine.state, attemptIdOf(result.run.id, 0, 1))?.config['expectCode'];
}

test('a 0.17 node, which would accept any status, is sent the default expectCode', () => {
  assert.deepEqual([orderedCodes(17, ''), orderedCodes(17, '404'), orderedCodes(18, '')], ['2xx', '404', '']);
});
