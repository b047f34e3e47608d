/** A notification's `happening` is its event type, such as `started` or `failed`. */
import assert from 'node:assert/strict';
import { createHmac } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { after, test } from 'node:test';
import { startWebReceiver } from '../helpers/web-receiver.ts';
import { createSender } from './create-sender.ts';
import { sampleNotification } from './sample-notification.ts';

test('the Dkron-compatible webhook is called for finished runs, with its template and intact header values', async () => {
  const receiver = await startWebReceiver();
  after(() => receiver.close());
  const { sender } = createSender({
    webhookEndpoint: `${receiver.url}/hook`,
    webhookPayload: '{"text": "{{.JobName}} on {{.NodeName}}: {{.Success}}\\n{{.Output}}"}',
    webhookHeaders: 'X-Time: 03:00:12, Authorization: Bearer a:b',
  });

  await sender.send(sampleNotification(), null);
  await sender.send(sampleNotification({ happening: 'missed' }), null);

  assert.equal(receiver.requests.length, 1);
  const [{ method, path, headers, body } = assert.fail()] = receiver.requests;
  assert.deepEqual([method, path], ['POST', '/hook']);
  assert.deepEqual([headers['x-time'], headers.authorization], ['03:00:12', 'Bearer a:b']);
  assert.deepEqual(JSON.parse(body), { text: 'backup on a1: false\ncopying\ndisk full\n' });
});

test("the form payload from Dkron's manual escapes special characters in job output", async () => {
  const receiver = await startWebReceiver();
  after(() => receiver.close());
  const webhookPayload = 'payload={"text": "{{.Output}}", "channel": "#foo"}';
  const { sender } = createSender({ webhookEndpoint: receiver.url, webhookPayload });
  const { run } = sampleNotification();
  const output = 'a "b" & c=100%\n+1';

  await sender.send(sampleNotification({ run: run && { ...run, output } }), null);

  const [{ headers, body } = assert.fail()] = receiver.requests;
  assert.equal(headers['content-type'], 'application/x-www-form-urlencoded');
  assert.equal(JSON.parse(new URLSearchParams(body).get('payload') ?? '').text, output);
});

test('a webhook carries a verifiable signature and timestamp', async () => {
  const receiver = await startWebReceiver();
  after(() => receiver.close());
  const secret = `whsec_${Buffer.from('a key of 24 random bytes').toString('base64')}`;
  const { sender } = createSender(
    {},
    { receivers: { pager: { type: 'webhook', url: receiver.url, secret } }, rules: [{ to: 'pager' }] },
  );

  await sender.send(sampleNotification(), null);

  const [{ headers, body } = assert.fail()] = receiver.requests;
  const signed = `${headers['webhook-id']}.${headers['webhook-timestamp']}.${body}`;
  const expected = createHmac('sha256', 'a key of 24 random bytes').update(signed).digest('base64');
  assert.equal(headers['webhook-signature'], `v1,${expected}`);
  assert.equal(headers['webhook-id'], 'm-17');
  assert.ok(Math.abs(Number(headers['webhook-timestamp']) - Date.now() / 1_000) < 60);
  const { happening, text, job, run } = JSON.parse(body);
  assert.deepEqual([happening, text, job.name], ['failed', 'backup failed: exit code 3', 'backup']);
  assert.deepEqual([run.exit_code, run.attempts], [3, 3]);
});

test("a redirect error omits the target's path, which may be secret", async () => {
  const receiver = await startWebReceiver(() => [301, '', { location: 'https://hooks.example.org/secret' }]);
  after(() => receiver.close());
  const { sender } = createSender({ webhookEndpoint: receiver.url });

  const [{ error } = assert.fail()] = await sender.send(sampleNotification(), null);

  assert.equal(error, 'status 301: it is at https://hooks.example.org now');
});

test('an error response is quoted without the URL path, which may be secret', async () => {
  const receiver = await startWebReceiver(({ path }) => [404, `<pre>Cannot POST ${path}</pre>`]);
  after(() => receiver.close());
  const { sender } = createSender({ webhookEndpoint: `${receiver.url}/services/secret?key=secret` });

  const [{ error } = assert.fail()] = await sender.send(sampleNotification(), null);

  assert.equal(error, 'status 404: <pre>Cannot POST …</pre>');
});

