/**
 * The Raft log on real segment files: bit flips, truncation, and crashes during snapshot installation. `isWounded`
 * means that a server has lost log entries, and does not vote until it has recovered them. The ballot file holds a
 * second copy of the term and vote.
 */
import assert from 'node:assert/strict';
import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { type BallotFile, ballotFileOn } from '../../../src/raft/log/ballot.ts';
import { bootstrapLog, openLogStore } from '../../../src/raft/log/log-open.ts';
import type { LogStore } from '../../../src/raft/log/log-store.ts';
import { RECORD_PREFIX } from '../../../src/raft/log/stable-entries.ts';
import { NO_CONFIGURATION } from '../../../src/raft/model/configuration.ts';
import type { SnapshotMeta } from '../../../src/raft/model/raft-protocol.ts';
import type { AppendWork, HardState, LogEntry, LogReset } from '../../../src/raft/model/types.ts';
import type { RowLocation } from '../../../src/store/segment-index.ts';
import { RECORD_MAGIC } from '../../../src/store/segment-record.ts';
import { readSegment, SegmentReplay } from '../../../src/store/segment-replay.ts';
import type { Journal, JournalDamage, Row } from '../../../src/store/storage.ts';
import { openSystemDisk } from '../../../src/store/system-disk.ts';
import { openSystemJournal } from '../../../src/store/system-journal.ts';
import { runningClock } from '../../helpers/running-clock.ts';
import { test } from '../../helpers/slow.ts';
import { MemoryDatabase } from '../../store/memory-storage.ts';
import { entriesOf } from '../core-node.ts';

const UUID = '7d0f7a52-6d3c-4f0e-9d57-1f6a4e1c2b3d';
const NO_STATE: SnapshotMeta = { index: 0, term: 0 };
const RECORD_START = Buffer.from(RECORD_MAGIC.toString(16), 'hex');

async function setup(context: TestContext): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), 'carillon-wounds-'));
  context.after(() => rm(directory, { recursive: true, force: true }));
  return join(directory, 'log');
}

class MemoryBallot implements BallotFile {
  content: Uint8Array | undefined;

  async read(): Promise<Uint8Array | undefined> {
    return this.content;
  }

  replace(content: Uint8Array, done: (error: Error | null) => void): void {
    queueMicrotask(() => {
      this.content = content;
      done(null);
    });
  }
}

function append(store: LogStore, entries: readonly LogEntry[], hardState: HardState, reset: LogReset | null = null) {
  const first = entries[0];
  const chainBefore = first === undefined ? 0 : store.chain(first.index - 1);
  const receipt = { term: 1, last: null, resetIndex: 0 };
  const work: AppendWork = { reset, entries, chainBefore, hardState, answers: [], receipt };
  return awaitCallback((done) => store.append(work, done));
}

function awaitCallback(run: (done: (error: Error | null) => void) => void): Promise<void> {
  return new Promise((resolve, reject) => run((error) => (error === null ? resolve() : reject(error))));
}

function comparable(entries: readonly LogEntry[] | undefined) {
  return (entries ?? []).map((entry) => ({ ...entry, data: `${Buffer.from(entry.data)}` }));
}

function allEntries(store: LogStore) {
  return comparable(store.slice(store.base.index + 1, store.lastIndex + 1, 1e9));
}

/** Writes nine entries in five batches, including one conflict, to 400-byte segments. */
async function writeSampleLog(path: string, voters = ['a', 'b', 'c']) {
  const journal = await openSystemJournal(path, { segmentBytes: 400 });
  const ballot = new MemoryBallot();
  await bootstrapLog(journal, ballot, UUID, voters);
  const store = await openLogStore({ journal, ballot, clusterUuid: UUID, state: NO_STATE });
  const termOneEntries = entriesOf([1, 1, 1, 1, 1], 2, store.chain(1));
  await append(store, termOneEntries.slice(0, 3), { term: 1, vote: 'a', commit: 1 });
  await append(store, termOneEntries.slice(3), { term: 1, vote: 'a', commit: 3 });
  const termThreeEntries = entriesOf([3, 3, 3], 5, termOneEntries[2]?.chain);
  await append(store, termThreeEntries.slice(0, 1), { term: 3, vote: 'b', commit: 4 });
  await append(store, termThreeEntries.slice(1), { term: 3, vote: 'b', commit: 5 });
  const last = entriesOf([3, 3], 8, termThreeEntries[2]?.chain);
  const beforeLast = { entries: allEntries(store), hardState: store.hardState };
  await append(store, last, { term: 3, vote: 'b', commit: 7 });
  const intact = { entries: allEntries(store), hardState: store.hardState };
  await journal.close();
  const names = (await readdir(path)).sort();
  const files = await Promise.all(names.map((name) => readFile(join(path, name))));
  return { files, ballot: ballot.content, intact, beforeLast };
}

