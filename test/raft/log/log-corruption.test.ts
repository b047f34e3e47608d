/**
 * How the Raft log handles compaction and corruption. `isWounded` means that a server has lost log entries, and does
 * not vote until it has recovered them. The ballot file holds a second copy of the term and vote.
 */
import assert from 'node:assert/strict';
import { seededRandom } from '../../../src/base/random.ts';
import { encodeBallot } from '../../../src/raft/log/ballot.ts';
import { decodeInstallMarker } from '../../../src/raft/log/log-head.ts';
import { bootstrapLog, hasLog } from '../../../src/raft/log/log-open.ts';
import { recordKey } from '../../../src/raft/log/stable-entries.ts';
import { NO_CONFIGURATION } from '../../../src/raft/model/configuration.ts';
import { clusterHash } from '../../../src/raft/model/log-record.ts';
import { UNKNOWN_CHAIN } from '../../../src/raft/model/types.ts';
import { test } from '../../helpers/slow.ts';
import { entriesOf } from '../core-node.ts';
import {
  allEntries,
  appendTo,
  assertSameEntries,
  Disk,
  ENTRIES,
  filledLog,
  HARD_STATE,
  NO_STATE,
  UUID,
  withConfigurations,
  withFlippedBit,
} from './log-disk.ts';

test('compaction drops whole records, and keeps the index, term and chain hash of the last dropped entry', async () => {
  const { disk, store } = await filledLog();

  await disk.run(new Promise((resolve) => store.compact(18, resolve)));

  assert.deepEqual(store.base, { index: 16, term: 1, chain: ENTRIES[15]?.chain });
  assertSameEntries(allEntries(store), ENTRIES.slice(16));
  assert.deepEqual(await disk.read(store, 3, 5), []);
  const reopened = await disk.reopen({ index: 20, term: 1 });
  assert.deepEqual(reopened.base, store.base);
  assertSameEntries(allEntries(reopened), ENTRIES.slice(16));
  const withOlderState = await disk.reopen({ index: 9, term: 1 });
  assert.deepEqual([withOlderState.isWounded, withOlderState.base], [false, store.base]);
});

test('a compaction with no whole record to drop completes without changes', async () => {
  const { disk, store } = await filledLog();
  await disk.run(new Promise((resolve) => store.compact(18, resolve)));

  const error = await disk.run(new Promise((resolve) => store.compact(18, resolve)));

  assert.equal(error, null);
  assert.equal(store.base.index, 16);
});

test('a bit flip in any record or in the log header puts the log into recovery mode', { slow: true }, async () => {
  for (let seed = 0; seed < 60; seed += 1) {
    const random = seededRandom(seed);
    const { disk } = await filledLog();
    const key = seed % 6 === 0 ? 'head' : recordKey(1 + 4 * Math.floor(random() * 10));
    const value = Buffer.from(disk.storage.get(key) as Uint8Array);
    const position = Math.floor(random() * value.length);
    value[position] = (value[position] as number) ^ (1 << Math.floor(random() * 8));
    await disk.write([{ type: 'put', key, value }]);

    const store = await disk.open();

    assert(store.isWounded, `seed ${seed}, ${key}`);
    assertSameEntries(allEntries(store), ENTRIES.slice(0, store.lastIndex));
    const { term, vote } = store.hardState;
    assert.deepEqual({ term, vote }, { term: 1, vote: 'n1' });
  }
});

test('a record missing from the middle is reported, and the verified entries before it are kept', async () => {
  for (const [missing, state] of [
    [9, 0],
    [9, 8],
    [37, 30],
  ] as const) {
    const { disk } = await filledLog();
    await disk.write([{ type: 'delete', key: recordKey(missing) }]);

    const store = await disk.open({ index: state, term: Math.min(1, state) });

    assert.match(
      store.woundText ?? '',
      new RegExp(`entry ${missing} is missing.*entries 1 to ${missing - 1} are kept`),
    );
    assertSameEntries(allEntries(store), ENTRIES.slice(0, missing - 1));
    assert.equal(store.hardState.commit, state);
    assertSameEntries(
      allEntries(await disk.reopen({ index: state, term: Math.min(1, state) })),
      ENTRIES.slice(0, missing - 1),
    );
  }
});

