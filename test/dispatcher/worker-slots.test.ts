/** Worker lease renewal and slot assignment on the leader. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { LeaseStatus } from '../../src/executors/protocol.ts';
import type { Job } from '../../src/jobs/job-fields.ts';
import { packFinish, silentSuccess, unpackFinish } from '../../src/jobs/packed-finish.ts';
import { workerExecutorName } from '../../src/jobs/placement/node-executors.ts';
import { makeFinish, makeJob } from '../scheduler/machine.ts';
import { Server } from '../scheduler/server.ts';

function setup(job: Partial<Job> = {}): Server {
  const server = new Server();
  server.lead();
  server.advance(2_000);
  for (const name of ['mail', 'sms'])
    server.submit({
      type: 'put-job',
      job: makeJob({ name, schedule: '@manually', executor: 'worker', executorConfig: {}, targets: 1, ...job }),
      runOnCreate: false,
    });
  return server;
}

function registerWorker(server: Server, node: string, slots: number, jobs = ['mail'], tags = {}): void {
  server.hello(node, { via: 'host', slots, tags, executors: jobs.map(workerExecutorName) });
  server.advance(20);
}

/** `terms` are the enqueue options of each run. */
function enqueue(server: Server, payloads: readonly number[], { name = 'mail', terms = {} } = {}): void {
  const runs = payloads.map((payload) => ({ change: { payload: String(payload), acceptedFor: 'worker' }, terms }));
  server.submit({ type: 'run-jobs', name, runs, isLast: true, isUnbatched: true });
}

/** The payloads that a worker was sent, by execution. */
function dispatchedTo(server: Server, node: string): Map<string, unknown> {
  const items = server.sentTo(node, 'execute').flatMap((message) => message.items);
  return new Map(
    items.flatMap(({ execution, config, alike: similarAttempts = [] }) => [
      [execution, config['input']] as const,
      ...similarAttempts.map(([id, , , input]) => [id, JSON.parse(input)] as const),
    ]),
  );
}

const payloadsOf = (server: Server, node: string) => [...dispatchedTo(server, node).values()];

function finishLast(server: Server, node: string): void {
  server.from({
    type: 'finish',
    node: 'host',
    boot: 1,
    finishes: [makeFinish([...dispatchedTo(server, node).keys()].at(-1) ?? '', 'succeeded')],
  });
}

for (const [description, slots, terms] of [
  ['waiting run', 1, {}],
  ['run of a concurrency key', 5, { concurrencyKey: 'a' }],
] as const)
  test(`the log entry that records a worker's result also starts the next ${description}`, () => {
    const server = setup();
    registerWorker(server, 'w', slots);
    enqueue(server, [1, 2, 3], { terms });

    finishLast(server, 'w');
    finishLast(server, 'w');

    assert.deepEqual([payloadsOf(server, 'w'), server.commands('assign')], [[1, 2, 3], []]);
    assert.equal(server.sentTo('host', 'acknowledge').length, 2);
  });

test("waiting runs are dispatched in order to the matching workers of their queue, until the workers' slots are full", () => {
  const server = setup({ tags: { region: 'eu' } });
  enqueue(server, [1, 2, 3, 4, 5, 6]);

  registerWorker(server, 'other-queue', 9, ['sms'], { region: 'eu' });
  registerWorker(server, 'other-region', 9, ['mail'], { region: 'us' });
  registerWorker(server, 'w', 4, ['mail'], { region: 'eu' });

  assert.deepEqual(
    ['other-queue', 'other-region', 'w'].map((node) => payloadsOf(server, node)),
    [[], [], [1, 2, 3, 4]],
  );
  assert.equal(server.sentTo('w', 'execute')[0]?.items.length, 1);
});

test('a run with option overrides is dispatched with its full configuration', () => {
  const server = setup();
  enqueue(server, [1, 2]);
  enqueue(server, [3], { terms: { headers: { tenant: 'a' } } });
  enqueue(server, [4]);

  registerWorker(server, 'w', 4);

  assert.deepEqual(
    server.sentTo('w', 'execute')[0]?.items.map(({ headers }) => headers),
    [undefined, { tenant: 'a' }, undefined],
  );
});

test('a freed slot goes to the run with the highest priority', () => {
  const server = setup();
  registerWorker(server, 'w', 1);
  enqueue(server, [1, 2]);
  enqueue(server, [3], { terms: { priority: 9 } });

  finishLast(server, 'w');

  assert.deepEqual(payloadsOf(server, 'w'), [1, 3]);
});

test('queues that share a worker are served round-robin', () => {
  const server = setup();
  enqueue(server, [1, 2, 3]);
  enqueue(server, [11, 12, 13], { name: 'sms' });
  registerWorker(server, 'w', 1, ['mail', 'sms']);

  for (let count = 0; count < 3; count += 1) finishLast(server, 'w');

  assert.deepEqual(payloadsOf(server, 'w'), [1, 11, 2, 12]);
});

test('a batched lease report renews only workers with an open session, and a worker reported as disconnected gets no runs', () => {
  const server = setup();
  for (const node of ['ready', 'away', 'silent']) registerWorker(server, node, 2);
  const status = (node: string): LeaseStatus => [
    node,
    server.node(node)?.session ?? 1,
    0,
    node === 'away' ? 'away' : 'ready',
  ];
  const report = (nodes: readonly string[]) =>
    server.from({ type: 'leases', node: 'host', boot: 1, report: 1, workers: nodes.map(status) });
  for (let second = 0; second < 15; second += 1) {
    report(['ready', 'away']);
    server.advance(1_000);
  }

  report(['ready', 'silent', 'away', 'unknown']);
  enqueue(server, [1, 2, 3]);

  assert.deepEqual(server.sentTo('host', 'leases-renewed').at(-1)?.declined, [1, 3]);
  assert.deepEqual(
    ['ready', 'away', 'silent'].map((node) => payloadsOf(server, node)),
    [[1, 2], [], []],
  );
});

test('an attempt result round-trips through `packFinish` and `unpackFinish` without losing a field', () => {
  const minimalResult = silentSuccess('e', 5, 9, '1');
  const extraFields = [
    { reporter: 'a' },
    { resultParts: 2 },
    { exitCode: 0 },
    { outputBytes: 1 },
    { reason: 'r' },
    { startedAtMs: null },
  ];

  assert.deepEqual(packFinish(minimalResult), ['e', 5, 4, '1']);
  for (const finish of [minimalResult, ...extraFields.map((other) => ({ ...minimalResult, ...other }))])
    assert.deepEqual(unpackFinish(packFinish(finish)), finish);
});

test('with hundreds of unresponsive workers, a run goes to the live worker, which is asked to reconcile its attempts after it reconnects', () => {
  const server = setup();
  for (let count = 0; count < 320; count += 1)
    server.hello(`silent-${count}`, { via: 'dead', slots: 9, executors: [workerExecutorName('mail')] });
  server.advance(3_500);
  registerWorker(server, 'w', 1);

  enqueue(server, [1]);
  server.hello('w', { via: 'other', boot: 2 });
  server.advance(300);

  assert.deepEqual([payloadsOf(server, 'w'), server.sentTo('w', 'reconcile').length], [[1], 1]);
});
