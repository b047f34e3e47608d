/** `carillon drill` in the environment of a production server. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdir, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { Readable } from 'node:stream';
import { after, before, test } from 'node:test';
import { readBackupFile } from '../../src/backup/backup-file.ts';
import type { BackupItem } from '../../src/backup/backup-format.ts';
import { packBackup } from '../../src/backup/state-items.ts';
import { carillon, MAIN, startDevNode, temporaryDirectory, until } from '../helpers/dev-node.ts';

const [directory, scratch] = [await temporaryDirectory(), await temporaryDirectory()];
const [file, key] = [join(directory, 'prod.jsonl.gz'), join(directory, 'secrets.key')];
const outside = createServer((_request, response) => response.end()).listen(0, '127.0.0.1');
await once(outside, 'listening');
after(() => outside.close());
const address = `127.0.0.1:${(outside.address() as AddressInfo).port}`;
const url = `http://${address}/`;

before(async () => {
  await (await startDevNode({ directory })).stop();
  await writeFile(key, 'k'.repeat(44));
  const node = await startDevNode({ directory });
  await node.call('PUT', '/v1/queues/mail', { body: {} });
  for (const args of [
    ['job', 'add', 'ping', '--schedule', '* * * * * *', '--http-url', url],
    ['job', 'run', 'mail', '--no-wait'],
    ['notification', 'add', 'ops', '--webhook', url, '--no-test'],
    ['secret', 'set', 'password'],
    ['backup', file],
  ]) {
    const { code, error } = await carillon(args, { CARILLON_URL: node.url }, 'a secret value');
    assert.equal(code, 0, error);
  }
  await node.stop();
});

test('a drill restores a backup, serves it read-only, contacts nothing, and leaves nothing behind', async (t) => {
  let connections = 0;
  outside.on('connection', () => connections++);
  const env = {
    ...{ TMPDIR: scratch, CARILLON_BACKUP_DIR: scratch, CARILLON_DATA_DIR: scratch, CARILLON_SLOTS: '8' },
    ...{ CARILLON_URL: url, CARILLON_WEBHOOK_ENDPOINT: url, CARILLON_OTEL_ENDPOINT: url },
    ...{ CARILLON_NATS_URL: `nats://${address}`, CARILLON_CONFIG: join(scratch, 'missing.json') },
  };

  const args = [MAIN, 'drill', file, '--cluster-key-file', key, '--ui', '--json'];
  const child = spawn(process.execPath, args, { env, stdio: ['ignore', 'pipe', 'inherit'] });
  t.after(() => child.kill('SIGKILL'));
  const report = JSON.parse((await createInterface(child.stdout)[Symbol.asyncIterator]().next()).value);
  const call = (path: string, method = 'GET'): Promise<Response> =>
    fetch(`${report.url}/v1/${path}`, { method, headers: { Authorization: `Bearer ${report.token}` } });

  assert.deepEqual([report.verification.violation_count, report.secrets], [0, { count: 2, undecryptable: [] }]);
  assert.ok(report.restore_seconds > 0);
  assert.equal((await fetch(`${report.url}/v1/jobs`)).status, 401);
  for (const path of ['jobs/ping/run', 'work']) assert.equal((await call(path, 'POST')).status, 403, path);
  await until(
    'a scheduled run has found no node',
    async () => /no-target/.test(await (await call('jobs/ping/fires')).text()) || undefined,
    60_000,
  );
  child.kill('SIGINT');
  await once(child, 'exit');
  assert.deepEqual([connections, await readdir(scratch)], [0, []]);
});

test('the exit status of a drill tells a good backup from a wrong key, a missing key and a missing row', async () => {
  const [wrongKey, broken] = [join(directory, 'wrong.key'), join(directory, 'broken.jsonl.gz')];
  await writeFile(wrongKey, 'w'.repeat(44));
  const isKept = (item: BackupItem): boolean =>
    item.type === 'head' || (item.type === 'row' && !item.row.key.startsWith('due/'));
  await writeFile(broken, packBackup(Readable.from(readBackupFile(file)).map((items) => items.filter(isKept))));

  for (const [args, status, text] of [
    [[file, '--cluster-key-file', key], 0, /is consistent\nthe key decrypts all .*\nthe restore took/],
    [[file, '--cluster-key-file', wrongKey], 1, /cannot decrypt 2 of 2 .*receiver\/ops, password/],
    [[file], 2, /were not checked/],
    [[broken, '--cluster-key-file', key], 1, /is inconsistent/],
  ] as const) {
    const { code, out, error } = await carillon(['drill', ...args], { TMPDIR: scratch });

    assert.equal(code, status, error);
    assert.match(out, text);
    assert.deepEqual(await readdir(scratch), []);
  }
});
