/** How the segmented journal handles crashes, corruption and missing files. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { cp, mkdtemp, readdir, readFile, rm, stat, truncate, unlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { crc32 } from 'node:zlib';
import { seededRandom } from '../../src/base/random.ts';
import type { RowLocation } from '../../src/store/segment-index.ts';
import { encodeSegmentHeader } from '../../src/store/segment-record.ts';
import { SegmentReplay } from '../../src/store/segment-replay.ts';
import type { Journal, Write } from '../../src/store/storage.ts';
import { openSystemDisk } from '../../src/store/system-disk.ts';
import { openSystemJournal } from '../../src/store/system-journal.ts';
import { test } from '../helpers/slow.ts';
import { ALL, asStorage, hasCode, put, scan, write } from '../suites/storage-calls.ts';

const run = promisify(execFile);
const SEGMENT_BYTES = 300;

async function setup(context: TestContext): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), 'carillon-journal-'));
  context.after(() => rm(directory, { recursive: true, force: true }));
  return join(directory, 'log');
}

function open(path: string, segmentBytes = SEGMENT_BYTES): Promise<Journal> {
  return openSystemJournal(path, { segmentBytes });
}

/** Opens the journal, reads its rows and damage reports, and closes it. */
async function inspect(path: string): Promise<{ rows: readonly string[]; damage: Journal['damage'] }> {
  const journal = await open(path);
  const rows = await scan(asStorage(journal), ALL);
  const { damage } = journal;
  await journal.close();
  return { rows, damage };
}

async function segmentsOf(path: string): Promise<string[]> {
  return (await readdir(path)).sort().map((name) => join(path, name));
}

/** Writes `count` distinct rows, one per batch. The default spans several segments. */
async function fill(path: string, count = 14): Promise<string[]> {
  const journal = await open(path);
  for (let index = 0; index < count; index += 1) await write(journal, put(`k${10 + index}`, `${index}`.repeat(20)));
  const rows = await scan(asStorage(journal), ALL);
  await journal.close();
  return rows;
}

/** Applies `change` to a copy of the journal at `path`, and inspects the copy. */
async function inspectModifiedCopy(path: string, change: (copy: string) => Promise<void>) {
  const copy = `${path}-copy`;
  await rm(copy, { recursive: true, force: true });
  await cp(path, copy, { recursive: true });
  await change(copy);
  return inspect(copy);
}

test('random writes survive every reopening, and disk usage stays bounded', { slow: true }, async (context) => {
  const path = await setup(context);
  const random = seededRandom(5);
  const model = new Map<string, string>();
  for (let round = 0; round < 60; round += 1) {
    const journal = await open(path);
    const batch: Write[] = [];
    for (let count = Math.floor(random() * 4); count >= 0; count -= 1) {
      const name = `k${Math.floor(random() * 30)}`;
      const value = 'v'.repeat(Math.floor(random() * (random() < 0.1 ? 3_000 : 60)));
      if (random() < 0.7) {
        batch.push(put(name, value));
        model.set(name, value);
      } else {
        batch.push({ type: 'delete', key: name });
        model.delete(name);
      }
    }
    await write(journal, ...batch);
    await journal.close();

    const { rows, damage } = await inspect(path);

    const expected = [...model].map(([name, value]) => `${name}=${value}`).sort(byKey);
    assert.deepEqual([rows, damage], [expected, []], `seed 5, round ${round}`);
  }
  const journal = await open(path);
  for (let round = 0; round < 400; round += 1) await write(journal, put(`k${round % 10}`, 'x'.repeat(50)));
  await journal.close();
  let bytes = 0;
  for (const file of await segmentsOf(path)) bytes += (await stat(file)).size;
  const liveBytes = (await inspect(path)).rows.join('').length;
  assert.ok(bytes <= 2 * liveBytes + 4 * SEGMENT_BYTES, `${bytes} bytes on disk for ${liveBytes} live bytes`);
});

