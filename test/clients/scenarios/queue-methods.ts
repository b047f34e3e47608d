import assert from 'node:assert/strict';
import type { KeptFailures } from '../../../src/api/failures/schemas.ts';
import type { Queue } from '../../../src/api/queues/schemas.ts';
import { until } from '../../helpers/dev-node.ts';
import { WAIT_MS_MAX } from '../driver.ts';
import { range, type Scenarios } from '../scenario-context.ts';

export const QUEUE_METHOD_SCENARIOS: Scenarios = {
  async 'a queue handle counts, pauses, purges and retries failures'(context) {
    const { queue } = context;
    const driver = await context.worker({ retries: 0 });
    const manage = (verb: string, options = {}) => driver.call('manage', { queue, verb, options });
    const run = await driver.call('enqueue', { queue, run: { payload: { do: 'fail', message: 'no' } } });
    await driver.try('result', { queue, run });

    await manage('pause', { reason: 'a&b +é' });
    const runs = [{ payload: 'held' }, ...range(2).map((payload) => ({ payload, delay_ms: 3_600_000 }))];
    const [held] = (await driver.call('enqueue_many', { queue, runs })) as string[];

    const { waiting, delayed, failed, paused } = (await manage('counts')) as Queue;
    assert.deepEqual([waiting, delayed, failed, paused?.reason], [1, 2, 1, 'a&b +é']);
    await assert.rejects(manage('purge', { only: 'delayd' }), /delayd/);
    assert.equal(await manage('purge', { only: 'delayed' }), 2);
    const { count, groups, items } = (await manage('failures')) as KeptFailures;
    assert.deepEqual([count, items[0]?.run], [1, run]);
    assert.equal(await manage('retry', { group: groups[0]?.id }), 1);
    await manage('resume');
    assert.equal(await driver.call('result', { queue, run: held }), 'held');
  },

  async 'a follow-up starts after its batch, whose results can be listed'(context) {
    const queue = `${context.queue}-parts`;
    const driver = await context.worker();
    await driver.call('queue', { queue });
    await driver.call('work', { queue, slots: 20 });
    const enqueue = (runs: readonly object[], job = context.queue) =>
      driver.call('enqueue_many', { queue, runs, follow_up: { job, payload: { do: 'batch' } } });

    // More than one page.
    await enqueue(range(101).map((payload) => ({ payload })));

    const followUp = await until('the follow-up', async () => (await context.runs())[0], WAIT_MS_MAX);
    const batch = await driver.call('result', { queue: context.queue, run: followUp.id });
    assert.deepEqual(await driver.call('manage', { queue, verb: 'batch_results', options: { batch } }), range(101));
    assert.deepEqual(await enqueue([]), []);
    await until('the follow-up of an empty batch', async () => (await context.runs())[1], WAIT_MS_MAX);
    await assert.rejects(enqueue([{ payload: 1 }], 'no-such-job'), /no-such-job/);
    await assert.rejects(enqueue([{ payload: 1 }, { payload: 2, priority: 10 }]), /priority/);
  },
};