test('a 200 response with an endless body counts as delivered, and is closed', { timeout: 20_000 }, async () => {
  const server = createServer((_request, response) => void response.writeHead(200).write('ok'));
  after(() => server.close());
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  const closed = once(server, 'connection').then(([socket]) => once(socket as Socket, 'close'));
  const { sender } = createSender({ webhookEndpoint: `http://127.0.0.1:${(server.address() as AddressInfo).port}` });

  const undelivered = await sender.send(sampleNotification(), null);

  assert.deepEqual(undelivered, []);
  await closed;
});

test('user input is escaped in Slack messages', async () => {
  const receiver = await startWebReceiver();
  after(() => receiver.close());
  const { sender } = createSender(
    {},
    { receivers: { ops: { type: 'slack', url: receiver.url } }, rules: [{ to: 'ops' }] },
  );
  const { run } = sampleNotification();

  await sender.send(
    sampleNotification({ run: run && { ...run, output: '<!channel> & ```' } }, { displayName: '@all' }),
    null,
  );

  const { text } = JSON.parse(receiver.requests[0]?.body ?? '');
  assert.match(text, /^\*<https:\/\/jobs.example.org\/ui\/jobs\/backup\/runs\/r1\|backup failed: exit code 3>\*\n/);
  assert.match(text, /^Job: @\u200ball$/m);
  assert.match(text, /\n```\n&lt;!channel&gt; &amp; '''\n```$/);
});

test('long output is truncated to its tail to fit one Slack or Discord message', async () => {
  // https://api.slack.com/changelog/2018-04-truncating-really-long-messages
  const receiver = await startWebReceiver();
  after(() => receiver.close());
  const { sender } = createSender(
    {},
    { receivers: { ops: { type: 'slack', url: receiver.url } }, rules: [{ to: 'ops' }] },
  );
  const { run } = sampleNotification();

  await sender.send(sampleNotification({ run: run && { ...run, output: `${'<&>'.repeat(3_000)}end` } }), null);

  const { text } = JSON.parse(receiver.requests[0]?.body ?? '');
  assert.ok(text.length <= 4_000 && text.length > 3_990, String(text.length));
  assert.match(text, /\n```\n(&(lt|amp|gt);)+end\n```$/);
});

test('a notice, which is not queued, is retried once after a short Retry-After', async () => {
  // https://docs.slack.dev/apis/web-api/rate-limits
  let requestCount = 0;
  const receiver = await startWebReceiver(() => {
    requestCount += 1;
    return requestCount === 1 ? [429, 'slow down', { 'retry-after': '0' }] : [200, 'ok'];
  });
  after(() => receiver.close());
  const { sender } = createSender(
    {},
    { receivers: { ops: { type: 'slack', url: receiver.url } }, rules: [{ to: 'ops' }] },
  );

  const reached = await sender.notify('The backup failed');

  assert.deepEqual([reached, requestCount], [1, 2]);
});

test('heartbeat monitors are pinged on start, success and failure', async () => {
  const receiver = await startWebReceiver();
  after(() => receiver.close());
  const { sender } = createSender(
    { cronitorEndpoint: `${receiver.url}/cronitor` },
    { receivers: { dog: { type: 'healthchecks', url: `${receiver.url}/{{.JobName}}` } }, rules: [{ to: 'dog' }] },
  );

  for (const happening of ['started', 'succeeded', 'failed'] as const)
    await sender.send(sampleNotification({ happening, atMs: Date.now() }), null);

  const paths = receiver.requests.map(({ path }) => path.replace(/\?state=(\w+)&.*/, ' $1').replace(/\?.*/, '')).sort();
  assert.deepEqual(paths, [
    '/backup',
    '/backup/fail',
    '/backup/start',
    '/cronitor/backup complete',
    '/cronitor/backup fail',
    '/cronitor/backup run',
  ]);
});

