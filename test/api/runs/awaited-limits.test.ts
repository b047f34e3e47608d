import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ListedRun } from '../../../src/api/runs/schemas.ts';
import { at } from '../http-transport.ts';
import { VirtualCluster } from '../virtual-cluster.ts';

test('a waiting run lists its limit with the holders that `why` shows, and none outside the scope of the token', async () => {
  const cluster = new VirtualCluster(1);
  await cluster.start();
  cluster.fateOf = () => ({ runMs: 600_000, outcome: 'succeeded', outputBytes: 0 });
  const call = async (method: string, url: string, body?: unknown, token = ''): Promise<unknown> => {
    const headers = token ? { authorization: `Bearer ${token}` } : {};
    const [reply] = await cluster.send([{ method, url, body, headers }]);
    assert.ok(reply !== undefined && reply.status < 300, reply?.text);
    return reply.json;
  };
  await call('PUT', '/v1/limits/db?units=4');
  for (const [job, runs] of Object.entries({ other: 4, own: 1 })) {
    await call('PUT', `/v1/queues/${job}`, { executor: 'shell', command: 'true', limits: { db: 1 } });
    await call('POST', `/v1/jobs/${job}/runs`, { runs: Array(runs).fill({}) });
    await cluster.runFor(2_000);
  }
  const token = String(at(await call('POST', '/v1/tokens/box', { role: 'viewer', jobs: ['own'] }), 'token'));

  const listed = at(await call('GET', '/v1/runs?job=own'), 'items.0') as ListedRun;
  const whole = await call('GET', `/v1/runs/${listed.id}`);
  const scoped = await call('GET', `/v1/runs/${listed.id}`, undefined, token);

  const [limit] = listed.awaited_limits ?? [];
  const holders = limit?.holders.map(({ run, job }) => `run ${run} of job ${job}`) ?? [];
  assert.deepEqual([limit?.name, holders.length, limit?.other_holders], ['db', 3, 1]);
  assert.equal(listed.why, `waits for units of the limit db, held by ${holders.join(' and ')} and 1 more`);
  assert.deepEqual(at(whole, 'awaited_limits'), [limit]);
  assert.equal(at(scoped, 'why'), 'waits for units of the limit db');
  assert.deepEqual(at(scoped, 'awaited_limits'), [{ name: 'db', holders: [], other_holders: 0 }]);
  assert.equal(at(await call('GET', '/v1/queues/own'), 'awaited_limits'), undefined);
  assert.equal(`waits ${listed.wait_phrase}`, listed.why);
  assert.equal(at(await call('GET', '/v1/queues/own'), 'wait_phrase'), 'for units of the limit db');
});
