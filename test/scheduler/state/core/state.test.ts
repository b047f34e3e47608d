import assert from 'node:assert/strict';
import { type Random, randomInteger, seededRandom } from '../../../../src/base/random.ts';
import { scanAll } from '../../../../src/scheduler/leader/cache/leader-cache.ts';
import { hashRow } from '../../../../src/scheduler/state/core/row-hash.ts';
import { State } from '../../../../src/scheduler/state/core/state.ts';
import { encodeRow } from '../../../../src/scheduler/state/model/row-bytes.ts';
import type { StateRow } from '../../../../src/scheduler/state/model/state-row.ts';
import { VirtualClock } from '../../../base/virtual-clock.ts';
import { fc } from '../../../helpers/seed.ts';
import { test } from '../../../helpers/slow.ts';
import { MemoryDatabase } from '../../../store/memory-storage.ts';

function setup(options: { readonly readDelayMs?: () => number; readonly writeDelayMs?: () => number } = {}) {
  const clock = new VirtualClock();
  const database = new MemoryDatabase({ label: 'state', clock, ...options });
  return { clock, database, state: new State(database.open()) };
}

function row(run: string): StateRow {
  return { type: 'finished', run };
}

function key(number: number): string {
  return `finished/${String(number).padStart(4, '0')}`;
}

function throwOnError(error: Error | null): void {
  if (error !== null) throw error;
}

/** All rows of a range, page by page. */
function scanRange(state: State, clock: VirtualClock, from: string, to: string, limit: number): Map<string, StateRow> {
  const found = new Map<string, StateRow>();
  const page = (start: string): void =>
    state.scan({ from: start, to, limit }, (error, rows, nextFrom) => {
      throwOnError(error);
      for (const { key: rowKey, row: value } of rows) {
        assert.equal(found.has(rowKey), false, `${rowKey} was returned twice`);
        found.set(rowKey, value);
      }
      if (nextFrom !== null) page(nextFrom);
    });
  page(from);
  clock.advance(1_000);
  return found;
}

test('a written row can be read and overwritten while it is being flushed', () => {
  const { clock, state } = setup({ writeDelayMs: () => 10 });
  state.put('finished/1', row('a'));
  assert.deepEqual(state.get('finished/1'), row('a'));

  state.flush(throwOnError);
  state.put('finished/1', row('b'));
  state.delete('finished/2');
  clock.advance(10);

  assert.deepEqual(state.get('finished/1'), row('b'));
  assert.equal(state.unflushed > 0, true);
  state.flush(throwOnError);
  clock.advance(10);
  assert.equal(state.unflushed, 0);
});

test('an incrementally encoded flush writes the rows as they were when it started', () => {
  const { clock, database, state } = setup();
  for (let number = 0; number < 10; number += 1) state.put(key(number), row('before'));
  const before = state.rowHash();
  let isDone = false;
  state.beginFlush((error) => {
    throwOnError(error);
    isDone = true;
  });

  assert.equal(state.encode(3), true);
  for (const number of [1, 5]) state.put(key(number), row('after'));
  state.delete(key(6));
  assert.equal(state.encode(7), false);
  clock.advance(0);

  assert.equal(isDone, true);
  assert.deepEqual([state.get(key(5)), state.get(key(6)), state.unflushed], [row('after'), undefined, 3]);
  const stored = new State(database.open());
  assert.deepEqual([stored.get(key(1)), stored.get(key(5)), stored.get(key(6))], Array(3).fill(row('before')));
  assert.equal(stored.rowHash(), before);
});

test('the row hash includes changes made while a flush is being encoded', () => {
  const { clock, database, state } = setup();
  for (let number = 0; number < 10; number += 1) state.put(key(number), row('before'));
  state.beginFlush(throwOnError);
  state.encode(3);
  state.put(key(5), row('after'));

  const currentHash = state.rowHash();
  clock.advance(0);
  state.flush(throwOnError);
  clock.advance(0);

  assert.equal(new State(database.open()).rowHash(), currentHash);
});

test('the final flush waits for the flush in progress, and is skipped if that fails', () => {
  for (const isFailing of [false, true]) {
    const { clock, database, state } = setup({ writeDelayMs: () => 10 });
    state.put(key(1), row('a'));
    state.beginFlush(() => {});
    state.put(key(2), row('b'));
    const flushResults: (Error | null)[] = [];

    state.flushLast((error) => flushResults.push(error));
    assert.equal(database.batchCount, 1);
    if (isFailing) database.fail('the disk is gone');
    clock.advance(20);

    assert.deepEqual(
      [flushResults.map((error) => error !== null), database.batchCount, database.size],
      isFailing ? [[true], 1, 0] : [[false], 2, 4],
    );
  }
});

