import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { SendRequest } from '../../src/client/client.ts';
import { changeRuns, countRuns } from '../../src/client/scans.ts';

test('counts and bulk actions add up the payloads that each step did not search', async () => {
  const step = {
    count: 0,
    groups: [],
    matched: 0,
    changed: 0,
    skipped: {},
    sample: [],
    scanned: 2,
    skipped_payloads: 2,
  };
  const ask: SendRequest = async ({ query }) =>
    ({ text: JSON.stringify({ ...step, next: query?.['cursor'] ? null : 'more' }) }) as Awaited<
      ReturnType<SendRequest>
    >;

  assert.equal((await countRuns(ask, { operation: 'run-count' })).skipped_payloads, 4);
  assert.equal((await changeRuns(ask, { operation: 'runs-cancel' })).skipped_payloads, 4);
});
