import assert from 'node:assert/strict';
import { test } from 'node:test';
import { describeWait, type ExhaustedLimit } from '../../../src/jobs/runs/describe-wait.ts';
import { awaitedLimits } from '../../../web/runs/wait-reason.ts';

function whyOf(limits: readonly ExhaustedLimit[]): string {
  return `waits ${describeWait('limit', { lack: undefined, tags: null, nodes: null, limits })}`;
}

test("the limits and their holders are recovered from the server's explanation", () => {
  const holders = ['for', 'größe', 'and', 'd', 'e'].map((job, at) => ({ run: `0-${at}-h1`, job }));

  const limits = awaitedLimits({
    why: whyOf([
      { name: 'db-prod', holders },
      { name: 'crm.api', rate: '120/minute', holders: [] },
      { name: 'gpu', holders: [] },
    ]),
  });

  assert.deepEqual(limits, [
    { name: 'db-prod', rate: undefined, holders: holders.slice(0, 3), otherHolders: 2 },
    { name: 'crm.api', rate: '120/minute', holders: [], otherHolders: 0 },
    { name: 'gpu', rate: undefined, holders: [], otherHolders: 0 },
  ]);
});

test('other waits have no limit', () => {
  assert.deepEqual([awaitedLimits({ why: whyOf([]) }), awaitedLimits({})], [[], []]);
});
