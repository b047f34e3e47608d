import assert from 'node:assert/strict';
import { once } from 'node:events';
import type { IncomingMessage, Server, ServerResponse } from 'node:http';
import { createServer } from 'node:http';
import { type AddressInfo, createServer as createSilentServer } from 'node:net';
import test, { after, before } from 'node:test';
import type { Ending } from '../../../src/executors/executor.ts';
import { HttpExecutor } from '../../../src/executors/http/http-executor.ts';
import type { Json } from '../../../src/jobs/job.ts';
import { VirtualClock } from '../../base/virtual-clock.ts';
import { freePort } from '../../helpers/free-port.ts';
import { run, taskOf, textOf } from '../running.ts';

const http = new HttpExecutor();
const ports = new Set<number>();
let onHanging: (() => void) | null = null;
let server: Server;
let base = '';

before(async () => {
  server = createServer(handleRequest);
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  base = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
});
after(async () => {
  await http.close();
  server.closeAllConnections();
  server.close();
});

const RETRY_HEADERS = new Map([
  ['/busy/503', { 'retry-after': '120' }],
  ['/busy/429', { 'retry-after': 'Tue, 02 Jan 2125 03:04:05 GMT' }],
  ['/busy/500', { 'retry-after': '120' }],
  ['/busy/404', { 'carillon-retry': 'no' }],
  ['/busy/409', { 'carillon-retry': '5m' }],
]);

function handleRequest(request: IncomingMessage, response: ServerResponse): void {
  ports.add(request.socket.remotePort ?? 0);
  const [, kind = '', size = ''] = (request.url ?? '').split('/');
  if (kind === 'status') response.statusCode = Number(size);
  if (kind === 'busy') return void response.writeHead(Number(size), RETRY_HEADERS.get(request.url ?? '')).end();
  if (kind === 'json') return void response.end('{"rows": 12345678901234567890}');
  if (kind === 'trace') return void response.end(request.headers['tracestate'] ?? 'none');
  if (kind === 'hang') return onHanging?.();
  if (kind === 'cut') return void request.socket.destroy();
  if (kind === 'to') {
    const location = (request.url ?? '').slice(`/to/${size}`.length);
    return void response.writeHead(Number(size), { location, 'content-length': '4' }).end('gone');
  }
  if (kind === 'loop') return void response.writeHead(302, { location: `/loop/${Number(size) + 1}` }).end();
  // A redirect whose own body never ends.
  if (kind === 'long') return void response.writeHead(Number(size), { location: '/' }).write('and so on');
  if (kind === 'big') return void response.end(Buffer.alloc(Number(size), 'x'));
  const parts: Buffer[] = [];
  request.on('data', (bytes: Buffer) => parts.push(bytes));
  request.on('end', () => {
    const body = Buffer.concat(parts).toString();
    response.end(`${request.method} ${request.headers['x-when'] ?? ''} ${body}`);
  });
}

function call(path: string, config: Readonly<Record<string, Json>> = {}): Promise<Ending> {
  return run(http, taskOf({ method: 'GET', url: base + path, ...config }, { executor: 'http' }));
}

test('method, headers (even with colons in values) and body are sent, and the response becomes the output', async () => {
  const headers = JSON.stringify(['X-When: 12:30:00']);

  const result = await call('/', { method: 'post', headers, body: 'hello' });

  assert.equal(result.outcome, 'succeeded');
  assert.equal(textOf(result), 'POST 12:30:00 hello');
});

const FOLLOW = { redirectToGet: 'true' };
const REDIRECTED = 'followed a redirect to ORIGIN';

