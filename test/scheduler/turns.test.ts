import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Random, seededRandom } from '../../src/base/random.ts';
import { causeOfRun, parseExecutionId, parseRunId, runIdOf } from '../../src/jobs/ids.ts';
import { PriorityTurns, priorityOfCause } from '../../src/scheduler/leader/cache/priorities.ts';
import { KNOWN_LEVEL } from '../../src/scheduler/state/model/feature-level.ts';
import { fc, pick, testRandom } from '../helpers/seed.ts';
import { hashedRunId } from '../jobs/hashed-run-id.ts';
import { MINUTE_MS, makeFinish, SECOND_MS } from './machine.ts';
import { leadingServer, put } from './server.ts';

/** Who gets the next slots while all of these wait. */
function slots(turns: PriorityTurns, waiting: readonly number[], count: number): string {
  const order: number[] = [];
  for (let slot = 0; slot < count; slot += 1) {
    const priority = turns.next(waiting) as number;
    turns.took(priority, waiting);
    order.push(priority);
  }
  return order.join('');
}

test('a run has its priority by what caused it', () => {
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
  test(`where ${waiting.join(', ')} wait, slots go to ${order}`, () => {
    assert.equal(slots(new PriorityTurns(), waiting, order.length), order);
  });
}

test('slots that nobody below wanted do not count as a preference', () => {
  const turns = new PriorityTurns();
  slots(turns, [6], 100);

  assert.equal(slots(turns, [6, 5], 5), '66665');
});

test('whoever comes and goes, no priority with waiting runs goes without its share, also under a new leader', () => {
  fc.assert(
    fc.property(fc.nat(), (storySeed) => {
      const random = seededRandom(storySeed);
      const all = [6, 5, 3, 1];
      const watched = pick(random, all);
      const share = 5 ** (all.indexOf(watched) + 1);
      let turns = new PriorityTurns();
      let passedOver = 0;
      for (let slot = 0; slot < 2_000; slot += 1) {
        if (random() < 0.001) {
          turns = new PriorityTurns();
          passedOver = 0;
        }
        const waiting = all.filter((priority) => priority === watched || random() < 0.9);
        const priority = turns.next(waiting) as number;
        turns.took(priority, waiting);
        passedOver = priority === watched ? 0 : passedOver + 1;
        assert.ok(passedOver < share, `${watched} was passed over ${passedOver} times`);
      }
    }),
    { numRuns: 100, includeErrorInReport: true },
  );
});

/** One node with a single slot; each second its run ends. Gives the runs in the order in which they got the slot. */
function served(random: Random, changesLeader: boolean): readonly string[] {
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
    const execution = server.told('n1', 'execute').at(-1)?.items[0]?.execution;
    if (execution === undefined || execution === started.at(-1)) continue;
    started.push(execution);
    server.from({ type: 'finish', node: 'n1', boot: 1, finishes: [makeFinish(execution, 'succeeded')] });
  }
  return started;
}

test('who waits for a result stands behind no crowd of scheduled runs, and those run in the order of their times', () => {
  for (const changesLeader of [false, true]) {
    const started = served(testRandom(), changesLeader);

    const scheduled = started.flatMap((id) => parseRunId(parseExecutionId(id)?.run ?? '')?.nominalMs ?? []);
    assert.ok(started.length >= 40, `${started.length} runs`);
    assert.ok(started.length - scheduled.length >= 8, `${started.length - scheduled.length} by hand`);
    assert.deepEqual(
      scheduled,
      scheduled.toSorted((left, right) => left - right),
    );
  }
});

test('while nothing is due no slot is kept for it: runs by hand take all that come free, with one entry', () => {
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
