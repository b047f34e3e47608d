import assert from 'node:assert/strict';
import { test } from 'node:test';
import { connect } from '../../src/client/connect.ts';
import { startDevNode } from '../helpers/dev-node.ts';

test("a client sees in the response of `call('run')` that its key matched an existing run", async (t) => {
  const node = await startDevNode();
  const carillon = await connect(node.url);
  t.after(() => carillon.close().finally(() => node.stop()));
  await carillon.queue('remind');
  const call = { name: 'remind', body: { payload: 1, key: 'ada' }, query: { wait: false } };

  const [first, second] = [await carillon.call('run', call), await carillon.call('run', call)];

  assert.deepEqual([first.repeated, second.repeated], [undefined, true]);
});
