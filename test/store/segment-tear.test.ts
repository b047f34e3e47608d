/** How the journal tells a torn write in zero-filled space from damage. */
import assert from 'node:assert/strict';
import { mkdtemp, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { seededRandom } from '../../src/base/random.ts';
import { encodeRecord, encodeSegmentHeader, SEALED_MARK } from '../../src/store/segment-record.ts';
import { SegmentReplay } from '../../src/store/segment-replay.ts';
import { needsSeal } from '../../src/store/segment-tear.ts';
import { openSystemJournal } from '../../src/store/system-journal.ts';
import { segmentPath } from '../../src/store/system-segment.ts';
import { test } from '../helpers/slow.ts';
import { put, write } from '../suites/storage-calls.ts';
import { changedSectors, SECTOR, subsetsOf, survivesPowerCut, withSectors } from './torn-write.ts';

const VALUES = {
  short: Buffer.from('v'),
  text: Buffer.alloc(1_100, 'text'),
  zeros: Buffer.alloc(1_100),
  'one bit per sector': Buffer.from(Array.from({ length: 1_100 }, (_, index) => (index % SECTOR === 300 ? 8 : 0))),
};
const ALIGNMENTS = Array.from({ length: SECTOR }, (_, index) => index);

/** A segment of two records, before the last one, after its first write, and when it is acknowledged. */
function segmentWith(value: Buffer, alignment: number, zeroBytes = 600) {
  const first = encodeRecord(1, 0, [put('a', 'x'.repeat((alignment + SECTOR - 54) % SECTOR))]);
  const before = Buffer.concat([encodeSegmentHeader(1), first.bytes]);
  assert.equal(before.length % SECTOR, alignment);
  const { bytes } = encodeRecord(2, first.headerCrc, [{ type: 'put', key: 'b', value }]);
  const [start, end] = [before.length, before.length + bytes.length];
  const written = Buffer.concat([before, bytes], end + zeroBytes);
  const acknowledged = needsSeal(bytes, start) ? sealed(written, end) : written;
  return { before, written, acknowledged, start, end };
}

function sealed(bytes: Buffer, end: number): Buffer {
  return Buffer.from(bytes).fill(SEALED_MARK, end - SEALED_MARK.length, end);
}

function flipped(bytes: Buffer, bit: number): Buffer {
  const copy = Buffer.from(bytes);
  copy[bit >> 3] = (copy[bit >> 3] as number) ^ (1 << (bit & 7));
  return copy;
}

/** Returns `damage`, or the keys that were found. */
function outcomeOf(bytes: Buffer): string {
  const replay = new SegmentReplay(String);
  replay.take(1, bytes);
  replay.finish();
  return replay.damage.length > 0 ? 'damage' : replay.index.keys('').join('');
}

async function setup(context: TestContext): Promise<{ path: string; file: string }> {
  const path = await mkdtemp(join(tmpdir(), 'carillon-tear-'));
  context.after(() => rm(path, { recursive: true, force: true }));
  return { path, file: segmentPath(path, 1) };
}

for (const [name, value] of Object.entries(VALUES)) {
  test(`every subset of a write's sectors opens without damage, at every alignment: ${name}`, { slow: true }, () => {
    for (const alignment of ALIGNMENTS) {
      const { before, written, acknowledged, end } = segmentWith(value, alignment);
      for (const kept of subsetsOf(changedSectors(before, written))) {
        const torn = withSectors(before, written, kept);
        const expected = torn.subarray(0, end - 4).equals(written.subarray(0, end - 4)) ? 'ab' : 'a';
        const where = `alignment ${alignment}, sectors ${kept}`;

        assert.equal(outcomeOf(torn), expected, where);
        assert.equal(outcomeOf(torn.subarray(0, end)), expected, where);
        assert.equal(outcomeOf(torn.subarray(0, end - 1)), 'a', where);
      }
      for (const kept of subsetsOf(changedSectors(written, acknowledged))) {
        assert.equal(outcomeOf(withSectors(written, acknowledged, kept)), 'ab', `seal at alignment ${alignment}`);
      }
    }
  });

  test(`every flipped bit of the last record or the one before is reported: ${name}`, { slow: true }, () => {
    const endsAt = (rest: number): number => (3 * SECTOR + rest - 38 - value.length) % SECTOR;
    // The header or the end mark straddles two sectors, or just does not.
    for (const alignment of [0, 100, SECTOR - 26, SECTOR - 25, SECTOR - 1, ...[0, 1, 3, 4].map(endsAt)]) {
      const { acknowledged, start, end } = segmentWith(value, alignment);
      for (let bit = (start - 20) * 8; bit < end * 8; bit += 1) {
        const isInMark = [start, end].some((markEnd) => bit >= (markEnd - 4) * 8 && bit < markEnd * 8);

        const outcome = outcomeOf(flipped(acknowledged, bit));

        if (outcome !== (isInMark ? 'ab' : 'damage')) assert.fail(`alignment ${alignment}, bit ${bit}: ${outcome}`);
      }
    }
  });
}

test('random subsets of the sectors of a large write open without damage', { slow: true }, () => {
  const random = seededRandom(1);
  for (const value of [Buffer.alloc(200_000, 'text'), Buffer.alloc(200_000, 'text').fill(0, 5_000, 90_000)]) {
    const outcomes = Array.from({ length: 100 }, () => survivesPowerCut([{ type: 'put', key: 'b', value }], random));

    assert.deepEqual(new Set(outcomes), new Set([true, false]));
  }
});

test('a record of text needs no second write, at any alignment', () => {
  for (const alignment of ALIGNMENTS) {
    const { written, acknowledged } = segmentWith(VALUES.text, alignment);

    assert.equal(acknowledged, written);
  }
});

test('a zeroed sector is damage in a sealed record, and if anything follows the record', () => {
  const { written, end } = segmentWith(VALUES.text, 100);
  const holed = Buffer.from(written).fill(0, SECTOR, 2 * SECTOR);

  assert.equal(outcomeOf(holed), 'a');
  assert.equal(outcomeOf(sealed(holed, end)), 'damage');
  assert.equal(outcomeOf(flipped(holed, (end + 550) * 8)), 'damage');
});

test('zeros that begin inside a sector of the last record are damage', () => {
  const { written, end } = segmentWith(VALUES.text, 100);

  assert.equal(outcomeOf(written.fill(0, end - 40)), 'damage');
});

test('a record inside the value of a torn write is not replayed', () => {
  const inner = (sequence: number): Buffer => encodeRecord(sequence, 0, [put('inner', '1')]).bytes;
  const tornWith = (sequence: number, lost: number): Buffer =>
    segmentWith(Buffer.concat([VALUES.text, inner(sequence)]), 100).written.fill(0, lost || 100, lost + SECTOR);

  assert.equal(outcomeOf(tornWith(9, SECTOR)), 'a');
  assert.equal(outcomeOf(tornWith(1, 0)), 'a');
  // Without the header, this cannot be told from a zeroed sector before an acknowledged record.
  assert.equal(outcomeOf(tornWith(9, 0)), 'damage');
});

test('the journal writes these bytes, and accepts writes after every tear', { slow: true }, async (context) => {
  for (const value of Object.values(VALUES)) {
    const { path, file } = await setup(context);
    const { before, written, acknowledged, end } = segmentWith(value, SECTOR - 1);
    await writeFile(file, before);
    const journal = await openSystemJournal(path);
    await write(journal, { type: 'put', key: 'b', value });
    assert.deepEqual((await readFile(file)).subarray(0, acknowledged.length), acknowledged);
    await journal.close();

    for (const kept of subsetsOf(changedSectors(before, written))) {
      const torn = withSectors(before, written, kept);
      await writeFile(file, torn);
      const reopened = await openSystemJournal(path);
      assert.deepEqual(reopened.damage, []);
      await write(reopened, put('c', '1'));

      const isWhole = torn.subarray(0, end - 4).equals(written.subarray(0, end - 4));
      assert.equal(outcomeOf(await readFile(file)), isWhole ? 'abc' : 'ac', `sectors ${kept}`);
      await reopened.close();
    }
  }
});

test('a flipped bit is reported in a record that survived a crash without its seal or end mark', async (context) => {
  const unsealed = segmentWith(VALUES.zeros, 100);
  const unmarked = segmentWith(VALUES.short, SECTOR - 37);
  unmarked.written.fill(0, unmarked.end - 2);
  for (const { written, start } of [unsealed, unmarked]) {
    const { path, file } = await setup(context);
    await writeFile(file, written);

    await (await openSystemJournal(path)).close();

    const opened = await readFile(file);
    assert.deepEqual([outcomeOf(opened), outcomeOf(flipped(opened, (start + 33) * 8))], ['ab', 'damage']);
  }
});

test('small records rarely change the length of the file, and closing removes the zeros', async (context) => {
  const { path, file } = await setup(context);
  const journal = await openSystemJournal(path);
  const lengths = new Set<number>();

  for (let index = 0; index < 20; index += 1) {
    await write(journal, put('a', 'x'.repeat(262)));
    lengths.add((await stat(file)).size);
  }
  await journal.close();

  assert.deepEqual([lengths.size, (await stat(file)).size], [1, 16 + 20 * 300]);
});

test('large records are written once, even between small ones', { slow: true }, async (context) => {
  const { path, file } = await setup(context);
  const journal = await openSystemJournal(path);
  const hasZerosAfter = async (bytes: number): Promise<boolean> => {
    await write(journal, put('a', 'x'.repeat(bytes)));
    return (await readFile(file)).at(-1) === 0;
  };
  const filled: boolean[] = [];

  for (let round = 0; round < 8; round += 1) {
    for (const bytes of [200_000, 100, 100]) filled.push(await hasZerosAfter(bytes));
  }
  for (let index = 0; index < 30; index += 1) await hasZerosAfter(100);

  assert.equal(filled.slice(12).includes(true), false);
  assert.equal(await hasZerosAfter(100), true);
  await journal.close();
});

test('only the newest segment ends in zeros', async (context) => {
  const { path } = await setup(context);
  const journal = await openSystemJournal(path, { segmentBytes: 1_000 });

  for (let index = 0; index < 11; index += 1) await write(journal, put(`k${index}`, 'x'.repeat(262)));

  const files = await Promise.all([1, 2, 3].map((number) => readFile(segmentPath(path, number))));
  assert.deepEqual(
    files.map((bytes) => bytes.at(-1) === 0),
    [false, false, true],
  );
  await journal.close();
});

test('after a graceful shutdown, a zeroed sector inside the last record is damage', async (context) => {
  const { path, file } = await setup(context);
  const journal = await openSystemJournal(path);
  await write(journal, put('a', 'text'.repeat(500)));
  await journal.close();

  assert.equal(outcomeOf((await readFile(file)).fill(0, SECTOR, 2 * SECTOR)), 'damage');
});

test('a journal cannot be opened while closing still changes its file', async (context) => {
  const { path } = await setup(context);
  const journal = await openSystemJournal(path);
  await write(journal, put('a', 'text'));
  await setImmediate();

  const closing = journal.close();

  await assert.rejects(openSystemJournal(path), /open already/);
  await closing;
});
