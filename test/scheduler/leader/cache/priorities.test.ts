/**
 * How slots are shared between priorities. Run causes are `h` (manual), `s` (schedule), `p` (parent) and `b`
 * (backfill).
 */
import assert from 'node:assert/strict';
import { type Random, seededRandom } from '../../../../src/base/random.ts';
import { causeOfRun, parseAttemptId, parseRunId, runIdOf } from '../../../../src/jobs/ids.ts';
import { PriorityTurns, priorityOfCause } from '../../../../src/scheduler/leader/cache/priorities.ts';
import { KNOWN_LEVEL } from '../../../../src/scheduler/state/model/feature-level.ts';
import { fc, pick, testRandom } from '../../../helpers/seed.ts';
import { test } from '../../../helpers/slow.ts';
import { hashedRunId } from '../../../jobs/hashed-run-id.ts';
import { MINUTE_MS, makeFinish, SECOND_MS } from '../../machine.ts';
import { leadingServer, put } from '../../server.ts';

/** The priorities that get the next `count` slots while all of `waiting` have runs. */
function allocateSlots(turns: PriorityTurns, waiting: readonly number[], count: number): string {
  const order: number[] = [];
  for (let slot = 0; slot < count; slot += 1) {
    const priority = turns.next(waiting) as number;
    turns.took(priority, waiting);
    order.push(priority);
  }
  return order.join('');
}

test("a run's priority is derived from what triggered the run", () => {
  const runs = [
    hashedRunId('0-1', 'h', 'x'),
    runIdOf('0-1', 's', 1),
    hashedRunId('0-1', 'p', 'x'),
    hashedRunId('0-1', 'b', 'x'),
  ];

  assert.deepEqual(runs.map(causeOfRun).map(priorityOfCause), [6, 5, 5, 1]);
});

for (const [waiting, order] of [
  [[5], '55555'],
  [[6, 5], '6666566665'],
  [[6, 1], '6666166661'],
  [[5, 1], '5555155551'],
  [[6, 5, 1], '66665666656666566665666616666566665666656666566661'],
] as const) {
  test(`when runs of priorities ${waiting.join(', ')} are waiting, slots go to those priorities in the order ${order}`, () => {
    assert.equal(allocateSlots(new PriorityTurns(), waiting, order.length), order);
  });
}

test('slots that a priority got while no other priority was waiting do not reduce its later share', () => {
  const turns = new PriorityTurns();
  allocateSlots(turns, [6], 100);

  assert.equal(allocateSlots(turns, [6, 5], 5), '66665');
});

test('no priority with waiting runs is starved, even after a failover', async () => {
  await fc.assert(
    fc.property(fc.nat(), (seed) => {
      const random = seededRandom(seed);
      const priorities = [6, 5, 3, 1];
      const trackedPriority = pick(random, priorities);
      const skipLimit = 5 ** (priorities.indexOf(trackedPriority) + 1);
      let turns = new PriorityTurns();
      let skipped = 0;
      for (let slot = 0; slot < 2_000; slot += 1) {
        if (random() < 0.001) {
          turns = new PriorityTurns();
          skipped = 0;
        }
        const waiting = priorities.filter((priority) => priority === trackedPriority || random() < 0.9);
        const priority = turns.next(waiting) as number;
        turns.took(priority, waiting);
        skipped = priority === trackedPriority ? 0 : skipped + 1;
        assert.ok(skipped < skipLimit, `${trackedPriority} was skipped ${skipped} times`);
      }
    }),
    { numRuns: 100 },
  );
});

/** Simulates a single slot whose run ends each second. Returns the attempts in the order in which they started. */
function startOrder(random: Random, changesLeader: boolean): readonly string[] {
  const server = leadingServer(1);
  server.servers.add('s1');
  server.hello('s1', { isServer: true, slots: 0, knownLevel: KNOWN_LEVEL });
  for (let job = 0; job < 10; job += 1) {
    put(server, { name: `crowd-${job}`, schedule: '@every 5s', targets: 1, startWithinMs: MINUTE_MS });
  }
  put(server, { name: 'asked', targets: 1 });
  const started: string[] = [];
  for (let second = 0; second < 50; second += 1) {
    if (second > 10 && random() < 0.5) server.submit({ type: 'run-job', name: 'asked' });
    if (changesLeader && second === 25) {
      server.role({ role: 'follower', leader: 's2' });
      server.advance(100);
      server.lead();
    }
    server.advance(SECOND_MS, ['n1']);
    const execution = server.sentTo('n1', 'execute').at(-1)?.items[0]?.execution;
    if (execution === undefined || execution === started.at(-1)) continue;
    started.push(execution);
    server.from({ type: 'finish', node: 'n1', boot: 1, finishes: [makeFinish(execution, 'succeeded')] });
  }
  return started;
}

test('manual runs overtake a burst of scheduled runs, which start in scheduled order', { slow: true }, () => {
  for (const changesLeader of [false, true]) {
    const started = startOrder(testRandom(), changesLeader);

    const scheduled = started.flatMap((id) => parseRunId(parseAttemptId(id)?.run ?? '')?.nominalMs ?? []);
    assert.ok(started.length >= 40, `${started.length} runs`);
    assert.ok(started.length - scheduled.length >= 8, `${started.length - scheduled.length} manual runs`);
    assert.deepEqual(
      scheduled,
      scheduled.toSorted((left, right) => left - right),
    );
  }
});

test('while no job is due, manual runs take all free slots in one log entry', () => {
  const server = leadingServer();
  put(server, { name: 'many', targets: 1, concurrency: 'allow' });
  // The first node has eight slots.
  for (let count = 0; count < 28; count += 1) server.submit({ type: 'run-job', name: 'many' });
  server.advance(SECOND_MS, ['n1']);

  server.hello('n2', { slots: 20 });
  server.advance(SECOND_MS, ['n1', 'n2']);

  assert.deepEqual(
    server.proposed.flatMap((command) => (command.type === 'assign' ? [command.items.length] : [])),
    [20],
  );
});
