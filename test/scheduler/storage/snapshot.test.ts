/** Sending and installing snapshots. `filled(rows, index)` starts a server with that many rows at that log index. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { SnapshotReader, SnapshotWriter } from '../../../src/raft/model/raft-protocol.ts';
import { KNOWN_LEVEL, OLDEST_LEVEL } from '../../../src/scheduler/state/model/feature-level.ts';
import type { CheckedStorage } from '../../../src/scheduler/storage/checked-storage.ts';
import { stateMeta } from '../../../src/scheduler/storage/snapshot.ts';
import { replaceWithEmptyState } from '../../../src/scheduler/storage/state-names.ts';
import { rowOf, SnapshotServer } from './snapshot-server.ts';

test('a snapshot sent in chunks installs an identical state, which survives a restart', async () => {
  const [source, target] = [new SnapshotServer(), new SnapshotServer()];
  const sender = await source.filled(3_000, 70);
  const receiver = await target.filled(10, 20);

  const { meta, chunks } = await source.chunks(sender.port);
  await target.install(receiver.port, meta, chunks);

  assert.deepEqual(meta, { index: 70, term: 3 });
  assert.ok(chunks.length > 3 && chunks.every((chunk) => chunk.length <= 256 * 1024));
  assert.equal(receiver.state.rowHash(), sender.state.rowHash());
  assert.deepEqual(receiver.state.meta, sender.state.meta);
  assert.equal(receiver.state.get('finished/20/1'), undefined);
  assert.deepEqual(target.replaced, ['state-70-3-1']);
  target.drive.crash(() => 0, 'any-subset');
  const restarted = await target.start();
  assert.equal(restarted.name, 'state-70-3-1');
  assert.equal(restarted.state.rowHash(), sender.state.rowHash());
});

test('a server that stops while finishing a snapshot install has the new state after a restart', async () => {
  const [source, target] = [new SnapshotServer(), new SnapshotServer()];
  const sender = await source.filled(10, 70);
  const receiver = await target.filled(10, 20);
  const { meta, chunks } = await source.chunks(sender.port);
  const writer = await target.call<SnapshotWriter | null>((done) => receiver.port.receive(meta, done));
  for (const chunk of chunks) await target.call<void>((done) => writer?.write(chunk, done));

  writer?.finish(() => assert.fail('the callback ran after the abort'));
  writer?.abort();
  await target.settle();

  assert.equal(receiver.state.meta.appliedIndex, 20);
  target.drive.crash(() => 0, 'any-subset');
  assert.equal((await target.start()).state.rowHash(), sender.state.rowHash());
});

test('aborting just after a snapshot install leaves the new state open', async () => {
  const [source, target] = [new SnapshotServer(), new SnapshotServer()];
  const sender = await source.filled(10, 70);
  const receiver = await target.filled(10, 20);
  const { meta, chunks } = await source.chunks(sender.port);
  const writer = await target.call<SnapshotWriter | null>((done) => receiver.port.receive(meta, done));
  for (const chunk of chunks) await target.call<void>((done) => writer?.write(chunk, done));
  await target.call<void>((done) => writer?.finish(done));

  writer?.abort();
  await target.settle();

  assert.equal(stateMeta(receiver.state.storage).index, 70);
});

test('leftovers of earlier installs are removed before the next snapshot is received', async () => {
  const [source, target] = [new SnapshotServer(), new SnapshotServer()];
  const { port } = await source.filled(500, 70);
  const { meta, chunks } = await source.chunks(port);
  const receiver = await target.filled(10, 20);

  for (let attempt = 0; attempt < 3; attempt += 1) {
    await assert.rejects(target.install(receiver.port, meta, chunks.slice(1)));
    await target.settle();
  }
  assert.deepEqual(await target.storages(), ['state', 'state-70-3-3']);
  await target.install(receiver.port, meta, chunks);
  await target.settle();
  assert.deepEqual(await target.storages(), ['state', 'state-70-3-4']);
  const later = { index: 80, term: 3 };
  await assert.rejects(target.install(receiver.port, later, chunks));

  assert.deepEqual(await target.storages(), ['state-70-3-4', 'state-80-3-5']);
});

test('the old state is removed a minute after a snapshot install', async () => {
  const [source, target] = [new SnapshotServer(), new SnapshotServer()];
  const { meta, chunks } = await source.chunks((await source.filled(10, 70)).port);
  const receiver = await target.filled(10, 20);
  await target.install(receiver.port, meta, chunks);
  await target.settle();
  assert.deepEqual(await target.storages(), ['state', 'state-70-3-1']);

  target.clock.advance(60_000);
  await target.settle();

  assert.deepEqual(await target.storages(), ['state-70-3-1']);
});

test('a snapshot install removes both a corrupt state that was set aside and its empty replacement', async () => {
  const [source, target] = [new SnapshotServer(), new SnapshotServer()];
  const { meta, chunks } = await source.chunks((await source.filled(10, 70)).port);
  await target.filled(10, 20);
  target.drive.crash(() => 0, 'any-subset');
  const disk = target.drive.open();
  const replacement = replaceWithEmptyState(disk, { name: 'state', kept: null });
  await target.call((done) => void replacement.then(({ storage }) => storage.close()).then(() => done(null, null)));
  target.drive.crash(() => 0, 'any-subset');
  const receiver = await target.start();
  assert.deepEqual(await target.storages(), ['state', 'state-0']);

  await target.install(receiver.port, meta, chunks);
  await target.settle();
  target.clock.advance(60_000);
  await target.settle();

  assert.deepEqual(await target.storages(), ['state-70-3-1']);
});

test('a snapshot is not written into a kept state that came from the same snapshot', async () => {
  const [source, target] = [new SnapshotServer(), new SnapshotServer()];
  const { meta, chunks } = await source.chunks((await source.filled(10, 70)).port);
  await replaceWithEmptyState(target.drive.open(), { name: 'state-70-3-1', kept: null });
  target.drive.crash(() => 0, 'any-subset');

  await target.install((await target.start()).port, meta, chunks);

  assert.deepEqual(await target.storages(), ['state', 'state-70-3-2']);
});

test('a snapshot is unaffected by entries applied after it was opened', async () => {
  const [source, target] = [new SnapshotServer(), new SnapshotServer()];
  const sender = await source.filled(2_000, 70);
  const before = sender.state.rowHash();
  const reader = (await source.call<SnapshotReader | null>((done) => sender.port.open(done))) as SnapshotReader;
  sender.state.put('finished/70/5', rowOf(9_999));
  sender.state.meta = { ...sender.state.meta, appliedIndex: 71 };
  await source.call<void>((done) => sender.state.flush(done));

  const receiver = await target.start();
  const writer = (await target.call<SnapshotWriter | null>((done) =>
    receiver.port.receive(reader.meta, done),
  )) as SnapshotWriter;
  for (;;) {
    const chunk = await source.call<Uint8Array | null>((done) => reader.next(done));
    if (chunk === null) break;
    await target.call<void>((done) => writer.write(chunk, done));
  }
  await target.call<void>((done) => writer.finish(done));

  assert.equal(receiver.state.rowHash(), before);
  assert.equal(receiver.state.meta.appliedIndex, 70);
});

test('a corrupt, truncated or incomplete snapshot is rejected, and the old state is kept', async () => {
  const source = new SnapshotServer();
  const sender = await source.filled(1_000, 70);
  const { meta, chunks } = await source.chunks(sender.port);
  const first = chunks[0] as Uint8Array;
  const flipped = Uint8Array.from(first);
  flipped[first.length - 10] = (flipped[first.length - 10] as number) ^ 1;
  const wrongLength = Uint8Array.from(first);
  wrongLength[0] = 0xff;
  const binaryKey = Uint8Array.from(first);
  binaryKey[5] = 0;
  const corruptSnapshots = [
    [flipped, ...chunks.slice(1)],
    [wrongLength, ...chunks.slice(1)],
    [binaryKey, ...chunks.slice(1)],
    [first.subarray(0, first.length - 3), ...chunks.slice(1)],
    chunks.slice(1),
    chunks.slice(0, -1),
    [],
  ];
  for (const corruptChunks of corruptSnapshots) {
    const target = new SnapshotServer();
    const receiver = await target.filled(10, 20);
    const before = receiver.state.rowHash();

    await assert.rejects(target.install(receiver.port, meta, corruptChunks), /damaged/);

    assert.equal(receiver.state.rowHash(), before);
    assert.equal(receiver.state.meta.appliedIndex, 20);
    assert.deepEqual(target.replaced, []);
    await target.install(receiver.port, meta, chunks);
    assert.equal(receiver.state.rowHash(), sender.state.rowHash());
  }
});

test('a snapshot at an index that the server has already reached is rejected', async () => {
  const [source, target] = [new SnapshotServer(), new SnapshotServer()];
  const sender = await source.filled(100, 70);
  const receiver = await target.start();
  const { meta, chunks } = await source.chunks(sender.port);
  await target.install(receiver.port, meta, chunks);

  await assert.rejects(target.install(receiver.port, meta, chunks), /already/);

  assert.equal(receiver.state.rowHash(), sender.state.rowHash());
  assert.deepEqual(receiver.state.get('finished/70/1'), rowOf(1));
});

test('a crash at any step of a snapshot install leaves either the old state or the new one', async () => {
  const source = new SnapshotServer();
  const sender = await source.filled(1_500, 70);
  const { meta, chunks } = await source.chunks(sender.port);
  const steps = chunks.length + 2;
  for (let crashAt = 0; crashAt <= steps; crashAt += 1) {
    for (const random of [() => 0, () => 0.99]) {
      const target = new SnapshotServer();
      const { port, state } = await target.filled(10, 20);
      const oldHash = state.rowHash();

      let step = 0;
      const hasCrashed = () => step++ >= crashAt;
      let writer: SnapshotWriter | null = null;
      if (!hasCrashed()) writer = await target.call<SnapshotWriter | null>((done) => port.receive(meta, done));
      for (const chunk of chunks) if (!hasCrashed()) await target.call<void>((done) => writer?.write(chunk, done));
      if (!hasCrashed()) await target.call<void>((done) => writer?.finish(done));
      target.drive.crash(random, 'any-subset');

      const restarted = await target.start();
      const actualHash = restarted.state.rowHash();
      const isNew = restarted.state.meta.appliedIndex === 70;
      assert.equal(actualHash, isNew ? sender.state.rowHash() : oldHash, `crash at step ${crashAt}`);
      if (crashAt < steps) assert.equal(isNew, false);
      assert.deepEqual(stateMeta(restarted.state.storage), isNew ? meta : { index: 20, term: 3 });
    }
  }
});

test('a snapshot with an unsupported feature level is rejected as `newer-directory`', async () => {
  const [source, target] = [new SnapshotServer(), new SnapshotServer()];
  const sender = await source.filled(10, 70);
  sender.state.meta = { ...sender.state.meta, featureLevel: KNOWN_LEVEL + 1, featureVersion: '0.2.0' };
  await source.call<void>((done) => sender.state.flush(done));
  const receiver = await target.filled(10, 20);
  const { meta, chunks } = await source.chunks(sender.port);

  await assert.rejects(target.install(receiver.port, meta, chunks), { code: 'newer-directory', message: /0\.2\.0/ });

  assert.equal(receiver.state.meta.appliedIndex, 20);
  assert.deepEqual(target.replaced, []);
});

test('a snapshot below the oldest level is not installed, and stops the server if the leader has no other for 30 s', async () => {
  const [source, target] = [new SnapshotServer(), new SnapshotServer()];
  const sender = await source.filled(10, 70);
  sender.state.meta = { ...sender.state.meta, cluster: 'shop', featureLevel: OLDEST_LEVEL - 1 };
  await source.call<void>((done) => sender.state.flush(done));
  const receiver = await target.start();
  const { meta, chunks } = await source.chunks(sender.port);
  const finish = async (): Promise<string> => {
    const writer = await target.call<SnapshotWriter | null>((done) => receiver.port.receive(meta, done));
    for (const chunk of chunks) await target.call<void>((done) => writer?.write(chunk, done));
    return new Promise((resolve) => writer?.finish((error) => resolve(String(error))));
  };

  assert.match(await finish(), /without hold-feature-level/);
  target.clock.advance(30_000);
  await assert.rejects(finish(), { code: 'directory-unusable', message: /without hold-feature-level/ });

  assert.deepEqual([receiver.state.meta.appliedIndex, target.replaced], [0, []]);
});

test('a server that finds its state damaged while sending it reports that, and opens no further snapshot', async () => {
  const source = new SnapshotServer();
  const { state, port } = await source.filled(10, 70);
  const finders: string[] = [];
  (state.storage as CheckedStorage).onDamage = ({ foundBy }) => finders.push(foundBy);
  await source.call<void>((done) => state.storage.write([{ type: 'delete', key: 'finished/70/5' }], done));

  await assert.rejects(source.chunks(port), /does not match its checksum at log entry 70/);

  await assert.rejects(
    source.call((done) => port.open(done)),
    /is damaged/,
  );
  assert.deepEqual(finders, ['snapshot']);
});
