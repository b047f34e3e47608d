import assert from 'node:assert/strict';
import { test } from 'node:test';
import { attemptView } from '../fake-backend.ts';
import { at, setup } from '../http-transport.ts';

test('draining a node returns the member and its running attempts', async () => {
  const { call, backend } = setup();
  backend.answer = { type: 'node', node: 'n2', name: 'beta' };
  backend.busyItems = [attemptView('0-2a-hx-0-1', { node: 'n1' }), attemptView('0-2a-hx-1-1', { node: 'n2' })];

  const drained = await call('POST', '/v1/nodes/beta/drain');
  const undrained = await call('POST', '/v1/nodes/beta/undrain');

  assert.equal(drained.status, 200);
  assert.deepEqual([at(drained.json, 'Name'), at(drained.json, 'running.length')], ['beta', 1]);
  assert.equal(at(drained.json, 'running.0.id'), '0-2a-hx-1-1');
  assert.equal(undrained.status, 200);
  assert.deepEqual(
    backend.submissions.map(({ intent }) => intent),
    [
      { type: 'drain-node', name: 'beta' },
      { type: 'undrain-node', name: 'beta' },
    ],
  );
});
