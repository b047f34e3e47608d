import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Notifier } from '../../src/messages/notification.ts';
import { createNotifierActor, NOOP_NOTIFIER, type NotifierAnswer } from '../../src/messages/notifier-actor.ts';
import { sampleNotification } from './sample-notification.ts';

test('a notification that fails to render is reported as undelivered to all recipients', async () => {
  const attemptedRecipients: (readonly string[] | null)[] = [];
  const sender: Notifier = {
    ...NOOP_NOTIFIER,
    send: async (_message, recipients) => {
      attemptedRecipients.push(recipients);
      throw new RangeError('Invalid time value');
    },
  };
  const actor = createNotifierActor(sender)();
  const send = (only: readonly string[] | null) =>
    new Promise<NotifierAnswer>((reply) => actor.receive({ type: 'send', message: sampleNotification(), only }, reply));

  const response = await send(null);

  assert.deepEqual(response, { type: 'sent', undelivered: [{ receiver: '', error: 'Invalid time value' }] });
  assert.deepEqual(attemptedRecipients, [null]);
});

test('a notification waits for the stored receivers, and is retried if they cannot be read', async () => {
  const steps: string[] = [];
  const actor = createNotifierActor({
    ...NOOP_NOTIFIER,
    async load(index) {
      await Promise.resolve();
      if (index === 7) throw new Error('the state is closed');
      steps.push('loaded');
    },
    async send() {
      steps.push('sent');
      return [];
    },
  })();
  const request = { type: 'send', message: sampleNotification(), only: null } as const;
  const send = (recordsIndex: number) => new Promise((reply) => actor.receive({ ...request, recordsIndex }, reply));

  const response = await send(7);
  await send(8);

  assert.deepEqual(response, { type: 'sent', undelivered: [{ receiver: '', error: 'the state is closed' }] });
  assert.deepEqual(steps, ['loaded', 'sent']);
});

for (const step of ['load', 'send'])
  test(`a retry keeps its recipients if ${step} rejects`, async () => {
    const actor = createNotifierActor({ ...NOOP_NOTIFIER, [step]: () => Promise.reject(new Error('closed')) })();
    const [only, message] = [['a', 'b'], { ...sampleNotification(), mayBeRepeated: true }];

    const response = await new Promise((reply) =>
      actor.receive({ type: 'send', message, only, recordsIndex: 1 }, reply),
    );

    const undelivered = only.map((receiver) => ({ receiver, error: 'closed', mayHaveIt: true }));
    assert.deepEqual(response, { type: 'sent', undelivered });
  });
