import assert from 'node:assert/strict';
import type { Scenarios } from '../scenario-context.ts';

export const TYPE_SCENARIOS: Scenarios = {
  async 'a worker receives only its types, and another type waits until its worker arrives'(context) {
    const { queue } = context;
    await context.call('PUT', `/v1/queues/${queue}`, { body: {} });
    // The narrowest token of an application must suffice.
    const grant = { role: 'runner', jobs: [queue] };
    const { body } = await context.call('POST', `/v1/tokens/${queue}`, { body: grant, status: 201 });
    const [old, next] = [context.driver(undefined, String(body['token'])), context.driver()];
    const unknown = await old.enqueue(queue, 'unknown', { type: 'video/transcode' });
    const untyped = await old.enqueue(queue, 'untyped');
    const known = String(await old.call('enqueue', { queue, type: 'resize', run: { payload: 'known' } }));

    await old.call('work', { queue, slots: 1, types: ['resize', 'crop'] });

    assert.equal(await old.result(queue, known), 'known');
    assert.deepEqual([(await context.run(unknown)).executions, (await context.run(untyped)).executions], [[], []]);
    const selector = { job: queue, type: 'video/transcode' };
    assert.deepEqual(await old.call('runs', { verb: 'count', selector, by: 'type' }), [1, 'video/transcode', 1]);
    await next.call('work', { queue, slots: 1, types: ['video/transcode', ''] });
    assert.deepEqual([await old.result(queue, unknown), await old.result(queue, untyped)], ['unknown', 'untyped']);
    const types = [old, next].map((driver) => driver.events({ event: 'started' }).map(({ type }) => type));
    assert.deepEqual([types[0], types[1]?.sort()], [['resize'], ['', 'video/transcode']]);
  },

  async "a run has its type's default options, unless the call overrides them"(context) {
    const { queue } = context;
    await context.call('PUT', `/v1/queues/${queue}`, { body: { retries: 0, retry: { delay: '1h' } } });
    const driver = await context.worker();
    const defaults = { retries: 2, retry: { delay: '10ms' }, headers: { team: 'a', tenant: 'a' } };
    const run = async (fields: object) =>
      driver.try('result', {
        queue,
        run: await driver.call('enqueue', { queue, type: 'mail', defaults, run: fields }),
      });
    const payload = { do: 'throw', message: 'try again' };

    assert.equal((await run({ payload, retry: { jitter: 0.5 } })).value, 2);
    assert.equal((await run({ payload, retries: 0 })).error?.state, 'failed');
    const { value } = await run({ payload: { do: 'headers' }, headers: { tenant: 'b' } });
    assert.deepEqual(value, { team: 'a', tenant: 'b' });
  },

  async 'a follow-up with only_if starts after a success, and has its type'(context) {
    const { queue } = context;
    const driver = await context.worker({ retries: 0 });
    const follow_up = { job: queue, type: 'sum', only_if: 'succeeded', payload: { do: 'batch' } };
    const finishBatch = async (payload: unknown) => {
      const runs = (await driver.call('enqueue_many', {
        queue,
        runs: [{ payload: 1 }, { payload }],
        follow_up,
      })) as string[];
      for (const run of runs) await driver.try('result', { queue, run });
    };

    await finishBatch({ do: 'fail', message: 'no' });
    await finishBatch(2);

    // With one slot, a follow-up of the first batch would have come first.
    const { run = '' } = await driver.untilEvent({ event: 'started', type: 'sum' });
    const options = { batch: await driver.result(queue, run) };
    assert.deepEqual(await driver.call('manage', { queue, verb: 'batch_results', options }), [1, 2]);
  },
};
