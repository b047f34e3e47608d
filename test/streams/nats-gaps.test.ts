import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type GapEvidence, recordGap } from '../../src/streams/nats-gaps.ts';

test('without a filter, a gap in the middle of a stream is a loss unless it may be older than the job', () => {
  const config = { subjects: ['orders.>'], retention: 'limits' };
  const evidence = { info: { config, state: { first_seq: 1 } }, nowMs: 9_000, samples: [] } as unknown as GapEvidence;
  const lostWith = (initialLast: number): string[] => {
    const source = { stream: 'ORDERS', subjects: config.subjects, filterFrom: 1, initialLast, restoredMs: 0 };
    const ledger = { revision: 1, requests: 0, source, earlier: [], ranges: [] };
    const cursor = { stream: 'ORDERS', sequence: 4, storedMs: 4_000 };
    const { ranges } = recordGap({ cursor, ledger }, { sequence: 7, storedMs: 7_000 }, evidence).ledger;
    return ranges.map(({ first, last, reason }) => `${first}-${last} ${reason}`);
  };

  assert.deepEqual([lostWith(4), lostWith(7)], [['5-7 discarded'], []]);
});
