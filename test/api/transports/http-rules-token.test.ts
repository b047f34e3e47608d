import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createHttpTransport } from '../../../src/api/transports/fastify-http.ts';
import { createNotReadyServer, createProbeServer } from '../../../src/api/transports/fastify-probes.ts';
import type { Log } from '../../../src/base/telemetry.ts';
import { silentLog } from '../../../src/base/telemetry.ts';
import { VirtualClock } from '../../base/virtual-clock.ts';
import { FakeBackend, fakeContext, jobView } from '../fake-backend.ts';
import { at } from '../http-transport.ts';

const TOKEN = 'a-token-that-nobody-guesses';

function setupWithToken() {
  const backend = new FakeBackend();
  backend.stored.set('a', jobView('a'));
  const clock = new VirtualClock();
  const countedMetrics: string[] = [];
  const logLines: string[] = [];
  const count = (name: string, _labels?: unknown, by = 1): void => void (by > 0 && countedMetrics.push(name));
  const metrics = { count, gauge() {}, observe() {} };
  const log: Log = {
    ...silentLog,
    warn: (message, fields) => void logLines.push(`${message} ${JSON.stringify(fields)}`),
  };
  const context = fakeContext(backend, { clock, metrics, log });
  const { instance } = createHttpTransport({ context, nodeName: 'alpha', version: '0.1.0', apiToken: TOKEN });
  const call = (url: string, headers: Record<string, string> = {}, method: 'GET' | 'POST' = 'GET') =>
    instance.inject({ url, headers, method });
  return { backend, clock, countedMetrics, logLines, call, instance };
}

