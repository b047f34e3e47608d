import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { after } from 'node:test';
import type { BackupHead } from '../../../../src/backup/backup-file.ts';
import type { BackupItem, BackupRow } from '../../../../src/backup/backup-format.ts';
import { packBackup } from '../../../../src/backup/state-items.ts';
import { SecretBox } from '../../../../src/cluster/secret-box.ts';
import { FORMAT_2_LEVEL, KNOWN_LEVEL } from '../../../../src/scheduler/state/model/feature-level.ts';
import type { RecordRow } from '../../../../src/scheduler/state/model/record-rows.ts';
import { keys } from '../../../../src/scheduler/state/model/row-keys.ts';
import { NOW_MS } from '../../../api/views.ts';
import { statusOf } from '../../../calls/membership-status.ts';
import { test } from '../../../helpers/slow.ts';
import { serve } from '../../cli.ts';

const HEAD: BackupHead = {
  format: 1,
  cluster: 'lost',
  uuid: '0123456789abcdef0123456789abcdef',
  index: 4711,
  loggedMs: NOW_MS,
  rowHash: 1,
  dataFormat: 2,
  featureLevel: 17,
  version: '0.17.0',
  isJobsOnly: false,
  hasOutputs: false,
};

async function backupFile(rows: readonly BackupRow[] = [], head = HEAD): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), 'carillon-restore-'));
  after(() => rm(directory, { recursive: true }));
  async function* items(): AsyncGenerator<readonly BackupItem[]> {
    yield [{ type: 'head', head }];
    yield rows.map((row) => ({ type: 'row', row }));
  }
  const file = join(directory, 'backup');
  await writeFile(file, packBackup(items()));
  return file;
}

test('a restore lists only the secrets that are encrypted with another cluster key', async () => {
  const { backend, context, cli } = await serve();
  const [currentBox, lostBox] = ['key of this cluster', 'key of the lost one'].map(
    (key) => new SecretBox([Buffer.from(key)]),
  );
  assert(currentBox !== undefined && lostBox !== undefined);
  Object.assign(context, { secrets: { box: currentBox, warnings: [] } });
  const secret = (name: string, box: SecretBox): RecordRow<'secret'> => ({
    type: 'record',
    name,
    value: { sealed: box.seal(name, 'a value') },
    createdMs: NOW_MS,
    modifiedMs: NOW_MS,
  });
  Object.assign(backend.secrets, {
    list: async () => [secret('database', lostBox), secret('mail', currentBox)],
    users: async () => new Map(),
  });
  backend.answer = { type: 'restore', progress: { after: '', rows: 0, isDone: true } };

  const { code, out, error } = await cli(['restore', await backupFile()]);

  assert.equal(code, 0, error);
  assert.match(out, /^restored 0 jobs and 0 runs of cluster lost as of /);
  assert.match(error, /jobs cannot read them: database\. Start the nodes with that key/);
});

test('a restore counts the notifications that it drops, except those already abandoned', async () => {
  const { backend, cli } = await serve();
  backend.answer = { type: 'restore', progress: { after: '', rows: 0, isDone: true } };
  Object.assign(backend.secrets, { list: async () => [] });
  const rows = [keys.message(NOW_MS, 1), keys.message(NOW_MS, 2), keys.undelivered(0)].map((key) => ({
    key,
    value: '[2,{"type":"message"}]',
  }));

  for (const flags of [[], ['--json']])
    assert.match((await cli(['restore', await backupFile(rows), ...flags])).error, /dropped 2 notifications /);
  assert.equal((await cli(['restore', await backupFile(rows.slice(2))])).error, '');
});

/** Restores into a cluster that rejects `refusals` requests, because its feature level is not yet known. */
async function restoreWhileForming(refusals: number) {
  const { backend, cli } = await serve({ skipsPauses: true });
  backend.answer = { type: 'restore', progress: { after: '', rows: 0, isDone: true } };
  Object.assign(backend.secrets, { list: async () => [] });
  // A new cluster has this level until its first command sets one.
  backend.level = FORMAT_2_LEVEL;
  backend.knownServers = { known: [], waiting: [], level: { featureLevel: FORMAT_2_LEVEL } };
  let refused = 0;
  backend.catchUp = async () => {
    if (refused < refusals) refused += 1;
    else backend.knownServers = { known: [], waiting: [], level: { featureLevel: KNOWN_LEVEL } };
  };
  const result = await cli(['restore', await backupFile()]);
  return { ...result, refused };
}

test('a restore waits for a cluster that was formed a moment ago', async () => {
  const { code, out, error, refused } = await restoreWhileForming(20);

  assert.deepEqual([code, refused], [0, 20], error);
  assert.match(out, /^restored 0 jobs/);
});

