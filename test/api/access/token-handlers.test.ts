import assert from 'node:assert/strict';
import { test } from 'node:test';
import { dispatchRequest } from '../../../src/api/dispatch.ts';
import { VirtualClock } from '../../base/virtual-clock.ts';
import { NOW_MS } from '../fake-backend.ts';
import { at, type Setup, setup } from '../http-transport.ts';
import { operationOf } from '../operation-of.ts';

function setupWithClock(): Setup & { readonly clock: VirtualClock } {
  const clock = new VirtualClock(NOW_MS);
  const fixture = setup({ clock });
  return { ...fixture, clock };
}

async function createToken({ call }: Setup, name: string, fields: object): Promise<{ readonly authorization: string }> {
  const created = await call('POST', `/v1/tokens/${name}`, fields);
  assert.equal(created.status, 201, created.text);
  return { authorization: `Bearer ${String(at(created.json, 'token'))}` };
}

for (const [field, fields] of [
  ['role', {}],
  ['role', { role: 'vewer' }],
  ['role', { role: 'admin', jobs: ['a'] }],
  ['role', { role: 'metrics', jobs: ['a'] }],
  ['job', { role: 'viewer', job: ['a'] }],
  ['jobs', { role: 'viewer', jobs: [] }],
  ['jobs', { role: 'viewer', jobs: ['a', 'Backup'] }],
  ['jobs', { role: 'viewer', jobs: { a: 'b' } }],
  ['labels', { role: 'viewer', labels: {} }],
  ['labels', { role: 'viewer', labels: 'team=db' }],
  ['labels', { role: 'viewer', labels: { team: 7 } }],
  ['nodes', { role: 'viewer', nodes: { role: 'db:2' } }],
  ['nodes.role', { role: 'viewer', nodes: { role: '!db' } }],
  ['su', { role: 'viewer', su: ['a b'] }],
  ['expires', { role: 'viewer', expires: '2001-01-01T00:00:00Z' }],
  ['expires', { role: 'viewer', expires: 90 }],
] as const) {
  test(`a token with ${JSON.stringify(fields)} is rejected instead of getting wider permissions`, async () => {
    const { call, backend } = setupWithClock();

    const reply = await call('POST', '/v1/tokens/x', fields);

    assert.equal(reply.status, 400);
    assert.equal(at(reply.json, 'errors.0.field'), field, reply.text);
    assert.deepEqual(backend.submissions, []);
  });
}

test('a token reports its permissions, and only its hash is stored', async () => {
  const setup = setupWithClock();
  const { call, backend } = setup;
  const limits = { jobs: ['backup-*'], labels: { team: 'db' }, nodes: { role: 'db' }, su: ['postgres'] };

  const headers = await createToken(setup, 'deploy', { role: 'Runner', ...limits, jobs: 'backup-*', expires: '1d' });
  const identity = await call('GET', '/v1/whoami', undefined, headers);

  const expires_at = '2026-11-26T12:00:00Z';
  assert.deepEqual(identity.json, { name: 'deploy', token: 'deploy', role: 'runner', ...limits, expires_at });
  const secret = headers.authorization.slice('Bearer '.length);
  assert.ok(!JSON.stringify([backend.submissions, [...backend.records]]).includes(secret));
  assert.ok(!(await call('GET', '/v1/tokens')).text.includes(secret));
});

for (const [role, user] of [
  ['viewer', 'shop'],
  ['metrics', undefined],
] as const) {
  test(`a ${role} token has ${user === undefined ? 'no' : 'a'} NATS login`, async () => {
    const { call, backend } = setupWithClock();

    const reply = await call('POST', '/v1/tokens/shop', { role });

    assert.deepEqual([reply.status, at(reply.json, 'nats_user')], [201, user]);
    assert.equal(JSON.stringify(backend.submissions).includes('natsHash'), user !== undefined);
  });
}