/** Opens the log that these segments hold, without touching a disk. */
async function openFrom(files: readonly Buffer[], ballotContent: Uint8Array | undefined, state: SnapshotMeta) {
  return openLogStore(await optionsFrom(files, ballotContent, state));
}

async function optionsFrom(files: readonly Buffer[], ballotContent: Uint8Array | undefined, state: SnapshotMeta) {
  const replay = new SegmentReplay((number) => `segment ${number}`);
  for (const [position, bytes] of files.entries()) replay.take(position + 1, bytes);
  replay.finish();
  const rows = replay.index.keys('').map((key) => {
    const { segment, offset, length } = replay.index.get(key) as RowLocation;
    return { key, value: (files[segment - 1] as Buffer).subarray(offset, offset + length) };
  });
  const ballot = new MemoryBallot();
  ballot.content = ballotContent;
  const journal = await journalOf(rows, replay.damage);
  return { journal, ballot, clusterUuid: UUID, state, node: 'a' };
}

async function journalOf(rows: readonly Row[], damage: readonly JournalDamage[]): Promise<Journal> {
  const storage = new MemoryDatabase({ label: 'rows', clock: runningClock() }).open();
  await awaitCallback((done) =>
    storage.write(
      rows.map(({ key, value }) => ({ type: 'put', key, value })),
      done,
    ),
  );
  storage.damage = damage;
  return storage;
}

test('after a bit flip at any byte, the log opens intact, or enters recovery and keeps its vote', {
  slow: true,
}, async (context) => {
  const { files, ballot, intact } = await writeSampleLog(await setup(context));
  assert.ok(files.length >= 2);
  const counts = { intact: 0, recovering: 0 };
  for (const state of [NO_STATE, { index: 5, term: 3 }, { index: 7, term: 3 }]) {
    for (const [position, bytes] of files.entries()) {
      for (let byteOffset = 0; byteOffset < bytes.length; byteOffset += 1) {
        const copy = Buffer.from(bytes);
        copy[byteOffset] = (copy[byteOffset] as number) ^ (1 << ((byteOffset * 5) % 8));

        const store = await openFrom(files.with(position, copy), ballot, state);

        const where = `state ${state.index}, segment ${position + 1}, byte ${byteOffset}`;
        const { term, vote } = store.hardState;
        assert.deepEqual({ term, vote }, { term: 3, vote: 'b' }, where);
        if (store.isWounded) {
          counts.recovering += 1;
          assert.ok(store.lastIndex >= state.index && store.hardState.commit <= Math.max(state.index, 0), where);
          assert.deepEqual(store.configurations[0]?.index ?? 0, store.base.index === 0 ? 0 : 1, where);
        } else {
          counts.intact += 1;
          assert.deepEqual(allEntries(store), intact.entries.slice(store.base.index), where);
          assert.deepEqual(store.hardState, intact.hardState, where);
        }
      }
    }
  }
  assert.ok(counts.recovering > 500 && counts.intact > 50, JSON.stringify(counts));
});

for (const voters of [['a'], ['a', 'b', 'c']])
  test(`with the voters ${voters}, a damaged record is skipped only by a sole voter that has applied a later one`, async (context) => {
    const { files, ballot, intact } = await writeSampleLog(await setup(context), voters);
    const records = files.flatMap((bytes, position) =>
      [...readSegment(bytes, 1)].flatMap((part) => (part.type === 'record' ? { bytes, position, ...part } : [])),
    );
    const states = [...intact.entries.map(({ index, term }) => ({ index, term })), { index: 8, term: 2 }];
    const skipped: string[] = [];
    for (const { bytes, position, record } of records) {
      const put = record.operations.find((one) => one.type === 'put' && one.key.startsWith(RECORD_PREFIX));
      if (put?.type !== 'put') continue;
      const damaged = files.with(position, Buffer.from(bytes).fill(0x55, record.end - 20, record.end - 10));
      const applied: number[] = [];
      for (const state of states) {
        const options = await optionsFrom(damaged, ballot, state);

        const [first, second] = [await openLogStore(options), await openLogStore(options)];

        assert.equal(second.isWounded, first.isWounded);
        if (first.isWounded || first.base.index === 0) continue;
        applied.push(state.index);
        for (const store of [first, second]) {
          assert.deepEqual(allEntries(store), intact.entries.slice(state.index));
          assert.deepEqual(store.hardState, { ...intact.hardState, commit: Math.max(7, state.index) });
          assert.deepEqual(store.configurations.at(-1)?.configuration.voters, voters);
        }
      }
      if (applied.length > 0) skipped.push(`${Number(put.key.slice(RECORD_PREFIX.length))}: ${applied}`);
    }

    // Without record 5, the entries 5 and 6 that it overwrote are back, and contradict a state at 6.
    const expected = ['1: 2,3,4,5,6,7,8,9', '2: 5,6,7,8,9', '5: 7,8,9', '6: 8,9'];
    assert.deepEqual(skipped, voters.length === 1 ? expected : []);
  });

