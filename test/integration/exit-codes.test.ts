/** Supervisors decide by a node's exit code whether to restart it. */
import assert from 'node:assert/strict';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { type DevNode, MAIN_COMMAND, spawnNode, startDevNode, temporaryDirectory, until } from '../helpers/dev-node.ts';

test('a node exits with the documented code for each cause', async () => {
  const directory = await temporaryDirectory();
  const node = await startDevNode({ directory });
  const start = async (...args: readonly string[]) => {
    return waitForExitCode(await spawnNode('dev', { directory, args: ['--http-addr', '127.0.0.1:0', ...args] }));
  };

  const port = new URL(node.url).host;
  const samePortOptions = { directory: await temporaryDirectory(), args: ['--http-addr', port] };
  assert.equal(await waitForExitCode(await spawnNode('dev', samePortOptions)), 3, 'the address is in use');
  assert.equal(await start(), 6, 'another process has the directory');
  assert.equal((await node.stop()).code, 0, 'a clean stop');
  assert.equal(await start('--no-such-flag'), 2, 'an unknown flag');
  assert.equal(await start('--node-name', 'other'), 4, 'the directory belongs to another node');

  // A file size limit simulates a full disk.
  const fullDiskCommand = ['sh', '-c', 'ulimit -f 32; exec "$0" "$@"', ...MAIN_COMMAND] as const;
  const args = ['--http-addr', '127.0.0.1:0', '--sample'];
  const failing = await spawnNode('dev', { directory: await temporaryDirectory(), command: fullDiskCommand, args });
  assert.equal(await waitForExitCode(failing), 7, 'storage failed');

  const identity = join(directory, 'node.json');
  await writeFile(identity, JSON.stringify({ ...JSON.parse(await readFile(identity, 'utf8')), format: 99 }));
  assert.equal(await start(), 5, 'a newer version wrote the directory');
});

/** Polls for a node's exit code, because only awaiting `ended` would not keep the test process alive. */
async function waitForExitCode({ ended }: Pick<DevNode, 'ended'>): Promise<number | null> {
  let found: { readonly code: number | null } | undefined;
  void ended.then((exit) => {
    found = exit;
  });
  const { code } = await until('the node has exited', async () => found);
  return code;
}
