import assert from 'node:assert/strict';
import { test } from 'node:test';
import { expiredRetrySuffix } from '../../../src/api/runs/expired-retry.ts';
import { CAUSE } from '../../../src/jobs/run.ts';
import { jobView } from '../fake-backend.ts';
import { at } from '../http-transport.ts';
import { VirtualCluster } from '../virtual-cluster.ts';

const SUFFIX = '; no retry started in time (start_within)';

test('a run that fails with retries left explains that its retry missed `start_within`', async () => {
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

  const run = await call('GET', `/v1/runs/${id}`);
  assert.deepEqual([at(run, 'state'), at(run, 'executions.1')], ['failed', undefined]);
  assert.equal(at(run, 'why'), `its node died${SUFFIX}`);
  assert.ok(String(at(await call('GET', '/v1/jobs/mail/why'), 'answer')).includes(SUFFIX));
});

test('a start deadline is blamed only if a retry was due and the run waited that long', () => {
  const job = { ...jobView('mail').job, retries: 1, startWithinMs: 10_000 };
  const run = { state: 'failed', cause: CAUSE.hand, targets: 1, finishedMs: 11_000 } as const;
  const last = { state: 'failed', attempt: 1, reason: '', finishedMs: 0 } as const;
  const [unlimited, late] = [
    { ...job, startWithinMs: null },
    { ...run, finishedMs: 601_000 },
  ];

  assert.equal(expiredRetrySuffix(job, run, last), SUFFIX);
  assert.equal(expiredRetrySuffix(unlimited, { ...late, cause: CAUSE.schedule }, last), SUFFIX);
  assert.equal(expiredRetrySuffix(unlimited, late, last), '');
  for (const change of [{ finishedMs: 5_000 }, { state: 'cancelled' }, { targets: 2 }] as const)
    assert.equal(expiredRetrySuffix(job, { ...run, ...change }, last), '');
  for (const change of [{ attempt: 2 }, { state: 'lost' }] as const)
    assert.equal(expiredRetrySuffix(job, run, { ...last, ...change }), '');
});
