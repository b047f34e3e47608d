import assert from 'node:assert/strict';
import { test } from 'node:test';
import { at } from '../http-transport.ts';
import { VirtualCluster } from '../virtual-cluster.ts';

const SUFFIX = '; a retry did not start in time (start_within)';

test('a run that fails with retries left explains that its retry missed `start_within`, also after a change to the job', async () => {
  const cluster = new VirtualCluster(1);
  cluster.fateOf = () => ({ runMs: 600_000, outcome: 'succeeded', outputBytes: 0 });
  await cluster.start();
  const call = async (method: 'GET' | 'POST', url: string, body?: object) =>
    (await cluster.send([{ method, url, body }]))[0]?.json;
  const job = { name: 'mail', schedule: '@manually', command: 'true', tags: { role: 'a1:1' } };
  await call('POST', '/v1/jobs', { ...job, retries: 3, on_lost: 'retry', start_within: '10s' });
  const id = at(await call('POST', '/v1/jobs/mail/run?wait=false'), 'run.id');
  await cluster.runFor(1_000);

  cluster.crash(cluster.agent);
  await cluster.runFor(90_000);
  await call('POST', '/v1/jobs', job);

  const run = await call('GET', `/v1/runs/${id}`);
  assert.deepEqual([at(run, 'state'), at(run, 'executions.1')], ['failed', undefined]);
  assert.equal(at(run, 'why'), `its node died${SUFFIX}`);
  assert.ok(String(at(await call('GET', '/v1/jobs/mail/why'), 'answer')).includes(SUFFIX));
});