test('a last write that is torn at any byte is dropped, leaving a valid log', { slow: true }, async (context) => {
  const { files, ballot, intact, beforeLast } = await writeSampleLog(await setup(context));
  // The newest segment may have nothing in it yet.
  const position = files.findLastIndex((bytes) => bytes.includes(RECORD_START));
  const last = files[position] as Buffer;
  for (let size = last.lastIndexOf(RECORD_START); size < last.length; size += 1) {
    const store = await openFrom(files.with(position, Buffer.from(last.subarray(0, size))), ballot, NO_STATE);

    assert.deepEqual([store.isWounded, allEntries(store)], [false, beforeLast.entries], `cut at ${size}`);
    assert.deepEqual(store.hardState, beforeLast.hardState);
  }
  assert.deepEqual(allEntries(await openFrom(files, ballot, NO_STATE)), intact.entries);
});

test('a crash at any step of installing a snapshot leaves a valid log', { slow: true }, async (context) => {
  const point = { index: 50, term: 4, chain: 77 };
  const reset: LogReset = {
    point,
    configuration: { configuration: { voters: ['x'], outgoing: [], learners: [] }, index: 40 },
  };
  for (const steps of [0, 1, 2, 3]) {
    const path = await setup(context);
    const journal = await openSystemJournal(path);
    const ballot = new MemoryBallot();
    await bootstrapLog(journal, ballot, UUID, ['a', 'b', 'c']);
    const store = await openLogStore({ journal, ballot, clusterUuid: UUID, state: NO_STATE });
    await append(store, entriesOf([1, 1], 2, store.chain(1)), { term: 4, vote: 'a', commit: 1 });
    let state: SnapshotMeta = NO_STATE;
    if (steps >= 1) await awaitCallback((done) => store.writeInstallMarker(point, reset.configuration, done));
    if (steps >= 2) state = { index: 50, term: 4 };
    if (steps >= 3) await append(store, [], { term: 4, vote: 'a', commit: 50 }, reset);
    await journal.close();

    const reopenedJournal = await openSystemJournal(path);
    const reopenedStore = await openLogStore({ journal: reopenedJournal, ballot, clusterUuid: UUID, state });

    assert.equal(reopenedStore.isWounded, false, `after step ${steps}`);
    assert.equal(reopenedStore.lastIndex, steps >= 2 ? 50 : 3);
    assert.deepEqual(
      reopenedStore.configurations.map(({ index }) => index),
      steps >= 2 ? [40] : [0, 1],
    );
    await reopenedJournal.close();
  }
});

test('an interrupted compaction is atomic, and the ballot file keeps the vote', async (context) => {
  const path = await setup(context);
  const disk = await openSystemDisk(path);
  const ballot = ballotFileOn(disk);
  const journal = await disk.openJournal('log');
  const store = await openLogStore({ journal, ballot, clusterUuid: UUID, state: NO_STATE });
  const entries = entriesOf(Array.from({ length: 20 }, () => 2));
  for (let from = 0; from < 20; from += 5) {
    await append(store, entries.slice(from, from + 5), { term: 2, vote: 'me', commit: 0 });
  }
  await awaitCallback((done) => store.compact(12, done));
  assert.equal(store.base.index, 10);
  await journal.close();
  const [name = ''] = await readdir(join(path, 'log.journal'));
  const file = join(path, 'log.journal', name);
  const bytes = await readFile(file);
  const start = bytes.lastIndexOf(RECORD_START);
  for (let size = start; size <= bytes.length; size += 7) {
    await writeFile(file, bytes.subarray(0, size));
    const reopenedJournal = await disk.openJournal('log');
    const reopenedStore = await openLogStore({
      journal: reopenedJournal,
      ballot,
      clusterUuid: UUID,
      state: { index: 15, term: 2 },
    });

    assert.equal(reopenedStore.isWounded, false);
    assert.deepEqual([reopenedStore.base.index, reopenedStore.lastIndex, reopenedStore.hardState.vote], [0, 20, 'me']);
    await reopenedJournal.close();
  }
  await writeFile(file, Buffer.from(bytes).fill(1, bytes.length - 40));
  const reopenedJournal = await disk.openJournal('log');
  const reopenedStore = await openLogStore({
    journal: reopenedJournal,
    ballot,
    clusterUuid: UUID,
    state: { index: 15, term: 2 },
  });
  assert.match(reopenedStore.woundText ?? '', /segment is broken in bytes/);
  assert.deepEqual([reopenedStore.hardState.vote, reopenedStore.configurations], ['me', [NO_CONFIGURATION]]);
  await awaitCallback((done) => reopenedStore.heal(done));
  await reopenedJournal.close();
  const recovered = await openLogStore({
    journal: await disk.openJournal('log'),
    ballot,
    clusterUuid: UUID,
    state: { index: 15, term: 2 },
  });
  assert.equal(recovered.isWounded, false);
  await disk.close();
});
