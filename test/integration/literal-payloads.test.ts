import assert from 'node:assert/strict';
import { test } from 'node:test';
import { connect as connectNats } from 'nats';
import { connect } from '../../src/client/connect.ts';
import { startDevNode, until } from '../helpers/dev-node.ts';
import { startNatsServer } from '../helpers/nats-server.ts';

const PAYLOAD = `{"a":"hi \${secret:smtp}","secret:key":["secret:santa","$secret:santa"],"__proto__":{"b":1}}`;

test('a payload arrives and is read back unchanged, however it is enqueued', async (t) => {
  const nats = await startNatsServer();
  const node = await startDevNode({ args: ['--nats-url', nats.url] });
  const client = await connect(node.url);
  const bus = await connectNats({ servers: `127.0.0.1:${nats.port}`, token: nats.token });
  t.after(async () => {
    await Promise.all([client.close(), bus.close()]);
    await node.stop();
    await nats.stop();
  });
  const call = async (method: string, path: string, body?: unknown) => {
    const reply = await node.call(method, `/v1${path}`, { body });
    assert.ok(reply.status < 300, reply.text);
    return reply.body;
  };
  const runsIn = (state: string, count: number) =>
    until(`${count} runs have ${state}`, async () => {
      const { items } = await call('GET', `/runs?job=mail&state=${state}`);
      return Array.isArray(items) && items.length === count ? items : undefined;
    });
  await call('PUT', '/secrets/smtp', { value: 'a-long-random-text' });
  await call('PUT', '/queues/mail', { retries: 0, webhook_secret: 'a-long-secret', nats_subjects: 'mail' });
  const mail = await client.queue('mail');
  const seen: string[] = [];
  const count = 12;
  const runs = `"runs":[{"payload":${PAYLOAD}}]`;
  const batch = `${runs},"then":{"job":"mail","payload":${PAYLOAD}}`;

  await call('POST', '/jobs/mail/run?wait=false', `{"payload":${PAYLOAD}}`);
  await call('POST', '/jobs/mail/runs', `{${batch}}`);
  await call('POST', '/hooks/mail?key=a-long-secret', PAYLOAD);
  await Promise.all([1, 2, 3].map(() => mail.enqueue(JSON.parse(PAYLOAD))));
  const request = (subject: string, body: string) => bus.request(subject, body, { timeout: 30_000 });
  await until('the job has subscribed', () => request('mail', PAYLOAD).catch(() => undefined));
  await request('carillon.dev.api.job.run', `{"name":"mail","wait":false,"payload":${PAYLOAD}}`);
  await request('carillon.dev.api.job.run-many', `{"name":"mail",${batch}}`);
  await request('carillon.dev.api.queue.enqueue', `{"name":"mail",${runs}}`);
  mail.work((payload) => {
    if (seen.push(JSON.stringify(payload)) <= count) throw new Error('the first try fails');
  });
  await runsIn('failed', count);
  await call('POST', '/runs/again?job=mail');
  const retried = await runsIn('succeeded', count);

  assert.deepEqual(seen, new Array(2 * count).fill(PAYLOAD));
  for (const { id, payload_preview: preview } of retried) {
    const { payload, given } = await call('GET', `/runs/${id}`);
    assert.deepEqual([preview, JSON.stringify(payload)], [PAYLOAD, PAYLOAD]);
    assert.equal(JSON.stringify(given), `{"executor_config":{"input":${PAYLOAD}}}`);
  }
});
