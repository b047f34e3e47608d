/** Jobs that are edited while a polling worker runs their attempts, on a real server. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { at } from '../http-transport.ts';
import { WorkerCluster } from './worker-cluster.ts';

const FIELDS = { schedule: '@manually', executor: 'worker', metadata: { team: 'a' } };

/** A worker with a scoped token and a running attempt of `mail`. */
async function busyWorker(jobs: readonly string[]) {
  const workers = await WorkerCluster.start(FIELDS);
  const put = (name: string, fields = {}) => workers.call('POST', '/v1/jobs', { name, ...FIELDS, ...fields });
  await put('other');
  const token = at(await workers.call('POST', '/v1/tokens/box', { role: 'runner', labels: { team: 'a' } }), 'token');
  // The server issues `place`, and a worker sends it back with each poll.
  let place: unknown = null;
  const poll = async (fields = {}, url = '/v1/work') => {
    const body = { worker: 'a'.repeat(32), jobs, slots: 2, place, ...fields };
    const headers = { authorization: `Bearer ${String(token)}` };
    const [reply] = await workers.cluster.send([{ method: 'POST', url, body, headers }]);
    assert.ok(reply !== undefined);
    place = at(reply.json, 'place') ?? place;
    return reply;
  };
  const ids = await workers.enqueue(1);
  const execution = at((await poll()).json, 'start.0.execution');
  assert.equal(typeof execution, 'string');
  const finish = () => poll({ runs: [{ execution, ended: true }] });
  return { workers, put, poll, finish, ids, execution };
}

type Edit = (fixture: Awaited<ReturnType<typeof busyWorker>>, name: string) => Promise<unknown>;

const EDITS: readonly (readonly [string, Edit, number])[] = [
  ['is deleted', ({ workers }, name) => workers.call('DELETE', `/v1/jobs/${name}`), 404],
  ['gets another executor', ({ put }, name) => put(name, { executor: 'shell', command: 'true' }), 409],
  ['leaves its scope', ({ put }, name) => put(name, { metadata: { team: 'b' } }), 403],
];
const SUCCEEDED = [{ state: 'succeeded', outcomes: ['succeeded'] }];

for (const [what, edit, rejectionStatus] of EDITS) {
  test(`a worker keeps serving its first job when its second job ${what}`, async () => {
    const fixture = await busyWorker(['mail', 'other']);
    const { workers, poll, finish, ids } = fixture;

    await edit(fixture, 'other');

    const { status, headers } = await finish();
    assert.deepEqual([status, await workers.summaries(ids)], [200, SUCCEEDED]);
    assert.match(String(headers['carillon-warning']), /other/);
    const [next] = await workers.enqueue(1);
    assert.equal(at((await poll()).json, 'start.0.run'), next);
    assert.equal((await poll({ worker: 'b'.repeat(32), place: null })).status, rejectionStatus);
    const partial = await poll({ worker: 'c'.repeat(32), place: null, partial: true, wait: '0s' });
    assert.equal(partial.status, rejectionStatus === 403 ? 403 : 200);
    if (partial.status === 200) assert.match(String(at(partial.json, 'unserved.0')), /other/);
  });

  test(`a worker whose only job ${what} finishes its attempt before it is rejected`, async () => {
    const fixture = await busyWorker(['mail']);
    const { workers, poll, finish, ids, execution } = fixture;

    await edit(fixture, 'mail');

    assert.ok(Number(at((await poll({}, '/v1/work/heartbeat')).json, 'valid_ms')) > 0);
    assert.equal((await poll({ worker: 'b'.repeat(32), runs: [{ execution }] })).status, 404);
    assert.deepEqual(at((await finish()).json, 'done'), [execution]);
    if (rejectionStatus !== 404) assert.deepEqual(await workers.summaries(ids), SUCCEEDED);
    assert.equal((await poll()).status, rejectionStatus);
  });
}

test("a busy worker is assigned no runs of a job while that job is outside the scope of the worker's token", async () => {
  const { workers, put, poll, execution } = await busyWorker(['mail']);
  const busyPoll = { runs: [{ execution }], wait: '2s' };

  await put('mail', { metadata: { team: 'b' } });
  const ids = await workers.enqueue(1);

  assert.deepEqual(at((await poll(busyPoll)).json, 'start'), []);
  const [waiting] = await workers.summaries(ids);
  assert.ok(waiting !== undefined && waiting.outcomes.length <= 2, JSON.stringify(waiting));
  await put('mail');
  assert.equal(at((await poll(busyPoll)).json, 'start.0.run'), ids[0]);
});
