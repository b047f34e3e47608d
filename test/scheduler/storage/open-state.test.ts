/**
 * State verification at startup. A bad state is rebuilt from the local `log` or from `peers`; `nobody` means that no
 * other copy exists. `decay` corrupts or deletes a stored row, and `distrustState` marks a state as diverged.
 */
import assert from 'node:assert/strict';
import { mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import type { StateSource } from '../../../src/raft/log/log-open.ts';
import { State } from '../../../src/scheduler/state/core/state.ts';
import {
  distrustState,
  type OpenedState,
  openVerifiedState,
  whyDistrusted,
} from '../../../src/scheduler/storage/open-state.ts';
import { recordCleanStop } from '../../../src/scheduler/storage/verify.ts';
import { writeDamage } from '../../../src/store/damage-records.ts';
import type { Disk } from '../../../src/store/disk.ts';
import { openSystemDisk } from '../../../src/store/system-disk.ts';
import { RecordingLog } from '../../actors/harness.ts';
import { VirtualClock } from '../../base/virtual-clock.ts';
import { MemoryDrive } from '../../store/memory-disk.ts';

const DAMAGE = { part: 'state', cause: 'a bad row', foundMs: 0, isHealed: false } as const;
const ROW_KEY = 'finished/0/1';

/** A server's disk, which persists across restarts. */
class ServerDisk {
  readonly clock = new VirtualClock();
  readonly drive = new MemoryDrive({ label: '/data', clock: this.clock });
  readonly log = new RecordingLog();
  disk: Disk = this.drive.open();

  /** Runs timers and microtasks until the promise settles. Returns undefined if it never does, as after a crash. */
  async run<Value>(promise: Promise<Value>): Promise<Value | undefined> {
    let outcome: { readonly value: Value } | { readonly error: unknown } | undefined;
    promise.then(
      (value) => {
        outcome = { value };
      },
      (error: unknown) => {
        outcome = { error };
      },
    );
    for (let turn = 0; turn < 200 && outcome === undefined; turn += 1) {
      this.clock.advance(0);
      await null;
    }
    if (outcome !== undefined && 'error' in outcome) throw outcome.error;
    return outcome?.value;
  }

  open(source: StateSource = 'peers', disk = this.disk): Promise<OpenedState | undefined> {
    const { log } = this;
    return this.run(openVerifiedState({ disk, log, nowMs: 0, findSource: () => Promise.resolve(source) }));
  }

  /** Writes `rows` rows as of entry 70, then restarts; `isClean` selects a graceful shutdown. */
  async fill(isClean = false, rows = 20): Promise<string> {
    const opened = await this.open();
    assert(opened !== undefined);
    const state = new State(opened.storage);
    for (let number = 0; number < rows; number += 1)
      state.put(`finished/0/${number}`, { type: 'finished', run: `s${number}` });
    state.meta = { ...state.meta, appliedIndex: 70, appliedTerm: 3 };
    await this.run(new Promise<void>((resolve) => state.flush(() => resolve())));
    if (isClean) await this.run(recordCleanStop(this.disk, opened.name, opened.storage));
    this.restart();
    return opened.name;
  }

  restart(): void {
    this.drive.crash(() => 0.5, 'any-subset');
    this.disk = this.drive.open();
  }
}

function appliedIndexOf(opened: OpenedState | undefined): number {
  assert(opened !== undefined, 'opening the state did not complete');
  return new State(opened.storage).meta.appliedIndex;
}

test('an intact state is reused after a crash', async () => {
  const server = new ServerDisk();
  await server.fill();

  const opened = await server.open('nobody');

  assert.equal(appliedIndexOf(opened), 70);
  assert.equal(opened?.wasReset, false);
  assert.deepEqual(server.log.lines, []);
});

test('verification after a crash reads every page of a large state, and detects a missing last row', async () => {
  const server = new ServerDisk();
  const name = await server.fill(false, 4_500);

  const intactIndex = appliedIndexOf(await server.open());
  server.restart();
  server.drive.database(name).decay('finished/0/999', null);
  const damagedIndex = appliedIndexOf(await server.open());

  assert.deepEqual([intactIndex, damagedIndex], [70, 0]);
});

test('a state with a missing or altered row is rebuilt, and the reason is logged', async () => {
  const corruptions = [null, Buffer.from('[2,{"type":"finished","run":"s7"}]')];
  for (const corruption of corruptions) {
    const server = new ServerDisk();
    const name = await server.fill();
    server.drive.database(name).decay(ROW_KEY, corruption);

    const opened = await server.open('peers');

    assert.equal(appliedIndexOf(opened), 0);
    assert.equal(opened?.wasReset, true);
    assert.match(
      server.log.lines[0]?.message ?? '',
      /state in \/data\/state cannot be used: its data does not match its checksum at log entry 70\. Rebuilding it from the leader/,
    );
    server.restart();
    const next = await server.open('nobody');
    assert.deepEqual([appliedIndexOf(next), next?.wasReset], [0, false]);
  }
});

test("a corrupt state database is kept until the leader's snapshot arrives, across restarts and further corruption", async () => {
  const server = new ServerDisk();
  const name = await server.fill();
  server.drive.database(name).decay(ROW_KEY, null);

  const names: (string | undefined)[] = [];
  for (let start = 0; start < 4; start += 1) {
    const opened = await server.open('peers');
    assert(opened !== undefined);
    names.push(opened.name);
    assert.deepEqual(await server.run(server.disk.storageNames()), [name, opened.name]);
    server.restart();
    if (start > 0) await server.run(distrustState(server.disk, opened.name, 'it was wrong'));
  }

  assert.deepEqual(names, ['state-0', 'state-0', 'state-1', 'state-0']);
  assert.equal(server.drive.database(name).size, 21);
  assert.match(server.log.lines[0]?.message ?? '', /from the leader, and \/data\/state is kept until then/);
});

test('a corrupt state that was set aside is removed once a new state has been rebuilt from the log', async () => {
  const server = new ServerDisk();
  const name = await server.fill();
  server.drive.database(name).decay(ROW_KEY, null);
  await server.open('log');
  server.restart();
  await server.fill();
  for (let start = 0; start < 2; start += 1) await server.fill();
  assert.deepEqual(await server.run(server.disk.storageNames()), [name, 'state-0'], 'the replay is not complete');
  await server.run(writeDamage(server.disk, { ...DAMAGE, isHealed: true }, server.log));

  for (let start = 0; start < 2; start += 1) {
    assert.equal((await server.open())?.name, 'state-0');
    server.restart();
  }

  assert.deepEqual(await server.run(server.disk.storageNames()), ['state-0']);
});

test('a restart ends a false alarm without a rebuild, but not a real one', async () => {
  for (const isReal of [false, true]) {
    const server = new ServerDisk();
    const name = await server.fill(true);
    await server.run(writeDamage(server.disk, { ...DAMAGE, storage: name }, server.log));
    if (isReal) server.drive.database(name).decay(ROW_KEY, null);

    const opened = await server.open('nobody');

    assert.deepEqual([appliedIndexOf(opened), opened?.damage?.storage], [70, isReal ? name : undefined]);
  }
});

test('a state is rebuilt if its meta row is missing, truncated or of the wrong type', async () => {
  for (const content of [null, '[2,{"type":"me', '[2,{"type":"finished","run":"s7"}]', '1234567']) {
    for (const isClean of [true, false]) {
      const server = new ServerDisk();
      const name = await server.fill(isClean);
      server.drive.database(name).decay('meta', content === null ? null : Buffer.from(content));

      const opened = await server.open('log');

      assert.equal(opened?.wasReset, true, `${content} after ${isClean ? 'a clean shutdown' : 'a crash'}`);
      assert.match(server.log.lines[0]?.message ?? '', /Rebuilding it from the local log/);
    }
  }
});

test('a corrupt LevelDB is rebuilt, but one that merely fails to open is left alone', async (t) => {
  const directory = await mkdtemp(join(tmpdir(), 'carillon-opening-'));
  t.after(() => rm(directory, { recursive: true, force: true }));
  const disk = await openSystemDisk(directory);
  t.after(() => disk.close());
  const log = new RecordingLog();
  const findSource = () => Promise.resolve('peers' as const);
  const first = await openVerifiedState({ disk, log, nowMs: 0, findSource });
  await first.storage.close();
  const manifest = (await readdir(join(directory, 'state'))).find((name) => name.startsWith('MANIFEST'));
  await writeFile(join(directory, 'state', manifest ?? ''), 'x'.repeat(100));

  const opened = await openVerifiedState({ disk, log, nowMs: 0, findSource });
  await opened.storage.close();
  assert.deepEqual([opened.name, opened.wasReset], ['state-0', true]);
  assert.match(log.lines[0]?.message ?? '', /cannot be used: .*state is damaged: Corruption/);
  await rm(join(directory, 'state-0'), { recursive: true });
  await writeFile(join(directory, 'state-0'), 'no directory');
  await assert.rejects(openVerifiedState({ disk, log, nowMs: 0, findSource }), /cannot open/);
});

test('a corrupt state with no other copy is kept, and startup fails with `directory-unusable`', async () => {
  const server = new ServerDisk();
  const name = await server.fill();
  server.drive.database(name).decay(ROW_KEY, null);

  for (let start = 1; start <= 2; start += 1) {
    await assert.rejects(server.open('nobody'), {
      code: 'directory-unusable',
      message: /does not match its checksum.* backup/,
    });
    server.restart();
  }

  assert.equal(server.drive.database(name).size, 21);
});

test('a refused state keeps its clean stop, and is refused again after a compaction has hidden the bad block', async () => {
  const server = new ServerDisk();
  server.drive.database(await server.fill(true)).decay(ROW_KEY, null);

  for (const hasBadBlocks of [true, false]) {
    server.disk.hasBadBlocks = async () => hasBadBlocks;
    await assert.rejects(server.open('nobody'), /does not match its checksum/);
    server.restart();
  }

  assert.ok((await server.run(server.disk.readFile('clean-stop')))?.length);
});

test('a state marked as diverged is never reused, even if its hash is valid', async () => {
  const server = new ServerDisk();
  const name = await server.fill(true);
  await server.run(distrustState(server.disk, name, 'after entry 60 it differed from the state of s1 and s2'));
  server.restart();

  const opened = await server.open();

  assert.deepEqual([appliedIndexOf(opened), opened?.wasReset], [0, true]);
  assert.match(
    server.log.lines[0]?.message ?? '',
    /cannot be used: after entry 60 it differed from the state of s1 and s2/,
  );
  // A snapshot may reuse the name before the next restart.
  assert.equal(await server.run(whyDistrusted(server.disk, name)), null);
});

test('a divergence mark does not apply to a later state with the same name', async () => {
  const server = new ServerDisk();
  const names: string[] = [];
  for (let round = 0; round < 4; round += 1) {
    const name = await server.fill();
    names.push(name);
    await server.run(distrustState(server.disk, name, 'it was wrong'));
    server.restart();
    assert.equal((await server.open('log'))?.wasReset, true);
    server.restart();
    assert.equal((await server.open())?.wasReset, false);
    server.restart();
  }

  assert.deepEqual(names, ['state', 'state-0', 'state-1', 'state-0']);
});

test('a crash at any step of a rebuild never brings the bad state back into use', async () => {
  for (const isMarkedDiverged of [true, false]) {
    let crashes = 0;
    for (let isDone = false; !isDone; crashes += 1) {
      const server = new ServerDisk();
      const name = await server.fill();
      if (isMarkedDiverged) await server.run(distrustState(server.disk, name, 'it was wrong'));
      else server.drive.database(name).decay(ROW_KEY, null);
      server.restart();

      isDone = (await server.open('peers', crashingAfter(server, crashes))) !== undefined;
      server.restart();
      const opened = await server.open();

      assert.equal(appliedIndexOf(opened), 0, `after ${crashes} calls`);
      assert.deepEqual(await server.run(server.disk.storageNames()), [name, opened?.name]);
    }
    assert.ok(crashes > 6, `${crashes} steps`);
  }
});

/** Returns a disk that loses power after `calls` calls. */
function crashingAfter(server: ServerDisk, calls: number): Disk {
  let callsLeft = calls;
  return new Proxy(server.disk, {
    get(disk, key) {
      const value: unknown = Reflect.get(disk, key);
      if (typeof value !== 'function') return value;
      return (...args: readonly unknown[]) => {
        if (callsLeft === 0) server.drive.crash(() => 0.5, 'any-subset');
        callsLeft -= 1;
        return value.apply(disk, args);
      };
    },
  });
}
