/** Backpressure on low disk space. A `Shortage` with `isScarce` is critical. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { RunRow } from '../../../../src/scheduler/state/model/run-row.ts';
import type { Shortage } from '../../../../src/store/disk-space.ts';
import { checkState } from '../../invariants.ts';
import { makeJob, SECOND_MS } from '../../machine.ts';
import { put, Server } from '../../server.ts';

const MIB = 2 ** 20;
const LOW: Shortage = { freeBytes: 90 * MIB, isScarce: false };
const CRITICAL: Shortage = { freeBytes: 40 * MIB, isScarce: true };

/** A single voting server without slots, and an agent. */
function setup(): Server {
  const server = new Server();
  server.lead();
  server.hello('s1', { isServer: true, slots: 0 });
  server.hello('n1', { slots: 1 });
  server.advance(2 * SECOND_MS, ['s1', 'n1']);
  return server;
}

/** Advances time while the server reports this disk shortage. */
function advanceWith(server: Server, shortage: Shortage | null, delayMs = SECOND_MS): void {
  for (let elapsedMs = 0; elapsedMs < delayMs; elapsedMs += 500) {
    server.heartbeat('s1', shortage === null ? {} : { shortage });
    server.advance(500, ['n1']);
  }
}

function errorCode(server: Server, intent: Parameters<Server['submit']>[0], requestId?: string): string | undefined {
  const responses = server.submit(intent, requestId);
  server.advance(0);
  const [response] = responses;
  return response?.type === 'failed' ? response.code : response?.type;
}

test('on low disk space, requests that add data are rejected without a log entry, and others succeed', () => {
  const server = setup();
  put(server, { name: 'old' });
  put(server, { name: 'off', disabled: true });
  advanceWith(server, LOW);
  const before = server.proposed.length;

  const createJob = { type: 'put-job', job: makeJob({ name: 'new' }), runOnCreate: false } as const;
  assert.equal(errorCode(server, createJob), 'storage-low');
  assert.equal(errorCode(server, { ...createJob, job: makeJob({ name: 'new', disabled: true }) }), 'storage-low');
  assert.equal(errorCode(server, { type: 'run-job', name: 'old' }), 'storage-low');
  assert.equal(errorCode(server, { type: 'toggle-job', name: 'off' }), 'storage-low');
  assert.equal(errorCode(server, { ...createJob, job: makeJob({ name: 'off' }) }), 'storage-low');
  assert.equal(errorCode(server, { ...createJob, job: makeJob({ name: 'old' }), runOnCreate: true }), 'storage-low');
  assert.equal(server.proposed.length, before);
  assert.equal(errorCode(server, { ...createJob, job: makeJob({ name: 'old', keepRuns: 1 }) }), 'done');
  assert.equal(errorCode(server, { ...createJob, job: makeJob({ name: 'old', disabled: true }) }), 'done');
  assert.equal(errorCode(server, { type: 'delete-job', name: 'old' }), 'done');
  advanceWith(server, null);

  assert.equal(errorCode(server, createJob), 'done');
});

test('a low-disk error lists servers and free space, but a repeat of a completed request still succeeds', () => {
  const server = setup();
  const createJob = { type: 'put-job', job: makeJob(), runOnCreate: false } as const;
  assert.equal(errorCode(server, createJob, 'once'), 'done');
  advanceWith(server, LOW);

  const [refused] = server.submit({ type: 'run-job', name: createJob.job.name }, 'again');

  assert.match(refused?.type === 'failed' ? refused.message : '', /^nothing was done: .*s1: 90 MiB.* Free space/);
  assert.equal(errorCode(server, createJob, 'once'), 'done');
});

test('on critically low disk space, scheduled runs are shed and recorded as one range, and waiting runs do not start', () => {
  const server = setup();
  const uid = put(server, { name: 'tick', schedule: '* * * * * *', startWithinMs: 60 * SECOND_MS });
  advanceWith(server, null, 3 * SECOND_MS);
  const [waiting] = server.machine.openRuns(uid).filter((run) => run.state === 'pending');
  assert.ok(waiting !== undefined);
  const assignCount = server.commands('assign').length;
  advanceWith(server, CRITICAL);
  server.from({ type: 'finish', node: 'n1', boot: 1, finishes: [] });
  const activeCount = server.machine.openRuns(uid).length;

  advanceWith(server, CRITICAL, 10 * SECOND_MS);

  const newest = server.machine.fires(uid).at(-1);
  assert.deepEqual([newest?.outcome, newest?.reason], ['missed', 'shed']);
  assert.ok((newest?.count ?? 0) >= 10);
  assert.equal(server.machine.openRuns(uid).length, activeCount);
  assert.equal(server.commands('assign').length, assignCount);
  advanceWith(server, null, 2 * SECOND_MS);
  assert.ok(server.machine.openRuns(uid).length > activeCount, 'runs are created again');
});

