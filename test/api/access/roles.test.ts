/** Which operations each role may call, over HTTP and NATS. */
import assert from 'node:assert/strict';
import { after } from 'node:test';
import { API } from '../../../src/api/dispatch.ts';
import { createHttpTransport } from '../../../src/api/transports/fastify-http.ts';
import { sha256Hex } from '../../../src/base/hash.ts';
import { SystemClock } from '../../../src/base/system-clock.ts';
import { type Role, TOKEN_ROLES } from '../../../src/jobs/role.ts';
import { test } from '../../helpers/slow.ts';
import { FakeBackend, fakeContext, jobView, NOW_MS } from '../fake-backend.ts';
import { codeOf, natsFixture } from '../nats-transport.ts';

/** In ascending order: each role includes the previous ones. */
const ROLES: readonly Role[] = ['metrics', 'viewer', 'runner', 'operator', 'admin'];

/**
 * The operations that each role adds, following `docs/access.md`. Deliberately not derived from the product's definitions,
 * so that a wrong role there fails these tests.
 */
const OPERATIONS: Readonly<Record<Role, readonly string[]>> = {
  metrics: [],
  viewer: words(`
    list get check plan versions version job-contents deleted-jobs backup-status
    job-ranking job-stats fires missed why preview score starts upcoming calendars calendar
    runs run-list run-search run-find run-page run-count run-get logs failures executions execution busy batch batch-results
    queues queue queue-history queue-failures queue-retrying attention queue-purge-get ranges workflows workflow
    queue-schedules queue-schedule-fires queue-schedule-why queue-schedule-missed
    members leader isleader cluster health doctor disk-usage settings limits stats events message-list
    backfills backfill openapi whoami sign-out`),
  runner: words(`
    run run-many enqueue stream queue-put queue-schedule queue-unschedule queue-schedule-backfill take run-stop workflow-cancel
    work work-socket work-stream work-heartbeat work-checkpoint
    backfill-start backfill-cancel backfill-resume backfill-check`),
  operator: words(`
    put put-list apply delete version-restore enable disable toggle pause resume unquarantine
    exec run-again workflow-retry queue-retry queue-discard queue-purge ranges-run ranges-dismiss delete-executions
    calendar-put calendar-delete limit-set limit-delete node-drain node-undrain
    run-now queue-run-now run-retry runs-cancel runs-retry runs-now runs-discard runs-delete run-delete
    workflow-mark workflow-retry-many
    audit secrets message-test message-dismiss`),
  admin: words(`
    server-add server-promote server-replace server-remove transfer leave settings-set
    token-list token-create token-revoke session-revoke
    join-token-list join-token-create join-token-revoke node-identities node-revoke
    secret-set secret-delete secret-rekey receiver-set receiver-update receiver-delete
    backup restore job-restore job-restores restore-jobs note-results`),
};
/** These need no token. A webhook checks its own secret: see `test/integration/webhook.test.ts`. */
const PUBLIC_OPERATIONS = words('hook sign-in-methods sign-in-start sign-in-finish');

const { setup } = natsFixture();
/** Some operations need a higher role for all jobs than for a single job. */
const PATH_PARAMETERS = { name: 'a', id: 'a', job: 'a' };

function words(text: string): readonly string[] {
  return text.trim().split(/\s+/);
}

function mayCall(role: Role, operation: string): boolean {
  return ROLES.slice(0, ROLES.indexOf(role) + 1).some((included) => OPERATIONS[included].includes(operation));
}

/** Such as `carillon_77…`. */
export function tokenOf(digit: string): string {
  return `carillon_${digit.repeat(64)}`;
}

function bearer(role: Role): { readonly Authorization: string } {
  return { Authorization: `Bearer ${tokenOf(String(ROLES.indexOf(role)))}` };
}

function addTokens(backend: FakeBackend): void {
  backend.stored.set('a', jobView('a'));
  for (const [digit, role] of ROLES.entries()) {
    const value = { hash: sha256Hex(tokenOf(String(digit))), role };
    backend.records.set(role, { type: 'record', name: role, value, createdMs: NOW_MS, modifiedMs: NOW_MS });
  }
}

/** Any status other than 401 and 403 means that the request was authorised. */
function verdict(status: number): 'forbidden' | 'unauthenticated' | 'allowed' {
  return status === 403 ? 'forbidden' : status === 401 ? 'unauthenticated' : 'allowed';
}

