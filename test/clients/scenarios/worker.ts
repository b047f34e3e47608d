import assert from 'node:assert/strict';
import { until } from '../../helpers/dev-node.ts';
import { WAIT_MS_MAX } from '../driver.ts';
import { IS_RELEASED_LIBRARY } from '../driver-programs.ts';
import { openTcpProxy } from '../proxies.ts';
import { range, type Scenarios } from '../scenario-context.ts';

export const WORKER_SCENARIOS: Scenarios = {
  async 'a worker for a missing job warns, and works once the job exists'(context) {
    const { queue } = context;
    const driver = context.driver();
    await driver.call('work', { queue, slots: 1 });
    await driver.untilEvent({ event: 'warning' });
    assert.equal((await driver.try('enqueue', { queue, run: { payload: 1 } })).error?.code, 'not-found');

    await driver.call('put_job', { job: { name: queue, schedule: '@manually', executor: 'worker' } });

    assert.equal(await driver.run(queue, 'created'), 'created');
    assert.deepEqual(driver.events({ event: 'ended' }), []);
  },

  async 'deleting a job ends neither its worker nor the other workers of the process'(context) {
    const { queue } = context;
    const other = `${queue}-other`;
    const driver = await context.worker();
    await driver.call('queue', { queue: other });
    await driver.call('work', { queue: other, slots: 1 });
    assert.equal(await driver.run(queue, 'before'), 'before');
    const warnings = driver.events({ event: 'warning' }).length;

    await context.call('DELETE', `/v1/jobs/${queue}`);

    await driver.untilEvent({ event: 'warning' }, warnings + 1);
    assert.equal(await driver.run(other, 'meanwhile'), 'meanwhile');
    await driver.call('queue', { queue });
    assert.equal(await driver.run(queue, 'after'), 'after');
    assert.deepEqual(driver.events({ event: 'ended' }), []);
  },

  async 'a job selects a worker by its tags'(context) {
    const { queue } = context;
    await context.call('PUT', `/v1/queues/${queue}`, { body: { tags: { gpu: 'yes' } } });
    const driver = context.driver();

    await driver.call('work', { queue, slots: 1, tags: { gpu: 'yes' } });

    assert.equal(await driver.run(queue, 'tagged'), 'tagged');
  },

  async 'a graceful shutdown finishes running attempts and starts no others'(context, node) {
    const { queue } = context;
    const proxy = await context.use(openTcpProxy(node.url));
    const driver = await context.worker({ retries: 0 }, [proxy]);
    const running = await driver.enqueue(queue, { do: 'wait' });
    await driver.untilEvent({ event: 'started', run: running });
    const waiting = await driver.enqueue(queue, 'for the next worker');

    const closed = driver.call('close', { queue });
    await until('the worker is leaving', async () => proxy.count(/"leaving": ?true/) || undefined, WAIT_MS_MAX);
    await driver.call('release');
    await closed;

    assert.equal((await context.run(running)).state, 'succeeded');
    assert.equal((await driver.untilEvent({ event: 'ended' })).error, null);
    assert.deepEqual(driver.events({ event: 'started', run: waiting }), []);
    await driver.call('work', { queue, slots: 1 });
    assert.equal(await driver.result(queue, waiting), 'for the next worker');
  },

  async 'a worker shutdown with a timeout aborts running attempts and returns their runs to the queue'(context) {
    const { queue } = context;
    // A failed or lost attempt would be retried too late for this test.
    await context.call('PUT', `/v1/queues/${queue}`, { body: { retry: { delay: '1h' }, lease: '1h' } });
    const driver = await context.worker();
    const run = await driver.enqueue(queue, { do: 'wait' });
    await driver.untilEvent({ event: 'started', run });

    await driver.call('close', { queue, timeout_ms: 200 });

    const { reason } = await driver.untilEvent({ event: 'aborted', run });
    if (!IS_RELEASED_LIBRARY) assert.equal(reason, 'shutdown');
    await driver.call('release');
    await driver.call('work', { queue, slots: 1 });
    assert.equal(await driver.result(queue, run), 'released');
    assert.equal(driver.events({ event: 'started', run }).length, 2);
  },

  async 'revoking a token ends its worker with an error, and not the process'(context) {
    const { queue } = context;
    await context.call('PUT', `/v1/queues/${queue}`, { body: {} });
    const grant = { role: 'runner', jobs: [queue] };
    const { body } = await context.call('POST', `/v1/tokens/${queue}`, { body: grant, status: 201 });
    const driver = context.driver(undefined, String(body['token']));
    await driver.call('queue', { queue });
    await driver.call('work', { queue, slots: 1 });
    assert.equal(await driver.run(queue, 'allowed'), 'allowed');

    await context.call('DELETE', `/v1/tokens/${queue}`);

    assert.equal((await driver.untilEvent({ event: 'ended', queue })).error?.code, 'unauthorized');
    assert.equal((await driver.try('enqueue', { queue, run: { payload: 1 } })).error?.code, 'unauthorized');
  },
};

export const SLOT_SCENARIOS: Scenarios = {
  async 'a running worker gets more slots, and then fewer'(context) {
    const { queue } = context;
    const driver = await context.worker({ slots: 1 });
    const runs = await driver.call('enqueue_many', { queue, runs: range(5).map(() => ({ payload: { do: 'wait' } })) });
    const [first, second, third, fourth] = runs as string[];
    await driver.untilEvent({ event: 'started' });

    await driver.call('set_slots', { queue, slots: 3 });
    await driver.untilEvent({ event: 'started' }, 3);
    await driver.call('set_slots', { queue, slots: 1 });
    await until(
      'the cluster sees one slot',
      async () => (await context.counts()).slots === 1 || undefined,
      WAIT_MS_MAX,
    );

    for (const run of [first, second, third]) {
      assert.equal(driver.events({ event: 'started' }).length, 3);
      await driver.call('cancel', { queue, run });
      await driver.try('result', { queue, run });
    }
    assert.equal((await driver.untilEvent({ event: 'started' }, 4)).run, fourth);
    const { running, waiting } = await context.counts();
    assert.deepEqual([running, waiting], [1, 1]);
  },
};
