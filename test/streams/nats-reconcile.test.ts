import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fullJob } from '../../src/jobs/job.ts';
import type { StreamProgress } from '../../src/jobs/runs/stream-ledger.ts';
import { openConsumer } from '../../src/streams/nats-reconcile.ts';

/** Returns the ranges of a job that was backed up after message 3. Message N was stored at second N. */
async function rangesAfterRestore(last: number, startsAtMs: number | null = null): Promise<readonly string[]> {
  const source = {
    stream: 'ORDERS',
    subjects: ['>'],
    filterFrom: 1,
    initialLast: 0,
    restoredMs: 0,
    unknownUntilMs: 9_000,
  };
  const cursor = { stream: 'ORDERS', sequence: 3, storedMs: 3_000 };
  const progress: StreamProgress = { cursor, ledger: { revision: 1, requests: 0, source, earlier: [], ranges: [] } };
  const written: StreamProgress[] = [];
  const next = async (seq: number) =>
    seq > last ? undefined : { seq, timestamp: new Date(seq * 1_000).toISOString() };
  const backend = { jobs: { restoredMs: () => 0 } };
  const reader = {
    stream: { name: 'ORDERS', next },
    feed: { progress, cursor, write: async (changed: StreamProgress) => written.push(changed) },
    startAt() {},
    reading: {
      view: { job: fullJob({ name: 'orders', startsAtMs }) },
      context: { backend, clock: { now: () => 10_000 } },
      history: {},
      // The ranges are stored before the consumer is created.
      signal: AbortSignal.abort(),
    },
  };
  const info = {
    created: new Date(0).toISOString(),
    config: { subjects: ['orders'], retention: 'limits' },
    state: { first_seq: 1, last_seq: last },
  };
  await assert.rejects(openConsumer(reader as never, info as never), { name: 'AbortError' });
  return (written[0] ?? assert.fail()).ledger.ranges.map((range) => `${range.first}-${range.last} ${range.reason}`);
}

test('a restored job records an unknown range only for messages that it may have run since the backup', async () => {
  assert.deepEqual(await rangesAfterRestore(5), ['4-5 unknown']);
  assert.deepEqual(await rangesAfterRestore(3), []);
  assert.deepEqual(await rangesAfterRestore(5, 6_000), []);
});