test('a node whose disk is nearly full gets no work, and keeps its session', () => {
  const server = setup();
  server.hello('n2', { slots: 1 });
  put(server, { targets: 1 });
  server.heartbeat('n1', { shortage: CRITICAL });
  server.heartbeat('n2', { shortage: LOW });
  server.advance(100);

  assert.equal(errorCode(server, { type: 'run-job', name: 'job' }), 'done');
  server.advance(0);

  assert.deepEqual([server.sentTo('n1', 'execute').length, server.sentTo('n2', 'execute').length], [0, 1]);
  assert.equal(server.node('n1')?.isOpen, true);
});

test('a run is rejected if all matching nodes have full disks, and the error lists those nodes', () => {
  const server = setup();
  put(server, { name: 'job', tags: { my_role: 'web' } });
  put(server, { name: 'other', tags: { my_role: 'nobody' } });
  server.hello('a1', { tags: { my_role: 'web' } });
  for (let heartbeats = 0; heartbeats < 20; heartbeats += 1) {
    server.heartbeat('a1', { shortage: CRITICAL });
    server.advance(500, ['s1', 'n1']);
  }

  const messages = ['job', 'other'].map((name) => {
    const [response] = server.submit({ type: 'run-job', name });
    server.advance(0);
    return response?.type === 'done' && response.result.type === 'refused'
      ? response.result.message
      : JSON.stringify(response);
  });

  assert.match(messages[0] ?? '', /^job 'job': the live nodes that match take no work, .* full: make room on a1$/);
  assert.match(messages[1] ?? '', /^job 'other': no live node matches its tags/);
});

const PAYLOAD = JSON.stringify('x'.repeat(1_000));
const PURGE = { type: 'purge-queue', name: 'job', only: null } as const;
const QUEUE = { schedule: '@manually', executor: 'worker', executorConfig: {} } as const;

function setupBacklog(count: number): Server {
  const server = setup();
  put(server, QUEUE);
  for (let run = 0; run < count; run += 1)
    errorCode(server, { type: 'run-job', name: 'job', change: { payload: PAYLOAD } });
  assert.equal(storedRuns(server).length, count);
  return server;
}

function storedRuns({ machine }: Server): RunRow[] {
  return [...machine.rows().values()].filter((row) => row.type === 'run');
}

for (const retention of [{ keepRuns: 1, keepResultsForMs: 0 }, { keepRunsForMs: 2 * SECOND_MS }]) {
  test(`on critically low disk space, ${JSON.stringify(retention)} removes runs although no run ends`, () => {
    const server = setupBacklog(10);
    errorCode(server, PURGE);
    advanceWith(server, CRITICAL);
    assert.deepEqual(
      storedRuns(server).map(({ change }) => change?.payload),
      Array(10).fill(PAYLOAD),
    );

    put(server, { ...QUEUE, ...retention });
    advanceWith(server, CRITICAL, 3 * SECOND_MS);

    assert.equal(storedRuns(server).length, 1);
    checkState(server.machine);
  });
}

test('a purge on low disk space can delete the payloads, and its runs cannot run again without them', () => {
  const server = setupBacklog(100);
  advanceWith(server, CRITICAL);

  errorCode(server, { ...PURGE, evictsPayloads: true });
  advanceWith(server, null, 2 * SECOND_MS);

  const change = { storedPayload: { id: 'evicted', bytes: PAYLOAD.length } };
  assert.deepEqual(
    storedRuns(server).map((run) => [run.phase, run.change]),
    Array(100).fill(['cancelled', change]),
  );
  checkState(server.machine);
  const responses = server.submit({ type: 'run-job', name: 'job', change });
  server.advance(0);
  assert.match(JSON.stringify(responses), /the payload of the run was deleted/);
});
