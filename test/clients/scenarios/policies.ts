import assert from 'node:assert/strict';
import type { Scenarios } from '../scenario-context.ts';

/** Too long for any test to wait for. */
const SLOW_RETRIES = { retries: 3, retry: { delay: '1h' } };

export const POLICY_SCENARIOS: Scenarios = {
  async "a run's own retry policy and a handler's exact delay replace the queue's backoff"(context) {
    const { queue } = context;
    const driver = context.driver();
    await driver.call('queue', { queue, fields: { retries: 3, retry: { delay: '1h', jitter: 0.5 } } });
    await driver.call('work', { queue, slots: 1 });
    const payload = { do: 'throw', message: 'try again' };

    const quick = await driver.enqueue(queue, payload, { retry: { delay: '10ms' } });
    const exact = await driver.enqueue(queue, { do: 'exact', ms: 10, message: 'busy' });
    const once = await driver.enqueue(queue, payload, { retries: 1, retry: { on: ['lost'] } });

    for (const run of [quick, exact]) {
      assert.equal(await driver.result(queue, run), 2);
      const used = driver.events({ event: 'started', run }).map(({ retries_used }) => retries_used);
      assert.deepEqual(used, [0, 1]);
    }
    assert.equal((await driver.try('result', { queue, run: once })).error?.state, 'failed');
    assert.equal(driver.events({ event: 'started', run: once }).length, 1);
  },

  async 'a run that does not start in time expires'(context) {
    const { queue } = context;
    const driver = context.driver();
    await driver.call('queue', { queue });

    const run = await driver.enqueue(queue, 'stale', { start_within_ms: 200 });

    const { error } = await driver.try('result', { queue, run });
    assert.deepEqual([error?.code, error?.state], ['run-failed', 'missed']);
    assert.equal((await context.counts()).failed, 0);
  },

  async 'a run that snoozes beyond its expires_in expires'(context) {
    const { queue } = context;
    const driver = await context.worker();

    const run = await driver.enqueue(queue, { do: 'snooze', ms: 7_200_000 }, { expires_in_ms: 3_600_000 });

    const { error } = await driver.try('result', { queue, run });
    assert.deepEqual([error?.code, error?.state], ['run-failed', 'missed']);
    assert.equal(driver.events({ event: 'started', run }).length, 1);
  },

  async 'a snooze and a deployment change neither the retries used nor the enqueue time'(context) {
    const { queue } = context;
    await context.call('PUT', `/v1/queues/${queue}`, { body: SLOW_RETRIES });
    const driver = await context.worker();
    const snoozed = await driver.enqueue(queue, { do: 'snooze', ms: 10 });
    await driver.result(queue, snoozed);
    const deployed = await driver.enqueue(queue, { do: 'wait' });
    await driver.untilEvent({ event: 'started', run: deployed });

    await driver.call('close', { queue, timeout_ms: 0 });
    await driver.call('work', { queue, slots: 1 });

    for (const run of [snoozed, deployed]) {
      const { retries_used, enqueued_ms } = await driver.untilEvent({ event: 'started', run, attempt: 2 });
      assert.deepEqual([retries_used, enqueued_ms], [0, Date.parse((await context.run(run)).created_at)]);
    }
  },

  async 'a delay above its limit is shortened with a warning'(context) {
    const driver = await context.worker();

    const run = await driver.enqueue(context.queue, { do: 'snooze', ms: 2 * 86_400_000 });

    const { executions } = await context.untilRun(run, 'the snooze', (now) => now.executions[0]?.reason === 'snoozed');
    assert.match(executions[0]?.output ?? '', /carillon: .*snooze/);
    assert.match((await driver.untilEvent({ event: 'warning' })).message ?? '', /snooze/);
  },
};
