/** Requests that first confirm the server's state with the leader, while there is none. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TokenCache } from '../../../src/api/access/token-cache.ts';
import { at, setup } from '../http-transport.ts';
import { VirtualCluster } from '../virtual-cluster.ts';

/** Sends requests to a follower, with a token that is limited to the job `order`. */
async function throughFollower() {
  const cluster = new VirtualCluster(1, { moreServers: 2 });
  await cluster.start();
  await cluster.send([
    { method: 'POST', url: '/v1/jobs', body: { name: 'order', schedule: '@manually', command: 'true' } },
  ]);
  const [created] = await cluster.send([
    { method: 'POST', url: '/v1/tokens/shop', body: { role: 'runner', jobs: ['order'] } },
  ]);
  const follower = cluster.servers.find((node) => node !== cluster.server) ?? assert.fail();
  const { backend, system } = follower.running ?? assert.fail();
  assert.ok(backend != null);
  const access = { tokens: new TokenCache(backend), apiToken: null, natsRole: null };
  const http = setup({ backend, clock: system.clock, access });
  const headers = { authorization: `Bearer ${at(created?.json, 'token')}` };
  const run = async (body?: object) => {
    const startedMs = cluster.nowMs;
    const { status } = await cluster.settled(http.call('POST', '/v1/jobs/order/run?wait=false', body, headers));
    return { status, waitedMs: cluster.nowMs - startedMs };
  };
  const untilLeaderless = async () => {
    while (follower.running?.progress()?.leader !== null) await cluster.runFor(1);
  };
  await cluster.settled(http.call('GET', '/v1/jobs/order', undefined, headers));
  return { cluster, others: cluster.servers.filter((node) => node !== follower), run, untilLeaderless };
}

for (const [what, body] of [
  ['without overrides', undefined],
  ['with a payload', { payload: 1 }],
] as const)
  test(`a limited token's request for a run ${what} waits out an election`, async () => {
    const { cluster, run, untilLeaderless } = await throughFollower();
    cluster.crash(cluster.server);
    await untilLeaderless();

    assert.equal((await run(body)).status, 202);
  });

test('in each outage, only the first requests wait for a leader', async () => {
  const { cluster, others, run, untilLeaderless } = await throughFollower();

  for (const outage of ['first outage', 'second outage']) {
    for (const node of others) cluster.crash(node);
    await untilLeaderless();
    const [first, second] = [await run(), await run()];

    assert.deepEqual([first.status, second.status], [503, 503], outage);
    assert.deepEqual([Math.round(first.waitedMs / 1_000), Math.round(second.waitedMs / 1_000)], [3, 0], outage);
    await cluster.start();
    await cluster.runFor(5_000);
  }
});