test('a restore retries twice a second for 15 seconds, and then reports the missing feature level', async () => {
  const { code, error, refused } = await restoreWhileForming(100);

  assert.deepEqual([code, refused], [125, 32]);
  assert.match(error, /cannot use this backup until the cluster reaches feature level 17/);
});

const FUTURE_ROW: BackupRow = { key: 'run/1', value: '[2,{"type":"future"}]' };
const runRow = (field: string, key = 'run/1'): BackupRow => ({ key, value: `[2,{"type":"run","change":${field}}]` });

test('backup verification detects each kind of row that a server would reject, and the restore does not start', {
  slow: true,
}, async () => {
  const { backend, cli, url } = await serve();
  const cases: readonly (readonly [BackupRow, RegExp])[] = [
    [FUTURE_ROW, /"run\/1" is not a row that this version supports/],
    [{ key: 'run/1', value: '[3,{"type":"run"}]' }, /is not a row/],
    [runRow('1', 'run/é'), /not printable ASCII/],
    [runRow('['.repeat(999) + ']'.repeat(999)), /nested deeper than 1000/],
    [runRow('['.repeat(30_000) + ']'.repeat(30_000)), /nested deeper than 1000/],
  ];
  for (const [row, reason] of cases) {
    const file = await backupFile([row]);
    const body = `{"backup":"b","step":"rows","rows":[["${row.key}",${row.value}]]}`;

    const commands = [await cli(['backup', 'show', file]), await cli(['restore', file])];
    const response = await fetch(`${url}/v1/cluster/restore`, { method: 'POST', body });

    for (const { code, error } of commands) {
      assert.equal(code, 125);
      assert.match(error, reason);
    }
    assert.equal(response.status, 400, await response.text());
    assert.deepEqual(backend.submissions, []);
  }
});

test('backup verification finds rows that a restore would skip because of their order', async () => {
  const { cli } = await serve();
  for (const key of ['run/0', 'run/1']) {
    const { error } = await cli(['backup', 'show', await backupFile([runRow('1'), runRow('2', key)])]);

    assert.match(error, /is out of order/);
  }
});

test('backup verification skips rows from a newer feature level, with a warning', async () => {
  const { cli } = await serve();
  const file = await backupFile([FUTURE_ROW], { ...HEAD, featureLevel: KNOWN_LEVEL + 1, version: '9.0.0' });

  const { code, error } = await cli(['backup', 'show', file]);

  assert.deepEqual([code, error], [0, 'warning: only the checksum was verified: use carillon 9.0.0 or newer\n']);
});

test('the backup command fails if the new backup could not be restored, but keeps the file', async () => {
  const { backend, cli } = await serve();
  backend.backupItems = [
    { type: 'head', head: HEAD },
    { type: 'row', row: FUTURE_ROW },
  ];
  const file = `${await backupFile()}.new`;

  const { code, error } = await cli(['backup', file]);

  assert.deepEqual([code, existsSync(file)], [125, true]);
  assert.match(error, /cannot be restored in full: the row "run\/1"/);
});

test('a run that exceeds a log entry is sent in parts', { slow: true }, async () => {
  const { backend, cli } = await serve();
  const file = await backupFile([runRow(JSON.stringify('\u0001'.repeat(100_000)))]);
  backend.answer = { type: 'restore', progress: { after: '', rows: 0, isDone: true } };
  backend.membershipAnswer = { type: 'done', status: statusOf([]), leader: 'a' };
  backend.knownServers = { known: [], waiting: [], level: { featureLevel: KNOWN_LEVEL } };

  const restored = await cli(['restore', file]);

  assert.match(restored.out, /restored 0 jobs and 1 run /, restored.error);
  assert.deepEqual(
    backend.submissions.map(({ intent }) => intent.type === 'restore' && intent.step),
    ['begin', 'part', 'part', 'part', 'part', 'end'],
  );
});

test('"backup verify" writes a file of that name, and points to the command that verifies', async (context) => {
  const { backend, cli } = await serve();
  backend.backupItems = [{ type: 'head', head: HEAD }];
  const original = process.cwd();
  process.chdir(dirname(await backupFile()));
  context.after(() => process.chdir(original));

  const mistaken = await cli(['backup', 'verify']);
  const isWritten = existsSync('verify');
  const explicit = await cli(['backup', './verify', '--force']);

  assert.deepEqual([mistaken.code, isWritten, explicit.code], [0, true, 0]);
  assert.match(mistaken.error, /carillon backup show FILE --verify/);
  assert.doesNotMatch(explicit.error, /--verify/);
});