test('a gap below the applied index resets the log to that index', async () => {
  for (const [missing, index, chain] of [
    [9, 20, ENTRIES[19]?.chain],
    [17, 18, UNKNOWN_CHAIN],
  ] as const) {
    const { disk } = await filledLog();
    await disk.write([{ type: 'delete', key: recordKey(missing) }]);

    const store = await disk.open({ index, term: 1 });

    assert.match(store.woundText ?? '', new RegExp(`entry ${missing} is missing.*restarts after entry ${index}`));
    assert.deepEqual([store.base, store.lastIndex], [{ index, term: 1, chain }, index]);
    const reopened = await disk.reopen({ index, term: 1 });
    assert.deepEqual([reopened.isWounded, reopened.base], [true, { index, term: 1, chain }]);
  }
});

test('a server that lost its log enters recovery if the ballot file with its term and vote is intact, and otherwise refuses to start', async () => {
  const { disk } = await filledLog();
  const keys = ['head', ...Array.from({ length: 10 }, (_, record) => recordKey(1 + 4 * record))];
  await disk.write(keys.map((key) => ({ type: 'delete', key })));
  assert.equal(await hasLog(disk.storage, disk.ballot), true);
  const { ballotBytes } = disk;

  for (const state of [NO_STATE, { index: 40, term: 1 }]) {
    const store = await disk.open(state);
    assert.equal(store.isWounded, true);
    assert.deepEqual([store.base.index, store.lastIndex, store.hardState.vote], [state.index, state.index, 'n1']);
    await disk.write([{ type: 'delete', key: 'head' }]);
    disk.ballotBytes = ballotBytes;
  }

  disk.ballotBytes = undefined;
  await assert.rejects(disk.open({ index: 40, term: 1 }), {
    code: 'directory-unusable',
    message: /carillon cluster replace/,
  });
  disk.ballotBytes = Buffer.from('broken');
  await assert.rejects(disk.open({ index: 40, term: 1 }), {
    code: 'directory-unusable',
    message: /carillon cluster replace/,
  });
});

test('overwritten log entries do not reappear when the entries that replaced them are lost', async () => {
  const { disk, store } = await filledLog();
  const replacements = entriesOf([2, 2, 2], 38, ENTRIES[36]?.chain);
  await disk.append(store, replacements.slice(0, 2));
  await disk.append(store, replacements.slice(2));
  await disk.write([{ type: 'delete', key: recordKey(38) }]);

  const reopened = await disk.open({ index: 39, term: 2 });

  assert.equal(reopened.isWounded, true);
  assert.deepEqual(reopened.base, { index: 39, term: 2, chain: UNKNOWN_CHAIN });
});

test('losing the end of the log triggers recovery even if the rest is consistent, and the ballot file preserves the vote', async () => {
  const { disk, store } = await filledLog();
  const olderRecords = ['head', recordKey(37)].map((key) => ({ key, value: disk.storage.get(key) as Uint8Array }));
  await disk.append(store, entriesOf([4], 41, ENTRIES[39]?.chain), { term: 4, vote: 'n2', commit: 40 });
  await disk.write([
    { type: 'delete', key: recordKey(41) },
    ...olderRecords.map(({ key, value }) => ({ type: 'put' as const, key, value })),
  ]);
  disk.storage.damage = [{ from: 11, to: null, where: 'the last segment is broken' }];

  const reopened = await disk.open({ index: 12, term: 1 });

  assert.match(reopened.woundText ?? '', /the last segment is broken.*entries 1 to 40 are kept/);
  assert.deepEqual(reopened.hardState, { term: 4, vote: 'n2', commit: 12 });
  disk.ballotBytes = undefined;
  await assert.rejects(disk.open(), { code: 'directory-unusable' });
});

test('corruption that affects no live record does not trigger recovery', async () => {
  const { disk } = await filledLog();
  disk.storage.damage = [{ from: 2, to: 2, where: 'somewhere' }];

  assert.equal((await disk.open()).isWounded, false);
});

