/**
 * The durable Raft log. The ballot file holds a second copy of the term and vote. An entry's `chain` is a running
 * checksum of the log.
 */
import assert from 'node:assert/strict';
import { seededRandom } from '../../../src/base/random.ts';
import { bootstrapLog, hasLog, openLogStore } from '../../../src/raft/log/log-open.ts';
import type { LogStore } from '../../../src/raft/log/log-store.ts';
import { recordKey } from '../../../src/raft/log/stable-entries.ts';
import { NO_CONFIGURATION } from '../../../src/raft/model/configuration.ts';
import type { SnapshotMeta } from '../../../src/raft/model/raft-protocol.ts';
import { test } from '../../helpers/slow.ts';
import { entriesOf } from '../core-node.ts';
import {
  allEntries,
  appendTo,
  assertSameEntries,
  Disk,
  ENTRIES,
  filledLog,
  NO_STATE,
  UUID,
  withConfigurations,
} from './log-disk.ts';

test('bootstrapping is idempotent, and writes the same initial configuration entry on every member', async () => {
  const disks = [new Disk(), new Disk()];
  const [first] = disks;
  assert(first !== undefined);
  assert.equal(await hasLog(first.storage, first.ballot), false);
  const stores: LogStore[] = [];
  for (const [position, disk] of disks.entries()) {
    const voters = position === 0 ? ['a', 'b'] : ['b', 'a'];
    await disk.run(bootstrapLog(disk.storage, disk.ballot, UUID, voters));
    await disk.run(bootstrapLog(disk.storage, disk.ballot, UUID, ['other']));
    stores.push(await disk.open());
  }

  assert.deepEqual(allEntries(stores[0] as LogStore), allEntries(stores[1] as LogStore));
  const [entry] = allEntries(stores[0] as LogStore);
  assert.deepEqual([entry?.index, entry?.term, entry?.kind], [1, 1, 'configuration']);
  assert.deepEqual(stores[0]?.hardState, { term: 1, vote: null, commit: 1 });
});

test('entries, term and vote survive a restart', async () => {
  const { disk, store } = await filledLog();
  assertSameEntries(allEntries(store), ENTRIES);
  await disk.append(store, [], { term: 7, vote: 'n3', commit: 12 });

  const reopened = await disk.reopen();

  assertSameEntries(allEntries(reopened), ENTRIES);
  assert.deepEqual(reopened.hardState, { term: 7, vote: 'n3', commit: 12 });
});

test('a conflicting suffix is durably truncated, even in the middle of a record', async () => {
  for (const keptCount of [0, 3, 4, 6, 39]) {
    const { disk, store } = await filledLog();
    const newEntries = entriesOf([2, 2], keptCount + 1, ENTRIES[keptCount - 1]?.chain ?? 0);

    await disk.append(store, newEntries);

    assertSameEntries(allEntries(store), [...ENTRIES.slice(0, keptCount), ...newEntries]);
    const reopened = await disk.reopen();
    assertSameEntries(allEntries(reopened), [...ENTRIES.slice(0, keptCount), ...newEntries]);
    assertSameEntries(await disk.read(reopened, keptCount + 1, keptCount + 3), newEntries);
    if (keptCount > 0)
      assertSameEntries(await disk.read(reopened, keptCount, keptCount + 1), ENTRIES.slice(keptCount - 1, keptCount));
  }
});

test('entries evicted from the cache are read from disk, within the range and size limits', async () => {
  const { disk } = await filledLog();
  const store = await disk.open(NO_STATE, 200);

  assert.equal(store.slice(5, 9, 1e9), undefined);
  assertSameEntries(await disk.read(store, 6, 41), ENTRIES.slice(5, 8));
  assertSameEntries(await disk.read(store, 5, 7), ENTRIES.slice(4, 6));
  assertSameEntries(await disk.read(store, 5, 9, 1), ENTRIES.slice(4, 5));
});

test('reading compacted entries returns nothing, and reading a missing or corrupt record fails', async () => {
  const { disk, store } = await filledLog();

  await disk.run(new Promise((resolve) => store.compact(8, resolve)));
  await disk.write([
    { type: 'delete', key: recordKey(13) },
    { type: 'put', key: recordKey(17), value: Buffer.from('broken') },
  ]);

  assertSameEntries(await disk.read(store, 8, 13), []);
  assertSameEntries(await disk.read(store, 9, 13), ENTRIES.slice(8, 12));
  await assert.rejects(disk.read(store, 14, 17), { code: 'storage-failed', message: /entry 14 is missing/ });
  await assert.rejects(disk.read(store, 18, 21), { code: 'storage-failed', message: /entry 18: its record is broken/ });
});

