import assert from 'node:assert/strict';
import { test } from 'node:test';
import { REDIAL_MS, redialDelayMs } from '../../../src/cluster/nats/reconnect-backoff.ts';

test('nodes that started at different times redial after different delays', () => {
  assert.deepEqual([0, 250.5].map(redialDelayMs), [REDIAL_MS, REDIAL_MS + 50]);
});
