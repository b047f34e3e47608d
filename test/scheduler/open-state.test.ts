import assert from 'node:assert/strict';
import { mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import type { StateSource } from '../../src/raft/log/log-open.ts';
import { State } from '../../src/scheduler/state/core/state.ts';
import {
  distrustState,
  type OpenedState,
  openVerifiedState,
  whyDistrusted,
} from '../../src/scheduler/storage/open-state.ts';
import { recordCleanStop } from '../../src/scheduler/storage/verify.ts';
import type { Disk } from '../../src/store/disk.ts';
import { openSystemDisk } from '../../src/store/system-disk.ts';
import { RecordingLog } from '../actors/harness.ts';
import { VirtualClock } from '../base/virtual-clock.ts';
import { MemoryDrive } from '../store/memory-disk.ts';

const ROW_KEY = 'finished/0/1';

/** The disk of a server, over all its lives. */
class Site {
  readonly clock = new VirtualClock();
  readonly drive = new MemoryDrive({ label: '/data', clock: this.clock });
  readonly log = new RecordingLog();
  disk: Disk = this.drive.open();

  /** Runs timers and microtasks until it is done; undefined if it never will be, as after a crash. */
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
    return this.run(openVerifiedState({ disk, log, findSource: () => Promise.resolve(source) }));
  }

  /** So many rows as of entry 70, stopped in order or not. */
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

function indexOf(opened: OpenedState | undefined): number {
  assert(opened !== undefined, 'it was not opened');
  return new State(opened.storage).meta.appliedIndex;
}

test('a sound state is used as it is, after a crash too', async () => {
  const site = new Site();
  await site.fill();

  const opened = await site.open('nobody');

  assert.equal(indexOf(opened), 70);
  assert.equal(opened?.wasReset, false);
  assert.deepEqual(site.log.lines, []);
});

test('a state of more rows than are read at once is sound after a crash, unless its last row is lost', async () => {
  const site = new Site();
  const name = await site.fill(false, 4_500);

  const sound = indexOf(await site.open());
  site.restart();
  site.drive.database(name).decay('finished/0/999', null);
  const damaged = indexOf(await site.open());

  assert.deepEqual([sound, damaged], [70, 0]);
});

test('a state that has lost or changed a row begins anew, and says why', async () => {
  const changes = [null, Buffer.from('[2,{"type":"finished","run":"s7"}]')];
  for (const change of changes) {
    const site = new Site();
    const name = await site.fill();
    site.drive.database(name).decay(ROW_KEY, change);

    const opened = await site.open('peers');

    assert.equal(indexOf(opened), 0);
    assert.equal(opened?.wasReset, true);
    assert.match(
      site.log.lines[0]?.message ?? '',
      /state in \/data\/state cannot be used: its rows do not add up to the hash of entry 70\. Rebuilding it from the leader/,
    );
    site.restart();
    const next = await site.open('nobody');
    assert.deepEqual([indexOf(next), next?.wasReset], [0, false]);
  }
});

test('a damaged state that only the leader can replace is kept until a snapshot is there, over starts and more damage', async () => {
  const site = new Site();
  const name = await site.fill();
  site.drive.database(name).decay(ROW_KEY, null);

  const names: (string | undefined)[] = [];
  for (let start = 0; start < 4; start += 1) {
    const opened = await site.open('peers');
    assert(opened !== undefined);
    names.push(opened.name);
    assert.deepEqual(await site.run(site.disk.storageNames()), [name, opened.name]);
    site.restart();
    if (start > 0) await site.run(distrustState(site.disk, opened.name, 'it was wrong'));
  }

  assert.deepEqual(names, ['state-0', 'state-0', 'state-1', 'state-0']);
  assert.equal(site.drive.database(name).size, 21);
  assert.match(site.log.lines[0]?.message ?? '', /from the leader, and \/data\/state is kept until then/);
});

test('a kept state goes once the log has filled the new one', async () => {
  const site = new Site();
  const name = await site.fill();
  site.drive.database(name).decay(ROW_KEY, null);
  await site.open('peers');
  site.restart();
  await site.fill();

  for (let start = 0; start < 2; start += 1) {
    assert.equal((await site.open())?.name, 'state-0');
    site.restart();
  }

  assert.deepEqual(await site.run(site.disk.storageNames()), ['state-0']);
});

test('a state without its meta row is damaged, whether the row is gone, torn or another one', async () => {
  for (const content of [null, '[2,{"type":"me', '[2,{"type":"finished","run":"s7"}]', '1234567']) {
    for (const isClean of [true, false]) {
      const site = new Site();
      const name = await site.fill(isClean);
      site.drive.database(name).decay('meta', content === null ? null : Buffer.from(content));

      const opened = await site.open('log');

      assert.equal(opened?.wasReset, true, `${content} after ${isClean ? 'a stop' : 'a crash'}`);
      assert.match(site.log.lines[0]?.message ?? '', /Rebuilding it from the local log/);
    }
  }
});

test('a LevelDB that says itself that it is damaged begins anew; one that cannot be opened now is left alone', async (t) => {
  const directory = await mkdtemp(join(tmpdir(), 'carillon-opening-'));
  t.after(() => rm(directory, { recursive: true, force: true }));
  const disk = await openSystemDisk(directory);
  t.after(() => disk.close());
  const log = new RecordingLog();
  const findSource = () => Promise.resolve('peers' as const);
  const first = await openVerifiedState({ disk, log, findSource });
  await first.storage.close();
  const manifest = (await readdir(join(directory, 'state'))).find((name) => name.startsWith('MANIFEST'));
  await writeFile(join(directory, 'state', manifest ?? ''), 'x'.repeat(100));

  const opened = await openVerifiedState({ disk, log, findSource });
  await opened.storage.close();
  assert.deepEqual([opened.name, opened.wasReset], ['state-0', true]);
  assert.match(log.lines[0]?.message ?? '', /cannot be used: .*state is damaged: Corruption/);
  await rm(join(directory, 'state-0'), { recursive: true });
  await writeFile(join(directory, 'state-0'), 'no directory');
  await assert.rejects(openVerifiedState({ disk, log, findSource }), /cannot open/);
});

test('where nobody else has it a damaged state is refused and kept, with the code after which no supervisor starts the node again', async () => {
  const site = new Site();
  const name = await site.fill();
  site.drive.database(name).decay(ROW_KEY, null);

  for (let start = 1; start <= 2; start += 1) {
    await assert.rejects(site.open('nobody'), { code: 'directory-unusable', message: /rows do not add up.* backup/ });
    site.restart();
  }

  assert.equal(site.drive.database(name).size, 21);
});

test('a state that was distrusted is never used again, though its rows add up', async () => {
  const site = new Site();
  const name = await site.fill(true);
  await site.run(distrustState(site.disk, name, 'after entry 60 it was not the one of s1 and s2'));
  site.restart();

  const opened = await site.open();

  assert.deepEqual([indexOf(opened), opened?.wasReset], [0, true]);
  assert.match(site.log.lines[0]?.message ?? '', /cannot be used: after entry 60 it was not the one of s1 and s2/);
  // A snapshot may bring the name back while this life lasts.
  assert.equal(await site.run(whyDistrusted(site.disk, name)), null);
});

test('the distrust ends with its state, also for a later one of the same name', async () => {
  const site = new Site();
  const names: string[] = [];
  for (let round = 0; round < 4; round += 1) {
    const name = await site.fill();
    names.push(name);
    await site.run(distrustState(site.disk, name, 'it was wrong'));
    site.restart();
    assert.equal((await site.open('log'))?.wasReset, true);
    site.restart();
    assert.equal((await site.open())?.wasReset, false);
    site.restart();
  }

  assert.deepEqual(names, ['state', 'state-0', 'state', 'state-0']);
});

test('a crash at any step leaves a state that is known to be wrong, or the new one', async () => {
  for (const isDistrusted of [true, false]) {
    let crashes = 0;
    for (let isOver = false; !isOver; crashes += 1) {
      const site = new Site();
      const name = await site.fill();
      if (isDistrusted) await site.run(distrustState(site.disk, name, 'it was wrong'));
      else site.drive.database(name).decay(ROW_KEY, null);
      site.restart();

      isOver = (await site.open('peers', dyingAfter(site, crashes))) !== undefined;
      site.restart();
      const opened = await site.open();

      assert.equal(indexOf(opened), 0, `after ${crashes} calls`);
      assert.deepEqual(await site.run(site.disk.storageNames()), [name, opened?.name]);
    }
    assert.ok(crashes > 6, `${crashes} steps`);
  }
});

/** The machine loses its power when the disk is called once more than that. */
function dyingAfter(site: Site, calls: number): Disk {
  let left = calls;
  return new Proxy(site.disk, {
    get(disk, key) {
      const value: unknown = Reflect.get(disk, key);
      if (typeof value !== 'function') return value;
      return (...args: readonly unknown[]) => {
        if (left === 0) site.drive.crash(() => 0.5, 'any-subset');
        left -= 1;
        return value.apply(disk, args);
      };
    },
  });
}