test('the expected permissions list every role and every operation exactly once', () => {
  const expectedNames = [...Object.values(OPERATIONS).flat(), ...PUBLIC_OPERATIONS];
  const publicOperations = API.filter(({ isOpen }) => isOpen === true);

  assert.deepEqual(Object.keys(TOKEN_ROLES), ROLES);
  assert.deepEqual(API.map(({ name }) => name).sort(), expectedNames.sort());
  assert.deepEqual(publicOperations.map(({ name }) => name).sort(), [...PUBLIC_OPERATIONS].sort());
});

test('over HTTP, each role may call exactly the operations that the permission table grants it', {
  slow: true,
}, async () => {
  const backend = new FakeBackend();
  addTokens(backend);
  const context = fakeContext(backend, { clock: new SystemClock({ unref: true }) });
  const transport = createHttpTransport({
    context,
    nodeName: 'alpha',
    version: '1',
    apiToken: 'the-token-of-the-file',
  });
  after(() => transport.close(0));
  const url = await transport.listen({ host: '127.0.0.1', port: 0 });
  const send = async (route: string, headers: Record<string, string>): Promise<string> => {
    const [method = '', path = ''] = route.split(' ');
    const controller = new AbortController();
    const reply = await fetch(`${url}${path.replace(/:\w+/g, 'a')}?job=a`, {
      method,
      headers,
      signal: controller.signal,
    });
    // An event stream never ends.
    controller.abort();
    return verdict(reply.status);
  };

  for (const { name, http } of API) {
    for (const route of http) {
      if (PUBLIC_OPERATIONS.includes(name)) continue;
      for (const role of ROLES)
        assert.equal(await send(route, bearer(role)), mayCall(role, name) ? 'allowed' : 'forbidden', `${name} ${role}`);
      assert.equal(await send(route, { Authorization: 'Bearer the-token-of-the-file' }), 'allowed', name);
      assert.equal(await send(route, {}), 'unauthenticated', name);
      assert.equal(await send(route, { Authorization: `Bearer ${tokenOf('f')}` }), 'unauthenticated', name);
    }
  }
});

test('a metrics token can read /metrics but not the node summary at /v1', async () => {
  const backend = new FakeBackend();
  addTokens(backend);
  const options = { context: fakeContext(backend), nodeName: 'alpha', version: '1', apiToken: 'the-token-of-the-file' };
  const { instance } = createHttpTransport(options);
  const statuses = (role: Role) =>
    Promise.all(
      ['/metrics', '/v1', '/v1/'].map(
        async (url) => (await instance.inject({ url, headers: bearer(role) })).statusCode,
      ),
    );

  assert.deepEqual(await statuses('metrics'), [200, 403, 403]);
  assert.deepEqual(await statuses('viewer'), [200, 200, 200]);
});

test('over NATS, each role may call exactly the operations that the permission table grants it', {
  slow: true,
}, async () => {
  const { backend, request } = await setup({ natsRole: null });
  addTokens(backend);
  const send = async (subject: string, headers: Record<string, string>): Promise<string> =>
    verdict(Number(codeOf(await request(subject, PATH_PARAMETERS, headers)) || 200));

  for (const { name, nats } of API) {
    if (nats === null) continue;
    for (const role of ROLES)
      assert.equal(await send(nats, bearer(role)), mayCall(role, name) ? 'allowed' : 'forbidden', `${name} ${role}`);
    assert.equal(await send(nats, {}), 'unauthenticated', name);
    assert.equal(await send(nats, { authorization: `Bearer ${tokenOf('f')}` }), 'unauthenticated', name);
  }
});

test("a NATS request without a token gets the role in the node's `nats-role` setting", { slow: true }, async () => {
  for (const natsRole of ROLES) {
    const { backend, request } = await setup({ natsRole });
    addTokens(backend);

    for (const { name, nats } of API) {
      const code = nats === null ? '' : codeOf(await request(nats, PATH_PARAMETERS));
      const isRefused = nats !== null && !mayCall(natsRole, name);
      assert.equal(code === '403', isRefused, `${name} ${natsRole}`);
    }
  }
});

test("a runner may override a run's payload, but not its command or other job settings", async () => {
  const { backend, request } = await setup();
  addTokens(backend);
  const run = async (fields: object): Promise<string> =>
    codeOf(await request('job.run', { name: 'a', wait: false, ...fields }, bearer('runner')));

  assert.deepEqual([await run({}), await run({ payload: 'x' }), await run({ command: null })], ['', '', '']);
  for (const fields of [{ command: 'id' }, { env: { A: '1' } }, { tags: { a: 'b' } }, { payload: 'x', command: 'id' }])
    assert.equal(await run(fields), '403', JSON.stringify(fields));
  assert.equal(backend.submissions.length, 3);
});
