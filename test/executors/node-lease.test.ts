import assert from 'node:assert/strict';
import { test } from 'node:test';
import { NodeLease } from '../../src/executors/hosts/node-lease.ts';

/** When, in ms after the last word, the host sends KILL at the latest; looks each 50 ms. */
function deadAfterMs(lease: NodeLease, fromMs: number): number | undefined {
  let killAtMs = Number.POSITIVE_INFINITY;
  for (let nowMs = fromMs; nowMs < fromMs + 60_000; nowMs += 50) {
    const graceMs = lease.graceMs(nowMs);
    if (graceMs !== undefined) killAtMs = Math.min(killAtMs, nowMs + graceMs);
    if (nowMs >= killAtMs) return nowMs - fromMs;
  }
  return undefined;
}

for (const keptMs of [2_000, 2_500, 5_000, 7_000, 60_000]) {
  test(`nothing is left of a node that stands still or dies when a leader gives it up after ${keptMs} ms`, () => {
    for (const diesAfterMs of [0, 1_000, keptMs, null]) {
      const lease = new NodeLease();
      lease.heard(1_000 + keptMs, 1_000);
      if (diesAfterMs !== null) assert.equal(lease.graceMs(1_000 + Math.min(diesAfterMs, 500)), undefined);
      if (diesAfterMs === 0) lease.left(1_000);

      const deadMs = deadAfterMs(lease, 1_000);

      assert.ok(deadMs !== undefined && deadMs <= keptMs - 150, `${deadMs}`);
      // It has nearly all of that time to be started again.
      assert.ok(deadMs >= keptMs - 500, `${deadMs}`);
    }
  });
}

test('a node that dies long after its last answer leaves nothing behind', () => {
  const lease = new NodeLease();
  lease.heard(7_000, 0);
  lease.heard(7_000, 9_000);
  assert.equal(lease.graceMs(10_000), undefined, 'while it lives it is in charge');

  lease.left(10_000);

  assert.equal(lease.graceMs(10_000), 0);
});

test('what a next start of the node takes up goes on once a leader has heard that', () => {
  const lease = new NodeLease();
  lease.heard(7_000, 0);
  lease.left(1_000);

  lease.heard(0, 4_000);
  assert.equal(lease.graceMs(6_000), 750, 'a leader may give up the last one meanwhile');
  lease.heard(11_000, 6_000);

  assert.equal(lease.graceMs(8_000), undefined);
});

test('no leader waits for a machine that has slept', () => {
  const lease = new NodeLease();
  lease.heard(7_000, 0);

  assert.equal(lease.graceMs(1_000, 900), 0);
  lease.heard(0, 1_100);
  assert.equal(lease.graceMs(1_200, 900), undefined, 'but the node is there');
});

test('a node that still speaks keeps its attempts when its lease runs out, and one that falls silent then does not', () => {
  const lease = new NodeLease();
  lease.heard(7_000, 0);

  lease.heard(7_000, 6_500);

  assert.deepEqual([lease.graceMs(7_500), lease.graceMs(9_000), lease.graceMs(9_001)], [undefined, undefined, 0]);
});