test('the recovery flag survives restarts until it is durably cleared', async () => {
  const { disk } = await filledLog();
  await disk.write([{ type: 'delete', key: recordKey(9) }]);
  const recovering = await disk.open();
  await disk.append(recovering, ENTRIES.slice(8, 12));
  const stillRecovering = await disk.reopen();
  assert.deepEqual([stillRecovering.isWounded, stillRecovering.lastIndex], [true, 12]);
  await disk.append(stillRecovering, ENTRIES.slice(12));

  const recoveryWrite = new Promise((resolve) => stillRecovering.heal(resolve));
  assert.equal(stillRecovering.isWounded, true);
  await disk.run(recoveryWrite);

  assert.deepEqual([stillRecovering.isWounded, stillRecovering.woundText], [false, null]);
  const recovered = await disk.reopen();
  assert.equal(recovered.isWounded, false);
  assertSameEntries(allEntries(recovered), ENTRIES);
});

test('log loss is detected again if the server crashes while recording the loss', async () => {
  for (let seed = 0; seed < 20; seed += 1) {
    const { disk } = await filledLog();
    await disk.write([{ type: 'delete', key: recordKey(9) }]);
    const opening = disk.open();
    opening.catch(() => {});
    disk.crash('any-subset', seed);

    const store = await disk.open();

    assert.deepEqual([store.isWounded, store.lastIndex], [true, 8], `seed ${seed}`);
  }
});

test("resetting a recovering log at its current start index stores the leader's chain hash and keeps the cluster configuration", async () => {
  const disk = new Disk();
  await disk.run(bootstrapLog(disk.storage, disk.ballot, UUID, ['a', 'b', 'c']));
  const store = await disk.open();
  const chain = store.chain(1);
  await disk.append(store, entriesOf([1, 1, 1], 2, chain));
  await disk.write([{ type: 'delete', key: recordKey(2) }]);
  const recovering = await disk.open({ index: 3, term: 1 });
  assert.equal(recovering.base.chain, UNKNOWN_CHAIN);
  const [, second, third] = entriesOf([1, 1, 1], 2, chain);
  assert(second !== undefined && third !== undefined);

  await disk.append(recovering, [third], HARD_STATE, { index: 3, term: 1, chain: second.chain });

  const reopened = await disk.reopen({ index: 3, term: 1 });
  assert.deepEqual(reopened.base, { index: 3, term: 1, chain: second.chain });
  assertSameEntries(allEntries(reopened), [third]);
  assert.deepEqual(reopened.configurations, [
    { configuration: { voters: ['a', 'b', 'c'], outgoing: [], learners: [] }, index: 1 },
  ]);
});

test('a configuration lost in a log gap is restored from the ballot file', async () => {
  const disk = new Disk();
  const store = await disk.open();
  const log = withConfigurations(entriesOf([1, 1, 1, 1, 1]), new Map([[2, ['a', 'b']]]));
  for (const entry of log) await disk.append(store, [entry]);
  await disk.write([{ type: 'delete', key: recordKey(2) }]);

  const recovering = await disk.open({ index: 4, term: 1 });

  assert.deepEqual(recovering.base, { index: 4, term: 1, chain: log[3]?.chain });
  assert.deepEqual(
    recovering.configurations.map(({ index }) => index),
    [2],
  );
  const afterRestart = (await disk.reopen({ index: 4, term: 1 })).configurations;
  assert.deepEqual(afterRestart, recovering.configurations);
});

