import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CodedError } from '../../../src/base/errors.ts';
import type { AgentRegistry, JoinRequest } from '../../../src/cluster/agents/agent-registry.ts';
import { hashOfJoinSecret, parseJoinToken } from '../../../src/cluster/agents/join-token.ts';
import { userKey } from '../../helpers/user-key.ts';
import { at, type Reply } from '../http-transport.ts';
import { AGENT_ID, type ApiRequest, VirtualCluster } from '../virtual-cluster.ts';

type Credentials = Pick<JoinRequest, 'tokenId' | 'tokenHash'>;

const idOf = (number: number): string => String(number).padStart(32, 'a');

/** A server `s1`, and an agent `a1` with the cluster key. */
async function start() {
  const cluster = new VirtualCluster(1);
  await cluster.start();
  await cluster.runFor(2_000);
  const registry = cluster.server.running?.backend?.agents as AgentRegistry;
  const call = async (method: ApiRequest['method'], url: string, body?: object, headers: Record<string, string> = {}) =>
    (await cluster.send([{ method, url, body, headers }]))[0] as Reply;
  const createToken = async (body: object = {}): Promise<Credentials> => {
    const reply = await call('POST', '/v1/join-tokens', body);
    const token = parseJoinToken(String(at(reply.json, 'token')));
    assert.ok(token !== undefined, reply.text);
    return { tokenId: token.id, tokenHash: hashOfJoinSecret(token.secret) };
  };
  const outcome = (promise: Promise<unknown>): Promise<string> =>
    promise.then(
      () => 'ok',
      (error: unknown) => (error instanceof CodedError ? `${error.code}: ${error.message}` : Promise.reject(error)),
    );
  const request = (token: Credentials, number: number, changes: Partial<JoinRequest> = {}): JoinRequest => {
    const agent = { node: idOf(number), name: `web${number}`, key: userKey(number), hasClusterKey: false };
    return { ...token, ...agent, ...changes };
  };
  const join = (...args: Parameters<typeof request>) => cluster.settled(outcome(registry.join(request(...args))));
  const renew = (node: string, keys: readonly string[]) => cluster.settled(outcome(registry.renew(node, keys)));
  const list = async (url: string, ...fields: string[]) => {
    const { json } = await call('GET', url);
    return ((at(json, 'items') ?? json) as unknown[]).map((item) => fields.map((field) => at(item, field)));
  };
  const directory = () => cluster.settled(registry.directory());
  return { cluster, registry, call, createToken, outcome, request, join, renew, list, directory };
}

test('a single-use token admits exactly one of several agents that join at once', async () => {
  const { cluster, registry, createToken, outcome, request, directory, list } = await start();
  const token = await createToken({ tags: { role: 'web' } });

  const joins = [1, 2, 3].map((number) => outcome(registry.join(request(token, number))));
  const outcomes = await cluster.settled(Promise.all(joins));

  const refusal = `unauthorized: join token ${token.tokenId} is used up: create another with carillon join-token create`;
  assert.deepEqual(outcomes, ['ok', refusal, refusal]);
  assert.deepEqual(await directory(), {
    agents: [{ node: idOf(1), name: 'web1', tags: { role: 'web' }, keys: [userKey(1)] }],
    tokens: [{ id: token.tokenId, hash: token.tokenHash }],
  });
  assert.deepEqual(await list('/v1/join-tokens', 'state', 'uses', 'max_uses'), [['used', 1, 1]]);
});

test('a repeated join, or a join with a wrong or used-up token, writes no log entry and leaves the registered agents unchanged', async () => {
  const { cluster, createToken, join, directory } = await start();
  const token = await createToken();
  await join(token, 1);
  const [index, before] = [cluster.state.meta.appliedIndex, await directory()];

  assert.equal(await join(token, 1), 'ok');
  assert.match(await join({ ...token, tokenHash: 'f'.repeat(64) }, 1), /^unauthorized: the join token is wrong/);
  assert.match(await join({ ...token, tokenId: 'f'.repeat(12) }, 2), /^unauthorized: the join token is wrong/);
  assert.match(await join(token, 2), /is used up/);

  assert.equal(cluster.state.meta.appliedIndex, index);
  assert.equal(await directory(), before);
});

