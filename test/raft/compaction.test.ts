import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Progress } from '../../src/raft/core/progress.ts';
import { Compaction } from '../../src/raft/snapshot/snapshots.ts';

test('a log that has grown by more than one compaction drops is compacted until it is short', () => {
  const logStore = {
    base: { index: 0 },
    bytes: 0,
    /** Drops a bounded number, and nothing within a record of 100 entries. */
    compact(target: number, done: () => void) {
      this.base = { index: Math.min(this.base.index + 1_000, target - (target % 100)) };
      later.push(done);
    },
  };
  const later: (() => void)[] = [];
  const state = { log: { applied: 10_050 }, progress: new Map() };
  const shell = { options: { logStore, keepEntries: 8 }, raft: { state }, whenDone: (run: () => void) => run };
  const compaction = new Compaction(shell as never, { lowestIndexNeeded: () => Number.POSITIVE_INFINITY });

  compaction.consider(10_050);
  for (let done = later.shift(); done !== undefined; done = later.shift()) done();

  assert.equal(logStore.base.index, 10_000);
});

const BYTES_MAX = 1_000;

/** How far a log of 900 entries and so many bytes is compacted, which keeps the last 8. A snapshot of `snapshotIndex` is being sent. */
function compactedTo(bytes: number, followers: readonly Partial<Progress>[], snapshotIndex = Number.POSITIVE_INFINITY) {
  let target = 0;
  const logStore = { base: { index: 0 }, bytes, compact: (index: number) => (target = index) };
  const state = { log: { applied: 900 }, progress: new Map(followers.entries()) };
  const options = { logStore, keepEntries: 8, logBytesMax: BYTES_MAX };
  const shell = { options, raft: { state }, whenDone: (run: () => void) => run };
  new Compaction(shell as never, { lowestIndexNeeded: () => snapshotIndex }).consider(900);
  return target;
}

test('a log keeps what a follower within reach lacks, until it is larger than its bound', () => {
  const lagging = { state: 'replicate', isRecentlyActive: false, match: 300 } as const;
  const probed = { state: 'probe', isRecentlyActive: true, match: 200 } as const;

  assert.equal(compactedTo(BYTES_MAX, [lagging]), 300);
  assert.equal(compactedTo(BYTES_MAX, [probed, lagging]), 200);
  assert.equal(compactedTo(BYTES_MAX, [{ ...probed, isRecentlyActive: false }]), 892);
  assert.equal(compactedTo(BYTES_MAX + 1, [probed, lagging]), 892);
});

test('a log keeps what follows a snapshot that is being sent, up to sixteen times its bound', () => {
  const receiver = { state: 'snapshot', isRecentlyActive: true, match: 100 } as const;

  const targets = [BYTES_MAX, 16 * BYTES_MAX, 16 * BYTES_MAX + 1].map((bytes) => compactedTo(bytes, [receiver], 500));

  assert.deepEqual(targets, [500, 500, 892]);
});
