import assert from 'node:assert/strict';
import { test } from 'node:test';
import { attemptDelivery } from '../../src/messages/delivery-attempt.ts';
import { VirtualClock } from '../base/virtual-clock.ts';
import { startWebReceiver } from '../helpers/web-receiver.ts';
import { createSender } from './create-sender.ts';
import { sampleNotification } from './sample-notification.ts';

test('a hanging attempt is aborted after 20 s, and may have arrived', async () => {
  const clock = new VirtualClock(0);
  const signals: AbortSignal[] = [];
  const attempt = attemptDelivery(clock, (signal) => new Promise(() => signals.push(signal)));

  clock.advance(20_000);

  assert.deepEqual(await attempt, { error: 'no answer within 20 s', mayHaveIt: true });
  assert.equal(signals[0]?.aborted, true);
});

test('an error thrown by a receiver is returned as the failure reason', async () => {
  const failure = await attemptDelivery(new VirtualClock(0), () => {
    throw new Error('refused');
  });

  assert.deepEqual(failure, { error: 'refused' });
});

test('Retry-After, in seconds or as a date, and status 429 ask for a pause', async (context) => {
  for (const [status, header, minutes] of [
    [429, '120', 2],
    [503, new Date(Date.now() + 300_000).toUTCString(), 5],
    [429, 'soon', 0],
    [503, 'soon', undefined],
  ] as const) {
    const { url, requests, close } = await startWebReceiver(() => [status, '', { 'retry-after': header }]);
    context.after(close);

    const [failure] = await createSender({ webhookEndpoint: url }).sender.send(sampleNotification(), null);

    assert.equal(failure?.pauseMs && Math.ceil(failure.pauseMs / 60_000), minutes);
    assert.deepEqual([failure?.status, requests.length], [status, 1]);
  }
});
