/** Everything that honours the `proxy` setting, with real nodes and commands and Tinyproxy. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import type { AddressInfo } from 'node:net';
import { after, test } from 'node:test';
import { pubsubServer } from '../executors/clients/pubsub-server.ts';
import { makeCertificates } from '../helpers/certificates.ts';
import { carillon, type DevNode, startDevNode, temporaryDirectory, until } from '../helpers/dev-node.ts';
import { startS3Server } from '../helpers/s3-server.ts';
import { startTinyproxy } from '../helpers/tinyproxy.ts';
import { startTlsFront } from '../helpers/tls-terminator.ts';
import { startWebReceiver } from '../helpers/web-receiver.ts';

const directory = await temporaryDirectory();
await makeCertificates(directory, 'IP:127.0.0.1');
const tinyproxy = await startTinyproxy('BasicAuth ann hunter2');
const proxy = `http://ann:hunter2@127.0.0.1:${tinyproxy.port}`;
after(() => tinyproxy.close());

/** Counts the requests and tunnels to the host and port of `url`. */
function proxiedTo(url: string): number {
  return tinyproxy.requests().filter((line) => new RegExp(`${new URL(url).host}\\b`).test(line)).length;
}

async function runJob(node: DevNode, job: { readonly name: string } & Record<string, unknown>): Promise<void> {
  const saved = await node.call('POST', '/v1/jobs', { body: { schedule: '@manually', ...job } });
  assert.equal(saved.status, 201, saved.text);
  const { code, out, error } = await node.cli('job', 'run', job.name, '--wait');
  assert.equal(code, 0, out + error);
}

for (const scheme of ['http', 'https']) {
  test(`jobs, notifications, processors, backups, traces and downloads use the proxy for ${scheme}`, async (context) => {
    const web = await startWebReceiver(({ path }) => [200, { '/calendar': '12-25\n', '/v1/jobs': '[]' }[path] ?? '{}']);
    const s3 = await startS3Server();
    context.after(() => Promise.all([web.close(), s3.close()]));
    const urlForScheme = async (url: string): Promise<string> =>
      scheme === 'http' ? url : `https://127.0.0.1:${await startTlsFront(directory, Number(new URL(url).port))}`;
    const [url, s3Url] = [await urlForScheme(web.url), await urlForScheme(s3.variables.AWS_ENDPOINT_URL)];
    const types = ['slack', 'webhook', 'healthchecks', 'cronitor'];
    const receivers = Object.fromEntries(types.map((type) => [type, { type, url: `${url}/${type}` }]));
    await writeFile(
      `${directory}/rules.json`,
      JSON.stringify({ receivers, rules: [{ to: types, on: ['succeeded'] }] }),
    );
    const common = { ...s3.variables, AWS_ENDPOINT_URL: s3Url, SSL_CERT_FILE: `${directory}/ca.crt` };
    const environment = { ...common, HTTP_PROXY: proxy, https_proxy: proxy, NO_PROXY: '<-loopback>' };
    const args = [
      ...(scheme === 'http' ? ['--proxy', proxy, '--proxy-bypass', '<-loopback>'] : ['--proxy', 'env']),
      ...['--messages-file', `${directory}/rules.json`, '--webhook-endpoint', `${url}/dkron-webhook`],
      ...['--otel-endpoint', url, '--backup-dir', 's3://bucket/backups'],
    ];
    const node = await startDevNode({ args, environment: scheme === 'http' ? common : environment });
    const cli = async (...args: string[]): Promise<void> => {
      const { code, error } = await carillon(args, { ...environment, CARILLON_URL: node.url, CARILLON_PROXY: 'env' });
      assert.equal(code, 0, error);
    };

    await runJob(node, {
      name: 'call',
      executor: 'http',
      executor_config: { method: 'POST', url: `${url}/job`, expectCode: '200' },
      processors: { http: { url: `${url}/processor` } },
    });
    await cli('calendar', 'put', 'holidays', `${url}/calendar`);
    await cli('import', 'dkron', url);
    for (const path of [...types, 'job', 'processor', 'dkron-webhook', 'v1/traces', 'calendar', 'v1/jobs'])
      await until(path, async () => web.requests.find((request) => request.path.startsWith(`/${path}`)));
    const key = await until('a backup', async () => [...s3.objects.keys()][0], 60_000);
    await cli('backup', 'show', `s3://${key}`);
    const { out, error } = await node.stop();

    // Each of these requests has its own connection. Shutdown may interrupt one between the proxy and the server.
    assert.ok(proxiedTo(url) >= web.requests.length, tinyproxy.requests().join('\n'));
    // Requests to the store share connections, and the proxy logs a tunnel only once.
    const s3Count = scheme === 'http' ? s3.requests.length : s3.connections();
    assert.ok(s3Count > 0 && proxiedTo(s3Url) >= s3Count, tinyproxy.requests().join('\n'));
    assert.equal(proxiedTo(node.url), 0);
    assert.match(out + error, new RegExp(`http://127.0.0.1:${tinyproxy.port}.*requests use a proxy`));
    assert.doesNotMatch(out + error, /hunter2/);
  });
}

test('gcppubsub jobs use the proxy', async (context) => {
  const published: unknown[] = [];
  const server = pubsubServer(published).listen(0, '127.0.0.1');
  await once(server, 'listening');
  context.after(() => server.close());
  const host = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const node = await startDevNode({
    args: ['--proxy', proxy, '--proxy-bypass', '<-loopback>'],
    environment: { PUBSUB_EMULATOR_HOST: host, METADATA_SERVER_DETECTION: 'none' },
  });
  context.after(() => node.stop());
  await until(
    'the node has reported its executors',
    async () => (await node.call('GET', '/v1/members')).text.includes('gcppubsub') || undefined,
  );

  const config = { project: 'project-id', topic: 'topic-name', data: 'aGVsbG8=' };
  await runJob(node, { name: 'publish', executor: 'gcppubsub', executor_config: config });

  assert.deepEqual([published.length, proxiedTo(`http://${host}`)], [1, 1]);
});

test("HTTP_PROXY and ALL_PROXY are ignored unless the node's proxy setting is set", async (context) => {
  const web = await startWebReceiver();
  const variables = { HTTP_PROXY: proxy, http_proxy: proxy, ALL_PROXY: proxy };
  const node = await startDevNode({ args: ['--proxy-bypass', '<-loopback>'], environment: variables });
  context.after(() => Promise.all([node.stop(), web.close()]));

  await runJob(node, { name: 'call', executor: 'http', executor_config: { method: 'GET', url: web.url } });

  assert.deepEqual([web.requests.length, proxiedTo(web.url)], [1, 0]);
});

test('invalid proxy settings are reported without the password', async () => {
  const config = `${directory}/settings.json`;
  await writeFile(
    config,
    JSON.stringify({ proxy: 'socks5://ann:hunter2@localhost', 'http-proxy': 'ann:hunter2@localhost' }),
  );

  const node = await carillon(['dev', '--config', config, '--proxy-bypass', '10.0.0.0/40']);
  const command = await carillon(['import', 'dkron', 'http://127.0.0.1:1'], { CARILLON_PROXY: 'http://ann:hunter2' });

  assert.match(
    node.error,
    /proxy: is not an HTTP or HTTPS proxy; allowed: .*\nproxy-bypass: has invalid entries: 10.0.0.0\/40/,
  );
  assert.match(command.error, /CARILLON_PROXY is not a valid proxy URL/);
  assert.doesNotMatch(node.error + command.error, /hunter2/);
});
