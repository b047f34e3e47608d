/** Machine-readable codes and headers, which save clients from parsing error messages. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { OLDEST_LEVEL } from '../../src/scheduler/state/model/feature-level.ts';
import { jobView, runView } from './fake-backend.ts';
import { at, setup } from './http-transport.ts';

test('only blocked runs have blocked_by', async () => {
  const { call, backend } = setup();
  backend.stored.set('a', jobView('a'));
  const runs = [runView('0-2a-s1', { state: 'pending', reason: 'overlap' }), runView('0-2a-s2', { state: 'running' })];
  backend.listed = { items: runs.map((run) => ({ run, nodes: [], startedMs: null, tookMs: null })), next: null };
  backend.runs.blocker = (run) => (run === '0-2a-s1' ? 'overlap' : null);

  const { json } = await call('GET', '/v1/runs');

  const items = at(json, 'items') as readonly { blocked_by?: string }[];
  assert.deepEqual(
    items.map((item) => item.blocked_by),
    ['overlap', undefined],
  );
});

test('a request that needs the next feature level is refused with the reason upgrade-pending', async () => {
  const { call, backend } = setup();
  backend.level = OLDEST_LEVEL;
  backend.knownServers = { ...backend.knownServers, level: { featureLevel: OLDEST_LEVEL } };
  const job = { name: 'a', command: 'true', nats_subjects: ['orders.new'], nats_stream: 'ORDERS' };

  const { status, json, text } = await call('POST', '/v1/jobs?stream_position=42@1798000000000', job);

  assert.deepEqual([status, at(json, 'reason'), backend.submissions], [409, 'upgrade-pending', []], text);
});
