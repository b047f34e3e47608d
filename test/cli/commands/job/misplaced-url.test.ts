import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { type TestContext, test } from 'node:test';
import { serve } from '../../cli.ts';

const TOKEN = { CARILLON_TOKEN: 't'.repeat(32) };
const PING = { name: 'ping', schedule: '@manually', executor: 'http' };
const HINT = /--url is the address of a Carillon server.*--executor-config url=/;

/** Records the `Authorization` header of each request. */
async function startSite(t: TestContext) {
  const received: unknown[] = [];
  const site = createServer((request, response) => {
    received.push(request.headers.authorization);
    response.end('{}');
  }).listen(0, '127.0.0.1');
  await once(site, 'listening');
  t.after(() => void site.close());
  return { received, url: `http://127.0.0.1:${(site.address() as AddressInfo).port}/hook` };
}

test('`job put --url SITE` sends nothing if the job needs a URL and has none', async (t) => {
  const [{ cli }, site] = [await serve(), await startSite(t)];
  const flags = ['--name', 'ping', '--schedule', '@manually', '--executor'];

  for (const args of [...['http', 'HTTP', 'grpc'].map((executor) => [...flags, executor]), ['-']]) {
    const { code, error } = await cli(['job', 'put', ...args, '--url', site.url], JSON.stringify(PING), TOKEN);

    assert.deepEqual([code, site.received], [125, []]);
    assert.match(error, HINT);
  }
});

test('`job put --url SERVER` stores the jobs of a list that have a URL', async () => {
  const { cli, url, backend } = await serve();
  const complete = { ...PING, name: 'complete', executor_config: { method: 'GET', url } };

  await cli(['job', 'put', '-', '--url', url], JSON.stringify([PING, complete]));

  assert.deepEqual([...backend.stored.keys()], ['complete']);
});

test('`queue create --url SITE` sends no token, while a stored queue need not repeat its URL', async (t) => {
  const [{ cli, url }, site] = [await serve({ apiToken: TOKEN.CARILLON_TOKEN }), await startSite(t)];
  const create = (...args: string[]) => cli(['queue', 'create', 'ping', '--executor', 'http', ...args], '', TOKEN);

  const refused = await create('--url', site.url);
  await create('--executor-config', `url=${site.url}`, '--executor-config', 'method=GET');
  const updated = await create('--retries', '3', '--url', url);

  assert.deepEqual([refused.code, site.received.filter(Boolean)], [125, []]);
  assert.match(refused.error, HINT);
  assert.equal(updated.out, 'queue ping is updated: retries\n');
});

test('`job add`, `update` and `copy` send no token to a site in `--url`', async (t) => {
  const [{ cli }, site] = [await serve(), await startSite(t)];
  const adds = ['add a', 'add a --method POST', 'add a --command date'];

  for (const line of [...adds, 'update a', 'update a --retries 1', 'copy a b']) {
    const { code, error } = await cli(['job', ...line.split(' '), '--url', site.url], '', TOKEN);

    assert.deepEqual([code, site.received.filter(Boolean)], [125, []]);
    assert.match(error, /--url is the address of a Carillon server, and --http-url/);
  }
});
