/** Sends the guide's templates to a stand-in, and checks the fields and limits that each service documents. */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { projectRoot } from '../helpers/project-root.ts';
import { startWebReceiver } from '../helpers/web-receiver.ts';
import { createSender } from './create-sender.ts';
import { sampleReport } from './sample-notification.ts';

const LONG = { key: `tags ${'ü=/ '.repeat(200)}`, cause: '"quoted"\n\\ €'.repeat(500) };

/** Returns the bodies of a test, and of an incident that opens, grows and ends. */
async function bodiesOf(heading: string) {
  const guide = await readFile(join(projectRoot(), 'docs/notifications.md'), 'utf8');
  const [, payload = ''] = /```text\n(.*?)```/s.exec(guide.slice(guide.indexOf(`## ${heading}`))) ?? [];
  const service = await startWebReceiver(() => [202, '']);
  try {
    const { sender } = createSender({}, { receivers: { service: { type: 'webhook', url: service.url, payload } } });
    await sender.test(null);
    for (const change of ['opened', 'updated', 'resolved'] as const)
      await sender.send(sampleReport([{ ...LONG, change }]), ['service']);
  } finally {
    await service.close();
  }
  assert.deepEqual(
    service.requests.map(({ headers }) => headers['content-type']),
    Array(4).fill('application/json'),
  );
  return service.requests.map(({ body }) => JSON.parse(body));
}

test('PagerDuty has no open alert after a test, one during an incident, and none after it', async () => {
  const open = new Set<string>();

  const counts = (await bodiesOf('PagerDuty')).map(({ event_action: action, dedup_key: key, payload }) => {
    assert.match(action, /^(trigger|resolve)$/);
    assert.match(key, /^cluster-main-[\w.-]{1,242}$/);
    assert.match(payload.summary, /^.{1,1024}$/);
    assert.deepEqual([payload.source, payload.severity], ['s1', 'error']);
    open[action === 'trigger' ? 'add' : 'delete'](key);
    return open.size;
  });

  assert.deepEqual(counts, [0, 1, 1, 0]);
});

test('Teams gets an Adaptive Card within its size limit', async () => {
  const titles = (await bodiesOf('Microsoft Teams')).map((body) => {
    const [{ contentType, content }] = body.attachments;
    assert.deepEqual(
      [body.type, contentType, content.type],
      ['message', 'application/vnd.microsoft.card.adaptive', 'AdaptiveCard'],
    );
    assert.match(content.actions[0].url, /^https:\/\/jobs\.example\.org/);
    assert.ok(Buffer.byteLength(JSON.stringify(body)) < 28_000);
    return content.body[0].inlines[0].text.split(' ')[0];
  });

  assert.deepEqual(titles, ['Test', '300', 'Update:', 'Resolved:']);
});

test('ntfy gets a high priority only while the incident is open', async () => {
  const bodies = await bodiesOf('ntfy');

  assert.deepEqual(
    bodies.map(({ priority }) => priority),
    [2, 4, 4, 2],
  );
  for (const { topic, message } of bodies) assert.ok(topic && message && Buffer.byteLength(message) <= 4_096);
});
