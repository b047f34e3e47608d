import assert from 'node:assert/strict';
import type { Driver } from '../driver.ts';
import type { Scenarios } from '../scenario-context.ts';

const LAST = { page: 3, text: 'größe 🔔' };
/** A library may write the first value at once, but must hold back the others unless it awaits them. */
const save = [{ page: 1 }, { page: 2 }, LAST];

async function resumedFrom(driver: Driver, run: string): Promise<unknown> {
  return (await driver.untilEvent({ event: 'started', run, attempt: 2 })).checkpoint;
}

export const CHECKPOINT_SCENARIOS: Scenarios = {
  async 'the next attempt gets the last checkpoint after a failure or a snooze'(context) {
    const { queue } = context;
    await context.call('PUT', `/v1/queues/${queue}`, { body: { retry: { delay: '10ms' } } });
    const driver = await context.worker({ slots: 4 });

    const runs = await driver.enqueueEach(queue, [
      { do: 'throw', message: 'try again', save },
      { do: 'snooze', ms: 10, save },
      { do: 'snooze', ms: 10, save, awaited: true },
      { do: 'snooze', ms: 10, save: [LAST, null], awaited: true },
    ]);

    assert.deepEqual(await Promise.all(runs.map((run) => resumedFrom(driver, run))), [LAST, LAST, LAST, null]);
    for (const { checkpoint } of driver.events({ event: 'started', attempt: 1 })) assert.equal(checkpoint, null);
  },

  async 'a deployment writes a checkpoint that was not awaited'(context) {
    const { queue } = context;
    const driver = await context.worker();
    const run = await driver.enqueue(queue, { do: 'wait', save });
    await driver.untilEvent({ event: 'saved', run });

    await driver.call('close', { queue, timeout_ms: 0 });

    await driver.call('work', { queue, slots: 1 });
    assert.deepEqual(await resumedFrom(driver, run), LAST);
  },

  async 'a checkpoint can have 16,384 bytes, and a larger one fails its handler'(context) {
    const { queue } = context;
    const driver = await context.worker({ retries: 0 });
    const largest = 'é'.repeat(8_191);

    const accepted = await driver.enqueue(queue, { do: 'snooze', ms: 10, save: [largest] });
    const refused = await driver.enqueue(queue, { do: 'snooze', ms: 10, save: [`${largest}x`] });

    assert.ok((await resumedFrom(driver, accepted)) === largest);
    assert.match((await driver.try('result', { queue, run: refused })).error?.message ?? '', /16,?384/);
  },
};

/** These wait for a lease to expire. */
export const CRASH_SCENARIOS: Scenarios = {
  async 'an awaited checkpoint survives SIGKILL'(context) {
    const { queue } = context;
    await context.call('PUT', `/v1/queues/${queue}`, { body: { retry: { delay: '10ms' } } });
    const killed = await context.worker({ lease_ms: 15_000 });
    const run = await killed.enqueue(queue, { do: 'wait', save, awaited: true });
    await killed.untilEvent({ event: 'saved', run });

    context.crash(killed);

    assert.deepEqual(await resumedFrom(await context.worker(), run), LAST);
  },
};