const cases: readonly {
  readonly path: string;
  readonly config: Readonly<Record<string, string>>;
  readonly outcome: string;
  readonly reason: string;
}[] = [
  { path: '/status/200', config: {}, outcome: 'succeeded', reason: '' },
  { path: '/status/299', config: { expectCode: '2xx' }, outcome: 'succeeded', reason: '' },
  { path: '/status/404', config: { expectCode: '2xx,404' }, outcome: 'succeeded', reason: '' },
  {
    path: '/status/300',
    config: { expectCode: '2XX,404' },
    outcome: 'failed',
    reason: 'status 300, expected 2xx or 404',
  },
  { path: '/big/65536', config: { expectBody: 'y' }, outcome: 'failed', reason: 'body does not match expectBody' },
  {
    path: '/big/65537',
    config: { expectBody: 'y' },
    outcome: 'failed',
    reason: 'body does not match expectBody, which checks only the first 64 KiB',
  },
  {
    path: '/to/301/',
    config: { ...FOLLOW, result: 'true' },
    outcome: 'succeeded',
    reason: `result not JSON; ${REDIRECTED}`,
  },
  { path: '/status/206', config: { expectCode: '200,206' }, outcome: 'succeeded', reason: '' },
  {
    path: '/status/500',
    config: { expectCode: '200, 206' },
    outcome: 'failed',
    reason: 'status 500, expected 200 or 206',
  },
  { path: '/', config: { expectBody: '^GET' }, outcome: 'succeeded', reason: '' },
  { path: '/', config: { expectBody: 'POST' }, outcome: 'failed', reason: 'body does not match expectBody' },
  { path: '/', config: { expectBody: '(?i)^get' }, outcome: 'succeeded', reason: '' },
  {
    path: '/to/301/status/500',
    config: { ...FOLLOW, expectCode: '200' },
    outcome: 'failed',
    reason: `status 500, expected 200; ${REDIRECTED}`,
  },
  {
    path: '/to/302/to/307/status/200',
    config: FOLLOW,
    outcome: 'succeeded',
    reason: 'followed 2 redirects to ORIGIN',
  },
  { path: '/to/302/cut', config: FOLLOW, outcome: 'failed', reason: 'request failed: socket hang up' },
  {
    path: '/loop',
    config: FOLLOW,
    outcome: 'failed',
    reason: 'request failed: stopped after 10 requests: too many redirects',
  },
  { path: '/to/302/hang', config: { ...FOLLOW, timeout: '0.1' }, outcome: 'timed-out', reason: 'time limit of 100 ms' },
  { path: '/long/302', config: FOLLOW, outcome: 'succeeded', reason: REDIRECTED },
  { path: '/cut', config: {}, outcome: 'failed', reason: 'request failed: socket hang up' },
  { path: '/hang', config: { timeout: '0.1' }, outcome: 'timed-out', reason: 'time limit of 100 ms' },
  { path: '/big/40', config: { expectBody: '(x+x+)+y' }, outcome: 'failed', reason: 'expectBody takes too long' },
];
for (const { path, config, ...expected } of cases) {
  test(`GET ${path} with ${JSON.stringify(config)} has the outcome: ${expected.outcome} ${expected.reason}`, async () => {
    const { outcome, reason } = await call(path, config);

    assert.deepEqual({ outcome, reason: reason.replace(base, 'ORIGIN') }, expected);
  });
}

test('an unreadable TLS file fails the attempt with an explanation', async () => {
  const result = await call('/', { url: base.replace('http:', 'https:'), tlsRootCAsFile: '/no/such/file' });

  assert.deepEqual([result.outcome, result.reason], ['failed', 'bad configuration']);
  assert.match(textOf(result), /no such file/);
});

test('a redirect is followed, and the final response becomes the output', async () => {
  const config = { ...FOLLOW, method: 'POST', body: 'hello', headers: '["X-When: now"]' };

  const seeOther = await call('/to/303/', config);
  const permanentRedirect = await call('/to/308/', config);

  assert.equal(textOf(seeOther), 'GET now ');
  assert.equal(textOf(permanentRedirect), 'POST now hello');
});

