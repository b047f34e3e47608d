/** Tokens on real servers: a change made on one server applies on all, over HTTP and NATS. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { API } from '../../src/api/dispatch.ts';
import { Cluster } from '../helpers/cluster.ts';
import { carillon, type DevNode, until } from '../helpers/dev-node.ts';

const FAILING_JOB = { schedule: '@every 1h', command: 'echo $CARILLON_JOB; false', retries: 0 };

const QUERIES: ReadonlyMap<string, string> = new Map([
  ['preview', '?schedule=@daily'],
  ['audit', '?job=mine'],
  ['run-search', '?text=e'],
]);

test('a scoped token sees no jobs outside its scope on any server, and its revocation applies everywhere', async () => {
  const cluster = await Cluster.start({ servers: 2, agents: { a1: 'role=web' } });
  after(() => cluster.close());
  const [firstServer, secondServer] = [...cluster.servers.values()] as [DevNode, DevNode];
  for (const [name, team] of [
    ['mine', 'a'],
    ['foreign', 'b'],
  ]) {
    const body = { ...FAILING_JOB, name, metadata: { team } };
    assert.equal((await firstServer.call('POST', '/v1/jobs', { body })).status, 201);
    const alarm = { name: `${name}-alarm`, after: ['mine failed'], command: 'true', metadata: { team } };
    assert.equal((await firstServer.call('POST', '/v1/jobs', { body: alarm })).status, 201);
    assert.equal((await firstServer.call('POST', `/v1/jobs/${name}/run`)).status, 200);
  }
  assert.equal((await firstServer.call('PUT', '/v1/calendars/holidays', { body: { closed: ['12-25'] } })).status, 200);
  const created = await firstServer.cli('token', 'create', 'ci', '--role', 'operator', '--label', 'team=a');
  const token = created.out.trim();
  const headers = { Authorization: `Bearer ${token}` };
  const run = (await firstServer.call('GET', '/v1/jobs/mine/runs')).items[0]?.['id'];
  assert.equal((await firstServer.call('POST', '/v1/queues/mine/purge', { headers })).status, 202);
  const batchReply = await firstServer.call('POST', '/v1/jobs/mine/runs', {
    body: '{"runs": [{}], "then": "mine-alarm"}',
  });
  const backfill = await firstServer.call('POST', '/v1/jobs/mine/backfills', {
    body: { times: ['2025-03-01T00:00:00Z'] },
  });
  assert.equal((await firstServer.cli('queue', 'schedule', 'mine', 'ann', '--schedule', '@yearly')).code, 0);
  const ids = Object.entries({
    executions: (await firstServer.call('GET', '/v1/jobs/mine/executions')).items[0]?.['id'],
    backfills: backfill.body['id'],
    batches: batchReply.body['batch'],
    workflows: JSON.parse((await firstServer.call('GET', '/v1/workflows')).text).items[0].id,
  });

  for (const { name, http, role, isRead, isStream } of API) {
    if (isRead !== true || isStream === true || role === 'admin' || name === 'version') continue;
    for (const route of http) {
      const id = ids.find(([resource]) => route.includes(resource))?.[1] ?? run;
      const path = route
        .replace('GET ', '')
        .replace(':job', 'mine')
        .replace(':id', String(id))
        .replace(':calendar', 'holidays');
      const jobQuery = path.includes('/schedules/') ? '?key=ann' : '';
      const query = path.includes('mine') ? jobQuery : (QUERIES.get(name) ?? '');
      const reply = await secondServer.call('GET', `${path}${query}`, { headers });
      assert.equal(reply.status, 200, `${route}: ${reply.text}`);
      assert.ok(!reply.text.includes('foreign'), `${route}: ${reply.text}`);
      if (['list', 'run-list', 'failures', 'score', 'run-search'].includes(name))
        assert.match(reply.text, /mine/, route);
    }
  }
  const overNats = await carillon(['whoami', '--url', cluster.nats.url, '--cluster', cluster.name], {
    CARILLON_TOKEN: token,
  });
  assert.match(overNats.out, /^NAME +ci$/m, overNats.error);

  const events = await fetch(`${secondServer.url}/v1/events`, { headers });
  assert.equal(events.status, 200);
  assert.equal((await firstServer.cli('token', 'revoke', 'ci')).code, 0);
  assert.equal((await firstServer.call('GET', '/v1/whoami', { headers })).status, 401);
  await until('the other server refuses the token', async () =>
    (await secondServer.call('GET', '/v1/whoami', { headers })).status === 401 ? true : undefined,
  );
  // The server ends the stream.
  await events.text();
});
