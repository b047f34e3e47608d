import assert from 'node:assert/strict';
import { test } from 'node:test';
import { openBackupArgument } from '../../../../src/cli/commands/backup/backup-argument.ts';

test('--as-of and --timeline are refused for a backup file, which would ignore them', async () => {
  const open = (request: object) => openBackupArgument('backup.jsonl.gz', request, { note() {}, warn() {} });

  assert.equal((await open({})).file, 'backup.jsonl.gz');
  for (const request of [{ asOf: '2026-11-25T12:00:00Z' }, { timeline: 'production' }])
    await assert.rejects(open(request), /has no continuous backup/);
});