for (const [method, status, redirectToGet, outcome, reason] of [
  ['POST', 301, 'true', 'succeeded', /^followed a redirect to [^ ]+, which turned POST into GET$/],
  ['DELETE', 302, 'false', 'failed', /^a 302 redirect to http:.*\/new would turn DELETE into GET; /],
  ['POST', 308, 'true', 'succeeded', /^followed a redirect to [^ ]+$/],
  ['HEAD', 301, 'true', 'succeeded', /^followed a redirect to [^ ]+$/],
] as const) {
  test(`a ${method} that gets a ${status} with redirectToGet "${redirectToGet}" has ${outcome}`, async () => {
    const result = await call(`/to/${status}/new`, { method, redirectToGet });

    assert.equal(result.outcome, outcome);
    assert.match(result.reason, reason);
  });
}

test('the reason of a redirected attempt reveals no credentials from the URL', async () => {
  const url = `${base.replace('//', '//ada:hunter22@')}/to/301/hooks/T0ps3cret/?key=swordfish`;

  const refused = await call('', { url, method: 'POST' });
  const followed = await call('', { ...FOLLOW, url, method: 'POST' });

  assert.ok(refused.reason.includes(` ${base}/hooks/***/?… `), refused.reason);
  assert.doesNotMatch(refused.reason + followed.reason, /hunter22|T0ps3cret|swordfish/);
});

test('a redirect loop fails after ten requests, with an explanation', async () => {
  const result = await call('/loop/0', { ...FOLLOW, debug: 'x' });

  assert.equal(result.reason, 'request failed: stopped after 10 requests: too many redirects');
  assert.match(textOf(result), /stopped after 10 requests/);
  assert.equal(textOf(result).match(/^> GET/gm)?.length, 10);
});

test('cancellation aborts a redirected request', async () => {
  const task = taskOf({ ...FOLLOW, method: 'GET', url: `${base}/to/302/hang` }, { executor: 'http' });
  const hanging = new Promise<void>((resolve) => {
    onHanging = resolve;
  });
  const completion = run(http, task);
  await hanging;

  http.cancel(task.execution);

  assert.equal((await completion).outcome, 'cancelled');
});

test('an unreachable server fails the attempt with its address', async () => {
  const address = `127.0.0.1:${await freePort()}`;

  const result = await call('', { url: `http://${address}/path?secret=1` });

  assert.equal(result.reason, `request failed: connect ECONNREFUSED ${address}`);
  assert.equal(textOf(result), `http: GET http://${address}: connect ECONNREFUSED ${address}\n`);
});

test('connections are reused', async () => {
  await call('/');
  ports.clear();

  for (let index = 0; index < 10; index += 1) await call('/');

  assert.equal(ports.size, 1);
});

test('a request does not fail or get processed twice if its keep-alive connection is closed just as it is reused', async (t) => {
  const answered: string[] = [];
  const closingServer = createSilentServer((socket) => {
    let isUsed = false;
    socket.on('error', () => {});
    socket.on('data', (bytes) => {
      if (isUsed) return void socket.destroy();
      isUsed = true;
      answered.push(bytes.toString().split(' ')[0] as string);
      socket.write('HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nok');
    });
  });
  await new Promise<void>((resolve) => closingServer.listen(0, '127.0.0.1', resolve));
  t.after(() => closingServer.close());
  const url = `http://127.0.0.1:${(closingServer.address() as AddressInfo).port}/`;

  const methods = ['GET', 'GET', 'POST', 'GET'];
  const outcomes: string[] = [];
  for (const method of methods) outcomes.push((await call('', { url, method })).outcome);

  assert.deepEqual(outcomes, ['succeeded', 'succeeded', 'succeeded', 'succeeded']);
  assert.deepEqual(answered, methods);
});

