/** HTTP routes for cluster membership and consistent reads. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CodedError } from '../../../src/base/errors.ts';
import { statusOf } from '../../calls/membership-status.ts';
import { jobView } from '../fake-backend.ts';
import { at, setup } from '../http-transport.ts';

const A = 'a'.repeat(32);
const B = 'b'.repeat(32);
const C = 'c'.repeat(32);
const D = 'd'.repeat(32);

function setupCluster() {
  const fixture = setup();
  fixture.backend.knownServers = {
    known: [
      { node: A, name: 's1' },
      { node: B, name: 's2' },
      { node: C, name: 's3' },
    ],
    waiting: [{ node: D, name: 's4', knownLevel: 18 }],
    level: { featureLevel: 18, featureVersion: '0.18.0' },
  };
  const status = statusOf([B, C], { node: C, isActive: false, matchIndex: 12 });
  const configuration = {
    voters: [A, B, C],
    outgoing: [],
    learners: [{ node: D, becomesVoter: true, replaces: C }],
  };
  const answer = { type: 'done', status: { ...status, leader: A, configuration }, leader: A } as const;
  fixture.backend.membershipAnswer = answer;
  return { ...fixture, answer };
}

test("the status shows each server's role and progress, and the servers waiting to join", async () => {
  const { call } = setupCluster();

  const { status, json } = await call('GET', '/v1/cluster');

  assert.equal(status, 200);
  assert.equal(at(json, 'leader'), 's1');
  assert.equal(at(json, 'settled'), false);
  assert.equal(at(json, 'feature_level'), 18);
  assert.deepEqual(at(json, 'servers.0'), {
    name: 's1',
    node: A,
    role: 'voter',
    replaces: null,
    is_leader: true,
    alive: true,
    match_index: 20,
    replication: 'leader',
    wounded: false,
  });
  assert.equal(at(json, 'servers.2.alive'), false);
  assert.equal(at(json, 'servers.2.match_index'), 12);
  assert.equal(at(json, 'servers.3.role'), 'joining');
  assert.equal(at(json, 'servers.3.replaces'), 's3');
  assert.deepEqual(at(json, 'waiting'), []);
});

test("without a leader, the servers' liveness is unknown rather than false", async () => {
  const { call, backend, answer } = setupCluster();
  const status = { ...answer.status, role: 'follower', leader: null, peers: [] } as const;
  backend.membershipAnswer = { ...answer, status, leader: null };

  const { json } = await call('GET', '/v1/cluster');

  assert.deepEqual([at(json, 'servers.0.alive'), at(json, 'servers.2.alive')], [null, null]);
});

test('without a leader, the cluster status and the error for a rejected change both explain why there is no leader', async () => {
  const { call, backend, answer } = setupCluster();
  backend.isHealthy = false;
  const withLeader = await call('DELETE', '/v1/cluster/servers/s2');
  backend.membershipAnswer = { ...answer, status: { ...answer.status, role: 'follower', leader: null }, leader: null };
  const { json } = await call('GET', '/v1/cluster');

  backend.membershipAnswer = { type: 'failed', code: 'no-leader', message: 'no server leads' };
  const change = await call('DELETE', '/v1/cluster/servers/s2');

  assert.equal(withLeader.status, 200, "the leader's response takes precedence");
  assert.deepEqual(at(json, 'issues'), ['no leader for 6 s']);
  assert.equal(at(change.json, 'detail'), 'nothing was changed: no leader for 6 s');
});

const REQUESTS = [
  ['POST', '/v1/cluster/servers/s4', { type: 'add', node: D, becomesVoter: true, replaces: null }],
  ['POST', '/v1/cluster/servers/s4?learner=true', { type: 'add', node: D, becomesVoter: false, replaces: null }],
  ['POST', '/v1/cluster/servers/s3/replace?with=s4', { type: 'add', node: D, becomesVoter: true, replaces: C }],
  ['POST', '/v1/cluster/servers/s2/promote', { type: 'promote', node: B }],
  ['DELETE', '/v1/cluster/servers/s2', { type: 'remove', node: B }],
  [`DELETE`, `/v1/cluster/servers/${C.slice(0, 8)}`, { type: 'remove', node: C }],
] as const;

for (const [method, url, change] of REQUESTS) {
  test(`${method} ${url} submits the matching membership change, with server IDs`, async () => {
    const { call, backend } = setupCluster();

    const { status } = await call(method, url);

    assert.equal(status, 200);
    const { known, waiting } = backend.knownServers;
    const name = [...known, ...waiting].find(({ node }) => node === change.node)?.name;
    const by = { door: 'http', address: '127.0.0.1' };
    assert.deepEqual(backend.membershipRequests, [{ type: 'configure', change, name, by }]);
  });
}

test('leadership is transferred to the given server, or to any server by default', async () => {
  const { call, backend } = setupCluster();

  await call('POST', '/v1/cluster/transfer?to=s2');
  await call('POST', '/v1/cluster/transfer');

  assert.deepEqual(backend.membershipRequests, [
    { type: 'transfer', to: B },
    { type: 'transfer', to: null },
  ]);
});

test('the error for a server that is unknown or not waiting to join lists the valid servers', async () => {
  const { call, backend } = setupCluster();

  const unknown = await call('DELETE', '/v1/cluster/servers/s9');
  const waiting = await call('POST', '/v1/cluster/servers/s9');

  assert.deepEqual([unknown.status, waiting.status], [404, 404]);
  assert.match(
    String(at(unknown.json, 'detail')),
    /'s9' is no server of this cluster \(the cluster has: s1 aaaaaaaa, /,
  );
  assert.match(String(at(waiting.json, 'detail')), /'s9' does not wait .* empty .* \(waiting now: s4 dddddddd\)/);
  assert.deepEqual(backend.membershipRequests, []);
});

test('two servers with the same name are distinguished by their IDs', async () => {
  const { call, backend } = setupCluster();
  backend.knownServers = {
    ...backend.knownServers,
    known: [
      { node: A, name: 's1' },
      { node: B, name: 's1' },
    ],
  };

  const refused = await call('DELETE', '/v1/cluster/servers/s1');
  await call('DELETE', `/v1/cluster/servers/${B.slice(0, 8)}`);

  assert.equal(refused.status, 409);
  assert.match(
    String(at(refused.json, 'detail')),
    /2 servers are called 's1': use the id of one \(s1 aaaaaaaa, s1 bbb/,
  );
  assert.equal(backend.membershipRequests.length, 1);
});

test("the leader's rejections keep their error code", async () => {
  const { call, backend } = setupCluster();
  const codes = [
    ['conflict', 409],
    ['no-leader', 503],
    ['outcome-unknown', 504],
  ] as const;

  for (const [code, status] of codes) {
    backend.membershipAnswer = { type: 'failed', code, message: 'because' };
    const reply = await call('DELETE', '/v1/cluster/servers/s2');
    assert.equal(reply.status, status);
    assert.equal(at(reply.json, 'code'), code);
  }
});

test('only a consistent read catches up with the leader, and does so once', async () => {
  const { call, backend } = setup();

  await call('GET', '/v1/jobs');
  await call('GET', '/v1/jobs?consistent=false');
  assert.equal(backend.catchUps, 0);
  await call('GET', '/v1/jobs?consistent=true');
  await call('GET', '/v1/jobs/tick?consistent=true');

  assert.equal(backend.catchUps, 2);
});

test('a server catches up before returning 404, unless there is no leader', async () => {
  const { call, backend } = setup();
  const newJob = jobView('late');

  backend.onCatchUp = () => backend.stored.set('late', newJob);
  assert.equal((await call('GET', '/v1/jobs/late')).status, 200);
  assert.equal(backend.catchUps, 1);
  assert.equal((await call('GET', '/v1/jobs/none')).status, 404);
  assert.equal((await call('GET', '/v1/jobs/none?consistent=true')).status, 404);
  assert.equal(backend.catchUps, 3);
  backend.catchUpFailure = new CodedError('no-leader', 'no leader confirms it');
  assert.equal((await call('GET', '/v1/jobs/none')).status, 404);
});

test('without a leader, a consistent read fails instead of returning stale data', async () => {
  const { call, backend } = setup();
  backend.catchUpFailure = new CodedError('no-leader', 'no leader confirms it');

  const reply = await call('GET', '/v1/jobs?consistent=true');
  const invalid = await call('GET', '/v1/jobs?consistent=maybe');

  assert.equal(reply.status, 503);
  assert.equal(invalid.status, 400);
  assert.equal(at(invalid.json, 'errors.0.field'), 'consistent');
});

test('adding an existing server name is rejected, with advice to replace a lost server', async () => {
  const { call, backend } = setupCluster();
  backend.knownServers = { ...backend.knownServers, waiting: [{ node: D, name: 's2', knownLevel: 18 }] };

  const lostServerReply = await call('POST', '/v1/cluster/servers/s2');
  const existing = await call('POST', '/v1/cluster/servers/s1');

  assert.deepEqual([lostServerReply.status, existing.status], [409, 409]);
  assert.match(String(at(lostServerReply.json, 'detail')), /carillon cluster replace s2$/);
  assert.match(String(at(existing.json, 'detail')), /'s1' is a server of this cluster already \(aaaaaaaa\)/);
  assert.deepEqual(backend.membershipRequests, []);
});

test('a server that is too old for the cluster is rejected with the required version', async () => {
  const { call, backend } = setupCluster();
  backend.knownServers = { ...backend.knownServers, waiting: [{ node: D, name: 's4', knownLevel: 17 }] };

  const added = await call('POST', '/v1/cluster/servers/s4');
  const replacing = await call('POST', '/v1/cluster/servers/s3/replace?with=s4');

  assert.deepEqual([added.status, replacing.status], [409, 409]);
  assert.match(String(at(added.json, 'detail')), /'s4' .* too old: .* feature level 18, which takes version 0\.18\.0/);
  assert.deepEqual(backend.membershipRequests, []);
});
