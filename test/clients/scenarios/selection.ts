import assert from 'node:assert/strict';
import { IS_RELEASED_LIBRARY } from '../driver-programs.ts';
import { range, type Scenarios } from '../scenario-context.ts';

export const SELECTION_SCENARIOS: Scenarios = {
  async 'one selector finds, counts, previews and repairs runs'(context) {
    const { queue } = context;
    const driver = await context.worker({ retries: 0 });
    const select = (verb: string, fields: object, options = {}) =>
      driver.call('runs', { queue, verb, selector: { job: queue, ...fields }, ...options });
    const delayed = (tenant: string) => ({
      payload: { do: 'fail', message: 'no' },
      delay_ms: 3_600_000,
      headers: { tenant },
    });
    // More than one page, and a value that needs escaping.
    const runs = [delayed('b'), delayed('c'), ...range(101).map(() => delayed('a&b +é'))];
    const ids = (await driver.call('enqueue_many', { queue, runs })) as string[];
    const flood = { header: 'tenant=a&b +é' };
    const changed = (count: number) => ({
      matched: count,
      changed: count,
      progress: count,
      sampled: Math.min(count, 10),
    });

    assert.deepEqual(((await select('find', flood)) as string[]).sort(), ids.slice(2).sort());
    assert.deepEqual(await select('payloads', { header: 'tenant=b' }), [[runs[0]?.payload, 'b']]);
    assert.deepEqual(await select('count', {}, { by: 'header:tenant' }), [103, 'a&b +é', 101]);
    await assert.rejects(select('cancel', { header: '' }), /empty/);
    await assert.rejects(select('cancel', { heder: 'tenant=b' }), /heder/);
    assert.deepEqual(await select('cancel', flood, { preview: true }), { ...changed(101), changed: 0 });
    assert.deepEqual(await select('cancel', flood), changed(101));
    assert.deepEqual(await select('now', {}), changed(2));
    for (const id of ids.slice(0, 2)) await context.untilRun(id, 'the run fails', ({ state }) => state === 'failed');
    assert.deepEqual(await select('discard', { header: 'tenant=b' }), changed(1));
    assert.deepEqual(await select('retry', { header: 'tenant=c' }), changed(1));
    assert.deepEqual(await select('retry', { phase: 'cancelled' }, { as_scheduled: true }), changed(101));
    assert.deepEqual(await select('cancel', { due_since: '30m', due_until: '2h' }), changed(101));
  },

  async 'a queue is empty before its first run, and then lists several types in numbered pages'(context) {
    if (IS_RELEASED_LIBRARY) return;
    const { queue } = context;
    const driver = context.driver();
    const selector = { job: queue, phase: 'waiting', type: 'a,b' };
    const select = (verb: string) => driver.call('runs', { queue, verb, selector });
    const manage = (verb: string) => driver.call('manage', { queue, verb, options: {} });

    assert.deepEqual([await select('find'), await select('page')], [[], [0]]);
    assert.partialDeepStrictEqual([await manage('counts'), await manage('failures')], [{ waiting: 0 }, { count: 0 }]);
    assert.deepEqual(await driver.call('schedules', { queue, prefix: '' }), []);
    await driver.call('queue', { queue });
    const runs = ['a', 'c', 'b', 'a', 'b'].map((type) => ({ payload: {}, type }));
    const ids = (await driver.call('enqueue_many', { queue, runs })) as string[];

    assert.deepEqual(await select('find'), ids.toSpliced(1, 1));
    assert.deepEqual(await select('page'), [4, ids[2], ids[3]]);
  },
};