test('a last write truncated at any byte is discarded atomically, and is not reported as corruption', {
  slow: true,
}, async (context) => {
  const path = await setup(context);
  const rows = await fill(path, 3);
  const [file = ''] = await segmentsOf(path);
  const before = (await stat(file)).size;
  const journal = await open(path, 10_000);
  await write(journal, put('k99', 'last'.repeat(300)), { type: 'delete', key: 'k10' });
  await journal.close();
  const after = (await stat(file)).size;

  for (let size = before; size < after; size += 1) {
    assert.deepEqual(
      replaySegments([(await readFile(file)).subarray(0, size)]),
      { rows, damage: [] },
      `cut at ${size}`,
    );
    if (size % 100 !== 0 && size < after - 3) continue;
    const found = await inspectModifiedCopy(path, (copy) => truncate(join(copy, '0000000001.segment'), size));
    assert.deepEqual(found, { rows, damage: [] }, `cut at ${size}`);
  }
  assert.equal((await inspect(path)).rows.length, rows.length);

  // Sectors that never reached the disk read as zeros.
  const bytes = await readFile(file);
  for (let sector = 512; sector < after; sector += 512) {
    if (sector < before) continue;
    const found = await inspectModifiedCopy(path, (copy) =>
      writeFile(join(copy, '0000000001.segment'), Buffer.from(bytes).fill(0, sector)),
    );
    assert.deepEqual(found, { rows, damage: [] }, `zeros from ${sector}`);
  }
});

test('after a torn write, the journal accepts new writes and reopens intact', async (context) => {
  const path = await setup(context);
  const rows = await fill(path, 3);
  const [file = ''] = await segmentsOf(path);
  await truncate(file, (await stat(file)).size - 5);

  const journal = await open(path);
  await write(journal, put('k50', 'new'));
  await journal.close();

  assert.deepEqual(await inspect(path), { rows: [...rows.slice(0, -1), 'k50=new'], damage: [] });
});

test('a torn write whose value contains valid records is not reported as corruption', async (context) => {
  const path = await setup(context);
  const rows = await fill(path, 3);
  const [file = ''] = await segmentsOf(path);
  const journal = await open(path, 10_000);
  await write(journal, { type: 'put', key: 'copy', value: await readFile(file) });
  await journal.close();

  await truncate(file, (await stat(file)).size - 1);

  assert.deepEqual(await inspect(path), { rows, damage: [] });
});

test('no single bit flip causes undetected data loss', { slow: true }, async (context) => {
  const path = await setup(context);
  const rows = await fill(path);
  const files = await Promise.all((await segmentsOf(path)).map((file) => readFile(file)));
  assert.deepEqual(replaySegments(files), { rows, damage: [] });
  let detected = 0;
  for (const [position, bytes] of files.entries()) {
    for (let bit = 0; bit < bytes.length * 8; bit += 1) {
      const copy = Buffer.from(bytes);
      copy[bit >> 3] = (copy[bit >> 3] as number) ^ (1 << (bit & 7));

      const found = replaySegments(files.with(position, copy));

      if (found.damage.length === 0) assert.deepEqual(found.rows, rows, `segment ${position + 1}, bit ${bit}`);
      else detected += 1;
    }
  }
  assert.ok(detected > 5_000, `only ${detected} bit flips were detected`);
});

test('records after a corrupt record are recovered, and the gap is reported', async (context) => {
  const path = await setup(context);
  const rows = await fill(path);
  const [file = ''] = await segmentsOf(path);
  const bytes = await readFile(file);
  // The second record: sequence 2.
  const byteOffset = bytes.indexOf('k11') + 5;

  const corruptBody = await inspectModifiedCopy(path, (copy) =>
    writeFile(join(copy, '0000000001.segment'), flip(bytes, byteOffset)),
  );
  assert.deepEqual(corruptBody.rows, [rows[0], ...rows.slice(2)]);
  assert.deepEqual(
    corruptBody.damage.map(({ from, to }) => [from, to]),
    [[2, 2]],
  );
  const corruptHeader = await inspectModifiedCopy(path, (copy) =>
    writeFile(join(copy, '0000000001.segment'), flip(bytes, byteOffset - 30)),
  );
  assert.deepEqual(corruptHeader.rows, corruptBody.rows);
  assert.deepEqual(
    corruptHeader.damage.map(({ from, to }) => [from, to]),
    [[2, 2]],
  );
});

test('a missing first, middle or last segment is reported as corruption', async (context) => {
  const path = await setup(context);
  const rows = await fill(path);
  const files = await segmentsOf(path);
  assert.ok(files.length >= 3);

  for (const [position, file] of files.entries()) {
    const found = await inspectModifiedCopy(path, (copy) => unlink(join(copy, file.slice(path.length))));
    assert.ok(found.rows.length < rows.length);
    assert.match(found.damage[0]?.where ?? '', new RegExp(`${file.slice(path.length + 1)} is missing`));
    assert.equal(found.damage[0]?.to === null, position === files.length - 1);
  }
});