// https://healthchecks.io/docs/http_api/: runs at the same time are told apart by `rid`, a UUID.
test('each ping carries a run ID, so that the monitor can tell concurrent runs apart', async () => {
  const receiver = await startWebReceiver();
  after(() => receiver.close());
  const monitor = { type: 'healthchecks', url: `${receiver.url}/key` };
  const { sender } = createSender({}, { receivers: { dog: monitor }, rules: [{ to: 'dog' }] });
  const { run } = sampleNotification();
  assert.ok(run !== null);

  for (const id of ['r1', 'r2'])
    for (const happening of ['started', 'succeeded'] as const)
      await sender.send(
        sampleNotification({ happening, atMs: Date.now(), run: { ...run, id, state: 'running' } }),
        null,
      );
  await sender.send(sampleNotification({ happening: 'missed', run: null }), null);

  const ids = receiver.requests.map(({ path }) => new URL(path, receiver.url).searchParams.get('rid'));
  assert.match(ids[0] ?? '', /^[\da-f]{8}-[\da-f]{4}-8[\da-f]{3}-[89ab][\da-f]{3}-[\da-f]{12}$/);
  assert.deepEqual(ids, [ids[0], ids[0], ids[2], ids[2], null]);
  assert.notEqual(ids[0], ids[2]);
});

test('an event is published to a NATS subject that ends with the event type', async () => {
  const { sender, published } = createSender({}, { receivers: { bus: { type: 'nats' } }, rules: [{ to: 'bus' }] });

  await sender.send(sampleNotification({ happening: 'not-started', run: null }), null);

  assert.deepEqual(
    published.map(([subject]) => subject),
    ['carillon.main.events.job.not-started'],
  );
});

test('when a slow run succeeds, only receivers subscribed to the `slow` event are notified', async () => {
  const { sender, published } = createSender(
    {},
    {
      receivers: { bus: { type: 'nats' }, other: { type: 'nats' } },
      rules: [
        { to: 'other', on: ['recovered'] },
        { to: 'bus', on: ['slow', 'recovered'] },
      ],
    },
  );

  await sender.send(
    sampleNotification({ happening: 'recovered', endOf: 'slow', reason: 'it took long, and ended after 1h15m' }),
    null,
  );

  assert.deepEqual(
    published.map(([, event]) => JSON.parse(event).text),
    ['backup succeeded: it took long, and ended after 1h15m'],
  );
});

test('only failed receivers are reported, with their response, and retried', async () => {
  const [healthy, failing] = [await startWebReceiver(), await startWebReceiver(() => [503, 'out\nof order'])];
  after(() => Promise.all([healthy.close(), failing.close()]));
  const receivers = { good: { type: 'webhook', url: healthy.url }, bad: { type: 'webhook', url: failing.url } };
  const { sender } = createSender({}, { receivers, rules: [{ to: ['good', 'bad'] }, { to: ['good'] }] });

  const first = await sender.send(sampleNotification(), null);
  const second = await sender.send(sampleNotification(), ['bad']);

  assert.deepEqual(first, [{ receiver: 'bad', error: 'status 503: out of order', status: 503 }]);
  assert.deepEqual(second, first);
  assert.deepEqual([healthy.requests.length, failing.requests.length], [1, 2]);
});

test('a retry for a receiver that has been renamed is reported as undelivered', async () => {
  const receiver = await startWebReceiver();
  after(() => receiver.close());
  const receivers = { ops: { type: 'webhook', url: receiver.url } };
  const { sender } = createSender({}, { receivers, rules: [{ to: 'ops' }] });

  const undelivered = await sender.send(sampleNotification(), ['pager']);

  const error = 'the servers know no receiver of this name: see carillon notification add, or --notifications-file';
  assert.deepEqual(undelivered, [{ receiver: 'pager', error }]);
  assert.deepEqual(receiver.requests, []);
});

test('cluster alerts go to chat receivers, but not to webhooks', async () => {
  const receiver = await startWebReceiver();
  after(() => receiver.close());
  const receivers = {
    chat: { type: 'slack', url: `${receiver.url}/chat` },
    programs: { type: 'webhook', url: `${receiver.url}/programs` },
  };
  const { sender } = createSender({}, { receivers });

  const notifiedCount = await sender.notify('The backup of cluster main failed: no space left');

  assert.equal(notifiedCount, 1);
  assert.deepEqual(
    receiver.requests.map(({ path }) => path),
    ['/chat'],
  );
  assert.match(receiver.requests[0]?.body ?? '', /The backup of cluster main failed: no space left/);
});
