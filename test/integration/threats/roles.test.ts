/**
 * What a viewer, a runner, an operator and a worker cannot do. `api/access/roles.test.ts` checks every operation's
 * role. `place` is an opaque value that a worker sends back with its next poll.
 */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { API } from '../../../src/api/dispatch.ts';
import { sha256Hex } from '../../../src/base/hash.ts';
import { type DevNode, type Reply, startDevNode, temporaryDirectory, until } from '../../helpers/dev-node.ts';

const ADMIN = 'the-token-of-the-admin';
const SECRET = 'the-value-of-a-secret';
const PERMISSIONS = {
  metrics: { role: 'metrics' },
  viewer: { role: 'viewer' },
  runner: { role: 'runner' },
  operator: { role: 'operator' },
  worker: { role: 'runner', jobs: ['mail'] },
};
type Actor = keyof typeof PERMISSIONS | 'admin';
type Request = readonly [route: string, body?: object];

const tokens = new Map<string, string>([['admin', ADMIN]]);
let node: DevNode;
let run: string;

before(async () => {
  const file = join(await temporaryDirectory(), 'token');
  await writeFile(file, ADMIN, { mode: 0o600 });
  node = await startDevNode({ args: ['--api-token-file', file] });
  for (const [name, permissions] of Object.entries(PERMISSIONS))
    tokens.set(name, String((await assertAllowed('admin', `POST /v1/tokens/${name}`, permissions)).body['token']));
  const schedule = '@manually';
  await assertAllowed('admin', 'PUT /v1/secrets/db', { value: SECRET });
  await assertAllowed('admin', 'POST /v1/jobs', {
    name: 'report',
    schedule,
    command: 'printenv PW',
    env: { PW: 'secret:db' },
  });
  for (const name of ['mail', 'billing'])
    await assertAllowed('admin', 'POST /v1/jobs', { name, schedule, executor: 'worker' });
  await assertAllowed('admin', 'POST /v1/jobs/report/run');
  run = String((await assertAllowed('admin', 'GET /v1/jobs/report/runs')).items[0]?.['id']);
});

after(() => node?.stop());

function send(actor: Actor, ...[route, body]: Request): Promise<Reply> {
  const [method = '', path = ''] = route.split(' ');
  const headers = { Authorization: `Bearer ${tokens.get(actor)}` };
  return node.call(method, path, { headers, ...(body === undefined ? {} : { body }) });
}

async function assertAllowed(actor: Actor, ...request: Request): Promise<Reply> {
  const reply = await send(actor, ...request);
  assert.ok(reply.status < 300, `${request[0]}: ${reply.text}`);
  return reply;
}

async function assertForbidden(actors: readonly Actor[], ...requests: readonly Request[]): Promise<void> {
  for (const actor of actors)
    for (const request of requests)
      assert.equal((await send(actor, ...request)).status, 403, `${actor}: ${JSON.stringify(request)}`);
}

function poll(digit: string, jobs: readonly string[], extra: object = {}): Request {
  return ['POST /v1/work', { worker: digit.repeat(32), jobs, wait: '100ms', ...extra }];
}

test('a metrics token cannot call any API operation, or read commands, payloads or output', async () => {
  const routes = API.filter(({ isOpen }) => isOpen !== true).flatMap(({ http }) => http);

  assert.doesNotMatch((await assertAllowed('metrics', 'GET /metrics')).text, /printenv/);
  await assertForbidden(
    ['metrics'],
    ['GET /v1'],
    ...routes.map((route): Request => [route.replace(/:\w+/g, 'report')]),
  );
});

test('a viewer cannot start or cancel a run, or act as a worker', async () => {
  await assertAllowed('viewer', `GET /v1/runs/${run}`);

  await assertForbidden(['viewer'], ['POST /v1/jobs/report/run'], [`POST /v1/runs/${run}/stop`], poll('1', ['mail']));
});

test('a viewer or a runner cannot change a job, a limit or a node', async () => {
  await assertForbidden(
    ['viewer', 'runner'],
    ['POST /v1/jobs', { name: 'report', command: 'id' }],
    ['DELETE /v1/jobs/report'],
    ['POST /v1/jobs/report/disable'],
    ['POST /v1/jobs/report/pause'],
    ['PUT /v1/limits/db?units=0'],
    ['POST /v1/nodes/dev/drain'],
  );
});

test('a runner cannot override the command, environment or tags of a run', async () => {
  await assertAllowed('runner', 'POST /v1/jobs/report/run');

  const overrides = [{ command: 'id' }, { env: { PATH: '/tmp' } }, { tags: { role: 'db' } }];
  const runs = overrides.map((body): Request => ['POST /v1/jobs/report/run', body]);
  await assertForbidden(['runner'], ['POST /v1/exec', { command: 'id' }], ...runs);
});

