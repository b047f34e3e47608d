/** Nodes that have the cluster key and no `job-user`, so that their jobs can read the key. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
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

async function assertRuns(path: string, body?: object): Promise<void> {
  const { text, body: job } = await cluster.call('POST', path, { body });
  assert.equal((job['run'] as Reply['body'])['state'], 'succeeded', text);
}

function assertFailed({ text, body }: Reply): void {
  assert.equal((body['run'] as Reply['body'])['state'], 'failed', text);
  assert.match(text, /Isolate jobs, set job-user to the node's own user, or have an admin save the job/);
}

test("a node whose jobs can read the cluster key refuses an operator's earlier commands and overrides", async () => {
  const trace = cluster.path('trace');
  const job = { ...jobOn('later', 'earlier'), command: `touch ${trace}` };
  assert.equal((await operator('POST', '/v1/jobs', job)).status, 201);
  await cluster.call('POST', '/v1/jobs', { body: jobOn('later', 'of-admin'), status: 201 });
  assert.equal((await operator('POST', '/v1/jobs', jobOn('later', 'of-admin'))).status, 201);
  const waiting = await operator('POST', '/v1/jobs/of-admin/run', { command: job.command, delay: '1h' });
  const { id } = waiting.body['run'] as Reply['body'];

  await cluster.startAgent('later', ['--tag', 'role=later']);
  await cluster.untilAlive('later');
  await cluster.call('POST', `/v1/runs/${id}/now`);

  assertFailed(await cluster.call('POST', '/v1/jobs/earlier/run'));
  await until('the waiting run fails', async () => {
    const { text } = await cluster.call('GET', `/v1/jobs/of-admin/runs/${id}`);
    return text.includes('set job-user') || undefined;
  });
  assert.equal(existsSync(trace), false);
  await assertRuns('/v1/jobs/of-admin/run');
  await cluster.call('PUT', '/v1/jobs', { body: [job] });
  await assertRuns('/v1/jobs/earlier/run');
});

test("an operator's first ad hoc command does not keep an admin's from running", async () => {
  const own = await operator('POST', '/v1/exec', { command: 'true', tags: { role: 'trusting' } });

  assert.equal(own.status, 200, own.text);
  await assertRuns('/v1/exec', { command: 'true', tags: { role: 'later' } });
});
