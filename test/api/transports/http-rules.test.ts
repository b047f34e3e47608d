import assert from 'node:assert/strict';
import dns from 'node:dns';
import { after, test } from 'node:test';
import { createHttpTransport } from '../../../src/api/transports/fastify-http.ts';
import type { ErrorCode } from '../../../src/base/errors.ts';
import { CodedError } from '../../../src/base/errors.ts';
import type { Log } from '../../../src/base/telemetry.ts';
import { silentLog } from '../../../src/base/telemetry.ts';
import { DEFAULT_LIMITS } from '../../../src/raft/core/state.ts';
import { FakeBackend, fakeContext, jobView } from '../fake-backend.ts';
import { at, setup } from '../http-transport.ts';

test('the node summary, probes and metrics are served', async () => {
  const { call } = setup();

  const summary = await call('GET', '/v1');
  const withTrailingSlash = await call('GET', '/v1/');
  const live = await call('GET', '/livez');
  const ready = await call('GET', '/readyz');
  const verbose = await call('GET', '/readyz?verbose');
  const metrics = await call('GET', '/metrics');

  assert.deepEqual(summary.json, {
    agent: { name: 'alpha', version: '0.1.0' },
    serf: { members: '2', failed: '1', left: '0', health_score: '0' },
    tags: { my_role: 'web', server: 'true', version: '0.1.0' },
  });
  assert.equal(withTrailingSlash.status, 200);
  assert.deepEqual([live.status, live.text, ready.text], [200, 'ok', 'ok']);
  assert.equal(verbose.text, '[+] leader ok\n[+] storage ok\nready\n');
  assert.equal(metrics.headers['content-type'], 'text/plain; version=0.0.4; charset=utf-8');
  assert.match(metrics.text, /carillon_jobs 1/);
});

test('cluster settings can be read and partially updated', async () => {
  const { call } = setup();

  const { status, json } = await call('GET', '/v1/settings');
  const changed = await call('PATCH', '/v1/settings?default_zone=Europe/Berlin&default_targets=2');
  const retentionReply = await call('PATCH', '/v1/settings?keep_fires=48h');

  const retention = { keep_fires: '9600h0m0s', keep_audit: '2160h0m0s' };
  const defaults = { cluster: 'dev', default_zone: 'UTC', default_targets: 1, defaults: 2027, ...retention };
  assert.deepEqual([status, json], [200, defaults]);
  const updatedSettings = { ...defaults, default_zone: 'Europe/Berlin', default_targets: 2 };
  assert.deepEqual([changed.status, changed.json], [200, updatedSettings]);
  assert.deepEqual([retentionReply.status, retentionReply.json], [200, { ...updatedSettings, keep_fires: '48h0m0s' }]);
});

test("an invalid cluster setting is rejected with the field's name", async () => {
  const { call, backend } = setup();

  for (const [query, field] of [
    ['default_zone=Europe/Lodnon', 'default_zone'],
    ['default_targets=0', 'default_targets'],
    ['keep_fires=5m', 'keep_fires'],
    ['', 'settings'],
  ] as const) {
    const { status, json } = await call('PATCH', `/v1/settings?${query}`);
    const [error] = (json as { readonly errors: readonly { readonly field: string }[] }).errors;
    assert.deepEqual([status, error?.field], [400, field]);
  }
  assert.deepEqual(backend.submissions, []);
});

test('a node that cannot work says why: /health and /readyz are 503, /livez stays 200', async () => {
  const { call, backend } = setup();
  const before = await call('GET', '/health');
  backend.isHealthy = false;

  const health = await call('GET', '/health');
  const ready = await call('GET', '/readyz');
  const live = await call('GET', '/livez');

  assert.deepEqual([before.status, at(before.json, 'status'), at(before.json, 'leader')], [200, 'healthy', true]);
  assert.deepEqual([health.status, at(health.json, 'issues')], [503, ['leader: no leader for 6 s']]);
  assert.match(ready.text, /\[-\] leader failed: no leader for 6 s/);
  assert.deepEqual([ready.status, live.status], [503, 200]);
});

