import assert from 'node:assert/strict';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import type { BackupHead } from '../../src/backup/backup-file.ts';
import type { BackupItem } from '../../src/backup/backup-format.ts';
import { packBackup } from '../../src/backup/state-items.ts';
import { SecretBox } from '../../src/cluster/secret-box.ts';
import { KNOWN_LEVEL } from '../../src/scheduler/state/model/feature-level.ts';
import type { RecordRow } from '../../src/scheduler/state/model/record-rows.ts';
import { NOW_MS } from '../api/views.ts';
import { serve } from './cli.ts';

const HEAD: BackupHead = {
  format: 1,
  cluster: 'lost',
  uuid: '0123456789abcdef0123456789abcdef',
  index: 4711,
  loggedMs: NOW_MS,
  rowHash: 1,
  featureLevel: 8,
  version: '0.8.0',
  isJobsOnly: false,
  hasOutputs: false,
};

async function backupFile(): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), 'carillon-restore-'));
  after(() => rm(directory, { recursive: true }));
  async function* items(): AsyncGenerator<readonly BackupItem[]> {
    yield [{ type: 'head', head: HEAD }];
  }
  const file = join(directory, 'backup');
  await writeFile(file, packBackup(items()));
  return file;
}

test('a restore names the secrets that another cluster key encrypts, and no others', async () => {
  const { backend, context, cli } = await serve();
  const [here, lost] = ['key of this cluster', 'key of the lost one'].map((key) => new SecretBox([Buffer.from(key)]));
  assert(here !== undefined && lost !== undefined);
  Object.assign(context, { secrets: { box: here, warnings: [] } });
  const secret = (name: string, box: SecretBox): RecordRow<'secret'> => ({
    type: 'record',
    name,
    value: { sealed: box.seal(name, 'a value') },
    createdMs: NOW_MS,
    modifiedMs: NOW_MS,
  });
  Object.assign(backend, { secrets: async () => [secret('database', lost), secret('mail', here)] });
  backend.knownServers = { known: [], waiting: [], level: { featureLevel: KNOWN_LEVEL } };
  backend.answer = { type: 'restore', progress: { after: '', rows: 0, isDone: true } };

  const { code, out, error } = await cli(['restore', await backupFile()]);

  assert.equal(code, 0, error);
  assert.match(out, /^restored 0 jobs and 0 runs of cluster lost as of /);
  assert.match(error, /jobs cannot read them: database\. Start the nodes with that key/);
});

/** A restore into a cluster that refuses it so many times, since it does not know yet what its servers can do. */
async function restoreWhileForming(refusals: number) {
  const { backend, cli } = await serve({ skipsPauses: true });
  backend.answer = { type: 'restore', progress: { after: '', rows: 0, isDone: true } };
  Object.assign(backend, { secrets: async () => [] });
  let refused = 0;
  backend.catchUp = async () => {
    if (refused < refusals) refused += 1;
    else backend.knownServers = { known: [], waiting: [], level: { featureLevel: KNOWN_LEVEL } };
  };
  const ended = await cli(['restore', await backupFile()]);
  return { ...ended, refused };
}

test('a restore waits for a cluster that was formed a moment ago', async () => {
  const { code, out, error, refused } = await restoreWhileForming(20);

  assert.deepEqual([code, refused], [0, 20], error);
  assert.match(out, /^restored 0 jobs/);
});

test('a restore asks twice a second for fifteen seconds, and then says that some servers are too old', async () => {
  const { code, error, refused } = await restoreWhileForming(100);

  assert.deepEqual([code, refused], [125, 32]);
  assert.match(error, /not every server knows 'restore' yet: upgrade the others first/);
});