const TIMED_OUT = 'HTTP/1.1 408 Request Timeout\r\ncontent-length: 0\r\n';
for (const [event, afterMs, lastBytes, isResent] of [
  ['closes after the server has worked on it', 20_000, '', false],
  ['is closed at once with a 408', 0, `${TIMED_OUT}connection: close\r\n\r\n`, true],
  ['is closed later with a 408', 20_000, `${TIMED_OUT}connection: close\r\n\r\n`, false],
  ["delivers the application's own 408", 0, `${TIMED_OUT}\r\n`, false],
] as const) {
  test(`a GET is ${isResent ? 'resent' : 'not resent'} if its reused connection ${event}`, async (context) => {
    const clock = new VirtualClock();
    const http = new HttpExecutor({}, clock);
    let requests = 0;
    const closing = createServer(({ socket }, response) => {
      if (++requests !== 2) return void response.end();
      clock.advance(afterMs);
      socket.end(lastBytes);
    });
    await once(closing.listen(0, '127.0.0.1'), 'listening');
    context.after(() => closing.close().closeAllConnections());
    context.after(() => http.close());
    const url = `http://127.0.0.1:${(closing.address() as AddressInfo).port}`;
    const get = () => run(http, taskOf({ method: 'GET', url, expectCode: '200' }, { executor: 'http' }));
    await get();

    const { outcome } = await get();

    assert.deepEqual([outcome, requests], isResent ? ['succeeded', 3] : ['failed', 2]);
  });
}

test('a server that breaks the connection after its work gets a GET twice, but a POST once', async (context) => {
  const http = new HttpExecutor({}, new VirtualClock());
  const worked: unknown[] = [];
  const breaking = createServer(({ socket, method, url }, response) => {
    if (url !== '/work') return void response.end();
    worked.push(method);
    socket.destroy();
  });
  await once(breaking.listen(0, '127.0.0.1'), 'listening');
  context.after(() => breaking.close().closeAllConnections());
  context.after(() => http.close());
  const origin = `http://127.0.0.1:${(breaking.address() as AddressInfo).port}`;

  for (const method of ['GET', 'POST'])
    for (const path of ['/', '/work']) await run(http, taskOf({ method, url: origin + path }, { executor: 'http' }));

  assert.deepEqual(worked, ['GET', 'GET', 'POST']);
});

test('a long response is truncated to its tail, and its full size is reported', async () => {
  const result = await call('/big/1000000');

  assert.deepEqual([result.output.length, result.outputBytes], [256_000, 1_000_000]);
});

test('a very large response is read only up to a limit', async () => {
  const result = await call('/big/20000000');

  assert.equal(result.outcome, 'succeeded');
  assert.ok(result.outputBytes < 17_000_000);
  assert.match(textOf(result), /the rest was not read/);
});

test('cancellation aborts a pending request', async () => {
  const task = taskOf({ method: 'GET', url: `${base}/hang` }, { executor: 'http' });
  const hanging = new Promise<void>((resolve) => {
    onHanging = resolve;
  });
  const completion = run(http, task);
  await hanging;

  http.cancel(task.execution);

  assert.equal((await completion).outcome, 'cancelled');
});

test('the `debug` option adds the request and response to the output, without the values of request headers', async () => {
  const result = await call('/status/200', { debug: 'true', headers: '["Authorization: Bearer secret"]' });

  const text = textOf(result);
  assert.match(text, /> GET http:/);
  assert.match(text, /< 200 OK/);
  assert.doesNotMatch(text, /secret/);
});

test('the idle timeout closes unused connections, but not one waiting for a response', async () => {
  const server = createServer();
  server.keepAliveTimeout = 60_000;
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const http = new HttpExecutor({ idleMs: 100 });
  const { port } = server.address() as AddressInfo;
  const get = (path: string) =>
    run(http, taskOf({ method: 'GET', url: `http://127.0.0.1:${port}${path}` }, { executor: 'http' }));

  const slowRequest = get('/late');
  const [, slowResponse] = (await once(server, 'request')) as [IncomingMessage, ServerResponse];
  const fastRequest = get('/soon');
  const [{ socket }, response] = (await once(server, 'request')) as [IncomingMessage, ServerResponse];
  response.end('ok');
  await once(socket, 'close');
  slowResponse.end('ok');

  assert.deepEqual([(await fastRequest).outcome, (await slowRequest).outcome], ['succeeded', 'succeeded']);
  await http.close();
  server.close();
});

