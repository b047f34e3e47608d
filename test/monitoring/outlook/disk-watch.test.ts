import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DiskWatch } from '../../../src/monitoring/outlook/disk-watch.ts';

const MIB = 2 ** 20;
const MAIL = {
  name: 'mail',
  bytes: 900 * MIB,
  run_bytes: 900 * MIB,
  payload_bytes: 0,
  schedule_bytes: 0,
  output_bytes: 0,
};

function setup() {
  const world = { nowMs: 0, freeBytes: 30_100 * MIB, isRefusing: false, measurements: 0, series: [] as number[] };
  const lines: string[] = [];
  const watch = new DiskWatch({
    nodeName: 's1',
    disk: { room: async () => world },
    minFreeBytes: 100 * MIB,
    async measure() {
      world.measurements += 1;
      world.nowMs += 100;
      return { parts: [{ name: 'state', bytes: 1_536 * MIB }], jobs: [MAIL] };
    },
    isLow: () => false,
    isRefusing: () => world.isRefusing,
    clock: { monotonic: () => world.nowMs },
    metrics: { replace: (_name, samples) => Object.assign(world, { series: samples.map(({ value }) => value) }) },
    log: { warn: (line) => lines.push(line) },
  });
  return { world, lines, watch };
}

test('the forecast and the refusal are each logged once, with the largest jobs', async () => {
  const { world, lines, watch } = setup();

  for (let minute = 1; minute <= 100; minute += 1) {
    world.nowMs += 60_000;
    world.freeBytes -= 100 * MIB;
    world.isRefusing = minute > 90;
    await watch.sample();
    await watch.warn();
  }

  const sizes = 'Data directory: state 1.5 GiB. Largest jobs: mail 900 MiB';
  assert.deepEqual(lines, [
    `at the current rate, disk space runs low in about 4 hours. ${sizes}`,
    `new jobs and runs are refused with 507 (storage-low). ${sizes}`,
  ]);
  assert.deepEqual([world.series, world.measurements], [[200 * 60], 2]);
});

test('requests share a measurement for twenty times its duration', async () => {
  const { world, watch } = setup();

  const counts: number[] = [];
  for (const laterMs of [0, 1_999, 1]) {
    world.nowMs += laterMs;
    await Promise.all([watch.usage(), watch.usage()]);
    counts.push(world.measurements);
  }

  assert.deepEqual(counts, [1, 1, 2]);
});
