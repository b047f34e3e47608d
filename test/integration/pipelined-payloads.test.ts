import assert from 'node:assert/strict';
import { test } from 'node:test';
import { connect } from 'nats';
import { startDevNode, until } from '../helpers/dev-node.ts';
import { hasSubscriber, startNatsServer } from '../helpers/nats-server.ts';

const SUBJECT = 'carillon.dev.api.job.run';

test('a small payload does not overtake a large one that is being compressed', async (context) => {
  const nats = await startNatsServer();
  const node = await startDevNode({ args: ['--nats-url', nats.url] });
  const client = await connect({ port: nats.port, token: nats.token });
  context.after(async () => {
    await Promise.all([node.stop(), client.close()]);
    await nats.stop();
  });
  const enqueue = async (size: number): Promise<string> => {
    const body = JSON.stringify({ name: 'mail', wait: false, payload: ['x'.repeat(size)] });
    return (await client.request(SUBJECT, body, { timeout: 60_000 })).json<{ run: { id: string } }>().run.id;
  };
  await node.call('PUT', '/v1/queues/mail', { body: {} });
  await until('the API listens', async () => (await hasSubscriber(client, SUBJECT)) || undefined);
  await enqueue(10);

  const ids = await Promise.all([300_000, 10, 70_000, 10, 10, 200_000, 70_000, 10].map(enqueue));

  assert.deepEqual(ids, ids.toSorted());
});
