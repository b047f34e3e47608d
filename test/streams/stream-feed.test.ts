import assert from 'node:assert/strict';
import { keys } from '../../src/scheduler/state/model/row-keys.ts';
import { nextPullSize } from '../../src/streams/nats-consumer.ts';
import { StreamFeed } from '../../src/streams/stream-feed.ts';
import { HeldAttempts } from '../api/held-attempts.ts';
import { rewordRefusals } from '../api/reworded-refusals.ts';
import { noise } from '../api/webhook-job.ts';
import { test } from '../helpers/slow.ts';

for (const [expectation, waitMs] of [
  ['is uploaded only once', 20_000],
  ['is uploaded again after its upload has expired', 330_000],
] as const)
  test(`the payload of a large stream message that cannot start its run yet ${expectation}`, {
    slow: true,
  }, async () => {
    const harness = new HeldAttempts();
    const { fixture } = harness;
    const { cluster } = fixture;
    await cluster.start();
    const job = { name: 'mail', command: 'cat', targets: 1, nats_stream: 'MAIL', concurrency: 'forbid' };
    await fixture.call('POST', '/v1/jobs', job);
    rewordRefusals(cluster.context.backend);
    const view = (await cluster.settled(cluster.context.backend.jobs.get('mail')))?.job ?? assert.fail();
    const payloads = ['first', noise(300_000)];
    const acknowledged: number[] = [];
    const messages = payloads.map((payload, index) => ({
      ...{ sequence: index + 1, storedMs: 1, subject: 'mail', headers: {}, body: Buffer.from(payload) },
      acknowledge: () => void acknowledged.push(index + 1),
      terminate: assert.ifError,
    }));

    void new StreamFeed(cluster.context, view, new AbortController().signal).add(messages);
    await fixture.runFor(waitMs);

    assert.deepEqual(acknowledged, [1]);
    assert.equal(cluster.state.get(keys.payloads(view.uid))?.payloads.length, 1);
    harness.attempts[0]?.end('succeeded');
    await fixture.until(() => harness.attempts.length === 2 && acknowledged.length === 2, 20_000);
    assert.ok(harness.attempts[1]?.payload === payloads[1]);
  });

test('an idle period does not increase the pull batch size for a stream of large messages', () => {
  const reducedSize = nextPullSize(400, [10, 1024 * 1024]);

  assert.deepEqual([reducedSize, nextPullSize(reducedSize, []), nextPullSize(reducedSize, [0])], [8, 8, 400]);
});
