import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { startDevNode, temporaryDirectory } from '../helpers/dev-node.ts';

test('exit code lists from job files and flags decide what job run prints and exits with', async (t) => {
  const node = await startDevNode();
  t.after(() => node.stop());
  const file = join(await temporaryDirectory(), 'sync.yaml');
  const options = 'executor_config: { success_exit_codes: [1, 23-24], no_retry_exit_codes: 2 }';
  await writeFile(file, `name: sync\nschedule: '@manually'\ncommand: exit 24\nretries: 1\n${options}\n`);
  await node.cli('apply', '-f', file);

  const [plan, success] = await Promise.all([node.cli('plan', '-f', file), node.cli('job', 'run', 'sync')]);
  await node.cli('job', 'update', 'sync', '--success-exit-codes', '', '--no-retry-exit-codes', '24');
  const failure = await node.cli('job', 'run', 'sync');

  assert.deepEqual([plan.code, success.code, failure.code], [0, 0, 24]);
  assert.match(success.error, /succeeded: exit code 24 is in success_exit_codes/);
  assert.match(failure.error, /failed, exit code 24, not retried because of no_retry_exit_codes/);
  const { items } = await node.call('GET', '/v1/jobs/sync/executions');
  assert.deepEqual(
    items.map((item) => item['exit_code']),
    [24, 24],
  );
});
