import assert from 'node:assert/strict';
import { SystemClock } from '../../src/base/system-clock.ts';
import { createIntlZones } from '../../src/jobs/schedule/time/intl-zones.ts';
import { buildNotificationConfig } from '../../src/messages/config.ts';
import { NotificationSender } from '../../src/messages/sender.ts';
import { test } from '../helpers/slow.ts';
import { NO_NOTIFICATIONS, sampleNotification } from './sample-notification.ts';

test('a notification for 1,000 addresses is fully delivered over at most 4 connections', { slow: true }, async () => {
  let [inFlight, peak, count] = [0, 0, 0];
  const sender = new NotificationSender(
    buildNotificationConfig({ ...NO_NOTIFICATIONS, mailHost: '127.0.0.1' }, null, []),
    {
      nodeName: 's1',
      zones: createIntlZones(),
      clock: new SystemClock({ unref: true }),
      tools: { post: async () => 200, publish: async () => {}, log: { warn: () => {} }, cluster: 'main' },
      async sendMail() {
        inFlight += 1;
        peak = Math.max(peak, inFlight);
        await new Promise((resolve) => setImmediate(resolve));
        inFlight -= 1;
        count += 1;
      },
    },
  );

  const undelivered = await sender.send(
    sampleNotification(),
    Array.from({ length: 1_000 }, (_unused, number) => `p${number}@example.org`),
  );

  assert.deepEqual(undelivered, []);
  assert.deepEqual([peak, count], [4, 1_000]);
});
