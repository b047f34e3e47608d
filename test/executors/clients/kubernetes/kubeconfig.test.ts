import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, type TestContext, test } from 'node:test';
import {
  ApiUnavailable,
  findCluster,
  KubernetesApi,
} from '../../../../src/executors/clients/kubernetes/system-kubernetes-api.ts';

const directory = mkdtempSync(join(tmpdir(), 'carillon-kubeconfig-'));
after(() => rmSync(directory, { recursive: true }));

function write(name: string, document: object): string {
  const path = join(directory, name);
  writeFileSync(path, JSON.stringify(document));
  return path;
}

// https://kubernetes.io/docs/concepts/configuration/organize-cluster-access-kubeconfig/#merging-kubeconfig-files
test('several kubeconfig files are merged, and the first definition of a name wins', () => {
  const clusters = (...servers: string[]) =>
    servers.map((server) => ({ name: server.slice(0, 1), cluster: { server: `https://${server}` } }));
  const contexts = [{ name: 'both', context: { cluster: 'b', user: 'u' } }];
  const kubeconfig = [
    write('one', { clusters: clusters('a.one'), contexts, users: [], 'current-context': 'both' }),
    join(directory, 'missing'),
    write('two', {
      clusters: clusters('a.two', 'b.two'),
      users: [{ name: 'u', user: {} }],
      'current-context': 'other',
    }),
  ].join(':');

  const { config, server } = findCluster({ kubeconfig, context: '' });

  assert.equal(server.host, 'b.two');
  assert.equal(config.getCurrentUser()?.name, 'u');
  assert.deepEqual(
    config.getClusters().map((cluster) => cluster.server),
    ['https://a.one', 'https://b.two'],
  );
  assert.throws(() => findCluster({ kubeconfig, context: 'none' }), /has no context none/);
});

async function startApi(context: TestContext, user: object, respond: RequestListener): Promise<KubernetesApi> {
  const server = createServer(respond);
  context.after(() => server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  const kubeconfig = write('served', {
    clusters: [{ name: 'c', cluster: { server: `http://127.0.0.1:${port}`, 'insecure-skip-tls-verify': true } }],
    users: [{ name: 'u', user }],
    contexts: [{ name: 'x', context: { cluster: 'c', user: 'u' } }],
    'current-context': 'x',
  });
  return new KubernetesApi({ kubeconfig, context: '' });
}

// https://kubernetes.io/docs/concepts/cluster-administration/flow-control/
test('a 429 response from the API server sets the retry delay from Retry-After', async (context) => {
  const api = await startApi(context, {}, (_request, response) =>
    response.writeHead(429, { 'retry-after': '7' }).end(),
  );

  const failure: unknown = await api.ask('GET', '/x').catch((error) => error);

  assert.ok(failure instanceof ApiUnavailable);
  assert.equal(failure.againMs, 7_000, failure.message);
});

const echoCredentials: RequestListener = ({ headers }, response) => response.end(JSON.stringify(headers.authorization));

for (const name of ['gcp', 'azure']) {
  test(`the auth-provider ${name} sends its stored token`, async (context) => {
    const config = { 'access-token': 'stored' };
    const api = await startApi(context, { 'auth-provider': { name, config } }, echoCredentials);

    assert.equal(await api.ask('GET', '/x'), 'Bearer stored');
  });

  test(`the auth-provider ${name} renews an expired token with its command, and keeps the new one`, async (context) => {
    const output = write(`${name}-token`, {
      credential: { access_token: 'new', token_expiry: '2999-01-01T00:00:00Z' },
    });
    const config = {
      'access-token': 'old',
      expiry: '2020-01-01T00:00:00Z',
      'cmd-path': 'cat',
      'cmd-args': `-- '${output}'`,
      'token-key': '{.credential.access_token}',
      'expiry-key': '{.credential.token_expiry}',
    };
    const api = await startApi(context, { 'auth-provider': { name, config } }, echoCredentials);

    const first = await api.ask('GET', '/x');
    rmSync(output);

    assert.deepEqual([first, await api.ask('GET', '/x')], ['Bearer new', 'Bearer new']);
  });
}

test('an expired token that cannot be renewed fails the request', async (context) => {
  const config = { 'access-token': 'old', 'expires-on': '1577836800' };
  const api = await startApi(context, { 'auth-provider': { name: 'azure', config } }, echoCredentials);

  await assert.rejects(api.ask('GET', '/x'), /token has expired/);
});
