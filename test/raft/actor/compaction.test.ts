import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Progress } from '../../../src/raft/core/progress.ts';
import { Compaction } from '../../../src/raft/snapshot/snapshots.ts';

test('compaction repeats until the log is short if one pass is not enough', () => {
  const logStore = {
    base: { index: 0 },
    bytes: 0,
    /** Drops at most 1,000 entries per call, in whole records of 100. */
    compact(target: number, done: () => void) {
      this.base = { index: Math.min(this.base.index + 1_000, target - (target % 100)) };
      pendingCallbacks.push(done);
    },
  };
  const pendingCallbacks: (() => void)[] = [];
  const state = { log: { applied: 10_050 }, progress: new Map() };
  const driver = { options: { logStore, keepEntries: 8 }, raft: { state }, whenDone: (run: () => void) => run };
  const compaction = new Compaction(driver as never, { lowestIndexNeeded: () => Number.POSITIVE_INFINITY });

  compaction.consider(10_050);
  for (let done = pendingCallbacks.shift(); done !== undefined; done = pendingCallbacks.shift()) done();

  assert.equal(logStore.base.index, 10_000);
});

const BYTES_MAX = 1_000;

/**
 * Returns the compaction target for a log of 900 entries and `bytes` bytes that retains the last 8, while a snapshot at
 * `snapshotIndex` is being sent.
 */
function compactedTo(bytes: number, followers: readonly Partial<Progress>[], snapshotIndex = Number.POSITIVE_INFINITY) {
  let target = 0;
  const logStore = { base: { index: 0 }, bytes, compact: (index: number) => (target = index) };
  const state = { log: { applied: 900 }, progress: new Map(followers.entries()) };
  const options = { logStore, keepEntries: 8, logBytesMax: BYTES_MAX };
  const driver = { options, raft: { state }, whenDone: (run: () => void) => run };
  new Compaction(driver as never, { lowestIndexNeeded: () => snapshotIndex }).consider(900);
  return target;
}

test('compaction keeps entries that a reachable follower needs, unless the log exceeds its size limit', () => {
  const lagging = { state: 'replicate', isRecentlyActive: false, match: 300 } as const;
  const probed = { state: 'probe', isRecentlyActive: true, match: 200 } as const;

  assert.equal(compactedTo(BYTES_MAX, [lagging]), 300);
  assert.equal(compactedTo(BYTES_MAX, [probed, lagging]), 200);
  assert.equal(compactedTo(BYTES_MAX, [{ ...probed, isRecentlyActive: false }]), 892);
  assert.equal(compactedTo(BYTES_MAX + 1, [probed, lagging]), 892);
});

test('compaction keeps the entries that follow a snapshot being sent to a follower, up to 16 times the log size limit', () => {
  const receiver = { state: 'snapshot', isRecentlyActive: true, match: 100 } as const;

  const targets = [BYTES_MAX, 16 * BYTES_MAX, 16 * BYTES_MAX + 1].map((bytes) => compactedTo(bytes, [receiver], 500));

  assert.deepEqual(targets, [500, 500, 892]);
});

test('compaction keeps unarchived entries, unless the log reaches half its size limit or the disk is low', () => {
  const targetOf = (bytes: number, isDiskLow: boolean): number => {
    let target = 0;
    const logStore = { base: { index: 0 }, bytes, compact: (index: number) => (target = index) };
    const options = { logStore, keepEntries: 8, logBytesMax: BYTES_MAX, isDiskLow: () => isDiskLow };
    const driver = { options, raft: { state: { log: { applied: 900 }, progress: new Map() } }, whenDone: () => {} };
    const compaction = new Compaction(driver as never, { lowestIndexNeeded: () => Number.POSITIVE_INFINITY });
    compaction.retain(300);
    compaction.consider(900);
    return target;
  };

  assert.deepEqual([targetOf(500, false), targetOf(501, false), targetOf(1, true)], [300, 892, 892]);
});

/** Returns the compaction targets after 15 and 30 idle seconds, for a reopened log of 900 entries whose last 10 fit. */
function idleTargets(followers: readonly Partial<Progress>[], isDiskLow = false): number[] {
  let target = 0;
  const compact = (index: number) => (target = index);
  const logStore = { base: { index: 0 }, bytes: 0, compact, shrink() {}, indexBeforeLast: () => 890 };
  const state = { log: { applied: 900 }, progress: new Map(followers.entries()) };
  const options = { logStore, appliedIndex: 900, isDiskLow: () => isDiskLow };
  const driver = { options, raft: { state }, whenDone: (run: () => void) => run };
  const compaction = new Compaction(driver as never, { lowestIndexNeeded: () => Number.POSITIVE_INFINITY });
  return [150, 150].map((ticks) => {
    compaction.tick(ticks);
    return target;
  });
}

test('an idle log drops large entries, except those that a follower lacks and can still get', () => {
  const absent = { state: 'probe', isRecentlyActive: false, match: 300 } as const;

  assert.deepEqual(idleTargets([]), [0, 890]);
  assert.deepEqual(idleTargets([absent]), [0, 300]);
  assert.deepEqual(idleTargets([absent], true), [0, 890]);
  assert.deepEqual(idleTargets([{ ...absent, isRecentlyActive: true }], true), [0, 300]);
});
