/** A copy or an export of a job from the previous release runs on the same nodes and days as the original. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { type DevNode, startDevNode } from '../helpers/dev-node.ts';

let node: DevNode;

before(async () => {
  node = await startDevNode({ args: ['--hold-feature-level', '17'] });
});

after(() => node?.stop());

async function cli(...args: readonly string[]): Promise<string> {
  const { code, out, error } = await node.cli(...args);
  assert.equal(code, 0, error);
  return out;
}

async function save(job: object): Promise<void> {
  const { status, text } = await node.call('POST', '/v1/jobs', { body: { command: 'true', ...job } });
  assert.equal(status, 201, text);
}

async function fieldOf(job: string, field: string): Promise<unknown> {
  return (await node.call('GET', `/v1/jobs/${job}?consistent=true`)).body[field];
}

test('a copy keeps the days of a stored cycle, unless it gets its own schedule', async () => {
  const schedule = '0 9 * * 0-4 every 2 weeks from 2037-01-04';
  // A job from a backup has the read-only fields of a response.
  await save({ name: 'shifts', schedule, id: 'shifts', success_count: 0 });

  await cli('job', 'copy', 'shifts', 'same');
  await cli('job', 'copy', 'shifts', 'own', '--schedule', schedule);

  assert.equal(await fieldOf('same', 'schedule'), schedule);
  assert.match(String(await fieldOf('own', 'schedule')), /from 2037-01-05$/);
});

test('before the migration, a copy and an export get targets: all only if the job runs on all nodes', async () => {
  await save({ name: 'old', schedule: '@manually', defaults: 2026 });
  assert.match(await cli('job', 'export', 'old'), /^targets: all$/m);

  assert.equal((await node.call('PATCH', '/v1/settings?default_targets=2')).status, 200);
  await cli('job', 'copy', 'old', 'copy');

  assert.equal(await fieldOf('copy', 'targets'), null);
  assert.doesNotMatch(await cli('job', 'export', 'old'), /targets/);
});
