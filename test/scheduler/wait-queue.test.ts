import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seededRandom } from '../../src/base/random.ts';
import { DeadlineQueue } from '../../src/scheduler/leader/cache/deadline-queue.ts';
import { LeaderCache } from '../../src/scheduler/leader/cache/leader-cache.ts';
import { Reservations } from '../../src/scheduler/leader/cache/reservations.ts';
import { Roster } from '../../src/scheduler/leader/cache/roster.ts';
import { priorityOf, WaitQueue } from '../../src/scheduler/leader/cache/wait-queue.ts';
import { Placing } from '../../src/scheduler/leader/placing.ts';
import type { NodeRow, WaitRow } from '../../src/scheduler/state/model/rows.ts';
import { Machine, makeJob } from './machine.ts';

function wait(changes: Partial<WaitRow> = {}): WaitRow {
  return {
    type: 'wait',
    run: '0-1-s1',
    ordinal: null,
    fromMs: 0,
    untilMs: 100,
    node: null,
    attempt: 1,
    tries: 0,
    ...changes,
  };
}

function node(name: string, changes: Partial<NodeRow> = {}): NodeRow {
  return {
    type: 'node',
    node: name,
    boot: 1,
    name,
    isServer: false,
    tags: {},
    slots: 2,
    version: '',
    address: '',
    session: 1,
    isOpen: true,
    closedMs: null,
    hasLeft: false,
    ...changes,
  };
}

function ready(waiting: WaitQueue, nowMs: number): WaitRow[] {
  return waiting.priorities(nowMs).flatMap((priority) => [...waiting.queued(priority)]);
}

function runs(waits: Iterable<WaitRow>): string[] {
  return [...waits].map((one) => one.run);
}

test('waits are ready in the order in which they came, retries when their delay is over', () => {
  const waiting = new WaitQueue();
  waiting.add(wait({ run: 'a-s1' }));
  waiting.add(wait({ run: 'b-s1', ordinal: 0, fromMs: 50 }));
  waiting.add(wait({ run: 'c-s1' }));

  assert.deepEqual(runs(ready(waiting, 49)), ['a-s1', 'c-s1']);
  assert.equal(waiting.nextMs, 50);
  assert.deepEqual(runs(ready(waiting, 50)), ['a-s1', 'c-s1', 'b-s1']);
  waiting.postpone(priorityOf('a-s1'), 1);
  assert.deepEqual(runs(ready(waiting, 50)), ['c-s1', 'b-s1', 'a-s1']);
});

test('runs of a job keep their order when a long line gives others their turn', () => {
  const waiting = new WaitQueue();
  for (const run of ['a-s1', 'a-s2', 'a-s3', 'b-s1', 'a-s4']) waiting.add(wait({ run }));
  const [priority = 0] = waiting.priorities(0);
  waiting.postpone(priority, 2);

  assert.deepEqual(runs(waiting.queued(priority)), ['a-s1', 'b-s1', 'a-s2', 'a-s3', 'a-s4']);
  waiting.remove('a-s1', null);
  assert.deepEqual(runs(waiting.queued(priority)), ['a-s2', 'b-s1', 'a-s3', 'a-s4']);
});

test('a long list without a place rests, and a retry whose delay is over does not wake it again and again', () => {
  const machine = new Machine();
  const uid = machine.put({ tags: { my_role: 'nobody' } });
  const cache = new LeaderCache(machine.state);
  const { waiting, roster } = cache;
  roster.register(node('n1'));
  roster.setLive('n1', true);
  const placing = new Placing({ state: machine.state, schedules: machine.schedules, cache, random: seededRandom(1) });
  for (let number = 0; number < 300; number += 1) waiting.add(wait({ run: `${uid}-s${number}`, untilMs: 10_000 }));
  waiting.add(wait({ run: `${uid}-s300`, ordinal: 0, fromMs: 1_020, untilMs: 10_000 }));
  placing.place(1_000, 0);

  const { againMs } = placing.place(1_020, 0);

  assert.deepEqual([againMs, waiting.nextMs], [1_050, 10_000]);
});

test('runs that wait in vain keep no other job from its turn, whatever priorities they have', () => {
  const machine = new Machine();
  const [idle, able] = [machine.put({ name: 'idle', tags: { my_role: 'nobody' } }), machine.put({ name: 'able' })];
  const cache = new LeaderCache(machine.state);
  const { waiting, roster } = cache;
  roster.register(node('n1'));
  roster.setLive('n1', true);
  const placing = new Placing({ state: machine.state, schedules: machine.schedules, cache, random: seededRandom(1) });
  // The newest come first.
  for (let at = 0; at < 25_000; at += 1)
    waiting.add(wait({ run: `${idle}-s${at}`, untilMs: 1e9, ...(at < 12_000 ? {} : { priority: 9 }) }));
  waiting.add(wait({ run: `${able}-s1`, untilMs: 1e9 }));

  const looks = Array.from({ length: 4 }, (_, look) => placing.place(1_000 * (look + 1), 0).items.length);

  assert.ok(looks.includes(1), `${looks}`);
});

test('waits that are over leave nothing behind', () => {
  const waiting = new WaitQueue();
  for (let number = 0; number < 5_000; number += 1) {
    waiting.add(wait({ run: `s${number}`, untilMs: number }));
    waiting.remove(`s${number}`, null);
  }

  assert.equal(waiting.nextMs, Number.POSITIVE_INFINITY);
});

