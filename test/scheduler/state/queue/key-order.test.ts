/** Run ordering within a concurrency key, and the log writes that waiting runs cause. */
import assert from 'node:assert/strict';
import { test } from '../../../helpers/slow.ts';
import { keyQueue } from '../../key-queue.ts';
import { MINUTE_MS, SECOND_MS } from '../../machine.ts';

test('delayed runs with the same concurrency key that fall due together execute in the order of their requests', {
  slow: true,
}, () => {
  const { enqueue, advance, running, finish } = keyQueue();
  const runs = Array.from({ length: 40 }, () => enqueue({ concurrencyKey: 'a', delayMs: SECOND_MS }));

  advance(2 * SECOND_MS);

  for (const run of runs) {
    assert.deepEqual(running(runs), [run]);
    finish([run]);
  }
});

test('runs waiting for a worker or for their concurrency key cause no log entries in an idle cluster', {
  slow: true,
}, () => {
  const { server, machine, enqueueMany, advance } = keyQueue({ executor: 'worker', executorConfig: null });
  for (let key = 0; key < 20; key += 1) enqueueMany(`customer-${key}`, 1 + (key % 2));
  advance();
  const entries = server.proposed.length;

  advance(11 * MINUTE_MS);

  assert.deepEqual([machine.state.meta.waits, server.proposed.slice(entries)], [20, []]);
});

test('a run stuck on a drained node is overtaken after two minutes only if a run with the same concurrency key can use another node', () => {
  const { server, submit, enqueue, advance, running } = keyQueue();
  server.hello('n2', { slots: 1 });
  server.advance(2 * SECOND_MS, ['n1', 'n2']);
  enqueue({}, { node: 'n2' });
  const [stuck] = ['mixed', 'same', 'same'].map((concurrencyKey) => enqueue({ concurrencyKey }, { node: 'n2' }));
  submit({ type: 'drain-node', name: 'n2' });
  advance(MINUTE_MS);
  const overtaking = enqueue({ concurrencyKey: 'mixed' });
  advance(55 * SECOND_MS);
  assert.deepEqual(running([overtaking]), []);

  advance(10 * SECOND_MS);

  const rechecked = server.commands('expire').flatMap(({ waits }) => waits.map(({ run }) => run));
  assert.deepEqual([rechecked, running([overtaking])], [[stuck], [overtaking]]);
});