test('the loss of a segment created just before a crash is detected', async (context) => {
  const path = await setup(context);
  const before = await open(path, 10_000);
  await write(before, put('k1', 'v'.repeat(SEGMENT_BYTES)));
  await before.close();
  const newSegment = join(path, '0000000002.segment');
  await writeFile(newSegment, encodeSegmentHeader(2));

  const journal = await open(path);
  for (const name of ['k2', 'k3']) await write(journal, put(name, 'acknowledged'));
  await journal.close();
  await unlink(newSegment);

  assert.match((await inspect(path)).damage[0]?.where ?? '', /0000000002.segment is missing/);
});

test('corruption at the end of the journal is reported until the next write, which starts a new segment', async (context) => {
  const path = await setup(context);
  const rows = await fill(path);
  const file = (await segmentsOf(path)).at(-1) ?? '';
  const bytes = await readFile(file);
  const last = bytes.lastIndexOf('k23');
  await writeFile(file, flip(bytes, last + 4));
  assert.deepEqual((await inspect(path)).damage.length, 1);

  const journal = await open(path);
  assert.deepEqual([journal.damage.length, journal.damage[0]?.to], [1, null]);
  await write(journal, put('seen', 'yes'));
  assert.deepEqual(journal.damage, []);
  await journal.close();

  assert.deepEqual(await inspect(path), { rows: [...rows.slice(0, -1), 'seen=yes'], damage: [] });
  assert.deepEqual(await readFile(file), flip(bytes, last + 4));
});

test('deleted rows do not reappear when a crash leaves an old segment behind', async (context) => {
  const path = await setup(context);
  await fill(path);
  const [oldest = ''] = await segmentsOf(path);
  const bytes = await readFile(oldest);
  const journal = await open(path);
  for (let index = 10; index < 24; index += 1) await write(journal, { type: 'delete', key: `k${index}` });
  for (let index = 0; index < 20; index += 1) await write(journal, put('other', `${index}`.repeat(30)));
  await journal.close();
  assert.equal((await segmentsOf(path)).includes(oldest), false);

  await writeFile(oldest, bytes);

  assert.deepEqual(await inspect(path), { rows: [`other=${'19'.repeat(30)}`], damage: [] });
  assert.equal((await segmentsOf(path)).includes(oldest), false);
});

test('a segment with a truncated header is recreated; one with a newer version or the wrong number is rejected', async (context) => {
  const path = await setup(context);
  const rows = await fill(path, 3);
  for (const size of [0, 7, 15]) {
    await writeFile(join(path, '0000000002.segment'), encodeSegmentHeader(2).subarray(0, size));
    assert.deepEqual(await inspect(path), { rows, damage: [] });
  }
  await writeFile(join(path, '0000000002.segment'), encodeSegmentHeader(7));
  await assert.rejects(open(path), hasCode('storage-failed'));
  const newerHeader = encodeSegmentHeader(2);
  newerHeader.writeUInt32BE(2, 4);
  newerHeader.writeUInt32BE(crc32(newerHeader.subarray(0, 12)), 12);
  await writeFile(join(path, '0000000002.segment'), newerHeader);
  await assert.rejects(open(path), hasCode('newer-directory'));
});

test('reading a large value that was corrupted while the journal is open fails, as do all later operations', async (context) => {
  const path = await setup(context);
  const journal = await open(path, 100_000);
  await write(journal, put('long', 'x'.repeat(5_000)));
  const [file = ''] = await segmentsOf(path);
  await writeFile(file, flip(await readFile(file), 1_000));

  assert.throws(() => journal.get('long'), hasCode('storage-failed'));

  await assert.rejects(write(journal, put('a', '1')), hasCode('storage-failed'));
  await assert.rejects(scan(asStorage(journal), ALL), hasCode('storage-failed'));
  await journal.close();
});

test('after a failed write all operations fail, and reopening recovers the acknowledged rows', {
  slow: true,
}, async (context) => {
  const path = await setup(context);
  const script = fileURLToPath(new URL('./fixtures/full-disk.js', import.meta.url));

  // Simulate a full disk by limiting files to 128 KiB (256 blocks of 512 bytes).
  const command = 'ulimit -f 256; exec "$0" "$@"';
  const { stdout } = await run('/bin/sh', ['-c', command, process.execPath, script, path, 'journal']);

  assert.equal(stdout.trim(), 'done storage-failed storage-failed storage-failed storage-failed storage-failed');
  const { rows, damage } = await inspect(path);
  assert.deepEqual([rows.map((row) => row.slice(0, 3)), damage], [['k0='], []]);
});

