import assert from 'node:assert/strict';
import { test } from 'node:test';
import { checkState } from '../../scheduler/invariants.ts';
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

  const { started_at: startedAt, finished_at: finishedAt, ...progress } = started.json as Record<string, unknown>;
  assert.deepEqual([beforePurge.status, started.status], [404, 202]);
  assert.deepEqual(progress, { name: 'job', only: 'delayed', runs: 2, remaining: 0, done: true });
  assert.equal(finishedAt, startedAt);
  assert.deepEqual((await ask('runner', 'GET', PURGE_URL)).json, started.json);
});

async function purgeOnLowDisk(query: string) {
  const { ask, put, run, machine } = overrides();
  await put({ executor: 'worker' });
  const id = String(at((await run('admin', { delay: '1h', payload: 'x'.repeat(300) })).json, 'run.id'));
  const { nowMs } = machine;
  machine.apply({ type: 'note-shortage', nowMs, shortage: { isScarce: false, servers: [] } });
  const response = await ask('admin', 'POST', `${PURGE_URL}${query}`);
  machine.apply({ type: 'note-shortage', nowMs, shortage: null });
  const repeated = machine.submit({ type: 'settle-failures', name: 'job', action: 'replay', runs: [id] });
  return { response, repeated: JSON.stringify(repeated) };
}

test('a purge on low disk space warns that it keeps payloads, and its runs can be repeated', async () => {
  const { response, repeated } = await purgeOnLowDisk('');

  assert.match(JSON.stringify(response.headers), /--delete-payloads/);
  assert.doesNotMatch(repeated, /refused|conflict/);
});

test('delete_payloads also deletes payloads that are stored outside their runs', async () => {
  const { ask, put, run, machine } = overrides();
  await put({ executor: 'worker' });
  await run('admin', { payload: 'x'.repeat(300_000) });
  const hasPayloads = () => [...machine.rows().values()].some(({ type }) => type === 'payload');
  assert.equal(hasPayloads(), true);

  await ask('admin', 'POST', `${PURGE_URL}?delete_payloads=true`);

  assert.equal(hasPayloads(), false);
  checkState(machine);
});

test('with delete_payloads, the runs of a purge cannot be repeated', async () => {
  const { response, repeated } = await purgeOnLowDisk('?delete_payloads=true');

  assert.equal(at(response.json, 'deletes_payloads'), true);
  assert.match(repeated, /"conflict".*was deleted by a purge/);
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
