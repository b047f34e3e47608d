import assert from 'node:assert/strict';
import { test } from '../../helpers/slow.ts';
import { at } from '../http-transport.ts';
import { VirtualCluster } from '../virtual-cluster.ts';

test('a change to a job that is catching up on overdue runs is rejected with 429, and succeeds once the job has caught up', {
  slow: true,
}, async () => {
  const cluster = new VirtualCluster(1);
  await cluster.start();
  const body = {
    name: 'a',
    schedule: '@every 2s',
    catch_up: 'all',
    executor: 'shell',
    executor_config: { command: 'true' },
  };
  const put = { method: 'POST', url: '/v1/jobs', body };
  const disable = { method: 'POST', url: '/v1/jobs/a/disable' };
  await cluster.send([put]);
  cluster.jump(3_600_000);

  const refused = await cluster.send([put, disable]);
  await cluster.runFor(10_000);
  const accepted = await cluster.send([put, disable]);

  assert.deepEqual(
    [...refused, ...accepted].map(({ status }) => status),
    [429, 429, 201, 200],
  );
  assert.match(String(at(refused[0]?.json, 'detail')), /catching up on overdue scheduled times/);
});