test('acknowledged entries survive a crash at any point, whichever unsynced writes are lost', {
  slow: true,
}, async () => {
  for (let seed = 0; seed < 200; seed += 1) {
    const random = seededRandom(seed);
    const disk = new Disk();
    const store = await disk.open();
    let acknowledged = 0;
    let compacted = 0;
    for (let from = 0; from < 40; from += 4) {
      appendTo(store, ENTRIES.slice(from, from + 4)).then(
        () => {
          acknowledged = from + 4;
        },
        () => {},
      );
      if (random() < 0.3)
        compacted = Math.max(
          compacted,
          store.compact(acknowledged, () => {}),
        );
      if (random() < 0.15) break;
      if (random() < 0.7 || from === 0) {
        disk.clock.advance(1);
        await Promise.resolve();
        await Promise.resolve();
      }
      // One write at a time, as in the Raft actor: each needs the chain hash of the previous one.
      while (store.lastIndex < from + 4) disk.clock.advance(1);
      await Promise.resolve();
    }
    disk.crash(random() < 0.5 ? 'prefix' : 'any-subset', seed);

    const reopened = await disk.open({ index: acknowledged, term: acknowledged === 0 ? 0 : 1 });

    assert(reopened.lastIndex >= acknowledged, `seed ${seed}`);
    assert(reopened.base.index <= compacted);
    assertSameEntries(allEntries(reopened), ENTRIES.slice(reopened.base.index, reopened.lastIndex));
  }
});

test('the log store tracks cluster configurations across reopening, append, truncation, compaction and reset', async () => {
  const disk = new Disk();
  const store = await disk.open();
  assert.deepEqual(store.configurations, [NO_CONFIGURATION]);
  assert.equal(await hasLog(disk.storage, disk.ballot), true);
  const configurationAt = (index: number, voters: readonly string[]) => ({
    configuration: { voters, outgoing: [], learners: [] },
    index,
  });
  const reopenAndCheck = async (state: SnapshotMeta, expected: readonly unknown[]): Promise<LogStore> => {
    const reopened = await disk.reopen(state);
    assert.deepEqual(reopened.configurations, expected);
    return reopened;
  };
  const commands = entriesOf([1, 1, 1, 1, 1]);
  const log = withConfigurations(
    commands,
    new Map([
      [2, ['a']],
      [4, ['a', 'b']],
    ]),
  );

  await disk.append(store, log.slice(0, 3));
  await disk.append(store, log.slice(3));
  assert.deepEqual(store.configurations, [NO_CONFIGURATION, configurationAt(2, ['a']), configurationAt(4, ['a', 'b'])]);
  let reopened = await reopenAndCheck(NO_STATE, [
    NO_CONFIGURATION,
    configurationAt(2, ['a']),
    configurationAt(4, ['a', 'b']),
  ]);

  await disk.append(reopened, entriesOf([2], 4, log[2]?.chain), { term: 2, vote: null, commit: 3 });
  assert.deepEqual(reopened.configurations, [NO_CONFIGURATION, configurationAt(2, ['a'])]);
  await disk.run(new Promise((resolve) => reopened.compact(3, resolve)));
  assert.deepEqual(reopened.configurations, [configurationAt(2, ['a'])]);
  reopened = await reopenAndCheck({ index: 3, term: 1 }, [configurationAt(2, ['a'])]);

  await disk.append(reopened, [], { term: 2, vote: null, commit: 9 }, { index: 9, term: 2, chain: 5 });
  await reopenAndCheck({ index: 9, term: 2 }, [NO_CONFIGURATION]);
});

test('unacknowledged records beyond the durable index are discarded on opening', async () => {
  const { disk, store } = await filledLog();
  const head = Buffer.from(disk.storage.get('head') as Uint8Array);
  await disk.append(store, entriesOf([1, 1], 41, ENTRIES[39]?.chain));
  await disk.write([{ type: 'put', key: 'head', value: head }]);

  const reopened = await disk.reopen();

  assertSameEntries(allEntries(reopened), ENTRIES);
  assert.equal(disk.storage.get(recordKey(41)), undefined);
  const newEntries = entriesOf([3], 41, ENTRIES[39]?.chain);
  await disk.append(reopened, newEntries);
  assertSameEntries(allEntries(await disk.reopen()), [...ENTRIES, ...newEntries]);
});

test('resetting the log to a snapshot discards all entries and appends new ones in the same write', async () => {
  const { disk, store } = await filledLog();
  const point = { index: 100, term: 5, chain: 77 };
  const after = entriesOf([5, 5], 101, 77);

  await disk.append(store, after, { term: 6, vote: null, commit: 100 }, point);

  assert.deepEqual(store.base, point);
  const reopened = await disk.reopen({ index: 100, term: 5 });
  assert.deepEqual(reopened.base, point);
  assertSameEntries(allEntries(reopened), after);
});

test('the log of another cluster is refused', async () => {
  const { disk } = await filledLog();
  const opening = openLogStore({
    journal: disk.storage,
    ballot: disk.ballot,
    clusterUuid: 'another',
    state: NO_STATE,
  });

  await assert.rejects(disk.run(opening), { code: 'foreign-directory' });
});

test('all writes fail after the first storage error', async () => {
  const { disk, store } = await filledLog();
  disk.database.fail('no space left');

  await assert.rejects(disk.append(store, entriesOf([1], 41, ENTRIES[39]?.chain)), { code: 'storage-failed' });
  await assert.rejects(disk.append(store, []), { code: 'storage-failed' });
  assert.equal(store.lastIndex, 40);
});