test('a later wait of the same target starts and ends at its own time', () => {
  const waiting = new WaitQueue();
  waiting.add(wait({ run: 's1', ordinal: 0, fromMs: 10, untilMs: 20, attempt: 2 }));
  waiting.remove('s1', 0);
  waiting.add(wait({ run: 's1', ordinal: 0, fromMs: 200, untilMs: 300, attempt: 3 }));

  assert.deepEqual(runs(ready(waiting, 100)), []);
  assert.deepEqual(waiting.expired(100, 10, 400), []);
  assert.deepEqual(runs(ready(waiting, 200)), ['s1']);
  assert.deepEqual(runs(waiting.expired(300, 10, 400)), ['s1']);
});

test('a wait gives way to the next of its target', () => {
  const waiting = new WaitQueue();
  waiting.add(wait({ run: 's1', ordinal: 0, node: 'old', attempt: 2 }));
  const next = wait({ run: 's1', ordinal: 0, node: 'new', fromMs: 50, attempt: 3 });

  waiting.add(next);

  assert.deepEqual([...ready(waiting, 10)], []);
  assert.deepEqual([...ready(waiting, 50)], [next]);
});

test('alarms give each key once, in order, and nothing beyond their horizon', () => {
  const due = new DeadlineQueue();
  due.horizonMs = 100;
  due.set('a', 50);
  due.set('b', 20);
  due.set('c', 101);
  due.set('a', 30);
  due.set('b', 60);
  due.set('b', 20);
  due.set('d', 40);
  due.set('d', null);

  assert.equal(due.nextMs, 20);
  assert.deepEqual(due.take(100, 10), ['b', 'a']);
  assert.equal(due.nextMs, Number.POSITIVE_INFINITY);
});

test('a slot that is held is not given away, and comes back once, in whatever way', () => {
  const roster = new Roster();
  roster.register(node('n1'));
  roster.setLive('n1', true);
  const reservations = new Reservations(roster);
  const place = () => roster.place(makeJob(), 'all', seededRandom(1)).type;
  const target = { node: 'n1', session: 1 };

  reservations.hold('first', [target], 0);
  reservations.hold('first', [target], 10);
  assert.equal(place(), 'placed');
  reservations.hold('second', [target], 20);
  assert.equal(place(), 'no-slot');
  reservations.release('second');
  reservations.release('second');
  assert.equal(place(), 'placed');
  roster.opened('n1', 'x');
  assert.equal(place(), 'no-slot');
  reservations.releaseOlderThan(10);
  assert.equal(place(), 'no-slot');
  reservations.releaseOlderThan(11);
  assert.equal(place(), 'placed');
});

test('a node takes work only while its session is open and it was heard', () => {
  const roster = new Roster();
  const place = () => roster.place(makeJob(), 'all', seededRandom(1)).type;
  roster.register(node('n1'));
  assert.equal(place(), 'no-target');
  roster.setLive('n1', true);
  assert.equal(place(), 'placed');
  roster.register(node('n1', { isOpen: false }));
  assert.equal(place(), 'no-target');
  roster.setLive('n1', true);
  assert.equal(place(), 'no-target');
  roster.register(node('n1', { session: 2 }));
  assert.equal(place(), 'placed', 'a new session is proof of life');
});

test('a retry goes to its node whatever its tags say, another placement to any that matches', () => {
  const roster = new Roster();
  for (const row of [node('n1', { tags: { role: 'web' } }), node('n2')]) {
    roster.register(row);
    roster.setLive(row.node, true);
  }
  const job = makeJob({ tags: { role: 'web:2' } });
  const names = (on: string | null) => {
    const placed = roster.placeOne(job, on, seededRandom(1));
    return placed.type === 'placed' ? placed.targets.map((target) => target.node) : placed.type;
  };

  assert.deepEqual(names('n2'), ['n2']);
  assert.deepEqual(names(null), ['n1']);
  assert.equal(names('n3'), 'no-target');
});

test('a run with a priority takes the turn of the oldest of its job, other jobs keep theirs, and time makes up for it', () => {
  const waiting = new WaitQueue();
  const minuteMs = 60_000;
  for (const [run, minute, priority] of [
    ['0-1-ha', 1],
    ['0-2-hb', 2],
    ['0-1-hc', 3],
    ['0-1-hd', 4, 2],
    ['0-2-he', 5],
    ['0-1-hf', 9, 6],
  ] as const) {
    waiting.add(wait({ run, fromMs: minute * minuteMs, ...(priority === undefined ? {} : { priority }) }));
  }

  const all = runs(ready(waiting, 10 * minuteMs));
  waiting.remove('0-1-hd', null);
  const rest = runs(ready(waiting, 10 * minuteMs));

  assert.deepEqual(all, ['0-1-ha', '0-2-hb', '0-1-hd', '0-1-hc', '0-2-he', '0-1-hf']);
  assert.deepEqual(rest, ['0-1-ha', '0-2-hb', '0-1-hc', '0-2-he', '0-1-hf']);
});

test('each look at a line with priorities gives each run once, whatever comes and goes', () => {
  const random = seededRandom(7);
  const waiting = new WaitQueue();
  const there = new Set<string>();
  for (let step = 0; step < 2_000; step += 1) {
    const run = `0-${Math.floor(random() * 3)}-h${Math.floor(random() * 40)}`;
    if (there.has(run)) waiting.remove(run, null);
    else waiting.add(wait({ run, fromMs: step * 1_000, ...(random() < 0.3 ? { priority: step % 10 } : {}) }));
    if (!there.delete(run)) there.add(run);

    const seen = runs(ready(waiting, step * 1_000));

    assert.deepEqual(seen.toSorted(), [...there].sort());
  }
});
