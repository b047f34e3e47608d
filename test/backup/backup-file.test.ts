import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, describe } from 'node:test';
import { gunzipSync, gzipSync } from 'node:zlib';
import { type BackupHead, openBackup } from '../../src/backup/backup-file.ts';
import type { BackupItem, BackupOutput, BackupRow } from '../../src/backup/backup-format.ts';
import { packBackup } from '../../src/backup/state-items.ts';
import { CodedError } from '../../src/base/errors.ts';
import { fc } from '../helpers/seed.ts';
import { test } from '../helpers/slow.ts';

const FOLDER = mkdtempSync(join(tmpdir(), 'carillon-backup-'));
after(() => rmSync(FOLDER, { recursive: true }));

const HEAD: BackupHead = {
  format: 1,
  cluster: 'dev',
  uuid: '0123456789abcdef0123456789abcdef',
  index: 4711,
  loggedMs: 1_795_570_998_000,
  rowHash: 1,
  featureLevel: 8,
  version: '0.8.0',
  isJobsOnly: false,
  hasOutputs: true,
};

const ROWS: readonly BackupRow[] = [
  { key: 'job/1', value: '[2,{"type":"job","name":"sauvegarde à 3 h"}]' },
  { key: 'request/","row":', value: '[2,{"key":"\\",\\"row\\":"}]' },
];

const PLAIN_OBJECTS = { noNullPrototype: true };

