/** How the leader assigns runs of many types, by slot offers and by placement. */

import assert from 'node:assert/strict';
import type { Job } from '../../../src/jobs/job-fields.ts';
import { TYPE_PAUSES_MAX } from '../../../src/jobs/pause.ts';
import { workerExecutorName } from '../../../src/jobs/placement/node-executors.ts';
import type { EnqueueOptions } from '../../../src/jobs/runs/enqueue-options.ts';
import { KNOWN_LEVEL } from '../../../src/scheduler/state/model/feature-level.ts';
import { TYPE_LANES_MAX, WAITING_TYPES_MAX } from '../../../src/scheduler/state/queue/lanes.ts';
import { test } from '../../helpers/slow.ts';
import { makeFinish, makeJob } from '../machine.ts';
import { Server } from '../server.ts';

const RUNS_PER_ENTRY = 500;
/** A worker that shares its slots with another queue gets no slot offers. */
const PATHS = { offers: ['mail'], placement: ['mail', 'sms'] };

const numbered = (length: number, from = 0) => Array.from({ length }, (_, number) => `id-${from + number}`);

function setup(job: Partial<Job> = {}) {
  const server = new Server();
  server.lead();
  server.advance(2_000);
  const fields = { schedule: '@manually', executor: 'worker', executorConfig: {}, targets: 1, ...job };
  for (const name of PATHS.placement)
    server.submit({ type: 'put-job', job: makeJob({ name, ...fields }), runOnCreate: false });
  const finished = new Set<string>();
  let payload = 0;
  /** The attempts that a worker was sent, with the number of each run. */
  const sentTo = (node: string) =>
    server
      .sentTo(node, 'execute')
      .flatMap(({ items }) => items)
      .flatMap(({ execution, config, input = config['input'], type, alike = [] }) => [
        { execution, number: Number(input), type },
        ...alike.map((order) => ({ execution: order[0], number: Number(order[3]), type: order[6] })),
      ]);
  const connect = (node: string, slots: number, types?: readonly string[], jobs = PATHS.offers, boot = 1): void => {
    const declared = types && { types: [['mail', types] as const] };
    server.hello(node, {
      via: 'host',
      boot,
      knownLevel: KNOWN_LEVEL,
      slots,
      executors: jobs.map(workerExecutorName),
      ...declared,
    });
    server.advance(20);
  };
  const enqueue = (types: readonly string[], options: EnqueueOptions = {}, name = 'mail'): void => {
    const runs = types.map((type) => ({
      change: { payload: String(payload++), acceptedFor: 'worker' },
      terms: { type, ...options },
    }));
    while (runs.length > 0)
      server.submit({ type: 'run-jobs', name, runs: runs.splice(0, RUNS_PER_ENTRY), isLast: true, isUnbatched: true });
  };
  const drain = (node: string) => {
    for (;;) {
      const running = sentTo(node).filter(({ execution }) => !finished.has(execution));
      if (running.length === 0) return sentTo(node);
      for (const { execution } of running) finished.add(execution);
      const finishes = running.map(({ execution }) => makeFinish(execution, 'succeeded'));
      server.from({ type: 'finish', node: 'host', boot: 1, finishes });
      server.advance(20, [node]);
    }
  };
  return { server, sentTo, connect, enqueue, drain };
}

