/** A job's statistics return with it, by each way of undoing its deletion. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { type DevNode, startDevNode, temporaryDirectory, until } from '../helpers/dev-node.ts';
import { restoreStep } from '../helpers/job-restore.ts';

const directory = await temporaryDirectory();
const [store, file] = [join(directory, 'store'), join(directory, 'backup.gz')];
const node = await startDevNode({ args: ['--backup-dir', store, '--backup-continuous'] });
after(() => node.stop());

test('statistics return once with a version, from the archive, and from a backup into another cluster', async (context) => {
  await call(node, 'POST', 'jobs', { name: 'report', schedule: '@manually', command: 'true' });
  for (let runs = 0; runs < 2; runs += 1) await cli(node, 'job', 'run', 'report', '--wait');
  const before = await figuresOn(node);
  assert.equal(before.succeeded, 2);
  await cli(node, 'backup', file);
  const listing = async () => (await node.cli('backup', 'list', store, '--verify', '--json')).out;
  await until('the archive has begun', async () => /"from"/.test(await listing()) || undefined);

  await call(node, 'DELETE', 'jobs/report');
  const [{ version }] = await call(node, 'GET', 'jobs/report/versions');
  await call(node, 'POST', `jobs/report/versions/${version}/restore`);
  assert.deepEqual(await figuresOn(node), before);
  await cli(node, 'restore', file, '--job', 'report', '--merge');
  assert.deepEqual(await figuresOn(node), before);

  await call(node, 'DELETE', 'jobs/report');
  await cli(node, 'restore', store, '--job', 'report');
  assert.deepEqual(await figuresOn(node), before);

  const other = await startDevNode();
  context.after(() => other.stop());
  await cli(other, 'restore', file, '--job', 'report');
  assert.deepEqual(await figuresOn(other), before);
});

test('a restore step with malformed statistics is refused', async () => {
  const { uid } = await call(node, 'POST', 'jobs', { name: 'mail', schedule: '@manually', command: 'true' });
  const statistics = { begin: { atMs: 1, reason: 'created' }, days: '1,2,3' } as const;

  const reply = await node.call('POST', '/v1/jobs/mail/restores', {
    body: { restore: restoreStep(uid, { statistics }) },
  });

  assert.match(reply.text, /the statistics are invalid/);
  assert.deepEqual((await call(node, 'GET', 'jobs/mail/restores')).items, []);
});

async function figuresOn(server: DevNode) {
  const { succeeded, mean_duration_ms: meanMs, begins_at: beginsAt } = await call(server, 'GET', 'jobs/report/stats');
  return { succeeded, meanMs, beginsAt };
}

async function call(server: DevNode, method: string, path: string, body?: object) {
  const { status, text } = await server.call(method, `/v1/${path}${method === 'GET' ? '?consistent=true' : ''}`, {
    body,
  });
  assert.ok(status < 300, `${path}: ${text}`);
  return JSON.parse(text);
}

async function cli(server: DevNode, ...args: string[]): Promise<void> {
  const { code, out, error } = await server.cli(...args);
  assert.equal(code, 0, out + error);
}