test('the time limit closes a redirect whose body stalls, also after the attempt has ended', async (context) => {
  const stalling = createServer((_, response) =>
    response.writeHead(302, { location: base, 'content-length': '9' }).write('x'),
  );
  await once(stalling.listen(0, '127.0.0.1'), 'listening');
  context.after(() => stalling.close().closeAllConnections());
  const closed = once(stalling, 'connection').then(([socket]) =>
    once(socket, 'close', { signal: AbortSignal.timeout(10_000) }),
  );
  const clock = new VirtualClock();
  const http = new HttpExecutor({}, clock);
  context.after(() => http.close());
  const url = `http://127.0.0.1:${(stalling.address() as AddressInfo).port}`;

  const { outcome } = await run(http, taskOf({ ...FOLLOW, method: 'GET', url, timeout: '60' }, { executor: 'http' }));
  clock.advance(60_000);

  assert.equal(outcome, 'succeeded');
  await closed;
});

test('after a wave of 32 requests, only 16 idle connections last', { timeout: 20_000 }, async (context) => {
  const small = createServer({ keepAliveTimeout: 60_000 }, (_, response) => response.end());
  await once(small.listen(0, '127.0.0.1'), 'listening');
  context.after(() => small.close().closeAllConnections());
  let [opened, closed] = [0, 0];
  const surplusClosed = new Promise<void>((resolve) =>
    small.on('connection', (socket) => {
      opened += 1;
      socket.on('close', () => ++closed === 16 && resolve());
    }),
  );
  const url = `http://127.0.0.1:${(small.address() as AddressInfo).port}`;
  const wave = (length: number) => Promise.all(Array.from({ length }, () => call('', { url })));

  await wave(32);
  await surplusClosed;
  await wave(16);

  assert.deepEqual([opened, closed], [32, 16]);
});

test('the Retry-After and Carillon-Retry response headers control the retry', async () => {
  const retryDelayFor = async (status: number) => (await call(`/busy/${status}`, { expectCode: '200' })).retryInMs;

  assert.equal(await retryDelayFor(503), 120_000);
  assert.equal(await retryDelayFor(429), 86_400_000);
  assert.equal(await retryDelayFor(500), undefined);
  assert.equal(await retryDelayFor(404), null);
  assert.equal(await retryDelayFor(409), 300_000);
});

test('the output of a failed request says if Retry-After was shortened', async () => {
  const outputFor = async (status: number, expectCode = '200') => textOf(await call(`/busy/${status}`, { expectCode }));

  assert.match(await outputFor(429), /^http: the delay in Retry-After is shortened to its limit of one day$/m);
  assert.doesNotMatch(await outputFor(503), /shortened/);
  assert.doesNotMatch(await outputFor(429, '429'), /shortened/);
});

test("with `result: true`, a JSON response becomes the run's result", async () => {
  const plain = await call('/json');
  const withResult = await call('/json', { result: 'true' });
  const noJson = await call('/', { result: 'true' });
  const large = await call('/big/70000', { result: 'true' });

  assert.deepEqual([plain.result, withResult.result], [null, '{"rows":12345678901234567890}']);
  assert.deepEqual([noJson.outcome, noJson.result, noJson.reason], ['succeeded', null, 'result not JSON']);
  assert.deepEqual([large.outcome, large.result, large.reason], ['succeeded', null, 'result too large']);
});

test("a valid tracestate is forwarded only within the caller's trace", async () => {
  const traceparent = '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01';
  const longest = 'a='.padEnd(512, 'b');

  for (const [headers, own, expected] of [
    [{ traceparent, Tracestate: longest }, [], longest],
    [{ traceparent, tracestate: `${longest}b` }, [], 'none'],
    [{ traceparent, tracestate: 'a=\n' }, [], 'none'],
    [{ tracestate: 'a=b' }, [], 'none'],
    [{ traceparent, tracestate: 'a=b' }, ['Traceparent: own'], 'none'],
    [{ traceparent, tracestate: 'a=b' }, ['Tracestate: own=1'], 'own=1'],
  ] as const) {
    const task = taskOf({ method: 'GET', url: `${base}/trace`, headers: JSON.stringify(own) });
    assert.equal(textOf(await run(http, { ...task, traceparent, headers })), expected);
  }
});