for (const [path, jobs] of Object.entries(PATHS)) {
  for (const count of [105, 600])
    test(`runs of ${count} interleaved types start in FIFO order, past an unknown type (${path})`, {
      slow: true,
    }, () => {
      const { connect, enqueue, drain } = setup();
      const types = Array.from({ length: 3 * count }, (_, number) => `id-${(number * 11) % count}`);
      enqueue(['unknown', ...types]);

      connect('w', 16, numbered(count), jobs);

      assert.deepEqual(
        drain('w').map(({ number, type }) => [number, type]),
        types.map((type, number) => [number + 1, type]),
      );
    });

  test(`a backlog of one type does not delay the idle worker of another (${path})`, () => {
    const { connect, enqueue, sentTo } = setup();
    connect('busy', 2, ['a'], jobs);
    connect('idle', 1, ['b'], jobs);

    enqueue(['a', 'a', 'a', 'a', 'b', 'b']);

    assert.deepEqual(
      ['busy', 'idle'].map((node) => sentTo(node).map(({ number }) => number)),
      [[0, 1], [4]],
    );
  });

  test(`a run of an unknown type causes no log entries while it waits (${path})`, () => {
    const { server, connect, enqueue } = setup();
    connect('w', 2, ['a'], jobs);

    enqueue(['unknown']);
    server.advance(5_000, ['w']);

    assert.deepEqual(server.commands('assign'), []);
  });

  test(`a run whose assignment was not appended is assigned again, ahead of newer runs (${path})`, () => {
    const { server, connect, enqueue, drain } = setup();
    enqueue(['a', 'b', 'a']);
    server.refuse = ({ type }) => (type === 'assign' ? 'overloaded' : null);
    connect('w', 2, ['a', 'b'], jobs);

    server.refuse = () => null;
    server.advance(2_000, ['w']);

    assert.deepEqual(
      drain('w').map(({ number }) => number),
      [0, 1, 2],
    );
  });
}

test('the entry that records a result starts the next typed run, and one order lists runs of different types', () => {
  const { server, connect, enqueue, drain } = setup();
  enqueue(['unknown', ...numbered(4), ...numbered(4)]);
  connect('w', 4, numbered(4));

  assert.equal(drain('w').length, 8);

  assert.equal(server.commands('assign').length, 1);
  assert.deepEqual(
    server.sentTo('w', 'execute').map(({ items }) => items.length),
    [1, 1],
  );
});

test('slots offered while all waiting runs are reserved start no run twice, and remain free for another queue', () => {
  const { server, connect, enqueue, sentTo, drain } = setup();
  connect('other', 1, ['b'], PATHS.placement);
  enqueue(['a', 'a']);
  server.isHolding = true;
  connect('w', 4, ['a']);
  connect('other', 1, undefined, ['sms'], 2);
  // Only `w` is registered. `other` still serves both queues, so placement reserves the two runs.
  server.releaseSome(1);

  // Now `other` serves only `sms`, which allows an offer before the placement is committed.
  server.releaseSome(1);
  server.advance(1_000, ['w', 'other']);
  server.release();
  const started = drain('w').map(({ number }) => number);
  const assignments = server.commands('assign').map(({ items, offers = [] }) => [items.length, offers.length]);
  connect('w', 4, undefined, ['sms'], 2);
  enqueue(numbered(6), {}, 'sms');

  assert.deepEqual(started, [0, 1]);
  assert.equal(sentTo('w').length - started.length, 4, 'the other queue gets all four slots');
  assert.deepEqual(assignments, [
    [2, 0],
    [0, 1],
  ]);
});

test('a higher priority goes first within its type, although an older run of that priority waits for a full worker', () => {
  const { server, connect, enqueue, sentTo } = setup();
  server.submit({
    type: 'set-pause',
    of: { type: 'job', name: 'mail' },
    pause: { untilMs: null, reason: '', isHolding: true },
  });
  connect('first', 1, ['a']);
  connect('second', 1, ['b']);
  enqueue(['b']);
  enqueue(['a', 'a', 'b'], { priority: 9 });

  server.submit({ type: 'set-pause', of: { type: 'job', name: 'mail' }, pause: null });
  server.advance(500, ['first', 'second']);

  assert.deepEqual(
    ['first', 'second'].map((node) => sentTo(node).map(({ number }) => number)),
    [[1], [3]],
  );
});

