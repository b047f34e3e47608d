import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Purge } from '../../../src/api/queues/purge-definitions.ts';
import { purgeText } from '../../../src/cli/commands/queues/purge.ts';
import { CANCELLED_PER_ENTRY } from '../../../src/scheduler/state/runs/apply-queue-purge.ts';
import { at } from '../http-transport.ts';
import { overrides } from '../run-overrides.ts';

const PURGE_URL = '/v1/queues/job/purge';

async function withBacklog() {
  const api = overrides();
  await api.put({ executor: 'worker' });
  for (const delay of ['0s', '1h', '1h']) await api.ask('admin', 'POST', '/v1/jobs/job/run?wait=false', { delay });
  return api;
}

test('a purge returns its progress, which can be read again', async () => {
  const { ask } = await withBacklog();
  const beforePurge = await ask('runner', 'GET', PURGE_URL);

  const started = await ask('scoped-operator', 'POST', `${PURGE_URL}?only=delayed`);

  const { started_at: _at, ...progress } = started.json as Record<string, unknown>;
  assert.deepEqual([beforePurge.status, started.status], [404, 202]);
  assert.deepEqual(progress, { name: 'job', only: 'delayed', runs: 2, remaining: 0, done: true });
  assert.deepEqual((await ask('runner', 'GET', PURGE_URL)).json, started.json);
});

test('a purge reports that it deletes payloads once disk space is low, and such a run cannot be repeated', async () => {
  const { ask, put, run, machine } = overrides();
  await put({ executor: 'worker' });
  for (let count = 0; count < CANCELLED_PER_ENTRY; count += 1) await run('admin', {});
  const last = String(at((await run('admin', { delay: '1h', payload: 'x'.repeat(300) })).json, 'run.id'));
  const started = await ask('admin', 'POST', PURGE_URL);
  const { nowMs } = machine;

  machine.apply({ type: 'note-shortage', nowMs, shortage: { isScarce: false, servers: [] } });
  machine.apply({ type: 'continue-purge', nowMs, uid: machine.uid('job') ?? '' });
  machine.apply({ type: 'note-shortage', nowMs, shortage: null });
  // The fixture updates its view of the job on a write.
  await run('admin', {});

  const ended = (await ask('admin', 'GET', PURGE_URL)).json as Purge;
  assert.deepEqual([at(started.json, 'deletes_payloads'), ended.deletes_payloads], [undefined, true]);
  assert.match(purgeText(ended), /^cancelled 81 runs of job job; .* cannot be repeated\n$/);
  const repeated = machine.submit({ type: 'settle-failures', name: 'job', action: 'replay', runs: [last] });
  assert.match(JSON.stringify(repeated), /"conflict".*was deleted by a purge while disk space was low/);
});

test('a purge with a filter that would be ignored, or without the permission, cancels nothing', async () => {
  const { ask, machine } = await withBacklog();

  const replies = [
    await ask('admin', 'POST', `${PURGE_URL}?onyl=delayed`),
    await ask('admin', 'POST', `${PURGE_URL}?only=`),
    await ask('admin', 'POST', `${PURGE_URL}?only=running`),
    await ask('admin', 'POST', PURGE_URL, { only: 'delayed' }),
    await ask('runner', 'POST', PURGE_URL),
  ];

  assert.deepEqual(
    replies.map(({ status }) => status),
    [400, 400, 400, 400, 403],
  );
  assert.equal(machine.status(machine.uid('job') ?? '').purge, null);
});

test('deleting a job returns the number of cancelled runs, and warns about them', async () => {
  const { ask } = await withBacklog();

  const reply = await ask('admin', 'DELETE', '/v1/jobs/job');

  assert.deepEqual(at(reply.json, 'cancelled_runs'), { waiting: 1, delayed: 2, retrying: 0 });
  assert.equal(reply.headers['carillon-warning'], 'deleting job job has cancelled 1 waiting run and 2 delayed runs');
});
