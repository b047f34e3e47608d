/** How often the library reads the feature level. `integration/older-cluster.test.ts` has the refusals of real servers. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import { CodedError } from '../../src/base/errors.ts';
import type { Client, ClientCall } from '../../src/client/client.ts';
import { Connection } from '../../src/client/connection.ts';

/** Each read of the level gets the next of `levels`. */
function setup(...levels: (number | Error)[]) {
  const sent: string[] = [];
  const call = async ({ operation, body = '{}' }: ClientCall) => {
    const { runs = [] } = JSON.parse(body) as { readonly runs?: readonly { readonly payload: unknown }[] };
    sent.push([operation, ...runs.map(({ payload }) => payload)].join(' '));
    await turn();
    const level = operation === 'cluster' ? levels.shift() : undefined;
    if (level instanceof Error) throw level;
    const text = JSON.stringify({ feature_level: level, runs: runs.map(() => ({ id: 'r' })) });
    return { status: 200, header: () => undefined, text };
  };
  const carillon = new Connection({ call } as unknown as Client);
  return { sent, carillon, queue: carillon.getQueue('mail') };
}

test('a program that uses no new option does not read the level', async () => {
  const { sent, carillon, queue } = setup();

  await carillon.queue('mail', { jitter: 5, start_within: 5, retry: { delay: 5, jitter: null } });
  await queue.enqueue({ type: 'a', retry: 1 }, { type: undefined });
  await queue.enqueueMany([{ payload: 1 }]);
  await carillon.call('run', { name: 'mail', created_at: '', retry: { delay: '1s' } } as object);
  await carillon.call('receiver-set', { name: 'chat', type: 'slack' });

  assert.ok(sent.length === 5 && !sent.includes('cluster'), sent.join());
});

test('concurrent calls share one read of the level, keep their order, and later calls need none', async () => {
  const { sent, carillon, queue } = setup(17);

  await Promise.all([
    queue.enqueue(1, { type: 'a' }),
    queue.enqueue(2),
    queue.enqueue(3, { start_within: 5 }),
    carillon.getQueue('other').enqueueMany([{ payload: 4, type: 'a' }]),
    turn().then(() => queue.enqueue(5)),
  ]);
  await queue.enqueue(6, { type: 'a' });

  assert.equal(sent.filter((line) => line === 'cluster').length, 1);
  assert.equal(
    sent
      .filter((line) => line.startsWith('enqueue'))
      .join()
      .replace(/\D/g, ''),
    '12356',
  );
});

test('a level that is too low fails only the calls that need a higher one, and is read again', async () => {
  const { sent, queue } = setup(16, 17);

  const [typed, plain] = await Promise.allSettled([queue.enqueue(1, { type: 'a' }), queue.enqueue(2)]);
  await queue.enqueue(3, { type: 'a' });

  assert.deepEqual([typed.status, plain.status], ['rejected', 'fulfilled']);
  assert.deepEqual(sent, ['cluster', 'enqueue 2', 'cluster', 'enqueue 3']);
});

test('an unanswered read of the level is retried, and a call that is aborted meanwhile is not sent', async () => {
  const { sent, queue } = setup(new CodedError('outcome-unknown', 'no answer'), 17);
  const abort = new AbortController();

  const aborted = assert.rejects(queue.enqueue(1, { type: 'a', signal: abort.signal }), { code: 'stopped' });
  const kept = queue.enqueue(2, { type: 'a' });
  await turn();
  abort.abort();
  await Promise.all([aborted, kept]);

  assert.deepEqual(sent, ['cluster', 'cluster', 'enqueue 2']);
});

test('an older cluster gets no part of a long list whose last item needs the level', async () => {
  const { sent, queue } = setup(16, 16);
  const payload = 'x'.repeat(500_000);
  const refusal = { code: 'conflict', reason: 'upgrade-pending' };
  const schedule = { key: 'a', schedule: '@daily', payload };

  await assert.rejects(queue.enqueueMany([{ payload }, { payload, type: 'a' }]), refusal);
  await assert.rejects(queue.scheduleMany([schedule, { ...schedule, key: 'b', start_within: 5 }]), refusal);

  assert.deepEqual(sent, ['cluster', 'cluster']);
});
