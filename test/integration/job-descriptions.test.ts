import assert from 'node:assert/strict';
import { test } from 'node:test';
import { startDevNode, until } from '../helpers/dev-node.ts';
import { startWebReceiver } from '../helpers/web-receiver.ts';

const JOB = { name: 'dump', schedule: '@manually', command: 'exit 3' };

test('a description is any text of up to 4,000 characters', async (t) => {
  const node = await startDevNode();
  t.after(() => node.stop());

  for (const description of [7, false, ['a'], { en: 'a' }, 'x'.repeat(4_001), `a\0b \${secret:none} ***`]) {
    const { status, body, text } = await node.call('POST', '/v1/jobs', { body: { ...JOB, description } });

    const isValid = typeof description === 'string' && description.length <= 4_000;
    assert.equal(status, isValid ? 201 : 400, text);
    assert.equal(body['description'] ?? '', isValid ? description : '');
  }
});

test('events and incidents have the description: whole for webhooks, and escaped and shortened for Slack', async (t) => {
  const [node, hook] = await Promise.all([startDevNode(), startWebReceiver()]);
  t.after(() => Promise.all([node.stop(), hook.close()]));
  const description = `Ask <Ann>. See https://example.org/${'a'.repeat(700)}`;
  for (const type of ['slack', 'webhook'])
    await node.call('PUT', `/v1/receivers/${type}`, {
      body: { type, url: `${hook.url}/${type}`, on: 'failed,incident' },
    });
  await node.call('POST', '/v1/jobs', { body: { ...JOB, description } });

  await node.call('POST', '/v1/jobs/dump/run');
  await until('an event and an incident for each receiver', async () => hook.requests[3], 40_000);

  for (const { path, body } of hook.requests)
    if (path === '/slack') assert.match(JSON.parse(body).text, /^Ask &lt;Ann&gt;\. See …$/m);
    else assert.equal(JSON.parse(body).job.description, description);
});

test('the CLI can remove a description', async (t) => {
  const node = await startDevNode();
  t.after(() => node.stop());
  const description = async () => (await node.call('GET', '/v1/jobs/dump')).body['description'];
  await node.call('POST', '/v1/jobs', { body: { ...JOB, description: 'Ask Ann.' } });

  await node.cli('job', 'update', 'dump', '--reset', 'description');

  assert.equal(await description(), undefined);
});
