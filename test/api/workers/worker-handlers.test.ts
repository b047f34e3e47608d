/** A worker's poll request. The server issues `place`, and a worker sends it back with each poll. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readWorkerCall as readBytes } from '../../../src/api/workers/read-call.ts';
import type { WorkerCall } from '../../../src/api/workers/worker-call.ts';
import { jobView } from '../fake-backend.ts';
import { at, setup } from '../http-transport.ts';

const WORK_REQUEST = { worker: '0'.repeat(32), jobs: ['resize'] };
const readWorkerCall = (call: object) => readBytes(Buffer.from(JSON.stringify(call)));

test("a worker's tags must be an object of strings, or absent", () => {
  assert.deepEqual(readWorkerCall({ ...WORK_REQUEST, tags: { gpu: 'yes' } }).tags, { gpu: 'yes' });
  assert.deepEqual([readWorkerCall({ ...WORK_REQUEST, tags: null }).tags, readWorkerCall(WORK_REQUEST).tags], [{}, {}]);
  for (const tags of ['gpu', ['gpu'], { gpu: 1 }])
    assert.throws(() => readWorkerCall({ ...WORK_REQUEST, tags }), { code: 'invalid', message: /tags/ });
});

test("a worker's types must be lists of valid types for its jobs, with at most 1,000 in total", () => {
  const many = (length: number) => Array.from({ length }, (_, number) => String(number).padStart(128, 't'));
  const typesOf = (types: unknown) => readWorkerCall({ ...WORK_REQUEST, types }).types;

  assert.deepEqual(typesOf({ resize: ['b', '', 'a/b', 'b'] }), [['resize', ['', 'a/b', 'b']]]);
  assert.deepEqual([typesOf(null), typesOf({})], [undefined, undefined]);
  assert.equal(typesOf({ resize: many(1_000) })?.[0]?.[1].length, 1_000);
  for (const types of [['a'], { Resize: ['a'] }, ...['a', [], [1], ['a b'], many(1_001)].map((resize) => ({ resize }))])
    assert.throws(() => typesOf(types), { code: 'invalid', message: /types/ });
});

/** A server with one worker job, which may not have been replicated to it yet. */
function serverWithWorkers() {
  const calls: WorkerCall[] = [];
  const response = { place: 's.1', start: [], stop: [], done: [], validMs: 10_000 };
  const handleCall = async (call: WorkerCall) => {
    calls.push(call);
    return response;
  };
  const fixture = setup({
    workers: { call: handleCall, attach: () => assert.fail('unexpected stream'), abandon() {} },
  });
  const view = jobView('resize');
  const job = { ...view, job: { ...view.job, executor: 'worker' } };
  return { ...fixture, calls, job };
}

test('a lagging server catches up with the leader instead of rejecting a worker for a job that the server has not seen yet', async () => {
  const { call, backend, calls, job } = serverWithWorkers();
  backend.catchUp = async () => void backend.stored.set('resize', job);

  const { status } = await call('POST', '/v1/work', WORK_REQUEST);

  assert.deepEqual([status, calls.length], [200, 1]);
});

test('a worker for an unknown job is rejected', async () => {
  const { call, calls } = serverWithWorkers();

  const { status, json } = await call('POST', '/v1/work', WORK_REQUEST);

  assert.deepEqual([status, at(json, 'code'), calls.length], [404, 'not-found', 0]);
});

test('a worker that reports attempts without the `place` field is rejected', async () => {
  const { call } = serverWithWorkers();

  const { status, json } = await call('POST', '/v1/work', { ...WORK_REQUEST, runs: [{ execution: 'e1' }] });

  assert.equal(status, 400);
  assert.match(String(at(json, 'detail')), /place/);
});

test('the result of a worker keeps numbers that JavaScript would round', async () => {
  const { call, backend, calls, job } = serverWithWorkers();
  backend.stored.set('resize', job);
  const result = '{"id": 12345678901234567890}';
  const runs = `[{"execution": "e1"}, {"execution": "e2", "ended": true, "result": ${result}}]`;

  await call(
    'POST',
    '/v1/work',
    `{"worker": "${WORK_REQUEST.worker}", "jobs": ["resize"], "place": "s.1", "runs": ${runs}}`,
  );

  assert.deepEqual(
    calls[0]?.runs.map(({ end }) => end?.result),
    [undefined, '{"id":12345678901234567890}'],
  );
});

test('the strings that a server keeps for a worker are bounded', () => {
  const longText = 'x'.repeat(500_000);
  const calls = [
    ['tags', { tags: { gpu: longText } }],
    ['tags', { tags: { [longText]: 'yes' } }],
    ['place', { place: longText }],
    ['execution', { place: 's.1', runs: [{ execution: longText }] }],
  ] as const;

  for (const [field, call] of calls)
    assert.throws(() => readWorkerCall({ ...WORK_REQUEST, ...call }), { code: 'invalid', message: new RegExp(field) });
  assert.equal(readWorkerCall({ ...WORK_REQUEST, tags: { a: 'x'.repeat(8_191) } }).tags['a']?.length, 8_191);
});
