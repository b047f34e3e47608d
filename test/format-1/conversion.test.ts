/** Crash safety of the migration ("conversion") of a data directory from storage format 1 to format 2. */
import assert from 'node:assert/strict';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { seededRandom } from '../../src/base/random.ts';
import { silentLog } from '../../src/base/telemetry.ts';
import type { OldState } from '../../src/format-1/contract.ts';
import { commitConversion, convertState } from '../../src/format-1/conversion.ts';
import { EMPTY_META, readMeta } from '../../src/scheduler/state/core/state.ts';
import { openVerifiedState } from '../../src/scheduler/storage/open-state.ts';
import { isFormat2, markFormat, readStateNames } from '../../src/scheduler/storage/state-names.ts';
import type { Disk } from '../../src/store/disk.ts';
import type { Storage } from '../../src/store/storage.ts';
import { VirtualClock } from '../base/virtual-clock.ts';
import { test } from '../helpers/slow.ts';
import { MemoryDrive } from '../store/memory-disk.ts';

const META = { ...EMPTY_META, appliedIndex: 70, appliedTerm: 3, featureLevel: 11, cluster: 'shop', lanes: 0, later: 0 };
const rowOf = (key: string, row: object) => ({ key, value: Buffer.from(JSON.stringify([2, row])) });
/** Enough for several batches. */
const PAYLOADS = ['a', 'b', 'c', 'd', 'e'].map((id) =>
  rowOf(`payload/${id}`, { type: 'payload', data: id.repeat(600_000) }),
);
const ROWS = [rowOf('meta', META), ...PAYLOADS];

const OLD_STATE: OldState = {
  index: META.appliedIndex,
  takeChangedKeys: () => null,
  get: (key) => ROWS.find((row) => row.key === key)?.value,
  scan: async ({ from, to, limit }) => ROWS.filter(({ key }) => from <= key && key < to).slice(0, limit),
  async *pages() {
    for (const row of ROWS) yield [row];
  },
};

class Directory {
  readonly clock = new VirtualClock(0);
  readonly drive = new MemoryDrive({ label: 'data', clock: this.clock });
  disk: Disk = this.drive.open();

  static async inFormat1() {
    const directory = new Directory();
    const storage = await directory.disk.openStorage('state');
    const batch = ROWS.map((row) => ({ type: 'put' as const, ...row }));
    await directory.run(new Promise((resolve) => storage.write(batch, resolve)).then(() => storage.close()));
    return directory;
  }

  get isFormat2() {
    return isFormat2(this.drive.file('state-name'));
  }

  async run<Result>(operation: Promise<Result>): Promise<Result> {
    let isDone = false;
    const finish = () => (isDone = true);
    operation.then(finish, finish);
    for (; !isDone; await nextTurn()) this.clock.advance(1);
    return operation;
  }

  restart(seed = 1) {
    this.drive.crash(seededRandom(seed), 'any-subset');
    this.disk = this.drive.open();
  }

  openState() {
    return this.run(openVerifiedState({ disk: this.disk, log: silentLog, nowMs: 0, findSource: async () => 'nobody' }));
  }
}

async function convert(disk: Disk) {
  await commitConversion(disk, await convertState(OLD_STATE, disk, () => {}));
}

function assertComplete(storage: Storage) {
  assert.deepEqual(readMeta(storage), META);
  for (const { key, value } of PAYLOADS) assert.ok(value.equals(storage.get(key) ?? Buffer.alloc(0)), key);
}

/** Calls `before` ahead of each operation on the disk or one of its storages. */
function withInterceptor<Target extends object>(target: Target, before: () => void): Target {
  return new Proxy(target, {
    get(_, name) {
      const member = Reflect.get(target, name);
      if (typeof member !== 'function') return member;
      return (...args: unknown[]) => {
        before();
        const result = member.apply(target, args);
        return name === 'openStorage' ? result.then((storage: Storage) => withInterceptor(storage, before)) : result;
      };
    },
  });
}

for (const fault of ['crash', 'full disk']) {
  test(`after a ${fault} at any step of a conversion, the data is complete in the old or the new format, and the conversion can finish`, {
    slow: true,
  }, async () => {
    let steps = 0;
    const referenceDirectory = await Directory.inFormat1();
    await referenceDirectory.run(convert(withInterceptor(referenceDirectory.disk, () => steps++)));
    assert.ok(steps > 15, `only ${steps} steps`);

    for (let step = 0; step <= steps; step += 1) {
      const directory = await Directory.inFormat1();
      let stepsLeft = step;
      const interrupted = new Promise<void>((resolve) => {
        const disk = withInterceptor(directory.disk, () => {
          if (stepsLeft-- !== 0) return;
          if (fault === 'full disk') return directory.drive.fail('no space left on device');
          directory.drive.crash(seededRandom(step), 'any-subset');
          resolve();
        });
        convert(disk).then(resolve, () => resolve());
      });
      await directory.run(interrupted);
      directory.restart(step);

      assert.equal(directory.isFormat2, step === steps, `step ${step}`);
      if (!directory.isFormat2) {
        const oldStorage = await directory.disk.openStorage((await readStateNames(directory.disk)).name);
        assertComplete(oldStorage);
        await directory.run(oldStorage.close().then(() => convert(directory.disk)));
      }
      assertComplete((await directory.openState()).storage);
      assert.deepEqual(await directory.disk.storageNames(), ['state-converted-70']);
    }
  });
}

test('a conversion fails and deletes its output if the converted rows do not read back as written', async () => {
  const directory = await Directory.inFormat1();
  const openStorage = directory.disk.openStorage.bind(directory.disk);
  directory.disk.openStorage = async (name) => {
    const storage = await openStorage(name);
    await new Promise((resolve) => storage.write([{ type: 'delete', key: 'payload/e' }], resolve));
    return storage;
  };

  await assert.rejects(directory.run(convert(directory.disk)), /the converted state is corrupt/);

  assert.equal(directory.isFormat2, false);
  assert.deepEqual(await directory.disk.storageNames(), ['state']);
});

test('a server that missed the log entry for the format switch keeps its format-1 state until it has a format-2 state', async () => {
  const directory = await Directory.inFormat1();

  await directory.run(commitConversion(directory.disk, null));

  assert.equal(directory.isFormat2, true);
  assert.equal(readMeta((await directory.openState()).storage).appliedIndex, 0);
  assertComplete(await directory.disk.openStorage('state'));
});

test('a data directory marked as format 2 that holds format-1 state is marked as format 1 again, with its data unchanged', async () => {
  const directory = await Directory.inFormat1();
  await markFormat(directory.disk, 2);

  await assert.rejects(directory.openState(), { code: 'storage-failed', message: /data in format 1/ });

  assert.equal(directory.isFormat2, false);
  assertComplete(await directory.disk.openStorage((await readStateNames(directory.disk)).name));
});