test('a runner cannot put a secret into a run', async () => {
  await assertForbidden(
    ['runner', 'worker'],
    ['POST /v1/jobs/report/run?wait=false', { env: { PASSWORD: 'secret:db' } }],
  );
});

const BELOW_ADMIN = ['viewer', 'runner', 'operator'] as const;

test('nobody but an admin can manage tokens or join tokens, or revoke an agent', async () => {
  await assertForbidden(
    BELOW_ADMIN,
    ['GET /v1/tokens'],
    ['POST /v1/tokens/mine', { role: 'viewer' }],
    ['DELETE /v1/tokens/viewer'],
    ['GET /v1/join-tokens'],
    ['POST /v1/join-tokens'],
    ['DELETE /v1/join-tokens/0123456789ab'],
    ['GET /v1/identities'],
    ['POST /v1/nodes/dev/revoke'],
  );
});

test('nobody but an admin can change a secret, the settings or the servers, or take a backup', async () => {
  await assertForbidden(
    BELOW_ADMIN,
    ['PUT /v1/secrets/db', { value: 'another-value' }],
    ['DELETE /v1/secrets/db'],
    ['PATCH /v1/settings?keep_audit=1h'],
    ['DELETE /v1/cluster/servers/dev'],
    ['GET /v1/backup'],
  );
});

test("no role can read a secret's value, a token or a token's hash back from the API", async () => {
  const execution = (await assertAllowed('admin', 'GET /v1/jobs/report/executions')).items[0]?.['id'];
  const sensitiveValues = [SECRET, ...[...tokens.values()].flatMap((token) => [token, sha256Hex(token)])];
  const routes = API.flatMap(({ name, http, isStream, file }) =>
    (isStream === true && name !== 'logs') || file !== undefined
      ? []
      : http.filter((entry) => entry.startsWith('GET ')),
  );
  let responseText = '';

  for (const route of routes) {
    const id = String(route.includes('executions') ? execution : run);
    const request = route.replace(':id', id).replace(/:\w+/, 'report');
    for (const actor of ['admin', ...BELOW_ADMIN] as const) responseText += (await send(actor, request)).text;
  }

  for (const shown of ['secret:db', '***', '"name":"db"', '"name":"worker"'])
    assert.ok(responseText.includes(shown), shown);
  assert.deepEqual(
    sensitiveValues.filter((text) => responseText.includes(text)),
    [],
  );
});

test('a worker cannot take the runs of a job outside its scope, or those of a shell job', async () => {
  await assertForbidden(['worker'], poll('2', ['billing']), poll('2', ['mail', 'billing']));

  assert.match((await send('runner', ...poll('2', ['report']))).text, /job report has the executor shell/);
});

test("a worker cannot report on another worker's attempt", async () => {
  await assertAllowed('admin', 'POST /v1/jobs/billing/run?wait=false');
  const { place, task } = await until('the other worker has the attempt', async () => {
    const { body } = await assertAllowed('runner', ...poll('3', ['billing']));
    const [first] = body['start'] as readonly { readonly execution: string; readonly run: string }[];
    return first && { place: body['place'], task: first };
  });
  const ownPlace = (await assertAllowed('worker', ...poll('4', ['mail']))).body['place'];
  const resultReport = (result: string) => [{ execution: task.execution, ended: true, result }];

  await send('worker', ...poll('4', ['mail'], { place: ownPlace, runs: resultReport('forged') }));
  await send('worker', ...poll('4', ['mail'], { place, runs: resultReport('forged') }));
  await assertAllowed('runner', ...poll('3', ['billing'], { place, runs: resultReport('genuine') }));

  const { text } = await until('the run has succeeded', async () => {
    const reply = await assertAllowed('admin', `GET /v1/runs/${task.run}`);
    return reply.text.includes('"succeeded"') ? reply : undefined;
  });
  assert.match(text, /genuine/);
  assert.doesNotMatch(text, /forged/);
});

test('a worker cannot impersonate a server by using its ID, name and tags', async () => {
  const members = async () => (await assertAllowed('admin', 'GET /v1/members')).items;
  const server = (await members()).find((member) => member['is_server'] === true);
  const serverIdentity = { worker: server?.['node'], name: server?.['Name'], tags: { server: 'true', pose: 'yes' } };

  await assertAllowed('worker', ...poll('5', ['mail'], serverIdentity));

  const impostor = await until('the worker is listed', async () =>
    (await members()).find((member) => JSON.stringify(member['Tags']).includes('"pose"')),
  );
  assert.deepEqual([impostor['is_server'], impostor['credential']], [false, 'api']);
  assert.notEqual(impostor['node'], server?.['node']);
  assert.equal((await members()).find((member) => member['is_server'] === true)?.['session'], server?.['session']);
});
