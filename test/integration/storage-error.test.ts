import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { test } from 'node:test';
import { type DevNode, startDevNode, until } from '../helpers/dev-node.ts';

const STORAGE_FAILURE = 7;

test('the first storage error terminates the node, which has acknowledged only what it stored', async () => {
  const node = await startDevNode();
  assert.equal(await save(node, 'before'), 201);

  // From now on, the kernel refuses the node's writes to files.
  execFileSync('prlimit', [`--pid=${node.pid}`, '--fsize=0']);
  const status = await save(node, 'after').catch(() => undefined);

  assert.ok(status === undefined || status >= 500, `the write got ${status}`);
  const { code, error } = await until('the node has exited', () => Promise.race([node.ended, undefined]));
  assert.equal(code, STORAGE_FAILURE, error);
  assert.match(error, /EFBIG|File too large/);
  const restarted = await startDevNode({ directory: node.directory });
  assert.equal((await restarted.call('GET', '/v1/jobs/before')).status, 200);
  await restarted.stop();
});

async function save(node: DevNode, name: string): Promise<number> {
  return (await node.call('POST', '/v1/jobs', { body: { name, schedule: '@manually', command: 'true' } })).status;
}