test('a write of term and vote completes only once the ballot file is written, and a vote found in either that file or the log is honoured', async () => {
  const { disk, store } = await filledLog();
  const replace = disk.ballot.replace;
  let release = (): void => {};
  Object.assign(disk.ballot, {
    replace: (content: Uint8Array, done: (error: Error | null) => void) => {
      release = () => replace(content, done);
    },
  });
  let isDone = false;
  appendTo(store, [], { term: 8, vote: 'n5', commit: 0 }).then(
    () => {
      isDone = true;
    },
    () => {},
  );
  for (let step = 0; step < 20; step += 1) {
    disk.clock.advance(1);
    await Promise.resolve();
  }
  assert.equal(isDone, false);
  release();
  disk.clock.advance(1);
  for (let step = 0; step < 8; step += 1) await Promise.resolve();
  assert.equal(isDone, true);
  Object.assign(disk.ballot, { replace });

  disk.ballotBytes = encodeBallot(clusterHash(UUID), { term: 9, vote: 'n1', configurations: [] });
  assert.deepEqual((await disk.reopen()).hardState, { term: 9, vote: 'n1', commit: 0 });
  disk.ballotBytes = encodeBallot(clusterHash(UUID), { term: 9, vote: 'other', configurations: [] });
  await assert.rejects(disk.open(), { code: 'directory-unusable', message: /two votes in term 9/ });
  disk.ballotBytes = encodeBallot(clusterHash('another'), { term: 9, vote: 'n1', configurations: [] });
  await assert.rejects(disk.open(), { code: 'foreign-directory' });
});

test('any bit flip in the ballot file or snapshot install marker is detected, and an intact log repairs the ballot file', {
  slow: true,
}, async () => {
  const { disk, store } = await filledLog();
  const point = { index: 60, term: 2, chain: 5 };
  await disk.append(store, [], { term: 2, vote: 'n3', commit: 12 });
  await disk.run(new Promise((resolve) => store.writeInstallMarker(point, NO_CONFIGURATION, resolve)));
  const ballot = Buffer.from(disk.ballotBytes ?? []);
  for (let position = 0; position < ballot.length * 8; position += 1) {
    disk.ballotBytes = withFlippedBit(ballot, position);
    const reopened = await disk.open();
    assert.deepEqual(
      [reopened.isWounded, reopened.hardState],
      [false, { term: 2, vote: 'n3', commit: 12 }],
      `bit ${position}`,
    );
    assert.deepEqual(Buffer.from(disk.ballotBytes), ballot);
  }
  const marker = Buffer.from(disk.storage.get('installing') ?? []);
  for (let position = 0; position < marker.length * 8; position += 1) {
    await disk.write([{ type: 'put', key: 'installing', value: withFlippedBit(marker, position) }]);
    assert.equal(decodeInstallMarker(withFlippedBit(marker, position)), undefined);
  }
  // The state is ahead of the log, with no valid install marker to explain it.
  const damagedLog = await disk.open({ index: 60, term: 2 });
  assert.deepEqual([damagedLog.isWounded, damagedLog.base], [true, { index: 60, term: 2, chain: UNKNOWN_CHAIN }]);
});

test('a gap below an installed snapshot does not trigger recovery if the install marker exists', async () => {
  const { disk, store } = await filledLog();
  const point = { index: 60, term: 2, chain: 5 };
  await disk.run(new Promise((resolve) => store.writeInstallMarker(point, NO_CONFIGURATION, resolve)));
  await disk.write([{ type: 'delete', key: recordKey(9) }]);

  const reopened = await disk.open({ index: 60, term: 2 });

  assert.deepEqual([reopened.isWounded, reopened.base], [false, point]);
});

test('if the state machine is ahead of the log, the log is reset when a snapshot install marker exists, and enters recovery otherwise', async () => {
  const { disk, store } = await filledLog();
  const intactLog = await disk.reopen({ index: 40, term: 1 });
  assert.equal(intactLog.lastIndex, store.lastIndex);
  const point = { index: 60, term: 2, chain: 5 };

  await disk.run(new Promise((resolve) => intactLog.writeInstallMarker(point, NO_CONFIGURATION, resolve)));
  const reopened = await disk.reopen({ index: 60, term: 2 });

  assert.deepEqual([reopened.base, reopened.lastIndex], [point, 60]);
  assert.deepEqual(reopened.hardState, { term: 2, vote: null, commit: 60 });
  assert.deepEqual((await disk.reopen({ index: 60, term: 2 })).base, point);

  const diskWithoutMarker = (await filledLog()).disk;
  const damagedLog = await diskWithoutMarker.reopen({ index: 60, term: 2 });
  assert.match(damagedLog.woundText ?? '', /the state has applied entry 60 of term 2, the log ends at 40/);
});