test('a flush is atomic under a crash, including its index and hash', () => {
  for (const random of [() => 0, () => 0.99]) {
    const { clock, database, state } = setup({ writeDelayMs: () => 10 });
    state.put('finished/1', row('a'));
    state.flush(throwOnError);
    clock.advance(10);
    const before = state.rowHash();
    state.put('finished/1', row('b'));
    state.delete('finished/3');
    state.put('finished/2', row('c'));
    state.meta = { ...state.meta, appliedIndex: 7 };
    const after = state.rowHash();
    state.flush(throwOnError);

    database.crash(random, 'prefix');

    const reopened = new State(database.open());
    const wasPersisted = reopened.meta.appliedIndex === 7;
    assert.equal(wasPersisted, random() === 0.99);
    assert.equal(reopened.rowHash(), wasPersisted ? after : before);
    assert.deepEqual(reopened.get('finished/2'), wasPersisted ? row('c') : undefined);
  }
});

test('a scan continues past a full page of deleted rows', () => {
  const { clock, state } = setup();
  for (let number = 0; number < 30; number += 1) state.put(key(number), row(`r${number}`));
  state.flush(throwOnError);
  clock.advance(0);
  for (let number = 0; number < 20; number += 1) state.delete(key(number));

  const found = scanRange(state, clock, 'finished/', 'finished0', 10);

  assert.deepEqual(
    [...found.keys()],
    Array.from({ length: 10 }, (_, number) => key(20 + number)),
  );
});

test('`scanAll` scans its key ranges in the given order', () => {
  const { clock, state } = setup();
  for (let number = 0; number < 2_500; number += 1) state.put(key(number), row('x'));
  state.put('due/1', { type: 'due' });
  state.flush(throwOnError);
  clock.advance(0);
  state.put('due/0', { type: 'due' });
  const found: string[] = [];
  let isDone = false;

  const ranges = [
    ['finished/', 'finished0'],
    ['due/', 'due0'],
  ] as const;
  scanAll(
    state,
    ranges,
    (item) => found.push(item.key),
    (error) => {
      throwOnError(error);
      isDone = true;
    },
  );
  clock.advance(0);

  assert.equal(isDone, true);
  assert.equal(found.length, 2_502);
  assert.deepEqual(found.slice(-2), ['due/0', 'due/1']);
});

/** Applies a random put or delete to both the state and the reference map. */
function applyRandomChange(state: State, model: Map<string, string>, random: Random): void {
  const rowKey = key(randomInteger(random, 0, 40));
  if (random() < 0.35) {
    model.delete(rowKey);
    state.delete(rowKey);
  } else {
    const value = `v${randomInteger(random, 0, 3)}`;
    model.set(rowKey, value);
    state.put(rowKey, row(value));
  }
}

test('rows, scans and the row hash match a reference map, whenever flushes happen', { slow: true }, async () => {
  await fc.assert(
    fc.property(fc.nat(), (seed) => {
      const random = seededRandom(seed);
      const delay = () => randomInteger(random, 0, 5);
      const { clock, state } = setup({ readDelayMs: delay, writeDelayMs: delay });
      const model = new Map<string, string>();
      let isFlushing = false;
      for (let step = 0; step < 200; step += 1) {
        applyRandomChange(state, model, random);
        if (!isFlushing && random() < 0.2) {
          isFlushing = true;
          state.beginFlush((error) => {
            throwOnError(error);
            isFlushing = false;
          });
        }
        state.encode(randomInteger(random, 0, 8));
        if (random() < 0.3) clock.advance(randomInteger(random, 0, 4));
        if (random() < 0.1) {
          const found = scanRange(state, clock, key(5), key(30), randomInteger(random, 1, 8));
          const expected = [...model].filter(([name]) => name >= key(5) && name < key(30)).sort();
          assert.deepEqual(
            [...found].map(([name, value]) => [name, value.type === 'finished' && value.run]),
            expected,
          );
        }
      }
      let sum = 0;
      for (const [name, value] of model) sum = (sum + hashRow(name, encodeRow(row(value)))) >>> 0;
      assert.equal(state.rowHash(), sum);
    }),
    { numRuns: 100 },
  );
});

test('rows evicted from the cache are read back from disk', { slow: true }, () => {
  const { clock, state, database } = setup();
  for (let number = 0; number < 50_000; number += 1) state.put(`finished/${number}`, row(`${number}`));
  const before = state.rowHash();
  state.flush(throwOnError);
  clock.advance(0);

  let reads = 0;
  const { storage } = state;
  const get = storage.get.bind(storage);
  storage.get = (name) => {
    reads += 1;
    return get(name);
  };
  for (let number = 0; number < 50_000; number += 1)
    assert.deepEqual(state.get(`finished/${number}`), row(`${number}`));

  assert.equal(database.size, 50_002);
  assert.ok(reads >= 30_000, `${reads} reads`);
  assert.equal(state.rowHash(), before);
  state.put('finished/7', row('7'));
  assert.equal(state.rowHash(), before, 'rewriting an evicted row leaves the hash unchanged');
});