for (const [host, origin, status] of [
  ['localhost:8080', undefined, 200],
  ['127.0.0.1:8080', 'http://127.0.0.1:8080', 200],
  ['[::1]:80', 'http://[::1]', 200],
  ['localhost:8080', 'http://localhost:3000', 403],
  ['localhost:8080', 'https://evil.example', 403],
  ['localhost:8080', 'null', 403],
  ['evil.example:8080', 'http://evil.example:8080', 403],
  ['127.0.0.1.evil.example', undefined, 403],
] as const) {
  test(`a request with Host ${host} and Origin ${origin ?? 'absent'} returns ${status}`, async () => {
    const { call, backend } = setup();
    backend.stored.set('a', jobView('a'));
    const headers = { host, ...(origin === undefined ? {} : { origin }) };

    const reply = await call('POST', '/v1/jobs/a/toggle', '{}', headers);

    assert.equal(reply.status, status);
    assert.equal(backend.submissions.length, status === 200 ? 1 : 0);
    if (status === 403) assert.match(String(reply.headers['content-type']), /^application\/problem\+json/);
  });
}

test('a rejected proxied request names the setting that would allow it', async () => {
  const { call } = setup();

  const reply = await call('GET', '/v1/jobs', undefined, { host: 'jobs.example' });

  assert.match(
    String(at(reply.json, 'detail')),
    /^the Host header refers to another machine, jobs.example: .* --api-token-file/,
  );
});

const PROXIED = { host: '127.0.0.1:8080', origin: 'http://jobs.example:81' };
for (const [proxyDescription, headers, status] of [
  ['without forwarding headers', {}, 403],
  ['that sets X-Forwarded-Host', { 'x-forwarded-host': 'jobs.example:81' }, 200],
  ['in a chain of proxies', { 'x-forwarded-host': 'jobs.example:81, inner.example' }, 200],
  ['that writes Forwarded', { forwarded: 'for=10.0.0.1;host="jobs.example:81";proto=http' }, 200],
  ['with Sec-Fetch-Site: same-origin', { 'sec-fetch-site': 'same-origin' }, 200],
  ['for a page of another host', { 'x-forwarded-host': 'other.example', 'sec-fetch-site': 'cross-site' }, 403],
  ['for a page on another port', { 'x-forwarded-host': 'jobs.example' }, 403],
  ['that passes on a non-loopback Host', { host: 'jobs.example:81', 'x-forwarded-host': 'jobs.example:81' }, 403],
] as const) {
  test(`a web UI action behind a proxy ${proxyDescription} gets ${status}`, async () => {
    const { call, backend } = setup();
    backend.stored.set('a', jobView('a'));

    const reply = await call('POST', '/v1/jobs/a/toggle', '{}', { ...PROXIED, ...headers });

    assert.equal(reply.status, status);
    if (status === 403) assert.match(String(at(reply.json, 'detail')), /X-Forwarded-Host.*|--api-token-file/);
  });
}

test('a cross-origin page cannot send proxy headers, because its CORS preflight is rejected', async () => {
  const { call } = setup();
  const preflightHeaders = {
    'access-control-request-headers': 'x-forwarded-host',
    'access-control-request-method': 'POST',
  };

  const reply = await call('OPTIONS', '/v1/jobs/a/toggle', undefined, { ...PROXIED, ...preflightHeaders });

  assert.equal(reply.status, 403);
  assert.equal(Object.keys(reply.headers).filter((name) => name.startsWith('access-control')).length, 0);
});

test('a non-loopback listener accepts any Host, but still rejects a foreign Origin', async () => {
  const context = fakeContext(new FakeBackend());
  const { instance } = createHttpTransport({ context, nodeName: 'a', version: '1', isLoopback: false });

  const customHost = await instance.inject({ url: '/health', headers: { host: 'jobs.example' } });
  const foreignOrigin = await instance.inject({
    url: '/health',
    headers: { host: 'jobs.example', origin: 'http://evil.example' },
  });

  assert.deepEqual([customHost.statusCode, foreignOrigin.statusCode], [200, 403]);
});

for (const [method, url, status, location] of [
  ['GET', '/v1/jobs/', 301, '/v1/jobs'],
  ['GET', '/v1/jobs/?_start=1', 301, '/v1/jobs?_start=1'],
  ['GET', '/v1/jobs/a/', 301, '/v1/jobs/a'],
  ['POST', '/v1/jobs/', 307, '/v1/jobs'],
  ['POST', '/v1/jobs/a/run/', 307, '/v1/jobs/a/run'],
  ['GET', '/health/', 301, '/health'],
] as const) {
  test(`${method} ${url} redirects to ${location} with ${status}`, async () => {
    const { call } = setup();

    const reply = await call(method, url);

    assert.deepEqual([reply.status, reply.headers['location']], [status, location]);
  });
}

