/** The responses and the syntax of slugs are those of https://healthchecks.io/docs/http_api/. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { type TestContext, test } from 'node:test';
import { withStoredReceivers } from '../../src/messages/stored-receivers.ts';
import { startWebReceiver } from '../helpers/web-receiver.ts';
import { createSender } from './create-sender.ts';
import { sampleNotification, sampleReport } from './sample-notification.ts';

const SLUG = /^[a-z0-9_-]{1,100}$/;

async function setup(t: TestContext, path: string, { type = 'healthchecks', status = 200, body = 'OK' } = {}) {
  const monitor = await startWebReceiver(() => [status, body]);
  t.after(() => monitor.close());
  const url = `${monitor.url}${path}`;
  const created = createSender({}, { receivers: { checks: { type, url } }, rules: [{ to: 'checks' }] });
  const paths = () => monitor.requests.map((request) => new URL(request.path, url).pathname);
  return { ...created, url, paths, requests: monitor.requests };
}

const success = (name: string) => sampleNotification({ happening: 'succeeded' }, { name });

for (const [body, error] of [
  ['OK (not found)', /OK \(not found\).*has no such check/],
  ['OK (rate limited)\n', /OK \(rate limited\).*five pings a minute/],
] as const) {
  test(`a heartbeat and its test fail if the response is 200 ${body.trim()}`, async (t) => {
    const { sender, url } = await setup(t, '/check', { body });
    const route = { type: 'webhook', target: '', on: [], labels: {}, isHeartbeat: true } as const;
    sender.renew(withStoredReceivers(sender.post, [{ ...route, name: 'alive', options: { url } }]));

    const [[pinged], [tested]] = [await sender.ping(), await sender.test(null, 'alive')];

    assert.match(String(pinged?.error), error);
    assert.match(String(tested?.error), error);
  });

  for (const type of ['healthchecks', 'webhook'])
    test(`a ${type} receiver that responds with 200 ${body.trim()} gets a failure again`, async (t) => {
      const { sender } = await setup(t, '/check', { type, body });

      const [undelivered] = await sender.send(sampleNotification(), null);

      assert.match(String(undelivered?.error), error);
      // The limit applies to one check, so the pings of other jobs must not pause.
      assert.deepEqual([undelivered?.isFinal, undelivered?.pauseMs], [undefined, undefined]);
    });
}

for (const body of ['OK', '', 'OK (', 'OK (queued)', '{"ok":true,"note":"OK (not found)"}'])
  test(`a 200 response with the body '${body}' counts as delivered`, async (t) => {
    const { sender } = await setup(t, '/check', { body });

    assert.deepEqual(await sender.send(sampleNotification(), null), []);
  });

test('a 200 response that breaks off in its body counts as delivered', async (t) => {
  const server = createServer((request, response) =>
    request.resume().on('end', () => response.writeHead(200).write('OK', () => response.destroy())),
  );
  t.after(() => server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { sender } = createSender({ webhookEndpoint: `http://127.0.0.1:${(server.address() as AddressInfo).port}` });

  assert.deepEqual(await sender.send(sampleNotification(), null), []);
});

test('a rate-limited success is retried for a minute only, so that the pings of a frequent job do not pile up', async (t) => {
  const { sender } = await setup(t, '/check', { body: 'OK (rate limited)' });
  const send = async (atMs: number) => (await sender.send({ ...success('backup'), atMs }, null))[0];

  const [recent, old] = [await send(Date.now()), await send(Date.now() - 61_000)];

  assert.match(String(recent?.error), /rate limited/);
  assert.deepEqual([recent?.isFinal, old?.isFinal], [undefined, true]);
});

test('incident keys that Healthchecks would reject become valid slugs, which stay different', async (t) => {
  const { sender, paths, requests } = await setup(t, '/KEY/prod-{{.IncidentKey}}?create=1&key={{.IncidentKey}}');
  const long = 'x'.repeat(120);
  const keys = ['host db.example', 'host db-example', 'host DB.example', 'host Db-example', `${long}1`, `${long}2`];

  for (const change of ['opened', 'resolved'] as const)
    for (const key of keys) await sender.send(sampleReport([{ key, change }]), ['checks']);

  const slugs = paths()
    .slice(keys.length)
    .map((path) => path.replace('/KEY/', ''));
  for (const slug of slugs) assert.match(slug, SLUG);
  assert.equal(new Set(slugs).size, keys.length);
  assert.deepEqual(
    paths().slice(0, keys.length),
    slugs.map((slug) => `/KEY/${slug}/fail`),
  );
  assert.equal(slugs[1], 'prod-cluster-main-host-db-example');
  assert.match(requests[0]?.path ?? '', /\?create=1&key=cluster-main-host-db\.example$/);
});

// Users configure their checks under these slugs, so the conversion must never change.
test('a job name with other letters than a to z becomes a readable slug', async (t) => {
  const { sender, paths } = await setup(t, '/KEY/{{.JobName}}');

  for (const name of ['prüfung', 'отчёт', 'backup_db-1']) await sender.send(success(name), ['checks']);

  assert.deepEqual(paths(), ['/KEY/prufung-39d8b3b103f2', '/KEY/520a7692b7ba', '/KEY/backup_db-1']);
});

test('a fixed part of the URL, and the URL of a webhook, are not converted', async (t) => {
  const fixed = await setup(t, '/push/Token.1?name={{.JobName}}');
  const webhook = await setup(t, '/KEY/{{.JobName}}', { type: 'webhook' });

  for (const { sender } of [fixed, webhook]) await sender.send(success('prüfung'), ['checks']);

  assert.deepEqual([...fixed.paths(), ...webhook.paths()], ['/push/Token.1', '/KEY/pr%C3%BCfung']);
});

test('a slash at the end of the URL is ignored', async (t) => {
  const { sender, paths } = await setup(t, '/KEY/{{.JobName}}/');

  for (const message of [success('backup'), sampleNotification()]) await sender.send(message, ['checks']);

  assert.deepEqual(paths(), ['/KEY/backup', '/KEY/backup/fail']);
});

test('a ping that creates its check warns of the default period', async (t) => {
  const created = await setup(t, '/KEY/{{.JobName}}?create=1', { status: 201, body: 'Created' });
  const known = await setup(t, '/KEY/{{.JobName}}?create=1');

  for (const { sender } of [created, known]) assert.deepEqual(await sender.send(success('weekly'), ['checks']), []);

  assert.match(created.warnings.join('\n'), /^Healthchecks has created a check .*every day.*"check":"weekly"\}$/);
  assert.deepEqual(known.warnings, []);
});
