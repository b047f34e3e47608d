import assert from 'node:assert/strict';
import { until } from '../../helpers/dev-node.ts';
import { WAIT_MS_MAX } from '../driver.ts';
import { IS_RELEASED_LIBRARY } from '../driver-programs.ts';
import { range, type Scenarios } from '../scenario-context.ts';

export const HANDLER_SCENARIOS: Scenarios = {
  async 'progress and logs are visible while the handler runs'(context) {
    const { queue } = context;
    const driver = await context.worker();

    const run = await driver.enqueue(queue, { do: 'wait', log: 'größe 🔔 100%', percent: 40, text: 'resizing' });

    const { executions } = await context.untilRun(
      run,
      'progress',
      (current) => current.executions[0]?.progress !== undefined,
    );
    assert.deepEqual(executions[0]?.progress, { percent: 40, text: 'resizing' });
    const isLogged = async () =>
      (await context.call('GET', `/v1/runs/${run}/logs`)).text.includes('größe') || undefined;
    await until('the log line is visible', isLogged, WAIT_MS_MAX);
    await driver.call('release');
    assert.equal(await driver.result(queue, run), 'released');
    assert.equal((await context.run(run)).executions[0]?.output, 'größe 🔔 100%\n');
  },

  async 'cancelling a run aborts its handler and frees its slot'(context) {
    const { queue } = context;
    const driver = await context.worker();
    const run = await driver.enqueue(queue, { do: 'wait' });
    await driver.untilEvent({ event: 'started', run });

    const cancelled = await driver.call('cancel', { queue, run });

    const { reason } = await driver.untilEvent({ event: 'aborted', run });
    if (!IS_RELEASED_LIBRARY)
      assert.deepEqual([cancelled, reason], [{ outcome: 'stopping', state: 'running' }, 'cancelled']);
    const { error } = await driver.try('result', { queue, run });
    assert.deepEqual([error?.code, error?.state], ['run-failed', 'cancelled']);
    assert.equal(await driver.run(queue, 'next'), 'next');
  },

  async 'a snoozed run starts again without using up a retry'(context) {
    const driver = await context.worker({ retries: 0 });

    const run = await driver.enqueue(context.queue, { do: 'snooze', ms: 300 });

    assert.equal(await driver.result(context.queue, run), 2);
    assert.equal((await context.run(run)).executions[0]?.reason, 'snoozed');
  },

  async 'an error is retried, and a permanent failure is not'(context) {
    const { queue } = context;
    await context.call('PUT', `/v1/queues/${queue}`, { body: { retry: { delay: '100ms' } } });
    const driver = await context.worker({ retries: 3 });

    const retriedRun = await driver.enqueue(queue, { do: 'throw', message: 'try again' });
    const failedRun = await driver.enqueue(queue, { do: 'fail', message: 'no such address' });

    assert.equal(await driver.result(queue, retriedRun), 2);
    assert.match((await context.run(retriedRun)).executions[0]?.reason ?? '', /try again/);
    const { error } = await driver.try('result', { queue, run: failedRun });
    assert.deepEqual([error?.code, error?.state], ['run-failed', 'failed']);
    assert.match(error?.message ?? '', /no such address/);
    assert.equal(driver.events({ event: 'started', run: failedRun }).length, 1);
  },

  async 'a panic fails its run and no other'(context) {
    const { queue } = context;
    const driver = await context.worker({ slots: 2, retries: 0 });
    const otherRun = await driver.enqueue(queue, { do: 'wait' });
    await driver.untilEvent({ event: 'started', run: otherRun });

    const run = await driver.enqueue(queue, { do: 'panic', message: 'out of cheese' });

    const { error } = await driver.try('result', { queue, run });
    assert.deepEqual([error?.code, error?.state], ['run-failed', 'failed']);
    assert.match(error?.message ?? '', /out of cheese/);
    assert.equal(await driver.run(queue, 'next'), 'next');
    await driver.call('release');
    assert.equal(await driver.result(queue, otherRun), 'released');
  },

  async '32 results of 50 KB that finish together all arrive'(context) {
    const { queue } = context;
    const driver = await context.worker({ slots: 32, retries: 0 });
    const payloads = range(32).map(() => ({ do: 'big', bytes: 50_000, wait: true }));
    const runs = await driver.enqueueEach(queue, payloads);
    await driver.untilEvent({ event: 'started' }, runs.length);

    await driver.call('release');

    const results = await Promise.all(runs.map((run) => driver.result(queue, run)));
    assert.equal(results.filter((result) => result === 'x'.repeat(50_000)).length, runs.length);
  },

  async 'a result that is too large or not JSON is omitted: its run succeeds, but reading the result fails'(context) {
    const { queue } = context;
    const driver = await context.worker({ retries: 0 });
    const payloads = [{ do: 'big', bytes: 1_100_000 }, { do: 'big', bytes: 2_000_000 }, { do: 'unserializable' }];

    const runs = await driver.enqueueEach(queue, payloads);

    for (const run of runs) {
      const { value, error } = await driver.try('result', { queue, run });
      const { state, executions } = await context.run(run);
      const [, why] = /carillon: the result is left out: (.+)/.exec(executions[0]?.output ?? '') ?? [];
      assert.ok(state === 'succeeded' && why !== undefined);
      if (IS_RELEASED_LIBRARY) assert.deepEqual([value, error], [null, undefined]);
      else assert.deepEqual([error?.code, error?.message.endsWith(why)], ['result-omitted', true], error?.message);
    }
    for (const bytes of [65_534, 1_048_574])
      assert.ok((await driver.run(queue, { do: 'big', bytes })) === 'x'.repeat(bytes), `${bytes} bytes`);
  },
};

export const RUN_OPTION_SCENARIOS: Scenarios = {
  async 'a handler receives the headers of its run'(context) {
    const { queue } = context;
    const driver = await context.worker();
    const run = { payload: { do: 'headers' }, headers: { tenant: 'größe 🔔', 'X-Trace.id': '' } };

    const singleId = await driver.call('enqueue', { queue, run });
    const bulkIds = await driver.call('enqueue_many', { queue, runs: [run] });

    for (const id of [singleId, bulkIds].flat()) assert.deepEqual(await driver.result(queue, String(id)), run.headers);
  },

  async "a run's own timeout and retries replace those of its queue"(context) {
    const { queue } = context;
    const driver = await context.worker({ retries: 3 });

    const run = String(
      await driver.call('enqueue', { queue, run: { payload: { do: 'wait' }, timeout_ms: 300, retries: 0 } }),
    );

    const { reason } = await driver.untilEvent({ event: 'aborted', run });
    if (!IS_RELEASED_LIBRARY) assert.equal(reason, 'timeout');
    const { error } = await driver.try('result', { queue, run });
    assert.deepEqual([error?.code, error?.state], ['run-failed', 'failed']);
    assert.equal(driver.events({ event: 'started', run }).length, 1);
  },
};