for (const [method, url] of [
  ['GET', '/v2/jobs'],
  ['PUT', '/v1/members'],
  ['DELETE', '/v1/jobs'],
  ['GET', '/v1/jobs/a/run'],
  ['GET', '//elsewhere.example/'],
  ['POST', '/v1/members'],
  ['OPTIONS', '/v1/jobs'],
  ['GET', '/v1/jobs//executions'],
] as const) {
  test(`${method} ${url} returns 404 with a problem+json body`, async () => {
    const { call } = setup();

    const reply = await call(method, url);

    assert.deepEqual([reply.status, at(reply.json, 'code')], [404, 'not-found']);
    assert.equal(reply.headers['content-type'], 'application/problem+json; charset=utf-8');
  });
}

test('the 404 for a Dkron-only operation says so and names the alternative', async () => {
  const { call } = setup();
  const table = [
    ['GET', '/v1/pause', /^GET \/v1\/pause is an operation of Dkron that .*: GET \/v1\/jobs shows/],
    ['POST', '/v1/unpause', /of Dkron/],
    ['DELETE', '/v1/acl/policies/a', /of Dkron .*: carillon token create/],
    ['GET', '/ui/assets/none.js', /is not an operation of this API$/],
    ['GET', '/v1/restore', /^GET \/v1\/restore is not an operation of this API$/],
    ['GET', '/uint', /is not an operation of this API$/],
  ] as const;

  for (const [method, url, detail] of table) assert.match(String(at((await call(method, url)).json, 'detail')), detail);
});

for (const type of [undefined, 'text/plain', 'application/x-www-form-urlencoded', 'nonsense', 'a/b; charset=latin1']) {
  test(`a body of type ${type} is read as JSON`, async () => {
    const { call } = setup();

    const reply = await call(
      'POST',
      '/v1/jobs',
      { name: 'a', schedule: '@hourly', command: 'true' },
      type === undefined ? {} : { 'Content-Type': type },
    );

    assert.equal(reply.status, 201);
  });
}

const nestedJson = (levels: number, open: string, close: string): string => open.repeat(levels) + close.repeat(levels);

for (const [what, body, status, detail] of [
  ['no body', undefined, 400, /the body is empty/],
  ['whitespace', '  \n', 400, /the body is empty/],
  ['half an object', '{"name":', 400, /not JSON/],
  ['text after the object', '{} x', 400, /not JSON/],
  ['invalid UTF-8', Buffer.from([0x7b, 0xff, 0x7d]), 400, /not UTF-8/],
  ['a list', '[]', 400, /is not a job/],
  ['null', 'null', 400, /is not a job/],
  ['a number', '7', 400, /is not a job/],
  ['a deep list', nestedJson(100_000, '[', ']'), 400, /deeper than 32/],
  ['a deep object', `{"metadata":${nestedJson(50, '{"a":', '}').replace('}', '1}')}}`, 400, /deeper than 32/],
  ['a prototype key', '{"name":"a","__proto__":{"isAdmin":true}}', 400, /__proto__/],
  ['a prototype key below a field', '{"name":"a","tags":{"__proto__":"x"}}', 400, /tags\.__proto__/],
  ['many values', `{"x":[${'1,'.repeat(100_001)}1]}`, 400, /too many values/],
  ['more than 1 MiB', `{"name":"${'a'.repeat(1024 * 1024)}"}`, 413, /1048576/],
  ['10 MB', 'x'.repeat(10_000_000), 413, new RegExp(`a job is limited to ${DEFAULT_LIMITS.entryBytesMax} bytes\\)$`)],
] as const) {
  test(`a request to save a job with ${what} is rejected with ${status}`, async () => {
    const { call, backend } = setup();

    const reply = await call('POST', '/v1/jobs', body);

    assert.equal(reply.status, status, reply.text.slice(0, 200));
    assert.match(String(at(reply.json, 'detail')), detail);
    assert.ok(reply.text.length < 4_000, 'the response stays small');
    assert.equal(backend.submissions.length, 0);
    assert.equal(({} as { isAdmin?: boolean }).isAdmin, undefined);
  });
}