test('a token admits no agent once it has expired or been revoked, but its existing agents stay', async () => {
  const { cluster, call, createToken, join, list } = await start();
  const expiringToken = await createToken({ uses: 5 });
  const permanentToken = await createToken({ uses: 'unlimited', expires: 'never', any_tags: true });
  await join(expiringToken, 1);

  cluster.jump(3_600_000);
  const [expired, admitted] = [await join(expiringToken, 2), await join(permanentToken, 3)];
  await call('DELETE', `/v1/join-tokens/${permanentToken.tokenId}`);

  assert.match(expired, /^unauthorized: .* has expired/);
  assert.equal(admitted, 'ok');
  assert.match(await join(permanentToken, 4), /^unauthorized: .*revoked/);
  assert.deepEqual(await list('/v1/join-tokens', 'id', 'state'), [[expiringToken.tokenId, 'expired']]);
  assert.deepEqual(await list('/v1/identities', 'name', 'tags'), [
    ['web1', {}],
    ['web3', null],
  ]);
});

test('an agent cannot join with an invalid or taken name, ID or key, and the rejection does not use up the token', async () => {
  const { cluster, createToken, join, list } = await start();
  const token = await createToken({ uses: 2 });
  await join(token, 1);
  const server = cluster.server.running?.self.node ?? '';
  const key = userKey(2);

  for (const [changes, refusal] of [
    [{ name: 'Web.*' }, /^invalid: the node name/],
    [{ name: idOf(1) }, /^invalid: the node name/],
    [{ node: '>' }, /^invalid: the node ID/],
    [{ node: '0'.repeat(32) }, /^invalid: the node ID is reserved/],
    [{ key: `${key.slice(0, -1)}${key.endsWith('A') ? 'B' : 'A'}` }, /^invalid: the key/],
    [{ key: `A${key.slice(1)}` }, /^invalid: the key/],
    [{ key: userKey(1) }, /^conflict: another agent has this key/],
    [{ name: 's1', hasClusterKey: true }, /^conflict: a server has/],
    [{ node: server, hasClusterKey: true }, /^conflict: a server has/],
    [{ name: 'web1', hasClusterKey: true }, /^conflict: .*carillon node revoke web1$/],
    [{ node: idOf(1), hasClusterKey: true }, /^conflict: .*carillon node revoke web1$/],
    [{ name: 'a1' }, /^conflict: the cluster knows a node 'a1'/],
    [{ node: AGENT_ID }, /^conflict: node 'a1' has this node ID/],
  ] as const)
    assert.match(await join(token, 2, changes), refusal);

  assert.deepEqual(await list('/v1/join-tokens', 'uses'), [[1]]);
});

