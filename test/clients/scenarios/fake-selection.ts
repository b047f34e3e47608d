/** One sequence of calls by selector, whose responses a server and the fake of each library must agree on. */
import assert from 'node:assert/strict';
import { until } from '../../helpers/dev-node.ts';
import type { Driver } from '../driver.ts';
import { IS_RELEASED_LIBRARY } from '../driver-programs.ts';
import type { Scenarios } from '../scenario-context.ts';

const HOUR_MS = 3_600_000;
const FAIL = { do: 'fail', message: 'no' };

/** In this order, each gets one attempt. */
const ATTEMPTED = {
  succeeded: { payload: 'succeeded', headers: { Tenant: 'a' } },
  failed: { payload: FAIL, headers: { tenant: 'a' } },
  'failed with a key': { payload: FAIL, key: 'held' },
  discarded: { payload: FAIL, headers: { tenant: 'b' } },
  snoozed: { payload: { do: 'snooze', ms: 2 * HOUR_MS } },
};

const UNATTEMPTED = {
  late: { type: 'b', delay_ms: 3 * HOUR_MS, key: 'late' },
  soon: { type: 'c', delay_ms: HOUR_MS },
  head: { type: 'b', concurrency_key: 'line' },
  behind: { type: 'b', concurrency_key: 'line', priority: 9 },
  untyped: { headers: { tenant: 'a' } },
  urgent: { type: 'c', priority: 5 },
  holder: { type: 'a', key: 'held' },
};

type Call = readonly [verb: string, selector?: object, options?: object];

const EVERYTHING: Call = ['rows', {}, { order: 'oldest' }];
const OWED: Call = ['find', { phase: 'owed' }];

const CALLS: readonly Call[] = [
  ...['waiting', 'delayed,retrying', 'active', 'finished', 'failed', 'missed', 'soon'].map(
    (phase): Call => ['find', { phase }],
  ),
  ...[
    { type: 'b,c' },
    { header: 'tenant=a' },
    { header: 'tenant' },
    { key: 'held' },
    { concurrency_key: 'line' },
    { schedule_key: 'none' },
    { since: '1d' },
    { until: '1d' },
    { since: '2020-01-01T00:00:00Z', until: 'now' },
    { due_since: '30m', due_until: '150m' },
    { job: 'no-such-queue' },
  ].map((selector): Call => ['find', selector]),
  ...['job', 'type', 'phase', 'key', 'header:tenant', 'label:team', 'colour'].map((by): Call => ['groups', {}, { by }]),
  ['rows'],
  ['rows', {}, { offset: 3, limit: 4 }],
  ['rows', { phase: 'waiting' }, { offset: 50 }],
  ['rows', { type: 'a,c' }, { order: 'newest', limit: 3 }],
  ['rows', {}, { limit: 1_001 }],
  ['rows', { job: 'no-such-queue' }],
  ['cancel', { job: 'no-such-queue' }],
  ['discard', { header: 'tenant=b' }],
  OWED,
  ['retry', {}, { preview: true }],
  ['retry', { phase: 'finished' }],
  ['retry', { header: 'tenant=a' }],
  OWED,
  ['cancel', { header: 'tenant=a' }, { preview: true }],
  ['cancel', { header: 'tenant=a' }],
  OWED,
  ['discard', { header: 'tenant=a' }],
  ['discard', { header: 'tenant=a', phase: 'owed' }],
  OWED,
  ['cancel', { key: 'late' }],
  ['retry', { key: 'late' }],
  ['retry', { key: 'late', phase: 'cancelled' }, { as_scheduled: true }],
  EVERYTHING,
  ['now', { type: 'a,c' }],
  ['groups', {}, { by: 'phase' }],
  ['delete', { type: 'a' }, { preview: true }],
  ['delete', { header: 'tenant=a' }],
  ['delete', { phase: 'failed' }],
  EVERYTHING,
];

/** Returns each call with its response, in which names replace the run IDs. */
async function transcriptOf(driver: Driver, queue: string): Promise<string[]> {
  const names = new Map<unknown, string>();
  const select = ([verb, selector, options]: Call) =>
    driver.try('runs', { queue, verb, selector: { job: queue, ...selector }, ...options });
  await driver.call('queue', { queue, retries: 0 });
  await driver.call('work', { queue, slots: 1, types: ['a'] });
  for (const [name, run] of Object.entries(ATTEMPTED)) {
    names.set(await driver.call('enqueue', { queue, run: { ...run, type: 'a' } }), name);
    await driver.call('drain', { queue });
    const isIdle = async () => String((await select(['find', { phase: 'waiting,running' }])).value) === '';
    await until('the attempt has ended', async () => (await isIdle()) || undefined, 60_000);
  }
  await driver.call('close', { queue });
  for (const [name, run] of Object.entries(UNATTEMPTED))
    names.set(await driver.call('enqueue', { queue, run: { ...run, payload: name } }), name);
  const transcript: string[] = [];
  for (const call of CALLS) {
    const { value, error } = await select(call);
    const found = call[0] === 'find' && Array.isArray(value) ? value.map((id) => names.get(id) ?? 'a retry') : value;
    const response = call[0] === 'groups' && Array.isArray(value) ? value.toSorted() : found;
    transcript.push(JSON.stringify([call, error?.code ?? response]));
  }
  return transcript;
}

export const FAKE_SELECTION_SCENARIOS: Scenarios = IS_RELEASED_LIBRARY
  ? {}
  : {
      async 'a fake and a server find, count and change the same runs'(context) {
        const { queue } = context;

        const [fake, server] = [context.driverWithFake(), context.driver()];

        assert.deepEqual(await transcriptOf(fake, queue), await transcriptOf(server, queue));
      },

      async 'a fake refuses by name the selectors that only a server can evaluate'(context) {
        const fake = context.driverWithFake();
        const selectors = [{ node: 'a' }, { group: 'a' }, { text: 'a' }, { batch: 'a' }, { since: 'yesterday' }];

        for (const selector of selectors) {
          const refusal = new RegExp(`does not support.* ${Object.keys(selector)[0]}.*carillon dev`);
          await assert.rejects(fake.call('runs', { verb: 'cancel', selector, queue: context.queue }), refusal);
        }
        await assert.rejects(
          fake.call('runs', { verb: 'count', selector: {}, by: 'hour', queue: 'a' }),
          /support.* hour/,
        );
      },
    };
