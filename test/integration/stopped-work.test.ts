/** Rows of `incidents/stoppages.ts` on real processes and the real clock. They run concurrently, for about 17 minutes. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import { jetstreamManager } from '@nats-io/jetstream';
import { connect } from 'nats';
import type { Attention } from '../../src/api/problems/schemas.ts';
import { startDevNode, temporaryDirectory, until } from '../helpers/dev-node.ts';
import { startNatsServer } from '../helpers/nats-server.ts';
import { startWebReceiver } from '../helpers/web-receiver.ts';

const WITHIN_MS = 15 * 60_000;
const directory = await temporaryDirectory();
const slack = await startWebReceiver(() => [200, 'ok']);
const nats = await startNatsServer({ config: `jetstream { store_dir: "${directory}" }` });
const node = await startDevNode({ args: ['--nats-url', nats.url] });
const client = await connect({ port: nats.port, token: nats.token });
const { streams, consumers } = await jetstreamManager(client, { timeout: 30_000 });
await node.cli('notification', 'add', 'ops', '--slack', slack.url, '--on', 'all-problems');

describe('with one default Slack receiver', { concurrency: true }, () => {
  after(async () => {
    await Promise.all([client.close(), node.stop(), slack.close()]);
    await nats.stop();
  });

  test('a killed worker is reported', async (t) => {
    await ok('PUT', '/v1/queues/receipts', {});
    const worker = startWorker(t.signal);
    await ok('POST', '/v1/jobs/receipts/run');
    worker.kill('SIGKILL');
    await once(worker, 'exit');
    await ok('POST', '/v1/jobs/receipts/runs', { runs: [{ payload: 1 }] });

    await expectIncident('receipts', 'unattended-backlog', /no worker.*\nResolved/, () => startWorker(t.signal));
  });

  test('a new job that hangs and skips its times is reported', async () => {
    const fixed = join(directory, 'fixed');
    await put('sync', {
      schedule: '@every 20s',
      concurrency: 'forbid',
      command: `until test -e ${fixed}; do sleep 5; done`,
    });

    await expectIncident('sync', 'slow-run', /too long.*skipped.*\nResolved/, () => writeFile(fixed, ''));
  });

  test('a deleted secret is reported', async () => {
    const store = () => ok('PUT', '/v1/secrets/db', { value: 'sample-value' });
    await store();
    await put('dump', { env: { PASSWORD: 'secret:db' } });
    await ok('DELETE', '/v1/secrets/db?force=true');
    await ok('POST', '/v1/jobs/dump/run');

    await expectIncident('dump', 'failed-run', /failed.*secret.*\n.*recovered/, () =>
      store().then(() => ok('POST', '/v1/jobs/dump/run')),
    );
  });

  test('a deleted stream is reported', async () => {
    const create = () => streams.add({ name: 'ORDERS', subjects: ['orders.>'] });
    await create();
    await put('orders', { nats_stream: 'ORDERS' });
    // NATS reports the deletion only to an open pull. Without that, the job would also report unseen messages.
    const openPulls = async () => (await consumers.list('ORDERS').next())[0]?.num_waiting || undefined;
    await until('it is consumed', openPulls, 60_000);
    await streams.delete('ORDERS');

    await expectIncident('orders', 'broken-source', /NATS source.*\nResolved/, create);
  });

  test('a limit that was left at zero is reported', async () => {
    await ok('PUT', '/v1/limits/api?units=0');
    await ok('PUT', '/v1/queues/exports', { command: 'true', limits: { api: 1 } });
    await ok('POST', '/v1/jobs/exports/runs', { runs: [{ payload: 1 }] });

    await expectIncident('exports', 'growing-backlog', /behind.*api.*\nResolved/, () =>
      ok('PUT', '/v1/limits/api?units=1'),
    );
  });
});

async function expectIncident(job: string, kind: string, expected: RegExp, repair: () => unknown) {
  const titles = () =>
    slack.requests
      .map(({ body }) => /\|(.*)>\*/.exec(JSON.parse(body).text)?.[1])
      .filter((title) => title?.includes(job));
  const shown = async () =>
    (JSON.parse(await ok('GET', `/v1/attention?job=${job}`)) as Attention).items.map((item) => item.kind);
  await until(`the problem of ${job} is sent`, async () => titles()[0], WITHIN_MS);
  assert.deepEqual(await shown(), [kind]);
  await repair();
  await until(`the end of the problem of ${job} is sent`, async () => titles()[1], WITHIN_MS);
  assert.match(titles().join('\n'), expected);
  assert.deepEqual([titles().length, await shown()], [2, []]);
}

async function ok(method: string, path: string, body?: object) {
  const { status, text } = await node.call(method, path, body && { body });
  assert.ok(status < 300, text);
  return text;
}

function put(name: string, fields: object) {
  return ok('POST', '/v1/jobs', { name, schedule: '@manually', command: 'true', ...fields });
}

function startWorker(signal: AbortSignal) {
  const library = new URL('../../src/client/connect.js', import.meta.url);
  const code = `import { connect } from '${library}'; (await connect('${node.url}')).work('receipts', () => {});`;
  const worker = spawn(process.execPath, ['--input-type=module', '--eval', code], { stdio: 'inherit' });
  signal.addEventListener('abort', () => worker.kill('SIGKILL'));
  return worker;
}