for (const [what, authorization] of [
  ['no Authorization header', undefined],
  ['an empty header', ''],
  ['another token', 'Bearer another-token-of-some-length'],
  ['a prefix of the token', `Bearer ${TOKEN.slice(0, -1)}`],
  ['the token and a suffix', `Bearer ${TOKEN}x`],
  ['the token in upper case', `Bearer ${TOKEN.toUpperCase()}`],
  ['the token without its scheme', TOKEN],
  ['the token under another scheme', `Basic ${TOKEN}`],
  ['the scheme without a token', 'Bearer'],
  ['two tokens', `Bearer ${TOKEN} ${TOKEN}`],
] as const) {
  test(`a request with ${what} gets a 401 that says what is required`, async () => {
    const { call, backend, countedMetrics, logLines } = setupWithToken();

    const reply = await call('/v1/jobs/a/toggle', authorization === undefined ? {} : { authorization }, 'POST');

    assert.equal(reply.statusCode, 401);
    assert.equal(reply.headers['www-authenticate'], 'Bearer');
    assert.equal(reply.headers['content-type'], 'application/problem+json; charset=utf-8');
    assert.deepEqual([at(reply.json(), 'code'), at(reply.json(), 'status')], ['unauthorized', 401]);
    assert.match(String(at(reply.json(), 'detail')), /asks for its API token.*Authorization: Bearer/);
    assert.equal(backend.submissions.length, 0);
    assert.deepEqual(countedMetrics, ['carillon_http_unauthorized_total']);
    assert.match(logLines.join(), /a request was refused \{"peer":"127\.0\.0\.1"/);
    assert.doesNotMatch(`${logLines.join()} ${reply.body}`, /nobody-guesses|another-token/i);
  });
}

test('a refused IPv4 client of a dual-stack server is logged with its IPv4 address', async () => {
  const { instance, logLines } = setupWithToken();

  await instance.inject({ url: '/v1/jobs', remoteAddress: '::ffff:192.0.2.7' });

  assert.match(logLines.join(), /a request was refused \{"peer":"192\.0\.2\.7"/);
});

for (const authorization of [`Bearer ${TOKEN}`, `bearer ${TOKEN}`, `BEARER   ${TOKEN} `]) {
  test(`the Authorization header '${authorization.replace(TOKEN, '…')}' is accepted`, async () => {
    const { call, backend, countedMetrics } = setupWithToken();

    const reply = await call('/v1/jobs/a/toggle', { authorization }, 'POST');

    assert.equal(reply.statusCode, 200);
    assert.equal(backend.submissions.length, 1);
    assert.ok(!countedMetrics.includes('carillon_http_unauthorized_total'));
  });
}

/** These requests change no state, so they share one server, which is slow to build. */
const { call: callWithoutToken } = setupWithToken();
for (const [url, status] of [
  ['/livez', 200],
  ['/readyz', 200],
  ['/readyz?verbose', 200],
  ['/metrics', 401],
  ['/health', 401],
  ['/v1', 401],
  ['/v1/jobs', 401],
  ['/v1/jobs/', 401],
  ['/livez/', 401],
  ['/livez/../v1/jobs', 401],
  ['/livez%2f..%2fv1%2fjobs', 401],
  ['//livez', 401],
  ['/v1/jobs?/livez', 401],
  ['/nowhere', 401],
] as const) {
  test(`without a token, ${url} returns ${status}`, async () => {
    const reply = await callWithoutToken(url);

    assert.equal(reply.statusCode, status);
  });
}

test('with the token, an unknown path gives 404 and metrics are served', async () => {
  const { call } = setupWithToken();
  const headers = { authorization: `Bearer ${TOKEN}` };

  const notFound = await call('/nowhere', headers);
  const metrics = await call('/metrics', headers);

  assert.deepEqual([notFound.statusCode, metrics.statusCode], [404, 200]);
});

test('with the token, any Host and Origin are accepted', async () => {
  const { call } = setupWithToken();
  const headers = { authorization: `Bearer ${TOKEN}`, host: 'jobs.example', origin: 'https://page.example' };

  const reply = await call('/v1/jobs', headers);
  const { authorization: _, ...headersWithoutToken } = headers;
  const unauthenticated = await call('/v1/jobs', headersWithoutToken);

  assert.deepEqual([reply.statusCode, unauthenticated.statusCode], [200, 401]);
});

test('at most ten rejections a minute are logged, but all are counted', async () => {
  const { call, clock, countedMetrics, logLines } = setupWithToken();

  for (let tries = 0; tries < 25; tries += 1) await call('/v1/jobs');
  const inOneMinute = logLines.length;
  clock.advance(60_000);
  await call('/v1/jobs');

  assert.equal(inOneMinute, 10);
  assert.equal(countedMetrics.length, 26);
  assert.match(logLines.at(-1) ?? '', /"omitted":15/);
});

test('the body of an unauthenticated request is discarded, and the connection stays open', async () => {
  const backend = new FakeBackend();
  const context = fakeContext(backend);
  const { instance } = createHttpTransport({ context, nodeName: 'a', version: '1', apiToken: TOKEN });

  const reply = await instance.inject({ method: 'POST', url: '/v1/jobs', payload: 'x'.repeat(2_000_000) });

  assert.equal(reply.statusCode, 401);
  assert.notEqual(reply.headers['connection'], 'close');
});

test('an agent serves only probes and metrics, and also requires the token', async () => {
  const checks = [{ name: 'session', isOk: false, detail: 'no leader heard' }];
  const context = {
    ...fakeContext(new FakeBackend()),
    backend: { health: () => Promise.resolve({ checks }), metrics: () => Promise.resolve('carillon_slots 1\n') },
  };
  const openServer = createProbeServer({ context, nodeName: 'a1' });
  const protectedServer = createProbeServer({ context, nodeName: 'a1', apiToken: TOKEN });
  const statusesOf = async ({ instance }: typeof openServer) => {
    const urls = ['/livez', '/readyz', '/metrics', '/v1/jobs', '/health'];
    const replies = await Promise.all(urls.map((url) => instance.inject({ url })));
    return replies.map(({ statusCode }) => statusCode);
  };

  const ready = await openServer.instance.inject({ url: '/readyz' });
  const jobs = await openServer.instance.inject({ url: '/v1/jobs' });

  assert.deepEqual(await statusesOf(openServer), [200, 503, 200, 404, 404]);
  assert.deepEqual(await statusesOf(protectedServer), [200, 503, 401, 401, 401]);
  assert.equal(ready.body, '[-] session failed: no leader heard\nnot ready\n');
  assert.equal(ready.headers['x-whom'], 'a1');
  assert.equal(at(jobs.json(), 'detail'), 'a1 is an agent and does not serve the API: ask a server');
});

test('a node without state cannot verify client tokens: the API gives 503 and metrics give 401', async () => {
  const context = fakeContext(new FakeBackend());
  const { instance } = createNotReadyServer({ context, nodeName: 'a', apiToken: TOKEN, reason: () => 'it waits' });
  const headers = { authorization: `Bearer carillon_${'0'.repeat(64)}` };

  const job = await instance.inject({ url: '/v1/jobs', headers });
  const metrics = await instance.inject({ url: '/metrics', headers });

  assert.deepEqual([job.statusCode, metrics.statusCode], [503, 401]);
});

test('a starting server asks the sender of a webhook to retry, instead of demanding a token', async () => {
  const context = fakeContext(new FakeBackend());
  const { instance } = createNotReadyServer({ context, nodeName: 'a', apiToken: TOKEN, reason: () => 'it waits' });
  const delivery = { method: 'POST', url: '/v1/hooks/deploy' } as const;

  const signed = await instance.inject({ ...delivery, body: 'x'.repeat(2_000_000) });
  const bearer = await instance.inject({ ...delivery, headers: { authorization: 'Bearer its-own-secret' } });
  const jobs = await instance.inject({ url: '/v1/jobs' });

  assert.deepEqual([signed.statusCode, bearer.statusCode, jobs.statusCode], [503, 503, 401]);
  assert.equal(signed.headers.connection, 'close');
  assert.doesNotMatch(signed.body, /it waits/);
});