test('no acknowledged write is lost when the disk fills up and space is freed again', {
  slow: true,
  skip: process.getuid?.() === 0 ? false : 'only root may mount a small file system',
}, async (context) => {
  const path = await setup(context);
  const script = fileURLToPath(new URL('./fixtures/freed-disk.js', import.meta.url));
  const directory = join(path, '..');

  const command = 'mount -t tmpfs -o size=900k none "$2" && exec "$0" "$1" "$2"';
  const { stdout } = await run('unshare', ['-m', '/bin/sh', '-c', command, process.execPath, script, directory]);

  const [acknowledged, refused, found, later, lost] = stdout.trim().split(' ').map(Number);
  assert.ok((acknowledged ?? 0) > 10, stdout);
  assert.equal(refused, 5);
  assert.ok((found ?? 0) >= (acknowledged ?? 0));
  assert.deepEqual([later, lost], [60, 0]);
});

test('on a nearly full disk, the zeros take no space from records or other files', {
  slow: true,
  skip: process.getuid?.() === 0 ? false : 'only root may mount a small file system',
}, async (context) => {
  const directory = join(await setup(context), '..');
  const script = fileURLToPath(new URL('./fixtures/small-disk.js', import.meta.url));

  // The zeros would fit, but not together with the other file.
  const command = 'mount -t tmpfs -o size=576k none "$2" && exec "$0" "$1" "$2"';
  const { stdout } = await run('unshare', ['-m', '/bin/sh', '-c', command, process.execPath, script, directory]);

  const fitting = Math.floor((448 * 1024 - 16) / 1_000);
  assert.deepEqual(JSON.parse(stdout), { acknowledged: fitting, found: fitting, damage: [] });
});

test('a legacy LevelDB log is rejected and left untouched, even if a journal also exists', async (context) => {
  const path = await setup(context);
  const disk = await openSystemDisk(path);
  for (const hasJournal of [false, true]) {
    if (hasJournal) await (await disk.openJournal('log')).close();
    const levelDb = await disk.openStorage('log');
    await write(levelDb, put('a', '1'));
    await levelDb.close();
    const before = await readdir(join(path, 'log'));

    await assert.rejects(disk.openJournal('log'), hasCode('directory-unusable'));

    assert.deepEqual(await readdir(join(path, 'log')), before);
    assert.equal((await readdir(path)).includes('log.journal'), hasJournal);
    await rm(join(path, 'log'), { recursive: true });
  }
  await disk.close();
});

/** Like `inspect`, for in-memory segments numbered from 1. */
function replaySegments(files: readonly Buffer[]): { rows: readonly string[]; damage: Journal['damage'] } {
  const replay = new SegmentReplay((number) => `segment ${number}`);
  for (const [position, bytes] of files.entries()) replay.take(position + 1, bytes);
  replay.finish();
  const rows = replay.index.keys('').map((key) => {
    const { segment, offset, length } = replay.index.get(key) as RowLocation;
    return `${key}=${files[segment - 1]?.subarray(offset, offset + length)}`;
  });
  return { rows, damage: replay.damage };
}

function flip(bytes: Buffer, byteOffset: number): Buffer {
  const copy = Buffer.from(bytes);
  copy[byteOffset] = (copy[byteOffset] as number) ^ 1;
  return copy;
}

function byKey(left: string, right: string): number {
  return left.slice(0, left.indexOf('=')) < right.slice(0, right.indexOf('=')) ? -1 : 1;
}

test('a small long-lived row does not keep the segments of deleted rows', async (context) => {
  const path = await setup(context);
  const journal = await open(path, 10_000);
  await write(journal, put('old', '1'), put('large', 'x'.repeat(10_000)));
  await write(journal, { type: 'delete', key: 'large' });
  assert.equal(journal.canShrink, true);

  await write(journal, put('new', '2'));

  assert.deepEqual([journal.canShrink, (await segmentsOf(path)).length], [false, 1]);
  await journal.close();
  assert.deepEqual(await inspect(path), { rows: ['new=2', 'old=1'], damage: [] });
});
