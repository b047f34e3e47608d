/** A run's own `retry` and `start_within` after a deletion has been undone. */
import assert from 'node:assert/strict';
import { at } from '../../api/http-transport.ts';
import { test } from '../../helpers/slow.ts';
import { printed, UndoCluster } from './undo-cluster.ts';

const POLICY = { retry: { delay: '10m0s', on: ['lost'], jitter: 0.25 }, start_within: '1h0m0s' };

test('restored runs and schedules keep their policies, and a run that went stale meanwhile expires', {
  slow: true,
}, async (t) => {
  const cluster = await UndoCluster.start(t);
  await cluster.call('PUT', 'queues/mail', { retry: { jitter: 0.5 } });
  await cluster.call('PUT', 'queues/mail/schedules', { schedules: [{ key: 'k', schedule: '@yearly', ...POLICY }] });
  await cluster.cli('job pause mail');
  await cluster.enqueue({ payload: 'work-fresh', ...POLICY }, { payload: 'work-stale', start_within: '20s' });
  await cluster.enqueue({ payload: 'work-expired', expires_in: '20s' });
  await cluster.enqueue({ payload: 'work-delayed', delay: '72h', start_within: '20s' });
  const undo = printed(await cluster.cli('job delete mail'), 'restore');
  await cluster.archived.cluster.runFor(20_000);

  await cluster.cli(undo);

  const read = async (path: string) => (await cluster.call('GET', `${path}?consistent=true`)).json;
  const [fresh] = await cluster.runs('waiting');
  const policies = [await read(`runs/${fresh?.id}`), at(await read('queues/mail/schedules'), 'items.0')];
  for (const policy of policies)
    assert.deepEqual({ retry: at(policy, 'retry'), start_within: at(policy, 'start_within') }, POLICY);
  assert.equal(at(await read('jobs/mail'), 'retry.jitter'), 0.5);
  assert.deepEqual(await cluster.drain(), ['work-fresh', 'work-delayed']);
  assert.deepEqual([at(await read('queues/mail'), 'expired'), at(await read('queues/mail'), 'failed')], [2, 0]);
});