describe('backup files', () => {
  test('a backup file round-trips each row and output byte for byte', { slow: true }, async () => {
    const key = fc.stringMatching(/^[\x20-\x7e]+$/);
    const row = fc.record({ key, value: fc.json() }, PLAIN_OBJECTS);
    const output = fc.record({ execution: fc.string(), bytes: fc.option(fc.uint8Array()) }, PLAIN_OBJECTS);
    await fc.assert(
      fc.property(fc.array(row), fc.array(output), async (rows, outputs) => {
        const path = write('any', await pack(rows, outputs));

        const backup = await openBackup(path);

        assert.deepEqual(backup.head, HEAD);
        assert.deepEqual(await collect(backup.rows()), rows);
        assert.deepEqual((await collect(backup.outputs())).map(toComparable), outputs.map(toComparable));
      }),
      { numRuns: 50 },
    );
  });

  test('a backup file with any byte changed is either rejected or yields the same rows', { slow: true }, async () => {
    const intact = await pack(ROWS);
    await fc.assert(
      fc.property(fc.nat(intact.length - 1), fc.integer({ min: 1, max: 255 }), async (offset, mask) => {
        const changed = Uint8Array.from(intact);
        changed[offset] = (changed[offset] ?? 0) ^ mask;

        const rows = await read(write('changed', changed)).catch(rejectionMessage);

        if (typeof rows !== 'string') assert.deepEqual(rows, ROWS);
      }),
      { numRuns: 200 },
    );
  });

  test('a backup file that is truncated anywhere is rejected', { slow: true }, async () => {
    const intact = await pack(ROWS);
    for (let length = 0; length < intact.length; length += 1) {
      const reason = await read(write('cut', intact.subarray(0, length))).catch(rejectionMessage);

      assert.match(
        String(reason),
        length === 0 ? /: it is empty$/ : /: it is (cut off|not a Carillon backup)/,
        `${length} bytes`,
      );
    }
  });

  test('a backup file that was taken during a restore is rejected before any row is returned', async () => {
    const meta = { type: 'meta', restoring: { backup: 'b1', after: 'job/1', rows: 7 } };
    const path = write('partial', await pack([...ROWS, { key: 'meta', value: JSON.stringify([2, meta]) }]));

    await assert.rejects(openBackup(path), /was made while another one was being restored, and lacks rows/);
  });

  test('a backup file can be read and written by gzip, and checked by sha256sum', async () => {
    const text = gunzipSync(await pack(ROWS)).toString();
    const lines = text.trimEnd().split('\n');
    const trailer = JSON.parse(lines.pop() ?? '');

    const sha256 = createHash('sha256')
      .update(lines.map((line) => `${line}\n`).join(''))
      .digest('hex');

    assert.deepEqual(trailer, { rows: 2, outputs: 0, missing: 0, sha256 });
    for (const bytes of [gzipSync(text, { level: 9 }), Buffer.from(text)])
      assert.deepEqual(await read(write('repacked', bytes)), ROWS);
  });

  test('a backup file written by another program or a newer build is rejected with the reason', async () => {
    const text = gunzipSync(await pack(ROWS)).toString();
    const newerFormatText = text.replace('"format":1', '"format":2').replace('0.8.0', '0.12.0');
    const cases: readonly (readonly [name: string, content: string | Uint8Array, reason: RegExp])[] = [
      ['text', 'hello', /it is not a Carillon backup/],
      ['gzip', gzipSync('hello\n'), /it is not a Carillon backup/],
      ['empty gzip', gzipSync(''), /it is not a Carillon backup/],
      ['json', gzipSync('{"carillon":"jobs"}\n'), /it is not a Carillon backup/],
      [
        'newer',
        gzipSync(newerFormatText),
        /carillon 0\.12\.0 wrote it in format 2.*: use carillon 0\.12\.0 or a newer one/,
      ],
      ['missing row', gzipSync(text.replace(/\{"key":"job.*\n/, '')), /it is damaged or was changed/],
      ['two concatenated backups', gzipSync(text + text), /it is damaged or was changed/],
      ['missing trailer', gzipSync(text.replace(/\{"rows.*\n/, '')), /it is cut off/],
    ];
    for (const [name, content, reason] of cases)
      assert.match(String(await read(write(name, content)).catch(rejectionMessage)), reason, name);
  });

  test('the error for an unreadable backup file gives the reason', async () => {
    assert.equal(
      await read(join(FOLDER, 'none')).catch(rejectionMessage),
      `${join(FOLDER, 'none')}: there is no such file`,
    );
    assert.equal(await read(FOLDER).catch(rejectionMessage), `${FOLDER}: it is a directory`);
  });

  test('a backup file that is replaced while being read causes an error', async () => {
    const path = write('replaced', await pack(ROWS));
    const backup = await openBackup(path);
    write('replaced', await pack([...ROWS, ...ROWS]));

    assert.match(String(await collect(backup.rows()).catch(rejectionMessage)), /the file was replaced/);
  });

  test('a backup file is never accepted as complete if reading a source row failed', async () => {
    const chunks: Uint8Array[] = [];
    const packing = async (): Promise<void> => {
      for await (const chunk of packBackup(failingItems())) chunks.push(chunk);
    };

    await assert.rejects(packing, /the disk is gone/);

    assert.match(String(await read(write('failed', Buffer.concat(chunks))).catch(rejectionMessage)), /empty|cut off/);
  });
});

async function* failingItems(): AsyncGenerator<readonly BackupItem[]> {
  yield [{ type: 'head', head: HEAD }];
  throw new Error('the disk is gone');
}

async function pack(rows: readonly BackupRow[], outputs: readonly BackupOutput[] = []): Promise<Buffer> {
  async function* items(): AsyncGenerator<readonly BackupItem[]> {
    yield [{ type: 'head', head: HEAD }];
    yield rows.map((row) => ({ type: 'row', row }));
    yield outputs.map((output) => ({ type: 'output', output }));
  }
  const chunks: Uint8Array[] = [];
  for await (const chunk of packBackup(items())) chunks.push(chunk);
  return Buffer.concat(chunks);
}

function write(name: string, content: string | Uint8Array): string {
  const path = join(FOLDER, name);
  writeFileSync(path, content);
  return path;
}

async function read(path: string): Promise<readonly BackupRow[]> {
  return collect((await openBackup(path)).rows());
}

async function collect<Item>(batches: AsyncIterable<readonly Item[]>): Promise<readonly Item[]> {
  const items: Item[] = [];
  for await (const batch of batches) items.push(...batch);
  return items;
}

const toComparable = ({ execution, bytes }: BackupOutput) => ({ execution, bytes: bytes && [...bytes] });

/** Returns the message of a `CodedError`. Any other error fails the test. */
function rejectionMessage(error: unknown): string {
  assert.ok(error instanceof CodedError, String(error));
  return error.message;
}
