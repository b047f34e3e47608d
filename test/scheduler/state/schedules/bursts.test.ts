/** Runs of queue schedules start in the entry that enqueues them, while workers have free slots. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { workerExecutorName } from '../../../../src/jobs/placement/node-executors.ts';
import { KNOWN_LEVEL } from '../../../../src/scheduler/state/model/feature-level.ts';
import type { QueueSchedule } from '../../../../src/scheduler/state/model/schedule-rows.ts';
import { checkState } from '../../invariants.ts';
import { makeJob, SECOND_MS } from '../../machine.ts';
import { scheduledQueue } from '../../scheduled-queue.ts';

const QUEUE = { executor: 'worker', executorConfig: {}, schedule: '@manually', targets: 1 };
const change = { payload: '1', acceptedFor: 'worker' };

/** The schedules `k0`, `k1` and so on are due within a second. */
function burst(slots: number, schedules: readonly Partial<QueueSchedule>[] = [{}, {}, {}]) {
  const queue = scheduledQueue(QUEUE);
  const { server, name } = queue;
  server.advance(2 * SECOND_MS);
  server.hello('w', { via: 'host', knownLevel: KNOWN_LEVEL, slots, executors: [workerExecutorName(name)] });
  server.advance(200);
  queue.save(schedules.map((own, at) => ({ key: `k${at}`, timing: { schedule: '3 * * * * *' }, change, ...own })));
  return {
    ...queue,
    running: () => queue.runs().flatMap(({ phase, schedule }) => (phase === 'running' ? [schedule] : [])),
    orders: () => server.sentTo('w', 'execute').flatMap(({ items }) => items),
  };
}

test('due schedules fill the free slots without a further entry, and their other runs wait', () => {
  const { server, machine, running, runs, orders } = burst(220, Array(250).fill({}));

  server.advance(SECOND_MS);

  assert.deepEqual([running().length, runs().length, server.commands('assign')], [220, 250, []]);
  assert.deepEqual(
    orders().flatMap(({ scheduleKey, alike = [] }) => [scheduleKey, ...alike.map((order) => order[4])]),
    running(),
  );
  assert.equal(orders().length, server.commands('end-delays').length);
  checkState(machine);
});

test('runs with different scheduled times do not share an order', () => {
  const { server, orders } = burst(2, [{}, { timing: { schedule: '4 * * * * *' } }]);
  server.refuse = () => 'overloaded';
  server.advance(2 * SECOND_MS);

  server.refuse = () => null;
  server.advance(100);

  assert.deepEqual(
    orders().map(({ scheduledAtMs }) => new Date(scheduledAtMs ?? 0).getUTCSeconds()),
    [3, 4],
  );
  assert.deepEqual(server.commands('assign'), [], 'the refused entries have released their slots');
});

for (const [rule, slots, schedules, expected] of [
  ['priorities', 1, [{}, { terms: { priority: 9 } }], ['k1']],
  ['concurrency keys', 2, [{ terms: { concurrencyKey: 'a' } }, { terms: { concurrencyKey: 'a' } }, {}], ['k0', 'k2']],
  ["a run's own executor", 2, [{ change: { acceptedFor: 'shell', executorConfig: { command: 'true' } } }, {}], ['k1']],
] as const)
  test(`a burst respects ${rule}`, () => {
    const { server, running } = burst(slots, schedules);

    server.advance(SECOND_MS);

    assert.deepEqual(running(), expected);
  });

test('a run that was enqueued in an earlier entry gets an offered slot first', () => {
  const { server, name, running } = burst(2);
  server.isHolding = true;
  const runs = [{ change }, { change, terms: { priority: 1 } }];
  server.submit({ type: 'run-jobs', name, runs, isLast: true, isUnbatched: true });
  server.advance(SECOND_MS);

  server.isHolding = false;
  server.release();
  server.advance(100);

  assert.deepEqual(running(), [undefined, undefined]);
});

test('slots that were offered before an edit of the queue are not used', () => {
  const { server, name, running, runs } = burst(3);
  server.isHolding = true;
  server.submit({ type: 'put-job', job: makeJob({ name, ...QUEUE, tags: { region: 'eu' } }), runOnCreate: false });
  server.advance(SECOND_MS);

  server.isHolding = false;
  server.release();
  server.advance(100);

  assert.deepEqual([running(), runs().length], [[], 3]);
});
