/** A 0.16 server ignores the fields that it does not know, so a library must not send them. */
import assert from 'node:assert/strict';
import type { Scenarios } from '../scenario-context.ts';
import type { RestartableNode } from './outage.ts';

/** 0.16.0, whatever the latest release is. */
export const OLDER_RELEASE = '841d5fd0';

const UPGRADE = /upgrade.* 0\.17/;

export const OLDER_CLUSTER_SCENARIOS: Scenarios<RestartableNode> = {
  async 'an older cluster gets no new option, and the error names it'(context) {
    const { queue } = context;
    const driver = context.driver();
    await driver.call('queue', { queue });
    const [payload, plain] = [1, { payload: 1 }];
    const schedule = { key: 'a', schedule: '@daily', payload };
    const calls: readonly (readonly [option: string, op: string, fields: object])[] = [
      ['type', 'enqueue', { run: plain, type: 'mail' }],
      ['type', 'enqueue', { run: { payload, type: 'mail', request_id: queue } }],
      ['retry', 'enqueue', { run: { payload, retry: { delay: '1s' } } }],
      ['start_within', 'enqueue_many', { runs: [plain, { payload, start_within_ms: 1_000 }] }],
      ['type', 'enqueue_many', { runs: [plain], follow_up: { job: queue, type: 'sum' } }],
      ['only_if', 'enqueue_many', { runs: [plain], follow_up: { job: queue, only_if: 'succeeded' } }],
      ['type', 'schedule', { schedule: { ...schedule, type: 'mail' } }],
      ['retry', 'schedule_many', { schedules: [{ ...schedule, retry: { delay: '1s' } }] }],
      ['jitter', 'queue', { fields: { retry: { jitter: 0.5 } } }],
    ];

    for (const [option, op, fields] of calls) {
      const { error } = await driver.try(op, { queue, ...fields });

      assert.equal(error?.code, 'conflict', `${op} with ${option}: ${error?.message}`);
      assert.match(error.message, UPGRADE);
      assert.ok(error.message.includes(option), error.message);
    }
    assert.deepEqual([await context.runs(), await driver.call('schedules', { queue, prefix: '' })], [[], []]);
    await driver.enqueue(queue, 'untyped');
    const { error } = await driver.try('runs', { verb: 'cancel', selector: { job: queue, type: 'mail' } });
    assert.match(error?.message ?? '', /type/);
    assert.equal((await context.counts()).waiting, 1);
  },

  async 'on an older cluster, a checkpoint, an exact delay and a change of slots fail'(context) {
    const { queue } = context;
    const driver = await context.worker({ retries: 0 });

    const runs = await driver.enqueueEach(queue, [
      { do: 'headers', save: [1] },
      { do: 'headers', save: [1], awaited: true },
      { do: 'exact', ms: 10, message: 'busy' },
    ]);

    for (const run of runs) assert.match((await driver.try('result', { queue, run })).error?.message ?? '', UPGRADE);
    const { retries_used = null, enqueued_ms = null } = await driver.untilEvent({ event: 'started' });
    assert.deepEqual([retries_used, enqueued_ms], [null, null]);
    assert.match((await driver.try('set_slots', { queue, slots: 2 })).error?.message ?? '', UPGRADE);
    assert.equal(await driver.run(queue, 'still working'), 'still working');
    assert.equal((await context.counts()).slots, 1);
  },

  // This one is last, because it upgrades the node.
  async 'a worker with types takes nothing from an older cluster, and starts after the upgrade'(context, node) {
    const { queue } = context;
    const driver = context.driver();
    await driver.call('queue', { queue });
    const waiting = await driver.enqueue(queue, 'from before');

    await driver.call('work', { queue, slots: 1, types: ['mail', ''] });

    assert.match((await driver.untilEvent({ event: 'warning' })).message ?? '', UPGRADE);
    assert.deepEqual([(await context.counts()).workers, (await context.run(waiting)).executions], [0, []]);
    await context.together(() => node.stop('SIGTERM').then(() => node.start()));
    assert.equal(await driver.result(queue, waiting), 'from before');
    assert.equal(await driver.result(queue, await driver.enqueue(queue, 'typed', { type: 'mail' })), 'typed');
  },
};