test('with too many waiting types, a queue refuses the unknown ones until fewer are waiting', { slow: true }, () => {
  const { server, connect, enqueue, drain } = setup();
  connect('w', 1, ['a']);
  enqueue(numbered(WAITING_TYPES_MAX));
  const submit = (name: string, type: string) => {
    const [answer] = server.submit({ type: 'run-job', name, terms: { type } });
    return answer?.type === 'done' ? answer.result : assert.fail('no response');
  };

  const results = [submit('mail', 'one-more'), submit('mail', 'a'), submit('sms', 'one-more')];
  enqueue(['another', 'a']);

  assert.deepEqual(
    results.map(({ type }) => type),
    ['refused', 'run', 'run'],
  );
  assert.match(JSON.stringify(results[0]), /no worker takes the type one-more.* put IDs into the payload/);
  assert.deepEqual(
    drain('w').map(({ type }) => type),
    ['a', 'a'],
  );
  connect('first', 1, ['id-0', 'id-1']);
  assert.equal(submit('mail', 'one-more').type, 'run');
});

test("a flood of types does not use up the cluster's lanes, and drains in FIFO order", { slow: true }, () => {
  const { server, connect, enqueue, drain } = setup();
  connect('w', 1_000);
  const types = numbered(TYPE_LANES_MAX + 3_000);

  enqueue(types);

  assert.equal(server.machine.state.meta.lanes, TYPE_LANES_MAX + 1);
  assert.deepEqual(
    drain('w').map(({ type }) => type),
    types,
  );
});

test('a type counts once towards the limit, however many priorities its runs have', { slow: true }, () => {
  const { server, connect, enqueue } = setup();
  connect('w', 1, ['a']);
  for (let priority = 0; priority < 10; priority += 1) enqueue(numbered(WAITING_TYPES_MAX / 10), { priority });

  const [answer] = server.submit({ type: 'run-job', name: 'mail', terms: { type: 'one-more' } });

  assert.equal(answer?.type === 'done' && answer.result.type, 'run');
});

for (const [path, jobs] of Object.entries(PATHS))
  test(`other types pass the runs of a paused type, which start in order when the pause ends (${path})`, () => {
    const { server, connect, enqueue, drain } = setup();
    const pause = { untilMs: server.machine.nowMs + 5_000, reason: '' };
    server.submit({ type: 'set-pause', of: { type: 'job', name: 'mail', runType: 'a' }, pause });
    connect('w', 1, undefined, jobs);
    const numbers = () => drain('w').map(({ number }) => number);

    enqueue(['a', 'a']);
    server.advance(1_000, ['w']);
    enqueue(['b', 'a', 'b']);
    server.advance(20, ['w']);

    assert.deepEqual(numbers(), [2, 4]);
    server.advance(5_000, ['w']);
    assert.deepEqual(numbers(), [2, 4, 0, 1, 3]);
  });

test('other types start while a type is being purged, and so do its new runs', { slow: true }, () => {
  const { server, connect, enqueue, drain } = setup();
  enqueue([...Array.from({ length: 200 }, () => 'a'), 'b']);
  server.refuse = ({ type }) => (type === 'continue-purge' ? 'overloaded' : null);

  server.submit({ type: 'purge-queue', name: 'mail', only: null, ofType: { runType: 'a', runs: 200 } });
  enqueue(['a']);
  connect('w', 1);

  assert.notEqual(server.machine.state.meta.purging, undefined);
  assert.deepEqual(
    drain('w').map(({ number }) => number),
    [200, 201],
  );
});

test('a queue has a bounded number of paused types, and resuming one makes room', () => {
  const { server } = setup();
  const setPause = (runType: string, pause: { untilMs: null; reason: string } | null = { untilMs: null, reason: '' }) =>
    JSON.stringify(server.submit({ type: 'set-pause', of: { type: 'job', name: 'mail', runType }, pause }));
  for (const type of numbered(TYPE_PAUSES_MAX)) setPause(type);

  assert.match(setPause('one-more'), /50 paused types already: resume one/);
  setPause('id-0', null);
  assert.doesNotMatch(setPause('one-more'), /refused/);
});
