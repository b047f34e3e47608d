/** What an HTTP job without options counts as success, and what it sends after a redirect. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, type IncomingHttpHeaders } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { after, type TestContext, test } from 'node:test';
import { outboundFetch } from '../../../src/base/net/system-outbound-fetch.ts';
import type { Ending } from '../../../src/executors/executor.ts';
import { HttpExecutor } from '../../../src/executors/http/http-executor.ts';
import { REASON_CHARACTERS_MAX } from '../../../src/jobs/execution.ts';
import { resolveOptions } from '../../../src/jobs/secrets/references.ts';
import { run, taskOf } from '../running.ts';

type Config = Readonly<Record<string, string>>;

interface Site {
  readonly url: string;
  readonly requests: readonly { method: string; url: string; headers: IncomingHttpHeaders; body: string }[];
}

const http = new HttpExecutor();
after(() => http.close());

const REFERENCE = `\${secret:key}`;
const FOLLOW = { redirectToGet: 'true' };
const ORDER = { method: 'POST', body: 'order=7' };

/** Responds to its first request as specified, and to later ones with 200. */
async function startSite(context: TestContext, status = 200, location?: string): Promise<Site> {
  const requests: Site['requests'][number][] = [];
  const server = createServer(async (request, response) => {
    const { method = '', url = '', headers } = request;
    const isFirst = requests.push({ method, url, headers, body: await text(request) }) === 1;
    response.writeHead(isFirst ? status : 200, isFirst && location !== undefined ? { location } : {}).end('page');
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  context.after(() => server.close().closeAllConnections());
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, requests };
}

function call(url: string, config: Config = {}, secret = 'correct-horse'): Promise<Ending> {
  const options = resolveOptions('http', { method: 'GET', url, ...config }, () => secret);
  return run(http, taskOf(options, { executor: 'http', masked: [secret] }));
}

for (const [status, config, reason] of [
  [204, {}, ''],
  [304, {}, 'status 304, expected 2xx'],
  [404, {}, 'status 404, expected 2xx'],
  [500, {}, 'status 500, expected 2xx'],
  [500, { expectBody: 'page' }, 'status 500, expected 2xx'],
  [404, { expectCode: '2xx,404' }, ''],
] as const) {
  test(`status ${status} with ${JSON.stringify(config)} is a ${reason === '' ? 'success' : 'failure'}`, async (t) => {
    const site = await startSite(t, status);

    const ending = await call(site.url, config);

    assert.deepEqual([ending.outcome, ending.reason], [reason === '' ? 'succeeded' : 'failed', reason]);
  });
}

for (const [status, location, config, outcome, requestCount] of [
  [301, '/cron/', {}, 'succeeded', 2],
  [308, '/cron/', ORDER, 'succeeded', 2],
  [302, '/login', {}, 'failed', 1],
  [302, '/cron?page=login', {}, 'failed', 1],
  [307, '/login', ORDER, 'failed', 1],
  [303, '/result', ORDER, 'failed', 1],
  [303, '/cron', ORDER, 'failed', 1],
  [302, '/login', { redirectToGet: 'false' }, 'failed', 1],
  [302, '/file', FOLLOW, 'succeeded', 2],
  [303, '/result', { ...ORDER, expectCode: '303' }, 'succeeded', 1],
  [302, 'mailto:ada@example.org', { expectCode: '3xx' }, 'succeeded', 1],
  [302, '/file', { expectBody: 'page' }, 'succeeded', 2],
  [303, '/result', { ...ORDER, expectBody: 'page', redirectToGet: 'false' }, 'succeeded', 2],
  [301, '/cron/', ORDER, 'failed', 1],
  [301, '/cron/', { body: 'order=7' }, 'failed', 1],
  [301, '/cron/', { ...ORDER, expectBody: 'page' }, 'failed', 1],
  [301, '/cron/', { ...ORDER, ...FOLLOW }, 'succeeded', 2],
] as const) {
  test(`a ${status} from /cron to ${location} with ${JSON.stringify(config)} has the outcome ${outcome}`, async (t) => {
    const site = await startSite(t, status, location);

    const ending = await call(`${site.url}/cron`, config);

    assert.deepEqual([ending.outcome, site.requests.length], [outcome, requestCount], ending.reason);
  });
}

test('a redirect that is not followed fails with its location and the remedies', async (t) => {
  const [login, moved] = [await startSite(t, 302, '/login?next=/cron'), await startSite(t, 301, '/cron/')];

  const reasons = [(await call(`${login.url}/cron`)).reason, (await call(`${moved.url}/cron`, ORDER)).reason];

  assert.deepEqual(reasons, [
    `a 302 redirect to ${login.url}/login?… was not followed; correct url, add 302 to expectCode, or set redirectToGet to true`,
    `a 301 redirect to ${moved.url}/cron/ would turn POST into GET; correct url, add 301 to expectCode, or set redirectToGet to true`,
  ]);
  assert.ok(reasons.every(({ length }) => length <= REASON_CHARACTERS_MAX));
});

const HEADERS = `X-Api-Key: plain\nAuthorization: Bearer plain\nCookie: a=b\nX-Shop: id ${REFERENCE}\nX-Mine: kept`;

for (const secret of ['correct-horse', '4711', 'with a newline\n']) {
  test(`another port gets neither credentials nor a header with the secret ${JSON.stringify(secret)}`, async (t) => {
    const other = await startSite(t);
    const site = await startSite(t, 302, other.url);

    const { outcome, reason } = await call(site.url, { ...FOLLOW, headers: HEADERS }, secret);

    const names = Object.keys(other.requests[0]?.headers ?? {}).sort();
    assert.deepEqual(
      [outcome, names],
      ['succeeded', ['accept-encoding', 'connection', 'host', 'user-agent', 'x-mine']],
    );
    assert.equal(reason, `followed a redirect to ${other.url}, without X-Api-Key, Authorization, Cookie, X-Shop`);
  });
}

test('another origin gets no header from a secret that holds whole header lines', async (t) => {
  const other = await startSite(t);
  const site = await startSite(t, 302, other.url);

  await call(site.url, { ...FOLLOW, headers: REFERENCE }, 'X-A: 1\nX-B: 2');

  assert.deepEqual([site.requests[0]?.headers['x-b'], other.requests[0]?.headers['x-b']], ['2', undefined]);
});

test('a redirect within the origin keeps headers and body with their secrets', async (t) => {
  const site = await startSite(t, 307, '/new');

  await call(site.url, { ...FOLLOW, method: 'POST', headers: HEADERS, body: REFERENCE });

  const { headers, body } = site.requests[1] ?? assert.fail();
  assert.deepEqual([headers['x-api-key'], headers['x-shop'], body], ['plain', 'id correct-horse', 'correct-horse']);
});

for (const [body, secret] of [
  [`key=${REFERENCE}`, 'correct-horse'],
  [`pin=${REFERENCE}`, '4711'],
  [JSON.stringify({ key: REFERENCE }), 'a"b\n'],
  [JSON.stringify({ inner: JSON.stringify({ key: REFERENCE }) }), 'correct"horse\\'],
  [`postgres://ada:${REFERENCE}@db/`, 'a@b'],
] as const) {
  test(`a 307 to another origin fails if the body ${body} has a secret`, async (t) => {
    const other = await startSite(t);
    const site = await startSite(t, 307, other.url);

    const { outcome, reason } = await call(site.url, { ...FOLLOW, method: 'POST', body }, secret);

    assert.deepEqual([outcome, other.requests], ['failed', []]);
    assert.equal(reason, `a 307 redirect to ${other.url}/ would send a secret to another origin; correct url`);
  });
}

test('a body without a secret follows a 307 to another origin', async (t) => {
  const other = await startSite(t);
  const site = await startSite(t, 307, other.url);

  await call(site.url, { ...FOLLOW, ...ORDER, headers: HEADERS });

  assert.equal(other.requests[0]?.body, 'order=7');
});

test('a redirect to another origin fails if its location repeats a secret from the URL', async (t) => {
  const other = await startSite(t);
  const inQuery = await startSite(t, 302, `${other.url}/sync?key=correct-horse`);
  const whole = await startSite(t, 302, `${other.url}/v2/T0ps3cret`);

  const endings = [
    await call(`${inQuery.url}/sync?key=${REFERENCE}`, FOLLOW),
    await call('secret:key', FOLLOW, `${whole.url}/v1/T0ps3cret`),
  ];

  assert.deepEqual(other.requests, []);
  for (const { reason } of endings) {
    assert.match(reason, /would send a secret to another origin/);
    assert.doesNotMatch(reason, /correct-horse|T0ps3cret/);
  }
});

test("the node's own downloads send none of the caller's headers to another origin", async (t) => {
  const other = await startSite(t);
  const site = await startSite(t, 302, other.url);

  await (await outboundFetch(site.url, { headers: { authorization: 'Bearer a', 'x-goog-api-key': 'b' } })).text();

  const names = Object.keys(other.requests[0]?.headers ?? {}).sort();
  assert.deepEqual(names, ['accept', 'accept-encoding', 'connection', 'host', 'user-agent']);
});

for (const [config, type] of [
  [{ body: '{"order": 7}' }, 'application/json'],
  [{ body: ' [7]' }, 'application/json'],
  [{ body: '{"order": 7}', headers: 'content-type: text/plain' }, 'text/plain'],
  [{ body: '[section]' }, undefined],
  [{ body: '7' }, undefined],
] as const) {
  test(`a request with ${JSON.stringify(config)} has the content type ${type}`, async (t) => {
    const site = await startSite(t);

    await call(site.url, { method: 'POST', ...config });

    assert.equal(site.requests[0]?.headers['content-type'], type);
  });
}
