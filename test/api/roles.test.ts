/** What each role may do, at both doors: each row of the table of operations says it, and here is asked for. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { API } from '../../src/api/dispatch.ts';
import { createHttpTransport } from '../../src/api/transports/fastify-http.ts';
import { sha256Hex } from '../../src/base/hash.ts';
import { SystemClock } from '../../src/base/system-clock.ts';
import { isAtLeast, ROLES, type Role } from '../../src/jobs/role.ts';
import { FakeBackend, fakeContext, jobView, NOW_MS } from './fake-backend.ts';
import { codeOf, natsDoors } from './nats-transport.ts';

const NAMES = Object.keys(ROLES) as readonly Role[];
const { setup } = natsDoors();
/** Some operations on all jobs need a higher role than the same on one. */
const NAMED = { name: 'a', id: 'a', job: 'a' };

/** Such as `carillon_77…`. */
export function tokenOf(digit: string): string {
  return `carillon_${digit.repeat(64)}`;
}

function bearer(role: Role): { readonly Authorization: string } {
  return { Authorization: `Bearer ${tokenOf(String(NAMES.indexOf(role)))}` };
}

function addTokens(backend: FakeBackend): void {
  backend.knownServers = { known: [], waiting: [], level: { featureLevel: 9 } };
  backend.stored.set('a', jobView('a'));
  for (const [digit, role] of NAMES.entries()) {
    const value = { hash: sha256Hex(tokenOf(String(digit))), role };
    backend.records.set(role, { type: 'record', name: role, value, createdMs: NOW_MS, modifiedMs: NOW_MS });
  }
}

/** 401 and 403 say no; whatever else comes of a call, it was let in. */
function verdict(status: number): 'refused' | 'unknown' | 'let in' {
  return status === 403 ? 'refused' : status === 401 ? 'unknown' : 'let in';
}

test('over HTTP each role may call the operations of its row in the table, and no others', async () => {
  const backend = new FakeBackend();
  addTokens(backend);
  const context = fakeContext(backend, { clock: new SystemClock({ unref: true }) });
  const door = createHttpTransport({ context, nodeName: 'alpha', version: '1', apiToken: 'the-token-of-the-file' });
  after(() => door.close(0));
  const url = await door.listen({ host: '127.0.0.1', port: 0 });
  const ask = async (route: string, headers: Record<string, string>): Promise<string> => {
    const [method = '', path = ''] = route.split(' ');
    const signal = new AbortController();
    const reply = await fetch(`${url}${path.replace(/:\w+/g, 'a')}?job=a`, { method, headers, signal: signal.signal });
    // Events have no end.
    signal.abort();
    return verdict(reply.status);
  };

  for (const { name, role: least, http, isOpen } of API) {
    for (const route of http) {
      // It asks for no token; a call without its secret starts nothing: see webhook.test.ts.
      if (isOpen === true) continue;
      for (const role of NAMES)
        assert.equal(await ask(route, bearer(role)), isAtLeast(role, least) ? 'let in' : 'refused', `${name} ${role}`);
      assert.equal(await ask(route, { Authorization: 'Bearer the-token-of-the-file' }), 'let in', name);
      assert.equal(await ask(route, {}), 'unknown', name);
      assert.equal(await ask(route, { Authorization: `Bearer ${tokenOf('f')}` }), 'unknown', name);
    }
  }
});

test('over NATS each role may call the operations of its row in the table, and no others', async () => {
  const { backend, request } = await setup({ natsRole: null });
  addTokens(backend);
  const ask = async (subject: string, headers: Record<string, string>): Promise<string> =>
    verdict(Number(codeOf(await request(subject, NAMED, headers)) || 200));

  for (const { name, role: least, nats } of API) {
    if (nats === null) continue;
    for (const role of NAMES)
      assert.equal(await ask(nats, bearer(role)), isAtLeast(role, least) ? 'let in' : 'refused', `${name} ${role}`);
    assert.equal(await ask(nats, {}), 'unknown', name);
    assert.equal(await ask(nats, { authorization: `Bearer ${tokenOf('f')}` }), 'unknown', name);
  }
});

test('a call over NATS without a token has the role that the node gives such calls', async () => {
  for (const natsRole of NAMES) {
    const { backend, request } = await setup({ natsRole });
    addTokens(backend);

    for (const { name, role: least, nats } of API) {
      const code = nats === null ? '' : codeOf(await request(nats, NAMED));
      const isRefused = nats !== null && !isAtLeast(natsRole, least);
      assert.equal(code === '403', isRefused, `${name} ${natsRole}`);
    }
  }
});

test('a runner runs a job as it is or with another payload, and nothing else in its name', async () => {
  const { backend, request } = await setup();
  addTokens(backend);
  const run = async (fields: object): Promise<string> =>
    codeOf(await request('job.run', { name: 'a', wait: false, ...fields }, bearer('runner')));

  assert.deepEqual([await run({}), await run({ payload: 'x' }), await run({ command: null })], ['', '', '']);
  for (const fields of [{ command: 'id' }, { env: { A: '1' } }, { tags: { a: 'b' } }, { payload: 'x', command: 'id' }])
    assert.equal(await run(fields), '403', JSON.stringify(fields));
  assert.equal(backend.submissions.length, 3);
});
