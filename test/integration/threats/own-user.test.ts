/** Nodes that have the cluster key and no `job-user`, so that their jobs can read the key. */
import assert from 'node:assert/strict';
import { userInfo } from 'node:os';
import { after, test } from 'node:test';
import { Cluster } from '../../helpers/cluster.ts';
import { type Reply, until } from '../../helpers/dev-node.ts';

const OWN_USER = ['--job-user', userInfo().username];

const cluster = await Cluster.start({ servers: 1, token: 'admin-token-of-this-test', hasSecureDefaults: true });
after(() => cluster.close());
await cluster.startAgent('open', ['--tag', 'role=open']);
await cluster.startAgent('trusting', ['--tag', 'role=trusting', ...OWN_USER]);
await cluster.untilMembers(3);
const operator = await callerWith('operator', { role: 'operator' });
const team = await callerWith('team', { role: 'operator', jobs: ['team-*'] });

type Caller = (method: string, path: string, body?: unknown) => Promise<Reply>;

async function callerWith(name: string, rights: object): Promise<Caller> {
  const { body: created } = await cluster.call('POST', `/v1/tokens/${name}`, { body: rights, status: 201 });
  const headers = { Authorization: `Bearer ${created['token']}` };
  return (method, path, body) => cluster.anyServer.call(method, path, { body, headers });
}

function jobOn(role: string, name = 'team-job'): object {
  return { name, schedule: '@manually', command: 'true', tags: { role } };
}

function assertRefused({ status, text }: Reply, node: string): void {
  assert.equal(status, 403, text);
  assert.match(text, new RegExp(`on ${node}\\b.*job-user`));
}

test('an operator cannot save a command for a node whose jobs can read the cluster key', async () => {
  for (const caller of [operator, team]) {
    assertRefused(await caller('POST', '/v1/jobs', jobOn('open')), 'open');
    assertRefused(await caller('POST', '/v1/jobs', { name: 'team-job', schedule: '@daily', command: 'true' }), 'open');
    assertRefused(await caller('PUT', '/v1/jobs', [jobOn('open')]), 'open');
    assertRefused(await caller('PUT', '/v1/queues/team-queue', { command: 'true' }), 'open');
  }

  assert.deepEqual((await cluster.call('GET', '/v1/jobs?consistent=true')).items, []);
});

test('an operator cannot override a run to get a command onto such a node', async () => {
  await cluster.call('POST', '/v1/jobs', { body: jobOn('open', 'stored'), status: 201 });
  assert.equal((await operator('POST', '/v1/jobs', jobOn('trusting', 'own'))).status, 201);

  assertRefused(await operator('POST', '/v1/jobs/stored/run', { command: 'id' }), 'open');
  assertRefused(await operator('POST', '/v1/jobs/stored/run', { env: { BASH_ENV: 'file' } }), 'open');
  assertRefused(await operator('POST', '/v1/jobs/own/run', { tags: { role: 'open' } }), 'open');
  assertRefused(await operator('POST', '/v1/exec', { command: 'id' }), 'open');
  // A waiting run would keep its command.
  const asWorkerJob = { name: 'own', schedule: '@manually', executor: 'worker', tags: { role: 'open' } };
  assertRefused(await operator('POST', '/v1/jobs', asWorkerJob), 'open');
  assert.ok((await operator('POST', '/v1/jobs/stored/run', {})).status < 300);
  assert.ok((await operator('POST', '/v1/jobs/own/run', { command: 'id' })).status < 300);
});

test('an operator cannot choose where such a server writes output', async () => {
  const job = { ...jobOn('trusting'), processors: { files: { log_dir: cluster.path('output') } } };

  assertRefused(await operator('POST', '/v1/jobs', job), 's1');
});

test('an operator can save jobs that run no command there, and commands once the node has a job-user', async () => {
  assert.ok((await team('PUT', '/v1/queues/team-mail', {})).status < 300);

  await cluster.restart('open', ['--tag', 'role=open', ...OWN_USER]);

  await until(
    'the job is saved',
    async () => (await team('POST', '/v1/jobs', jobOn('open'))).status === 201 || undefined,
  );
});