for (const [fields, expectsWarning] of [
  [{ role: 'operator', labels: { team: 'db' } }, true],
  [{ role: 'operator', jobs: 'db-*' }, true],
  [{ role: 'operator', jobs: 'db-*', nodes: { team: 'db' } }, false],
  [{ role: 'operator' }, false],
  [{ role: 'runner', jobs: 'db-*' }, false],
] as const) {
  test(`creating a token with ${JSON.stringify(fields)} ${expectsWarning ? 'warns' : 'does not warn'} about other teams' machines`, async () => {
    const { status, headers } = await setupWithClock().call('POST', '/v1/tokens/team', fields);

    assert.equal(status, 201);
    assert.equal(/other teams' machines.*--nodes/.test(String(headers['carillon-warning'])), expectsWarning);
  });
}

test('an expired token is rejected', async () => {
  const setup = setupWithClock();
  const headers = await createToken(setup, 'short', { role: 'viewer', expires: '1h' });

  setup.clock.advance(3_600_000);
  const afterExpiry = await setup.call('GET', '/v1/jobs', undefined, headers);

  assert.equal(afterExpiry.status, 401);
  assert.match(String(at(afterExpiry.json, 'detail')), /token short expired at 2026-11-25T13:00:00Z/);
});

test('an event stream ends at the next heartbeat after its token is revoked', async () => {
  const setup = setupWithClock();
  const { authorization } = await createToken(setup, 'page', { role: 'viewer' });
  const call = { query: {}, body: new Uint8Array(), name: '', id: '', authorization };
  const { events } = await dispatchRequest(setup.context, 'nats', operationOf('events'), call);
  assert.equal((await events?.next())?.value?.event.type, 'change');

  await setup.call('DELETE', '/v1/tokens/page');
  const next = events?.next();
  for (let second = 0; second < 6; second += 1) {
    await new Promise(setImmediate);
    setup.clock.advance(1_000);
  }

  assert.deepEqual(await next, { done: true, value: undefined });
  assert.equal(setup.context.listening.count, 0);
});

test('a known token is served from the cache, despite unrelated cluster changes', async () => {
  const setup = setupWithClock();
  const { call, backend } = setup;
  const headers = await createToken(setup, 'a', { role: 'viewer' });
  let reads = 0;
  const { list } = backend.tokens;
  backend.tokens.list = () => {
    reads += 1;
    return list();
  };

  for (let calls = 0; calls < 5; calls += 1) {
    for (const listener of backend.listeners) listener({ jobs: ['a'], nodes: true, cluster: true }, 50 + calls);
    assert.equal((await call('GET', '/v1/jobs', undefined, headers)).status, 200);
  }

  assert.equal(reads, 0);
});

test('creating a token warns if the API does not require one', async () => {
  const { call, context } = setupWithClock();

  const withoutAuth = await call('POST', '/v1/tokens/a', { role: 'viewer' });
  Object.assign(context.access, { apiToken: () => 'x' });
  const withAuth = await call('POST', '/v1/tokens/b', { role: 'viewer' });

  assert.match(String(withoutAuth.headers['carillon-warning']), /HTTP requests without a token.*--api-token-file/);
  assert.equal(withAuth.headers['carillon-warning'], undefined);
});

test('without required authentication, an unknown Carillon token is rejected and other credentials are ignored', async () => {
  const { call } = setupWithClock();

  const unknown = await call('GET', '/v1/jobs', undefined, { authorization: `Bearer carillon_${'0'.repeat(64)}` });
  const proxyCredential = await call('GET', '/v1/jobs', undefined, { authorization: 'Bearer of-a-proxy' });

  assert.deepEqual([unknown.status, proxyCredential.status], [401, 200]);
});

test("a denial names the highest role that the request needs, and the token's scope", async () => {
  const setup = setupWithClock();
  const ann = await createToken(setup, 'ann', { role: 'viewer', jobs: 'a-*' });
  const send = async (method: string, path: string, body?: unknown): Promise<string> =>
    String(at((await setup.call(method, path, body, ann)).json, 'detail'));

  const audit = await send('GET', '/v1/audit');
  const auditOfJob = await send('GET', '/v1/audit?job=a-1');
  const run = await send('POST', '/v1/jobs/a-1/run', { payload: 'x', command: 'date' });

  assert.match(audit, /^'audit' without job needs the role admin, and token ann has the role viewer, for jobs a-\*\./);
  assert.match(auditOfJob, /^'audit' needs the role operator,/);
  assert.match(run, /^'run' with command needs the role operator,/);
});

test("a denial is audited with the token's name, but not if there was no token", async () => {
  const refusals: unknown[] = [];
  const setup = setupWithClock();
  const { call, context } = setup;
  Object.assign(context, { refused: (refusal: unknown) => void refusals.push(refusal) });
  const headers = await createToken(setup, 'ann', { role: 'viewer' });

  const reply = await call('DELETE', '/v1/jobs/a', undefined, headers);

  assert.match(
    String(at(reply.json, 'detail')),
    /^'delete' needs the role operator, and token ann has the role viewer\. An admin can create another token with: carillon token create <name> --role operator$/,
  );
  const by = { door: 'http', address: '127.0.0.1', hasToken: true, token: 'ann' };
  assert.deepEqual(refusals, [{ by, operation: 'delete', about: 'a' }]);
});
