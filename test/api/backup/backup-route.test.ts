import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { after, test } from 'node:test';
import type { BackupItem } from '../../../src/backup/backup-format.ts';
import { readBackup } from '../../../src/backup/read-backup.ts';
import { CodedError } from '../../../src/base/errors.ts';
import { openHttpClient } from '../../../src/client/http-client.ts';
import { DamageError } from '../../../src/store/open-error.ts';
import { setup } from '../http-transport.ts';

const HEAD: BackupItem = {
  type: 'head',
  head: {
    ...{ format: 1, cluster: 'dev', uuid: 'u', index: 7, loggedMs: 0, rowHash: 0, featureLevel: 8, version: '0.8.0' },
    ...{ isJobsOnly: false, hasOutputs: false },
  },
};
const FLAG_NAMES = { url: '--url', cluster: '--cluster', natsCreds: '--nats-creds', token: '' };

test('a backup downloads as a complete file, with a warning if no leader confirms it', async () => {
  const { backend, client } = await startServer();
  backend.backupItems = [HEAD, { type: 'row', row: { key: 'meta', value: '[2,{}]' } }];
  backend.catchUpFailure = new Error('no server leads');

  const file = await client.download({ operation: 'backup' });

  const items: BackupItem[] = [];
  for await (const batch of readBackup(file.bytes)) items.push(...batch);
  assert.deepEqual(
    items.map(({ type }) => type),
    ['head', 'row', 'end'],
  );
  assert.match(file.header('Content-Disposition') ?? '', /filename="carillon-dev-\d{8}T\d{6}Z\.jsonl\.gz"/);
  assert.match(file.header('Carillon-Warning') ?? '', /no leader could confirm/);
});

test('a consistent backup is refused if no leader confirms it', async () => {
  const { backend, call } = setup();
  backend.backupItems = [HEAD];
  backend.catchUpFailure = new CodedError('no-leader', 'there is no leader');

  const { status } = await call('GET', '/v1/backup?consistent=true');

  assert.equal(status, 503);
});

test('each backup is recorded in the audit log', async () => {
  const { backend, client } = await startServer();
  backend.backupItems = [HEAD];

  const file = await client.download({ operation: 'backup' });
  for await (const _ of file.bytes);

  assert.deepEqual(
    backend.submissions.map(({ intent }) => intent),
    [{ type: 'note', notes: [{ operation: 'backup', about: '' }] }],
  );
});

test('a backup that fails halfway aborts the connection, and the client reports it', async () => {
  const { backend, client } = await startServer();
  backend.backup = async () =>
    (async function* () {
      yield [HEAD];
      for (let index = 0; index < 100; index += 1) {
        const value = JSON.stringify(randomBytes(100_000).toString('base64'));
        yield [{ type: 'row', row: { key: `job/${index}`, value } }];
      }
      throw new Error('the disk is gone');
    })();

  const file = await client.download({ operation: 'backup' });

  await assert.rejects(async () => {
    for await (const _ of file.bytes);
  }, /was asked and did not answer/);
});

test('a backup that finds damage in its first megabyte responds with the reason', async () => {
  const { backend, client } = await startServer();
  backend.backup = async () =>
    (async function* () {
      yield [HEAD];
      for (let index = 0; index < 5; index += 1) {
        const value = JSON.stringify(randomBytes(100_000).toString('base64'));
        yield [{ type: 'row', row: { key: `job/${index}`, value } }];
      }
      throw new DamageError('a row does not match its checksum');
    })();

  await assert.rejects(client.download({ operation: 'backup' }), /is damaged: a row does not match/);
});

async function startServer() {
  const { backend, transport } = setup();
  const url = await transport.listen({ host: '127.0.0.1', port: 0 });
  const client = openHttpClient({ url, names: FLAG_NAMES });
  after(async () => {
    await client.close();
    await transport.close(0);
  });
  return { backend, client };
}
