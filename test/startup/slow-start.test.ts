/** A slow start on a busy machine must not count as a failure. */
import assert from 'node:assert/strict';
import { syncBuiltinESMExports } from 'node:module';
import { test } from 'node:test';
import timers from 'node:timers/promises';
import { CodedError } from '../../src/base/errors.ts';
import { SLOW_MS, warnIfSlow } from '../../src/base/log/slow-start.ts';
import { waitUntilRunnable } from '../../src/startup/dev-node.ts';
import { Phases } from '../../src/startup/phases.ts';
import { type LocalRequest, putSampleJob } from '../../src/startup/sample-jobs.ts';
import { FakeBackend } from '../api/fake-backend.ts';
import { VirtualClock } from '../base/virtual-clock.ts';

const SELF = { node: 'n', boot: 7 } as const;

function failingBackend(error: CodedError) {
  const backend = new FakeBackend();
  let polls = 0;
  const health = async () => ({ ...(await backend.health()), isLeader: true });
  const members = async () => {
    polls += 1;
    if (polls < 3) throw error;
    return { items: [{ ...SELF, isAlive: true, executors: ['shell', 'nats'] }], total: 1, index: 1 } as never;
  };
  return { backend: { health, cluster: { members } }, polls: () => polls };
}

test('start-up retries a state query that times out', async () => {
  const { backend, polls } = failingBackend(new CodedError('deadline', 'no answer within 5000 ms'));

  await waitUntilRunnable(backend, { self: SELF });

  assert.equal(polls(), 3);
});

test('a new node finishes starting only after the cluster has recorded which executors it has', async () => {
  const executorsPerPoll = [['shell'], ['shell'], ['shell', 'greet']];
  const health = async () => ({ isLeader: true }) as never;
  const members = async () => ({ items: [{ ...SELF, isAlive: true, executors: executorsPerPoll.shift() }] }) as never;

  await waitUntilRunnable({ health, cluster: { members } }, { self: SELF });

  assert.deepEqual(executorsPerPoll, []);
});

test('a node starts even if the cluster never records its executors, as on a nearly full disk', async (t) => {
  t.mock.method(timers, 'setTimeout', () => timers.setImmediate());
  syncBuiltinESMExports();
  t.after(() => {
    t.mock.restoreAll();
    syncBuiltinESMExports();
  });
  let polls = 0;
  const health = async () => ({ isLeader: true }) as never;
  const members = async () => {
    polls += 1;
    return { items: [{ ...SELF, isAlive: true, executors: ['shell'] }] } as never;
  };

  await waitUntilRunnable({ health, cluster: { members } }, { self: SELF });

  assert.equal(polls, 32);
});

test('a node does not start if its state storage has failed', async () => {
  const { backend } = failingBackend(new CodedError('thread-died', 'it has died'));

  await assert.rejects(waitUntilRunnable(backend, { self: SELF }), /it has died/);
});

test('saving the sample job is retried on a slow server, but not after a rejection', async () => {
  const codes = [503, 404, 504, 201];
  const sendRequest: LocalRequest = async () => ({ statusCode: codes.shift() ?? 400, body: '' });

  await putSampleJob(sendRequest, null);

  assert.deepEqual(codes, []);
  await assert.rejects(putSampleJob(sendRequest, null), /the sample job was refused: 400/);
});

test('a slow start-up periodically logs what it is waiting for', async () => {
  const clock = new VirtualClock();
  const lines: string[] = [];
  const log = { warn: (line: string) => void lines.push(line) };
  let finishWork = (): void => {};
  const work = new Promise<void>((resolve) => {
    finishWork = resolve;
  });

  const watched = warnIfSlow({ clock, log }, 'its log', work);
  clock.advance(2 * SLOW_MS);
  finishWork();
  await watched;
  clock.advance(SLOW_MS);

  assert.deepEqual(
    lines,
    [10, 20].map((seconds) => `start-up is slow: still waiting for its log after ${seconds} s`),
  );
});

test('only the current phase of a start-up or shutdown is reported as slow, and none while the node is up', () => {
  const clock = new VirtualClock();
  const lines: string[] = [];
  const phases = new Phases(clock);
  phases.log = { warn: (line) => void lines.push(line) };

  phases.starting('its port');
  clock.advance(SLOW_MS - 1);
  phases.starting('its log');
  clock.advance(SLOW_MS);
  phases.end();
  clock.advance(SLOW_MS);
  phases.stopping('its jobs');
  clock.advance(SLOW_MS);

  assert.deepEqual(lines, [
    'start-up is slow: still waiting for its log after 10 s',
    'shutdown is slow: still waiting for its jobs after 10 s',
  ]);
});