test('a compressed body is refused with a hint', async () => {
  const { call } = setup();

  const reply = await call('POST', '/v1/jobs', '{}', { 'Content-Encoding': 'gzip' });

  assert.equal(reply.status, 400);
  assert.match(String(at(reply.json, 'detail')), /gzip is not supported/);
});

for (const url of ['/v1/jobs/%zz', '/v1/jobs/%ff', `/v1/jobs/${'a'.repeat(5_000)}`]) {
  test(`a path such as ${url.slice(0, 20)} returns a 4xx status`, async () => {
    const { call } = setup();

    const reply = await call('GET', url);

    assert.ok(reply.status >= 400 && reply.status < 500, String(reply.status));
    assert.equal(typeof at(reply.json, 'detail'), 'string');
  });
}

const STATUSES: Readonly<Partial<Record<ErrorCode, number>>> = {
  invalid: 400,
  'not-found': 404,
  conflict: 409,
  'too-large': 413,
  'request-id-reused': 422,
  overloaded: 429,
  'no-leader': 503,
  'outcome-unknown': 504,
};

for (const [code, status] of Object.entries(STATUSES)) {
  test(`a write that the cluster rejects with ${code} returns ${status}`, async () => {
    const { call, backend } = setup();
    backend.answer = { type: 'refused', code: code as ErrorCode, message: 'because' };

    const reply = await call('DELETE', '/v1/jobs/a');

    assert.equal(reply.status, status);
    assert.equal(at(reply.json, 'type'), `urn:carillon:problem:${code}`);
    assert.deepEqual(
      [at(reply.json, 'code'), at(reply.json, 'status'), at(reply.json, 'detail')],
      [code, status, 'because'],
    );
  });
}

test('Retry-After says when a failed call may be tried again', async () => {
  const { call, backend } = setup();
  backend.answer = { type: 'failed', code: 'overloaded', message: 'full' };

  const reply = await call('POST', '/v1/jobs/a/toggle');

  assert.deepEqual([reply.status, reply.headers['retry-after']], [429, '1']);
});

test('a backend exception gives a 500, and its message goes only to the log', async () => {
  const lines: string[] = [];
  const log: Log = {
    ...silentLog,
    error: (message, fields) => void lines.push(`${message} ${String(fields?.['error'])}`),
  };
  const { call, backend } = setup({ log });
  backend.failure = new Error('row 17 has no uid');

  const reply = await call('GET', '/v1/jobs/a');

  assert.deepEqual([reply.status, at(reply.json, 'code')], [500, 'internal']);
  assert.doesNotMatch(reply.text, /row 17/);
  assert.match(lines.join(), /row 17/);
});

test('a backend error with an error code returns the matching HTTP status', async () => {
  const { call, backend } = setup();
  backend.failure = new CodedError('deadline', 'the disk did not answer within 5 s');

  const reply = await call('GET', '/v1/jobs/a');

  assert.deepEqual([reply.status, at(reply.json, 'code')], [504, 'deadline']);
});

test('requests are counted by operation and status', async () => {
  const recordedMetrics: string[] = [];
  const metrics = {
    count: (name: string, labels = {}) => void recordedMetrics.push(`${name} ${JSON.stringify(labels)}`),
    gauge() {},
    observe: (name: string, _value: number, labels = {}) =>
      void recordedMetrics.push(`${name} ${JSON.stringify(labels)}`),
  };
  const { call } = setup({ metrics });

  await call('GET', '/v1/jobs/nobody');

  assert.deepEqual(recordedMetrics, [
    'carillon_requests_total {"door":"http","operation":"get","status":"404"}',
    'carillon_request_seconds {"door":"http","operation":"get"}',
  ]);
});

test('localhost binds only one address, so that no second listener bypasses the limits', async (t) => {
  const bothAddresses = [{ address: '127.0.0.1' }, { address: '127.0.0.2' }];
  t.mock.method(dns, 'lookup', (host: string, ...rest: ((...found: unknown[]) => void)[]) =>
    // `lookup` returns one address, or all of them if it gets options.
    rest.length === 1 ? rest[0]?.(null, host === 'localhost' ? '127.0.0.1' : host, 4) : rest[1]?.(null, bothAddresses),
  );
  const { transport } = setup();
  after(() => transport.close(0));

  await transport.listen({ host: 'localhost', port: 0 });

  assert.equal(transport.instance.addresses().length, 1);
});
