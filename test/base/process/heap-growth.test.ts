import assert from 'node:assert/strict';
import { test } from 'node:test';
import { HeapGrowth } from '../../../src/base/process/heap-growth.ts';
import { VirtualClock } from '../virtual-clock.ts';

function server() {
  const [clock, heap, settings] = [new VirtualClock(), { megabytes: 30 }, [] as number[]];
  const growth = new HeapGrowth(clock, {
    usedBytes: () => heap.megabytes * 1e6,
    setGrowth: (percent) => settings.push(percent),
  });
  const writeForAMinute = (megabytesPerSecond: number) => {
    for (let step = 0; step < 600; step += 1) {
      growth.onLogWrite(megabytesPerSecond * 1e5);
      clock.advance(100);
    }
  };
  return { growth, clock, heap, settings, writeForAMinute };
}

test('the heap may grow further only while the log grows quickly', () => {
  const { settings, writeForAMinute } = server();

  writeForAMinute(1);
  assert.deepEqual(settings, []);
  writeForAMinute(1.5);
  assert.deepEqual(settings, [150]);
  writeForAMinute(1);
  assert.deepEqual(settings, [150, 50]);
});

test('a server that becomes idle returns to the usual growth, and keeps no timer', () => {
  const { clock, settings, writeForAMinute } = server();

  writeForAMinute(10);
  clock.advance(20_000);

  assert.deepEqual([settings, clock.pending], [[150, 50], 0]);
});

test('a large heap has the usual growth under any load', () => {
  const { heap, settings, writeForAMinute } = server();
  writeForAMinute(10);

  heap.megabytes = 200;
  writeForAMinute(10);

  assert.deepEqual(settings, [150, 50]);
});

test('small writes change nothing, however many there are', () => {
  const { growth, clock, settings } = server();

  for (let count = 0; count < 10_000; count += 1) growth.onLogWrite(8_000);

  assert.deepEqual([settings, clock.pending], [[], 0]);
});
