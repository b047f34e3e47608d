import assert from 'node:assert/strict';
import { test } from 'node:test';
import { scheduledQueue } from '../../scheduled-queue.ts';

const DUE_MS = Date.parse('2026-01-02T07:00Z');

test('however late a scheduled time is handled, `ran` means that its run exists', () => {
  for (const lateMs of [0, 500, 2_000, 59_000, 61_000, 3_600_000]) {
    const { saveMany, outageUntil, fireHistory, runs } = scheduledQueue();
    saveMany(1, { schedule: '0 0 8 * * *' });

    outageUntil(new Date(DUE_MS + lateMs).toISOString());

    assert.deepEqual(fireHistory(), ['ran 1 02T07:00']);
    assert.deepEqual(
      runs().map(({ scheduledAtMs }) => scheduledAtMs),
      [DUE_MS],
      `no single run when ${lateMs} ms late`,
    );
  }
});
