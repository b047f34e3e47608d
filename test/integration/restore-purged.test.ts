import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { temporaryDirectory } from '../helpers/dev-node.ts';
import { startNodeWithPast } from '../helpers/node-past.ts';

test('`restore --job` refuses a purged queue, and suggests the command that undoes the purge', async (t) => {
  const file = join(await temporaryDirectory(), 'backup.gz');
  const node = await startNodeWithPast();
  t.after(() => node.stop());
  for (const args of [
    ['job', 'add', 'mail', '--command', 'true'],
    ['queue', 'enqueue', 'mail', '--delay', '3d'],
    ['backup', file],
    ['queue', 'purge', 'mail'],
  ]) {
    const { code, error } = await node.cli(...args);
    assert.equal(code, 0, error);
  }

  const { code, error } = await node.cli('restore', file, '--job', 'mail');

  assert.equal(code, 125);
  const undo = /has not been deleted.*\nto undo a purge.*: carillon (.*)/.exec(error)?.[1] ?? assert.fail(error);
  assert.equal((await node.cli(...undo.split(' '))).out, '1 run retried\n');
});
