import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Queue } from '../../../../src/api/queues/schemas.ts';
import { drainText } from '../../../../src/cli/commands/queues/list.ts';

test('a backlog is said never to drain only once its oldest run has waited a minute', () => {
  const since = '2027-01-05T12:00:00Z';
  const queue = { waiting: 1, waiting_since: since, out_per_minute: 0, drain_ms: null } as Queue;

  const texts = [5_000, 60_000].map((waitedMs) => drainText(queue, Date.parse(since) + waitedMs));

  assert.deepEqual(texts, ['-', 'never']);
});