test('a revoked agent cannot rejoin with the same ID, but an agent with a new ID can reuse its name immediately', async () => {
  const { call, createToken, join, renew, list } = await start();
  const token = await createToken({ uses: 2 });
  const a1 = { node: AGENT_ID, name: 'a1', hasClusterKey: true };
  const credential = async () => (await list('/v1/members', 'credential'))[0]?.[0];
  assert.match((await call('POST', '/v1/nodes/a1/revoke')).text, /only a rotation of the cluster key/);
  assert.equal(await credential(), 'cluster-key');
  assert.equal(await join(token, 1, a1), 'ok');
  assert.equal(await credential(), 'identity');

  const revoked = await call('POST', `/v1/nodes/${AGENT_ID}/revoke`);

  assert.deepEqual(revoked.json, { node: AGENT_ID, name: 'a1' });
  assert.equal(await credential(), 'revoked');
  assert.match(await renew(AGENT_ID, [userKey(1)]), /^not-found: .*revoked/);
  assert.match(await join(token, 1, a1), /^conflict: .*revoked: empty the agent's data directory/);
  assert.equal(await join(token, 2, { name: 'a1' }), 'ok');
  assert.equal((await call('POST', '/v1/nodes/nobody/revoke')).status, 404);
});

test('renewing an agent identity replaces its keys, and requires one or two valid keys that no other agent uses', async () => {
  const { createToken, join, renew, directory } = await start();
  const token = await createToken({ uses: 3 });
  await join(token, 1);
  await join(token, 2);

  assert.equal(await renew(idOf(1), [7, 8].map(userKey)), 'ok');
  for (const keys of [[], [7, 7], [7, 8, 9]]) assert.match(await renew(idOf(1), keys.map(userKey)), /^invalid/);
  assert.match(await renew(idOf(1), [userKey(7), 'U'.repeat(56)]), /^invalid/);
  assert.match(await renew(idOf(2), [2, 8].map(userKey)), /^conflict/);

  assert.deepEqual(
    (await directory()).agents.map(({ keys }) => keys),
    [[7, 8].map(userKey), [userKey(2)]],
  );
  assert.equal(await join(token, 3, { key: userKey(1) }), 'ok');
});

test('the audit log records join tokens, joins and revocations, but not renewals, rejections or secrets', async () => {
  const { call, createToken, join, renew, list } = await start();
  const token = await createToken({ description: 'rack 7' });
  await join(token, 1, { name: 'a1' });
  await join(token, 1);
  await renew(idOf(1), [userKey(2)]);
  await call('POST', '/v1/nodes/web1/revoke');
  await call('DELETE', `/v1/join-tokens/carillon_join_${token.tokenId}_${'f'.repeat(48)}`);

  assert.deepEqual((await list('/v1/audit', 'operation', 'about')).reverse(), [
    ['join-token-create', token.tokenId],
    ['node-join', 'web1'],
    ['node-revoke', 'web1'],
    ['join-token-revoke', token.tokenId],
  ]);
  assert.ok(!(await call('GET', '/v1/audit')).text.includes(token.tokenHash));
});

test('an invalid or repeated request creates no token', async () => {
  const { call, list } = await start();
  const create = (body: object, headers = {}) => call('POST', '/v1/join-tokens', body, headers);

  for (const body of [
    ...[{ tag: { a: 'b' } }, { tags: { a: 'b' }, any_tags: true }, { tags: { server: 'true' } }, { tags: { a: 1 } }],
    ...[{ tags: { a: 'b,c=d' } }, { tags: { a: 'b'.repeat(5_000) } }, { any_tags: 'yes' }, { description: 'a\nb' }],
    ...[{ ephemeral: 'yes' }, { max_offline: '1m' }],
    ...['1s', '13h', 'soon', 60].map((limit) => ({ ephemeral: true, max_offline: limit })),
    ...[{ uses: 0 }, { uses: 1.5 }, { expires: '2001-01-01T00:00:00Z' }, { expires: 5 }],
  ])
    assert.equal((await create(body)).status, 400, JSON.stringify(body));
  const [first, again] = [await create({}, { 'Idempotency-Key': 'k' }), await create({}, { 'Idempotency-Key': 'k' })];

  assert.match(again.text, /cannot be shown again/);
  assert.deepEqual(await list('/v1/join-tokens', 'id'), [[at(first.json, 'id')]]);
});

test('an ephemeral agent identity expires after `max_offline`, not counting periods in which no expiry check ran', async () => {
  const { cluster, registry, createToken, join, list } = await start();
  const ephemeralToken = await createToken({ ephemeral: true, max_offline: '70s', uses: 2 });
  await join(ephemeralToken, 1, { node: AGENT_ID, name: 'a1', hasClusterKey: true });
  await join(ephemeralToken, 2);
  await join(await createToken(), 3);
  const runExpiryChecks = async (seconds: number) => {
    for (let second = 0; second < seconds; second += 1) {
      await cluster.settled(registry.expireOffline());
      await cluster.runFor(1_000);
    }
    return (await list('/v1/identities', 'name', 'is_online')).join(' ');
  };
  await runExpiryChecks(62);

  await cluster.runFor(30_000);
  const index = cluster.state.meta.appliedIndex;

  assert.equal(await runExpiryChecks(2), 'a1,true web2,false web3,false');
  assert.equal(await runExpiryChecks(10), 'a1,true web3,false');
  assert.equal(cluster.state.meta.appliedIndex, index + 1);
  assert.deepEqual((await list('/v1/audit', 'operation', 'about'))[0], ['node-expire', 'web2']);
});

test('a stored join token without `allowsRejoin` and `pin` cannot be used to rejoin, and expires when the CA is rotated', async () => {
  const { cluster, registry, join, list } = await start();
  const token = { id: 'b'.repeat(12), hash: 'h', tags: {} };
  const intent = { type: 'change-agents', action: 'create-token', token } as const;
  await cluster.settled(
    Promise.resolve(cluster.server.running?.backend?.submit({ requestId: 'r', bodyHash: '', intent })),
  );

  assert.match(await join({ tokenId: token.id, tokenHash: 'h' }, 1, { isRejoin: true }), /readmits no agent/);
  assert.deepEqual(await list('/v1/join-tokens', 'state'), [['active']]);
  await cluster.settled(registry.pinTokens('an earlier pin'));
  assert.deepEqual(await list('/v1/join-tokens', 'state', 'is_old_key'), [['expired', true]]);
});
