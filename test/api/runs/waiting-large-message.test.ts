import assert from 'node:assert/strict';
import { test } from 'node:test';
import { startByEvents } from '../../../src/api/runs/start-by-event.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import { HeldAttempts } from '../held-attempts.ts';
import { noise } from '../webhook-job.ts';

test('the payload of a large NATS message is stored only once, however often its run is rejected', async () => {
  const harness = new HeldAttempts();
  const { fixture } = harness;
  const { cluster } = fixture;
  await cluster.start();
  const job = { name: 'mail', command: 'cat', targets: 1, nats_subjects: ['mail'], concurrency: 'forbid' };
  await fixture.call('POST', '/v1/jobs', job);
  const view = (await cluster.settled(cluster.context.backend.jobs.get('mail')))?.job ?? assert.fail();
  const payload = noise(300_000);
  const largeEvent = { body: Buffer.from(payload), requestId: 'large', by: { door: 'nats' } as const };
  const submit = async (event = largeEvent) =>
    (await cluster.settled(startByEvents(cluster.context, view.job, [event])))[0]?.type;
  await submit({ ...largeEvent, body: Buffer.from('first'), requestId: 'first' });

  assert.deepEqual([await submit(), await submit(), await submit()], ['failed', 'failed', 'failed']);

  assert.equal(cluster.state.get(keys.payloads(view.uid))?.payloads.length, 1);
  await fixture.until(() => harness.attempts.length === 1, 20_000);
  harness.attempts[0]?.end('succeeded');
  await fixture.runFor(1_000);
  assert.equal(await submit(), 'run');
  await fixture.until(() => harness.attempts.length === 2, 20_000);
  assert.ok(harness.attempts[1]?.payload === payload);
});
