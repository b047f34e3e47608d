/** Machine-readable codes and headers, which save clients from parsing error messages. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { dispatchRequest } from '../../src/api/dispatch.ts';
import { NEXT_LEVEL } from '../scheduler/machine.ts';
import { FakeBackend, fakeContext, jobView, runView } from './fake-backend.ts';
import { at, setup } from './http-transport.ts';
import { operationOf } from './operation-of.ts';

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

test('an operation that needs a higher feature level is refused with the reason upgrade-pending', async () => {
  const backend = new FakeBackend();
  const operation = { ...operationOf('delete'), level: NEXT_LEVEL };
  const request = { query: {}, body: new Uint8Array(), name: 'a', id: '' };

  const { status, body } = await dispatchRequest(fakeContext(backend), 'http', operation, request);

  assert.deepEqual([status, at(body, 'reason'), backend.submissions], [409, 'upgrade-pending', []]);
});

test('a run of a bulk request that needs a higher feature level has the reason upgrade-pending', async () => {
  const { call, backend } = setup();
  backend.stored.set('a', jobView('a'));
  backend.submit = async () => ({ type: 'runs', batch: 'm1', runs: [] });
  backend.level = 16;
  backend.knownServers = { ...backend.knownServers, level: { featureLevel: 16 } };

  for (const path of ['/v1/jobs/a/runs', '/v1/queues/a/runs']) {
    const { json, text } = await call('POST', path, { runs: [{ type: 'digest' }] });

    const [run] = at(json, 'runs') as readonly { problem: { code: string; reason?: string } }[];
    assert.deepEqual([run?.problem.code, run?.problem.reason], ['conflict', 'upgrade-pending'], text);
  }
});

test('a job that selects the event type `attention` is refused below feature level 12', async () => {
  const { call, backend } = setup();
  backend.level = 11;
  backend.knownServers = { ...backend.knownServers, level: { featureLevel: 11 } };
  const job = { name: 'a', schedule: '@manually', command: 'true', notify: { on: ['attention'] } };

  const { status, json } = await call('POST', '/v1/jobs', job);

  assert.deepEqual([status, at(json, 'reason')], [409, 'upgrade-pending']);
});
