import assert from 'node:assert/strict';
import { chmod, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { type DevNodeOptions, MAIN_COMMAND, spawnNode, temporaryDirectory } from '../helpers/dev-node.ts';
import { machinesSkipReason } from '../helpers/machines.ts';

test('a new node accepts a world-readable cluster key only on a read-only mount', {
  skip: machinesSkipReason(),
}, async () => {
  const folder = await temporaryDirectory();
  const key = join(folder, 'key');
  await writeFile(key, 'k'.repeat(64));
  await Promise.all([chmod(folder, 0o755), chmod(key, 0o644)]);
  // The invalid `slots` ends the start once all settings have been checked.
  const args = ['--join', '127.0.0.1', '--cluster-key-file', key, '--slots', 'many'];
  const errorsOf = async (options: DevNodeOptions) =>
    (await (await spawnNode('server', { ...options, args })).ended).error;
  const unshare = ['unshare', ...(process.getuid?.() === 0 ? [] : ['--user', '--map-root-user']), '--mount'] as const;

  const writable = await errorsOf({});
  const readOnly = await errorsOf({
    command: [...unshare, 'sh', '-ec', 'mount --bind -o ro "$0" "$0"; exec "$@"', key, ...MAIN_COMMAND],
  });

  assert.match(writable, /cluster-key-file: .*chmod 600/);
  assert.match(readOnly, /slots/);
  assert.doesNotMatch(readOnly, /cluster-key-file/);
});
